/**
 * Implements ReadTopic and TailTopic. The node that gets the call merges the pages, which it reads from the shards'
 * nodes.
 */
import { setMaxListeners } from 'node:events';
import { LogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { withAnySignal } from '../../../lib/async/abort.js';
import { Lanes } from '../../../lib/async/lanes.js';
import { Semaphore, waitingReads } from '../../../lib/async/semaphore.js';
import { readTopicResponse, tailTopicResponse } from '../../../lib/proto/hot-messages.js';
import { pageBytes, pageLimit } from '../../../core/streams/index.js';
import type { CallContext, MessageSink } from '../common/context.js';
import { decodeReadRequest, decodeTailRequest, type ReadRequest, type TailRequest } from '../wire/requests.js';
import { queuedPagesMax, readMergedPage } from './merged-page.js';
import { MergedTail, type TailMessage } from './merged-tail.js';
import { ShardCalls, type ShardCallsParts } from './shard-calls.js';
import { recordsOf, type ReadShard, type ShardPage } from './shard-queue.js';
import { shardStarts } from './topic-start.js';
import { encodeTopicToken, isOfSeveralShards } from './topic-token.js';

export interface TopicReadsParts extends ShardCallsParts {
  readonly clock: Clock;
  readonly budget: Semaphore;
  /** The node's `read` settings. */
  readonly settings: {
    readonly inFlightBytes: number;
    readonly waitingItems: number;
    readonly tailBytes: number;
    readonly tailKeepaliveMs: number;
  };
  readonly pageRecordsMax: number;
}

const shardCountsMax = 10_000;
const pageEnd = { limit: 1, stream: 2 } as const;
/** Fields of a message may come in any order, so this makes a ReadTopicResponse of a ReadResponse. */
const oneShard = readTopicResponse.encode({ shardCount: 1 });

export class TopicReads {
  readonly #parts: TopicReadsParts;
  /**
   * Bounds the pages that are being merged. It is separate from the read budget, because a merge holds this budget
   * while it waits for that one.
   */
  readonly #merging: Lanes;
  /** The number of shards that each topic had at its last read here. */
  readonly #shardCounts = new Map<string, number>();

  constructor(parts: TopicReadsParts) {
    this.#parts = parts;
    const { inFlightBytes, waitingItems } = parts.settings;
    this.#merging = new Lanes(parts.clock, new Semaphore(inFlightBytes, waitingReads(waitingItems)));
  }

  async read(bytes: Buffer, context: CallContext): Promise<Buffer> {
    const request = decodeReadRequest(bytes);
    const shards = new ShardCalls(this.#parts, request, context);
    const counting = shards.shardCount();
    if (request.minLsn !== undefined) return this.#readWith(await counting, request, bytes, context);
    // The count and the records each need a confirmation. They share a round trip if the records are read with the
    // count that is expected, and are read again only if that turns out to be wrong.
    const expected =
      this.#shardCounts.get(request.stream) ??
      (await Promise.race([counting, shards.shardCount({ isStale: true }).catch(() => counting)]));
    const held: (() => void)[] = [];
    let onFinished: CallContext['onFinished'] = (release) => void held.push(release);
    const tentative: CallContext = { ...context, onFinished: (release) => onFinished(release) };
    const reading = this.#readWith(expected, request, bytes, tentative);
    const [counted] = await Promise.allSettled([counting, reading]);
    const wasRight = counted.status === 'fulfilled' && counted.value === expected;
    onFinished = wasRight ? context.onFinished : (release) => release();
    for (const release of held) onFinished(release);
    const shardCount = await counting;
    if (this.#shardCounts.size >= shardCountsMax) this.#shardCounts.clear();
    this.#shardCounts.set(request.stream, shardCount);
    return wasRight ? reading : this.#readWith(shardCount, request, bytes, context);
  }

  async #readWith(shardCount: number, request: ReadRequest, bytes: Buffer, context: CallContext): Promise<Buffer> {
    const { start } = request;
    if (shardCount === 1 && !(start.type === 'token' && isOfSeveralShards(start.token))) {
      return Buffer.concat([await this.#parts.read(bytes, context), oneShard]);
    }
    refuseFieldsOfOneShard(request, shardCount);
    const shards = new ShardCalls(this.#parts, request, context, shardCount);
    const mergedBytes = (1 + queuedPagesMax) * pageBytes(request.maxBytes);
    const { result: page, release } = await this.#merging.run(mergedBytes, context.signal, (signal) => {
      // The read of each shard listens, and Node takes more than ten listeners for a leak.
      setMaxListeners(0, signal);
      return this.#mergedPage(request, until(signal, shards.read), shardCount);
    });
    try {
      context.onFinished(await this.#parts.budget.acquire(page.length, context.signal, { alwaysWaits: true }));
      return page;
    } finally {
      release();
    }
  }

  async #mergedPage(request: ReadRequest, read: ReadShard, shardCount: number): Promise<Buffer> {
    const { direction } = request;
    const limit = Math.min(pageLimit(request.limit), this.#parts.pageRecordsMax);
    const scope = { name: request.stream, direction, crc32: this.#parts.crc32 };
    const starts = await shardStarts(read, scope, shardCount, request.start);
    const page = await readMergedPage(read, { starts, direction, limit, maxBytes: pageBytes(request.maxBytes) });
    return readTopicResponse.encode({
      batches: page.batches,
      recordCount: recordsOf(page.batches),
      nextPageToken: encodeTopicToken(scope, page.positions),
      end: page.isAtEnd ? pageEnd.stream : pageEnd.limit,
      shardCount,
    });
  }

  async tail(bytes: Buffer, sink: MessageSink<Buffer>, context: CallContext): Promise<void> {
    const { clock, crc32, settings } = this.#parts;
    const request = decodeTailRequest(bytes);
    const maxBytes = Math.min(pageBytes(request.maxBytes), settings.tailBytes);
    const shards = new ShardCalls(this.#parts, request, context);
    const shardCount = await shards.shardCount();
    refuseFieldsOfOneShard(request, shardCount);
    const scope = { name: request.stream, direction: 'forward', crc32 } as const;
    const starts = await shardStarts(shards.read, scope, shardCount, request.start);
    let state: Pick<ShardPage, 'firstSeq' | 'nextSeq' | 'appliedLsn'> | undefined;
    const send = ({ batches, positions }: TailMessage): Promise<void> =>
      sink.write(
        tailTopicResponse.encode({
          batches,
          recordCount: recordsOf(batches),
          nextPageToken: encodeTopicToken(scope, positions),
          shardCount: positions.length,
          ...(positions.length === 1 && { ...state, streamEpoch: positions[0]?.epoch }),
        }),
      );
    const tail = new MergedTail({
      clock,
      maxBytes,
      unreservedBytesMax: settings.tailBytes,
      keepaliveMs: settings.tailKeepaliveMs,
      shardCount: () => shards.shardCount({ isStale: true }),
      tailShard: (shard, start, take, signal) => {
        const noting = (page: ShardPage): Promise<void> => {
          state = { firstSeq: page.firstSeq, nextSeq: page.nextSeq, appliedLsn: page.appliedLsn };
          return take(page);
        };
        return shards.tail(shard, start, noting, signal);
      },
      send,
    });
    await tail.run(starts, context.signal);
  }
}

const until =
  (stop: AbortSignal, read: ReadShard): ReadShard =>
  (shard, request) =>
    request.signal === undefined
      ? read(shard, { ...request, signal: stop })
      : withAnySignal([stop, request.signal], (signal) => read(shard, { ...request, signal }));

/** A seq, an epoch and an LSN count within one shard. */
export function refuseFieldsOfOneShard(
  { stream, start, expectedEpoch, minLsn }: TailRequest,
  shardCount: number,
): void {
  const given = { from_seq: start.type === 'seq', expected_epoch: expectedEpoch !== undefined, at_least_lsn: !!minLsn };
  const field = Object.entries(given).find(([, isGiven]) => isGiven)?.[0];
  if (field === undefined || shardCount === 1) return;
  throw new LogboomError(
    'INVALID_ARGUMENT',
    `${field} applies to a single shard, and topic ${JSON.stringify(stream)} has ${shardCount}: leave it out, or read one shard as a stream`,
    { facts: { field, topic: stream, shard_count: shardCount } },
  );
}
