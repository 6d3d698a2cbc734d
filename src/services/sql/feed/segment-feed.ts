/** Reads the rows of one statement from the segments of this node's replicas, in the query pool. */
import { FairShare } from '../../../lib/async/fair-queue.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { ColdUsage } from '../../../lib/base/ports/segment-codec.js';
import type { QueryParts } from '../../query/common/parts.js';
import type { SeqRange } from '../../query/common/records.js';
import type { SearchIndex } from '../../query/common/segments.js';
import { isRemoteAt, type LocalShard } from '../../query/common/shard-search.js';
import { recordsIn } from '../../query/common/spans.js';
import { holdsShard, openShard } from '../../query/fan-out/open-shard.js';
import type { PinnedShard } from '../../query/fan-out/shards.js';
import type { RowColumns, WantedColumns } from '../../query/scan/row-columns.js';
import { batchesPart } from '../../query/shard/parts.js';
import { readRowsTask } from '../../query/shard/pool-tasks.js';
import { partsInOrder, readSegment, type PlannedPart, type ShardWalk } from '../../query/shard/shard-walk.js';
import type { ScanFilter } from '../common/messages.js';

export interface FeedChunk extends SeqRange {
  /** All rows that may match the filter, or undefined if batches must be read instead. */
  readonly rows?: readonly RowColumns[] | undefined;
}

interface FeedRequest {
  readonly shard: PinnedShard;
  readonly filter: ScanFilter;
  readonly wanted: WantedColumns;
  readonly mayEndEarly: boolean;
}

const mib = 2 ** 20;
/** Tasks are short, because other queries wait behind them. */
const taskMs = 30;
/** A segment of very short records is read in several chunks. */
const chunkRecordsMax = 2 ** 18;
/** The limits on a chunk's size as it is sent, and with its text decompressed. A larger chunk is read from its batches. */
const chunkBytesMax = { sent: 16 * mib, decoded: 64 * mib };
/**
 * A scan keeps a whole chunk, in the node and in the child, and DuckDB does not report when it drops one. Further scans
 * read batches, which keep little.
 */
const scansMax = 4;
/**
 * The prefetch limit for segments in the repository, whose reads mostly wait. Local files are limited to one chunk per
 * thread.
 */
const aheadMax = 8;

export class SegmentFeed {
  readonly #parts: QueryParts;
  readonly #index: SearchIndex;
  readonly #signal: AbortSignal;
  readonly #share = new FairShare();
  readonly #scans = new Semaphore(scansMax);
  readonly #usage: ColdUsage;
  /** The number of chunks that were prefetched and not yet consumed. */
  #ahead = 0;

  constructor(parts: QueryParts, index: SearchIndex, signal: AbortSignal, usage: ColdUsage) {
    this.#parts = parts;
    this.#index = index;
    this.#signal = signal;
    this.#usage = usage;
  }

  /**
   * Yields chunks that cover the range in seq order. A chunk is read completely before it is yielded, so batches can
   * still replace it.
   */
  async *chunks(range: SeqRange, request: FeedRequest): AsyncGenerator<FeedChunk, void, void> {
    const release = holdsShard(this.#parts, request.shard) ? this.#scans.tryAcquire(1) : undefined;
    if (release === undefined) return yield range;
    const ahead: Promise<FeedChunk>[] = [];
    try {
      const local = await openShard(this.#parts, request.shard, this.#signal);
      const walk = { shard: local, index: this.#index, signal: this.#signal, usage: this.#usage };
      const parts = await partsInOrder(walk, range, { time: request.filter.time, needsText: request.wanted.line });
      const plan = chunkPartsOf(parts, request);
      let next = plan.next();
      for (let taken = 0; ahead.length > 0 || next.done !== true; taken += 1) {
        // A LIMIT may need only the first chunks, so the prefetch depth grows with the number consumed.
        for (; next.done !== true && ahead.length <= taken; next = plan.next()) {
          if (ahead.length > 0 && this.#ahead > this.#aheadMaxFor(next.value, local)) break;
          const early = this.#read(next.value, walk, request);
          // A failed prefetch matters only if its chunk is requested.
          early.catch(() => {});
          ahead.push(early);
          this.#ahead += 1;
        }
        this.#ahead -= 1;
        yield await (ahead.shift() as Promise<FeedChunk>);
      }
    } finally {
      this.#ahead -= ahead.length;
      release();
    }
  }

  #aheadMaxFor({ fromSeq }: SeqRange, local: LocalShard): number {
    return isRemoteAt(local, fromSeq) ? aheadMax : Math.min(aheadMax, this.#parts.configuration.query.threads);
  }

  async #read(part: PlannedPart, walk: ShardWalk, { shard, filter, wanted }: FeedRequest): Promise<FeedChunk> {
    const range = { fromSeq: part.fromSeq, toSeq: part.toSeq };
    if (part.type === 'skipped') return { ...range, rows: [] };
    // Only reading batches reports the records that retention has deleted.
    if (part.type === 'batches' || !(await this.#isRetained(shard, range))) return range;
    const { segment } = part;
    const { query, time } = filter;
    const input = { query, time, wanted, topic: shard.topic, segment, range, budgetMs: taskMs };
    let rows: RowColumns[] = [];
    let blocks: readonly number[] | undefined;
    const outputs = readSegment(walk, segment, (fetched) =>
      this.#parts.workers.run(readRowsTask, { ...input, blocks, fetched }, [], this.#signal, this.#share),
    );
    for await (const output of outputs) {
      rows = rows.concat(output.rows);
      const { sent, decoded } = rowBytesOf(rows);
      if (sent > chunkBytesMax.sent || decoded > chunkBytesMax.decoded) break;
      blocks = output.left;
      if (blocks.length === 0) return { ...range, rows };
    }
    return range;
  }

  async #isRetained(shard: PinnedShard, { fromSeq }: SeqRange): Promise<boolean> {
    if (!holdsShard(this.#parts, shard)) return false;
    return (await openShard(this.#parts, shard, this.#signal)).stream().firstSeq <= fromSeq;
  }
}

/** Yields one part for each chunk. */
function* chunkPartsOf(
  parts: Iterable<PlannedPart>,
  { filter, wanted, mayEndEarly }: FeedRequest,
): Generator<PlannedPart, void, void> {
  // The first lines of a segment are spread over all of its blocks, but they are in few batches.
  let needsFirstLines = mayEndEarly && wanted.line && filter.query === '{}';
  for (const part of parts) {
    if (part.type !== 'segment') yield part;
    else if (needsFirstLines) yield batchesPart(part);
    else {
      const length = Math.ceil(recordsIn(part) / chunkRecordsMax);
      const seqAt = (index: number): number => part.fromSeq + Math.floor((index * recordsIn(part)) / length);
      for (let at = 0; at < length; at += 1) yield { ...part, fromSeq: seqAt(at), toSeq: seqAt(at + 1) };
    }
    needsFirstLines &&= part.type === 'skipped';
  }
}

export const countOf = (rows: readonly RowColumns[]): number => rows.reduce((sum, { seqs }) => sum + seqs.length, 0);

export function rowBytesOf(rows: readonly RowColumns[]): typeof chunkBytesMax {
  const bytes = { sent: 0, decoded: 0 };
  for (const { seqs, times, appendTimes, lines, attributes } of rows) {
    const { texts, bounds, ends, beginnings } = attributes ?? {};
    const arrays = [seqs, times, appendTimes, lines?.bounds, texts, bounds, ends, beginnings];
    const plain = arrays.reduce((sum, array) => sum + (array?.byteLength ?? 0), 0);
    bytes.sent += plain + (lines?.stored.length ?? 0);
    bytes.decoded += plain + (lines?.size ?? 0);
  }
  return bytes;
}
