/** Reads the rows of one statement from the segments of this node's replicas, in the query pool. */
import { orAborted } from '../../../lib/async/abort.js';
import { Share } from '../../../lib/async/fair-queue.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { QueryParts } from '../../query/common/parts.js';
import type { SeqRange } from '../../query/common/records.js';
import type { Segment, SegmentIndex } from '../../query/common/segments.js';
import { recordsIn, touches } from '../../query/common/spans.js';
import { holdsShard, openShard } from '../../query/fan-out/open-shard.js';
import type { PinnedShard } from '../../query/fan-out/shards.js';
import type { RowColumns, WantedColumns } from '../../query/scan/row-columns.js';
import { partsAt } from '../../query/shard/parts.js';
import { readRowsTask } from '../../query/shard/pool-tasks.js';
import type { Filter } from '../common/messages.js';

export interface Stretch extends SeqRange {
  /** All that may meet the filter. Undefined where batches have to be read instead. */
  readonly rows?: readonly RowColumns[] | undefined;
}

interface Planned extends SeqRange {
  readonly segment?: Segment | undefined;
  readonly isOfOtherTime?: boolean;
}

interface Wish {
  readonly shard: PinnedShard;
  readonly filter: Filter;
  readonly wanted: WantedColumns;
  readonly mayEndEarly: boolean;
}

const mib = 2 ** 20;
/** Other queries wait behind a task. */
const taskMs = 30;
/** A segment of very short records is read in several stretches. */
const stretchRecordsMax = 2 ** 18;
/** As it is sent, and with its text decompressed. A stretch that has more is read from its batches. */
const stretchBytesMax = { sent: 16 * mib, decoded: 64 * mib };
/**
 * A scan keeps a whole stretch, in the node and in the child, and DuckDB does not tell when it drops one. Further scans read batches,
 * which keep little.
 */
const scansMax = 4;
const aheadMax = 8;

export class SegmentFeed {
  readonly #parts: QueryParts;
  readonly #index: SegmentIndex;
  readonly #signal: AbortSignal;
  readonly #share = new Share();
  readonly #scans = new Semaphore(scansMax);
  /** How many more stretches may be read before a scan asks for them. */
  #aheadLeft: number;

  constructor(parts: QueryParts, index: SegmentIndex, signal: AbortSignal) {
    this.#parts = parts;
    this.#index = index;
    this.#signal = signal;
    this.#aheadLeft = Math.min(aheadMax, parts.configuration.query.threads);
  }

  /** They cover the range, in its order. Nothing of a stretch is given before all of it is read, so batches can take its place. */
  async *stretches(range: SeqRange, wish: Wish): AsyncGenerator<Stretch, void, void> {
    const release = holdsShard(this.#parts, wish.shard) ? this.#scans.tryAcquire(1) : undefined;
    if (release === undefined) return yield range;
    const ahead: Promise<Stretch>[] = [];
    try {
      const stream = (await openShard(this.#parts, wish.shard, this.#signal)).stream();
      const plan = planOf(range, await orAborted(this.#index.segmentsOf(stream), this.#signal), wish);
      for (const [at, planned] of plan.entries()) {
        if (ahead.length > 0) this.#aheadLeft += 1;
        const reading = ahead.shift() ?? this.#read(planned, wish);
        // A LIMIT may need only the first stretches, so more are read ahead as more have been taken.
        for (const next of plan.slice(at + 1 + ahead.length, at + 1 + Math.min(at, ahead.length + this.#aheadLeft))) {
          const early = this.#read(next, wish);
          // Its failure counts only if it is asked for.
          early.catch(() => {});
          ahead.push(early);
          this.#aheadLeft -= 1;
        }
        yield await reading;
      }
    } finally {
      this.#aheadLeft += ahead.length;
      release();
    }
  }

  async #read({ segment, isOfOtherTime, ...range }: Planned, { shard, filter, wanted }: Wish): Promise<Stretch> {
    if (isOfOtherTime === true) return { ...range, rows: [] };
    if (segment === undefined) return range;
    // Batches tell of what retention has deleted.
    if ((wanted.line && !segment.hasText) || !(await this.#isRetained(shard, range))) return range;
    const { query, time } = filter;
    const input = { query, time, wanted, topic: shard.topic, segment, range, budgetMs: taskMs };
    let rows: RowColumns[] = [];
    for (let blocks: readonly number[] | undefined; blocks?.length !== 0;) {
      const output = await this.#parts.workers.run(readRowsTask, { ...input, blocks }, [], this.#signal, this.#share);
      if (output.type === 'unreadable') this.#index.discard(segment);
      if (output.type !== 'read') return range;
      rows = rows.concat(output.rows);
      const { sent, decoded } = bytesOf(rows);
      if (sent > stretchBytesMax.sent || decoded > stretchBytesMax.decoded) return range;
      blocks = output.left;
    }
    return { ...range, rows };
  }

  async #isRetained(shard: PinnedShard, { fromSeq }: SeqRange): Promise<boolean> {
    if (!holdsShard(this.#parts, shard)) return false;
    return (await openShard(this.#parts, shard, this.#signal)).stream().firstSeq <= fromSeq;
  }
}

function planOf(range: SeqRange, segments: readonly Segment[], { filter, wanted, mayEndEarly }: Wish): Planned[] {
  const parts = [...partsAt(range, segments, filter.time)];
  // The first lines of a segment are spread over all of its blocks, but they are in few batches.
  const needsFirstLines = mayEndEarly && wanted.line && filter.query === '{}';
  const ofBatches = needsFirstLines ? parts.find((part) => touches(part, filter.time)) : undefined;
  return parts.flatMap((part): Planned[] => {
    const { fromSeq, toSeq } = part;
    if (part.type !== 'batches' && !touches(part, filter.time)) return [{ fromSeq, toSeq, isOfOtherTime: true }];
    if (part.type !== 'segment' || part === ofBatches) return [{ fromSeq, toSeq }];
    const length = Math.ceil(recordsIn(part) / stretchRecordsMax);
    const seqAt = (index: number): number => part.fromSeq + Math.floor((index * recordsIn(part)) / length);
    return Array.from({ length }, (_, at) => ({ segment: part.segment, fromSeq: seqAt(at), toSeq: seqAt(at + 1) }));
  });
}

export const countOf = (rows: readonly RowColumns[]): number => rows.reduce((sum, { seqs }) => sum + seqs.length, 0);

export function bytesOf(rows: readonly RowColumns[]): typeof stretchBytesMax {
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
