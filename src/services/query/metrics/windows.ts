/** The windows of a range aggregation, one for each step, and the intervals between their edges. */
import { greatest, least } from '../../../lib/base/bigints.js';
import { allTime, type TimeRange } from '../common/records.js';
import type { EvaluationSteps } from '../common/shard-search.js';
import type { RangeAggregation } from '../common/syntax.js';

/** A range of times that all lie in the same windows. */
export interface Interval extends TimeRange {
  /** Later intervals have greater keys. The key is undefined if the interval is in no window. */
  readonly key: number | undefined;
}

/** The window (T - range, T] is [T - range + 1, T + 1). */
function firstStartOf(leaf: RangeAggregation, steps: EvaluationSteps): bigint {
  return steps.firstNanos - leaf.offsetNanos - leaf.rangeNanos + 1n;
}

/**
 * Returns the range from the start of the first window to the end of the last, clamped to the times that a record can
 * have.
 */
export function timeOfLeaf(leaf: RangeAggregation, steps: EvaluationSteps): TimeRange {
  const cut = (nanos: bigint): bigint => greatest(allTime.startNanos, least(allTime.endNanos, nanos));
  const start = firstStartOf(leaf, steps);
  return { startNanos: cut(start), endNanos: cut(start + BigInt(steps.count - 1) * steps.stepNanos + leaf.rangeNanos) };
}

export function intervalAt(leaf: RangeAggregation, steps: EvaluationSteps, nanos: bigint): Interval {
  const origin = firstStartOf(leaf, steps);
  if (nanos < origin) return { startNanos: allTime.startNanos, endNanos: origin, key: undefined };
  // An instant query has no step, and any positive one gives the same result.
  const step = greatest(steps.stepNanos, 1n);
  const lastStep = BigInt(steps.count - 1);
  const startOf = (window: bigint): bigint => origin + window * step;
  const endOf = (window: bigint): bigint => startOf(window) + leaf.rangeNanos;

  // `first` is the first window that has not ended, and `last` is the last one that has begun.
  const first = nanos < endOf(0n) ? 0n : least((nanos - endOf(0n)) / step, lastStep) + 1n;
  const last = least((nanos - origin) / step, lastStep);
  return {
    startNanos: greatest(startOf(last), first > 0n ? endOf(first - 1n) : origin),
    endNanos: least(
      last < lastStep ? startOf(last + 1n) : allTime.endNanos,
      first <= lastStep ? endOf(first) : allTime.endNanos,
    ),
    key: first <= last ? Number(first) * steps.count + Number(last) : undefined,
  };
}

/** Returns the first step whose window holds the interval. */
export function firstStepOf(key: number, steps: EvaluationSteps): number {
  return Math.floor(key / steps.count);
}

/** Returns the last step whose window holds the interval. */
export function lastStepOf(key: number, steps: EvaluationSteps): number {
  return key % steps.count;
}
