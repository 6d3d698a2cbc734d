/** A time range in milliseconds and nanoseconds, as segments store times, so that no bigint is created per row. */
import type { TimeRange } from '../common/records.js';
import type { Interval } from '../metrics/windows.js';
import { nanosOf } from '../segment/directory.js';

export interface Instant {
  readonly ms: number;
  readonly nanos: number;
}

export function instantOf(nanos: bigint): Instant {
  const rest = ((nanos % 1_000_000n) + 1_000_000n) % 1_000_000n;
  return { ms: Number((nanos - rest) / 1_000_000n), nanos: Number(rest) };
}

export class SegmentPeriod {
  readonly start: Instant;
  readonly end: Instant;

  constructor({ startNanos, endNanos }: TimeRange) {
    this.start = instantOf(startNanos);
    this.end = instantOf(endNanos);
  }

  /** Returns -1 for a time before the period, 0 within it, and 1 after it. */
  place(ms: number, nanos: number): number {
    const { start, end } = this;
    if (ms < start.ms || (ms === start.ms && nanos < start.nanos)) return -1;
    return ms > end.ms || (ms === end.ms && nanos >= end.nanos) ? 1 : 0;
  }

  /** Whether the period contains all times from `minMs` to the end of `maxMs`. */
  holds(minMs: number, maxMs: number): boolean {
    return this.place(minMs, 0) === 0 && maxMs < this.end.ms;
  }

  /** Returns false only if the period contains no time from `minMs` to the end of `maxMs`. */
  touches(minMs: number, maxMs: number): boolean {
    return maxMs >= this.start.ms && minMs <= this.end.ms;
  }
}

export class KeyedPeriod extends SegmentPeriod {
  readonly key: Interval['key'];

  constructor(interval: Interval) {
    super(interval);
    this.key = interval.key;
  }
}

/**
 * Finds the interval of a range aggregation that a time lies in. Intervals are cached, because computing one takes
 * bigints.
 */
export class Intervals {
  readonly #intervalAt: (nanos: bigint) => Interval;
  /** The cached intervals, in ascending order. */
  readonly #known: KeyedPeriod[] = [];

  constructor(intervalAt: (nanos: bigint) => Interval) {
    this.#intervalAt = intervalAt;
  }

  at(ms: number, nanos: number): KeyedPeriod {
    const known = this.#known;
    let low = 0;
    for (let high = known.length; low < high;) {
      const middle = (low + high) >>> 1;
      const period = known[middle] as KeyedPeriod;
      const place = period.place(ms, nanos);
      if (place === 0) return period;
      if (place > 0) low = middle + 1;
      else high = middle;
    }
    const period = new KeyedPeriod(this.#intervalAt(nanosOf(ms, nanos)));
    // An append time can lie beyond the last interval, which ends with the times that a record can have.
    if (period.place(ms, nanos) === 0) known.splice(low, 0, period);
    return period;
  }
}
