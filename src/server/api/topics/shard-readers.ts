/**
 * Keeps a topic from growing unasked once a program has read one of its shards by itself, because that program would miss the
 * records of new shards. The mark is the one of keyed writers, so a reader that comes once a day is not forgotten.
 */
import { LruCache } from '../../../lib/base/lru-cache.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import type { MethodName } from '../../../lib/proto/methods.js';
import type { AdapterCall } from '../common/calls.js';
import { decodeReadRequest } from '../wire/requests.js';
import { streamNameOf } from '../wire/stream-name.js';

/** A topic is looked at again after this time, because it may have been created anew, or have lost its group. */
const settledMs = 60_000;
/** The names in requests have not been validated yet. */
const waitingMax = 10_000;
const nameCharactersMax = 255;

/** Collects the topics whose shards the clients of this node read one by one. */
export class ShardReaders {
  readonly waiting = new Set<string>();
  readonly #settled: LruCache<true>;

  constructor(clock: Clock) {
    this.#settled = new LruCache(2 ** 20, { clock, ageMsMax: settledMs });
  }

  /** Call it for each permitted request. */
  note(method: MethodName, request: Buffer, { isForwarded, isLocal, isForShardReader }: AdapterCall): void {
    if ((method !== 'Read' && method !== 'Tail') || isForwarded || (isLocal && !isForShardReader)) return;
    const topic = topicOfStream(streamNameOf(request) ?? '').slice(0, nameCharactersMax);
    if (this.#settled.get(topic) || this.waiting.size >= waitingMax) return;
    // A read of one record is a probe, such as a dry run makes.
    if (method === 'Tail' || decodeReadRequest(request).limit !== 1) this.waiting.add(topic);
  }

  settle(topic: string): void {
    this.waiting.delete(topic);
    this.#settled.set(topic, true, 0);
  }
}
