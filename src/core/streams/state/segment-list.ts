/** One stream's segments in seq order, read on demand. */
import { firstIndexWhere } from '../../../lib/base/binary-search.js';
import { joinSummaries, type SegmentRun, type SegmentSummary } from '../common/segment-summary.js';
import type { SealedSegment } from '../common/types.js';
import type { RunPage } from '../format/directory-values.js';
import type { SegmentPlace } from './segment-directory.js';

/** One version of a stream's segments. The optional fields are filled when they are first needed. */
export interface StreamRuns {
  readonly runs: readonly SegmentRun[];
  /** See `SegmentList.revision`. */
  readonly revision: number;
  total?: SegmentSummary | undefined;
  /** The number of segments up to the end of each run. */
  ends?: readonly number[];
  last?: SealedSegment;
  lost?: readonly SealedSegment[];
}

export const noRuns: StreamRuns = { runs: [], revision: 0 };

export interface SegmentSource {
  runsOf(streamId: number): StreamRuns;
  pageOf(run: SegmentRun): RunPage;
  descriptorAt(place: SegmentPlace): SealedSegment;
}

/** Selects the segments that overlap a range of seqs. */
export interface SegmentScan {
  readonly fromSeq?: number;
  readonly toSeq?: number;
  readonly isReverse?: boolean;
}

/** The test gets runs and single segments. It must pass a run if it passes one of the run's segments. */
export type SummaryTest = (summary: SegmentSummary) => boolean;

/**
 * The list is live: each call sees the segments as they are then. So an index is valid only until the next await. An iterator
 * goes on behind the last seq that it has covered, and after a merge its next segment may overlap the previous one. Two
 * lookups may return different objects for one segment.
 *
 * The methods throw LogboomError DATA_CORRUPT, and STATE_STORE_FAILED once the store is closed.
 */
export class SegmentList implements Iterable<SealedSegment> {
  readonly #source: SegmentSource;
  readonly #streamId: number;

  constructor(source: SegmentSource, streamId: number) {
    this.#source = source;
    this.#streamId = streamId;
  }

  get #now(): StreamRuns {
    return this.#source.runsOf(this.#streamId);
  }

  /** The array is replaced with each change, and never modified. */
  get runs(): readonly SegmentRun[] {
    return this.#now.runs;
  }

  /** This number changes when a segment is retired or replaced. */
  get revision(): number {
    return this.#now.revision;
  }

  /** The summary of all segments; undefined if there are none. */
  get total(): SegmentSummary | undefined {
    const now = this.#now;
    const runs: readonly SegmentSummary[] = now.runs;
    return runs.length < 2 ? runs[0] : (now.total ??= runs.reduce(joinSummaries));
  }

  get length(): number {
    return this.#ends.at(-1) ?? 0;
  }

  get lost(): readonly SealedSegment[] {
    return (this.#now.lost ??= [...this.where(({ lostCount }) => lostCount > 0)]);
  }

  get #ends(): readonly number[] {
    let sum = 0;
    return (this.#now.ends ??= this.runs.map(({ count }) => (sum += count)));
  }

  /** Works like `Array.at`. The last descriptor stays in memory, because periodic tasks want that of every stream. */
  at(index: number): SealedSegment | undefined {
    const place = index === -1 ? this.runs.at(-1) : this.summaryAt(index < 0 ? index + this.length : index);
    if (place === undefined) return undefined;
    return index === -1 ? (this.#now.last ??= this.#source.descriptorAt(place)) : this.#source.descriptorAt(place);
  }

  /** Returns undefined for an index outside of the list, also for a negative one. */
  summaryAt(index: number): SegmentSummary | undefined {
    const ends = this.#ends;
    const at = firstIndexWhere(ends.length, (each) => (ends[each] as number) > index);
    const run = index < 0 ? undefined : this.runs[at];
    return run && this.#source.pageOf(run).rowAt(index - (ends[at - 1] ?? 0));
  }

  /** Returns the index of the first segment that ends above `seq`, or `length` if there is none. */
  indexAbove(seq: number): number {
    const at = indexAbove(this.runs, seq);
    const run = this.runs[at];
    return (this.#ends[at - 1] ?? 0) + (run === undefined ? 0 : rowAbove(this.#source.pageOf(run), seq));
  }

  /** Returns the first segment that ends above `seq`. */
  above(seq: number): SealedSegment | undefined {
    return this.at(this.indexAbove(seq));
  }

  /** Returns the segment so many places behind the range, or before it if `distance` is negative. */
  neighbourOf(range: Pick<SealedSegment, 'fromSeq' | 'toSeq'>, distance: number): SealedSegment | undefined {
    if (distance > 0) return this.at(this.indexAbove(range.toSeq) + distance - 1);
    const index = Math.min(this.length - 1, this.indexAbove(range.fromSeq - 1)) + distance + 1;
    const segment = index < 0 ? undefined : this.at(index);
    return segment !== undefined && segment.fromSeq < range.fromSeq ? segment : undefined;
  }

  /** Covers the scan with summaries: a run's own if `isEnough` passes it, or else those of its single segments. */
  *spans(isEnough: (run: SegmentRun) => boolean, scan: SegmentScan = {}): Generator<SegmentSummary, void, void> {
    const { isReverse = false } = scan;
    let { fromSeq = 0, toSeq = Infinity } = scan;
    // The walk finds its place again whenever the list has changed while it was suspended.
    for (let runs: readonly SegmentRun[] | undefined; runs !== this.runs && fromSeq < toSeq;) {
      runs = this.runs;
      for (const span of this.#spansOf(runs, isEnough, { fromSeq, toSeq, isReverse })) {
        if (isReverse) toSeq = span.fromSeq;
        else fromSeq = span.toSeq;
        yield span;
        if (runs !== this.runs) break;
      }
    }
  }

  *#spansOf(
    runs: readonly SegmentRun[],
    isEnough: (run: SegmentRun) => boolean,
    { fromSeq, toSeq, isReverse }: Required<SegmentScan>,
  ): Generator<SegmentSummary, void, void> {
    const [step, seq] = isReverse ? [-1, Math.min(toSeq, runs.at(-1)?.toSeq ?? 0) - 1] : [1, fromSeq];
    const isInside = (span: SegmentSummary): boolean => span.fromSeq < toSeq && span.toSeq > fromSeq;
    for (let at = indexAbove(runs, seq); ; at += step) {
      const run = runs[at];
      if (run === undefined || !isInside(run)) return;
      if (isEnough(run)) {
        yield run;
        continue;
      }
      const page = this.#source.pageOf(run);
      for (let index = Math.min(run.count - 1, rowAbove(page, seq)); index >= 0 && index < run.count; index += step) {
        const row = page.rowAt(index);
        if (!isInside(row)) return;
        yield row;
      }
    }
  }

  /** Yields the summaries of the single segments that pass the test. It reads the pages of the runs that pass, and no descriptor. */
  *summaries(test: SummaryTest, scan?: SegmentScan): Generator<SegmentSummary, void, void> {
    for (const span of this.spans((run) => !test(run), scan)) if (span.count === 1 && test(span)) yield span;
  }

  *where(test: SummaryTest, scan?: SegmentScan): Generator<SealedSegment, void, void> {
    for (const summary of this.summaries(test, scan)) yield this.#source.descriptorAt(summary);
  }

  between(fromSeq: number, toSeq: number): Generator<SealedSegment, void, void> {
    return this.where(() => true, { fromSeq, toSeq });
  }

  [Symbol.iterator](): Iterator<SealedSegment> {
    return this.between(0, Infinity);
  }
}

const rowAbove = (page: RunPage, seq: number): number =>
  firstIndexWhere(page.run.count, (index) => page.toSeqAt(index) > seq);

/** Returns the index of the first segment that ends above `seq`, or the number of segments if there is none. */
export function indexAbove(segments: readonly { readonly toSeq: number }[], seq: number): number {
  return firstIndexWhere(segments.length, (index) => (segments[index]?.toSeq as number) > seq);
}
