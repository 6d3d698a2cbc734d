/** Operations on the seq ranges and time bounds of segments and blocks. */
import type { RecordSpan } from './segments.js';
import type { QueryBatch, SeqRange, TimeRange } from './records.js';

type Times = Pick<RecordSpan, 'minNanos' | 'maxNanos'>;

export const isIn = (nanos: bigint, time: TimeRange): boolean => nanos >= time.startNanos && nanos < time.endNanos;

export const touches = (span: Times, time: TimeRange): boolean =>
  span.maxNanos >= time.startNanos && span.minNanos < time.endNanos;

/** Returns the intersection, which is empty, and never reversed, for disjoint ranges. */
export function overlap(a: SeqRange, b: SeqRange): SeqRange {
  const fromSeq = Math.max(a.fromSeq, b.fromSeq);
  return { fromSeq, toSeq: Math.max(fromSeq, Math.min(a.toSeq, b.toSeq)) };
}

export const overlaps = (a: SeqRange, b: SeqRange): boolean => a.fromSeq < b.toSeq && b.fromSeq < a.toSeq;

export const recordsIn = (range: SeqRange): number => range.toSeq - range.fromSeq;

export const bothSpans = (a: RecordSpan, b: RecordSpan): RecordSpan => ({
  fromSeq: Math.min(a.fromSeq, b.fromSeq),
  toSeq: Math.max(a.toSeq, b.toSeq),
  minNanos: a.minNanos < b.minNanos ? a.minNanos : b.minNanos,
  maxNanos: a.maxNanos > b.maxNanos ? a.maxNanos : b.maxNanos,
});

/** Returns the range of one or more consecutive batches. */
export function rangeOfBatches(batches: readonly QueryBatch[]): SeqRange {
  const last = batches.at(-1) as QueryBatch;
  return { fromSeq: (batches[0] as QueryBatch).firstSeq, toSeq: last.firstSeq + last.recordCount };
}

/** Sorts ranges that do not overlap, and joins those that have fewer than `gapMin` records between them. */
export function joinSeqRanges(ranges: readonly SeqRange[], gapMin = 1): SeqRange[] {
  const joined: SeqRange[] = [];
  for (const { fromSeq, toSeq } of ranges.toSorted((a, b) => a.fromSeq - b.fromSeq)) {
    const before = fromSeq - (joined.at(-1)?.toSeq ?? -Infinity) < gapMin ? joined.pop() : undefined;
    joined.push({ fromSeq: before?.fromSeq ?? fromSeq, toSeq });
  }
  return joined;
}

export const shifted = ({ fromSeq, toSeq }: SeqRange, by: number): SeqRange => ({
  fromSeq: fromSeq + by,
  toSeq: toSeq + by,
});

/** Returns the parts of the range that nothing covers, ascending. */
export function gapsOf(range: SeqRange, covered: readonly SeqRange[]): SeqRange[] {
  const gaps: SeqRange[] = [];
  let { fromSeq } = range;
  for (const part of covered.length < 2 ? covered : covered.toSorted((a, b) => a.fromSeq - b.fromSeq)) {
    const toSeq = Math.min(part.fromSeq, range.toSeq);
    if (toSeq > fromSeq) gaps.push({ fromSeq, toSeq });
    fromSeq = Math.max(fromSeq, part.toSeq);
  }
  if (fromSeq < range.toSeq) gaps.push({ fromSeq, toSeq: range.toSeq });
  return gaps;
}

export const recordsInAll = (ranges: readonly SeqRange[]): number =>
  ranges.reduce((sum, range) => sum + recordsIn(range), 0);
