/** The steps of trends, and of the slices of time from which a sample is taken. */
import { secondMs, minuteMs, hourMs, dayMs } from '../../../lib/base/units.js';
import type { TimeRange } from '../common/records.js';

const roundStepsMs = [
  ...[1, 2, 5, 10, 15, 30].map((count) => count * secondMs),
  ...[1, 2, 5, 10, 15, 30].map((count) => count * minuteMs),
  ...[1, 2, 3, 6, 12].map((count) => count * hourMs),
];
const usualSteps = 60;

export const msToNanos = (ms: number): bigint => BigInt(ms) * 1_000_000n;

/** The length is rounded up to whole milliseconds. */
export const lengthMsOf = ({ startNanos, endNanos }: TimeRange): number =>
  Number((endNanos - startNanos + 999_999n) / 1_000_000n);

export function usualStepMs(lengthMs: number): number {
  return roundStepsMs.find((stepMs) => stepMs * usualSteps >= lengthMs) ?? widened(dayMs, lengthMs, usualSteps);
}

/** Returns the smallest multiple of `stepMs` that covers the length in at most `stepsMax` steps. */
export const widened = (stepMs: number, lengthMs: number, stepsMax: number): number =>
  stepMs * Math.max(1, Math.ceil(lengthMs / stepMs / stepsMax));
