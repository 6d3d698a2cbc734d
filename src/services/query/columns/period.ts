/** A range of time in the two numbers that a segment has for a time, so that no bigint is made for a row. */
import type { TimeRange } from '../common/records.js';

export interface Instant {
  readonly ms: number;
  readonly nanos: number;
}

export function instantOf(nanos: bigint): Instant {
  const rest = ((nanos % 1_000_000n) + 1_000_000n) % 1_000_000n;
  return { ms: Number((nanos - rest) / 1_000_000n), nanos: Number(rest) };
}

export class Period {
  readonly start: Instant;
  readonly end: Instant;

  constructor({ startNanos, endNanos }: TimeRange) {
    this.start = instantOf(startNanos);
    this.end = instantOf(endNanos);
  }

  /** Negative before it, 0 in it, positive after it. */
  place(ms: number, nanos: number): number {
    const { start, end } = this;
    if (ms < start.ms || (ms === start.ms && nanos < start.nanos)) return -1;
    return ms > end.ms || (ms === end.ms && nanos >= end.nanos) ? 1 : 0;
  }

  /** Whether all times from the one millisecond to the end of the other are in it. */
  holds(minMs: number, maxMs: number): boolean {
    return this.place(minMs, 0) === 0 && maxMs < this.end.ms;
  }

  /** False only if none of them is. */
  touches(minMs: number, maxMs: number): boolean {
    return maxMs >= this.start.ms && minMs <= this.end.ms;
  }
}
