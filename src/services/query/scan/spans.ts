/** What the bounds of a segment, a block or a source say about a search. */
import type { Span } from '../common/blocks.js';
import type { SeqRange, TimeRange } from '../common/records.js';
import type { HitKey, HitsSearch } from '../common/shard-search.js';
import { keyOrder } from './hit-page.js';

type Times = Pick<Span, 'minNanos' | 'maxNanos'>;

export const isIn = (nanos: bigint, time: TimeRange): boolean => nanos >= time.startNanos && nanos < time.endNanos;

export const touches = (span: Times, time: TimeRange): boolean =>
  span.maxNanos >= time.startNanos && span.minNanos < time.endNanos;

/** Empty, and never reversed, when they have nothing in common. */
export function overlap(a: SeqRange, b: SeqRange): SeqRange {
  const fromSeq = Math.max(a.fromSeq, b.fromSeq);
  return { fromSeq, toSeq: Math.max(fromSeq, Math.min(a.toSeq, b.toSeq)) };
}

export const recordsIn = (range: SeqRange): number => range.toSeq - range.fromSeq;

const lowest = (span: Span): HitKey => ({ timeNanos: span.minNanos, seq: span.fromSeq });
const highest = (span: Span): HitKey => ({ timeNanos: span.maxNanos, seq: span.toSeq - 1 });

/** No record of the span comes before this. */
export const firstKey = (span: Span, { direction }: HitsSearch): HitKey =>
  direction === 'forward' ? lowest(span) : highest(span);

/** All of it was on earlier pages. */
export function isBehind(span: Span, { direction, after }: HitsSearch): boolean {
  return after !== undefined && keyOrder(direction)(direction === 'forward' ? highest(span) : lowest(span), after) <= 0;
}
