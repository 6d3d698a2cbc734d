/**
 * Caches the state of shards for a coordinator. One call to each partition is in flight at a time, and all requests
 * that arrive meanwhile share the next. So a shard's cached state never goes back, and no checkpoint is replaced
 * because of a late response.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import { shardName } from '../../../lib/base/shards.js';
import { isReport, type ProbeResult, type ShardProbe, type ShardReport } from './shard-probe.js';

interface Known {
  readonly result: ShardReport | 'missing';
  /** The logical times at which the shard was last requested, and at which its epoch was first seen. */
  readonly askedAt: number;
  readonly changedAt: number;
}

interface NextCall {
  readonly streams: Set<string>;
  readonly answers: Promise<ReadonlyMap<string, ProbeResult>>;
}

/** The limit is twice that on checkpoints. The least recently refreshed shards are evicted first. */
const knownMax = 200_000;

const identityOf = (result: ProbeResult | undefined): string =>
  isReport(result) ? `${result.epoch} ${result.shardCount}` : String(result);

export class ShardCache {
  readonly #probe: ShardProbe;
  readonly #signal: AbortSignal;
  readonly #known = new Map<string, Known>();
  readonly #next = new Map<PartitionId, NextCall>();
  readonly #last = new Map<PartitionId, Promise<unknown>>();
  readonly #onChange: (stream: string) => void;
  #events = 0;

  /** @param onChange is called when a stream was seen for the first time, or has come or gone, or its topic has grown */
  constructor(probe: ShardProbe, signal: AbortSignal, onChange: (stream: string) => void) {
    this.#probe = probe;
    this.#signal = signal;
    this.#onChange = onChange;
  }

  /** Returns undefined if the shard's leader has never responded. */
  get(stream: string): ShardReport | 'missing' | undefined {
    return this.#known.get(stream)?.result;
  }

  /** Returns the streams of a topic, or undefined if they are not known. */
  shardsOf(topic: string): string[] | undefined {
    const first = this.get(topic);
    if (first === undefined) return undefined;
    return Array.from({ length: first === 'missing' ? 0 : first.shardCount }, (_, index) => shardName(topic, index));
  }

  /** The result is at least as new as the call. */
  async refresh(stream: string): Promise<ProbeResult> {
    const next = this.#nextCall(this.#probe.partitionOf(stream));
    next.streams.add(stream);
    return (await next.answers).get(stream) as ProbeResult;
  }

  /** @param which `changed`: further shards are asked only if they are missing, or the first one has changed since */
  async refreshTopic(topic: string, which: 'all' | 'changed'): Promise<void> {
    await this.refresh(topic);
    const changedAt = this.#known.get(topic)?.changedAt ?? 0;
    const isDue = (stream: string): boolean => {
      const known = this.#known.get(stream);
      return which === 'all' || known === undefined || known.result === 'missing' || known.askedAt < changedAt;
    };
    const further = this.shardsOf(topic)?.slice(1) ?? [];
    await Promise.all(further.filter(isDue).map((stream) => this.refresh(stream)));
  }

  #nextCall(partition: PartitionId): NextCall {
    const waiting = this.#next.get(partition);
    if (waiting !== undefined) return waiting;
    const streams = new Set<string>();
    const begin = (): NextCall['answers'] => {
      this.#next.delete(partition);
      return this.#ask([...streams]);
    };
    const next = { streams, answers: (this.#last.get(partition) ?? Promise.resolve()).then(begin, begin) };
    this.#next.set(partition, next);
    this.#last.set(partition, next.answers);
    return next;
  }

  async #ask(streams: readonly string[]): NextCall['answers'] {
    const askedAt = ++this.#events;
    const requests = streams.map((stream) => ({ stream }));
    const results = await this.#probe.ask(requests, this.#signal);
    const byStream = new Map(streams.map((stream, index) => [stream, results[index] as ProbeResult]));
    const changed: string[] = [];
    for (const [stream, result] of byStream) {
      if (isLogboomError(result)) continue;
      const before = this.#known.get(stream);
      const isSame = before !== undefined && identityOf(before.result) === identityOf(result);
      if (!isSame) changed.push(stream);
      this.#known.delete(stream);
      this.#known.set(stream, { result, askedAt, changedAt: isSame ? before.changedAt : ++this.#events });
    }
    for (const stream of this.#known.keys()) {
      if (this.#known.size <= knownMax) break;
      this.#known.delete(stream);
    }
    for (const stream of changed) this.#onChange(stream);
    return byStream;
  }
}
