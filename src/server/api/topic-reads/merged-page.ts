/**
 * One page of a topic, merged from pages of its shards. No record is decoded: slices are ordered by their batch's
 * metadata.
 *
 * A shard is first asked for its share of the page, and for twice as much whenever it runs out. A position tells when
 * the shard's next record was appended, so on later pages a shard is not read before its records are next.
 */
import { inParallel } from '../../../lib/async/in-parallel.js';
import type { BatchSliceMessage } from '../../../lib/proto/hot-messages.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { Direction } from '../../../core/streams/index.js';
import { shardsAtOnce } from './topic-start.js';
import { firstOf, ShardQueue, sliceMessageBytes } from './shard-queue.js';
import type { ReadShard, ShardPage, ShardPosition, ShardStart } from './shard-queue.js';

export interface MergeRequest {
  /** There is one start for each shard. */
  readonly starts: readonly ShardStart[];
  readonly direction: Direction;
  readonly limit: number;
  readonly maxBytes: number;
}

export interface MergedPage {
  readonly batches: readonly BatchSliceMessage[];
  readonly positions: readonly ShardPosition[];
  readonly isAtEnd: boolean;
}

/** A smaller share is not worth a read. */
const shareRecordsMin = 32;
/** A compressed batch that does not fit into a page has to be decompressed, and most are smaller than this. */
const shareBytesMin = 512 * 1024;
/** The capacity of all queues together, in pages. */
export const queuedPagesMax = 2;

export async function readMergedPage(read: ReadShard, request: MergeRequest): Promise<MergedPage> {
  const { starts, direction, limit, maxBytes } = request;
  const queues = starts.map((start, shard) => new ShardQueue(shard, direction, start));
  const shares = starts.map(() => 1);
  const batches: BatchSliceMessage[] = [];
  let recordsLeft = limit;
  let bytesLeft = maxBytes;
  const refill = async (queue: ShardQueue, signal?: AbortSignal): Promise<void> => {
    const share = shares[queue.shard] ?? 1;
    shares[queue.shard] = 2 * share;
    const page = await read(queue.shard, {
      signal,
      start: queue.start,
      direction,
      limit: Math.min(recordsLeft, share * Math.max(shareRecordsMin, Math.ceil(limit / queues.length))),
      maxBytes: Math.min(maxBytes, share * Math.max(shareBytesMin, Math.ceil(maxBytes / queues.length))),
    });
    queue.fill(withWholeBatches(page, direction));
    dropLatest(queues, direction, queuedPagesMax * maxBytes);
  };
  await inParallel(
    queues.filter((queue) => !queue.isDone && queue.nextTimeMs === undefined),
    { width: shardsAtOnce },
    refill,
  );
  for (let queue = firstOf(queues, direction); queue && recordsLeft > 0; queue = firstOf(queues, direction)) {
    const { head } = queue;
    if (head === undefined) await refill(queue);
    else if (batches.length > 0 && sliceMessageBytes(head) > bytesLeft) break;
    else {
      const slice = queue.take(recordsLeft);
      batches.push(slice);
      recordsLeft -= slice.windowCount;
      bytesLeft -= sliceMessageBytes(slice);
    }
  }
  return { batches, positions: queues.map((queue) => queue.position), isAtEnd: queues.every((queue) => queue.isDone) };
}

/** A compressed batch comes whole, however few of its records were asked for: the others need not be read again. */
function withWholeBatches(page: ShardPage, direction: Direction): ShardPage {
  const last = page.batches.at(-1);
  if (last?.batch === undefined || last.batch.codec === Codec.none) return page;
  const lowest = Math.max(0, Math.max(page.start.boundSeq, page.firstSeq) - last.firstSeq);
  const from = direction === 'forward' ? last.windowOffset : lowest;
  const to = direction === 'forward' ? last.batch.recordCount : last.windowOffset + last.windowCount;
  return { ...page, batches: page.batches.with(-1, { ...last, windowOffset: from, windowCount: to - from }) };
}

/** Bounds the size of the queues by dropping those whose records come last. */
function dropLatest(queues: readonly ShardQueue[], direction: Direction, bytesMax: number): void {
  let holding = queues.filter((queue) => queue.bytes > 0);
  while (holding.length > 1 && holding.reduce((sum, queue) => sum + queue.bytes, 0) > bytesMax) {
    firstOf(holding, direction === 'forward' ? 'backward' : 'forward')?.drop();
    holding = holding.filter((queue) => queue.bytes > 0);
  }
}
