/**
 * Finds the interval of a range aggregation that a time lies in. Intervals are cached, because computing one takes
 * bigints.
 */
import type { Interval } from '../metrics/windows.js';
import { nanosOf } from '../segment/directory.js';
import { SegmentPeriod } from './period.js';

export class KeyedPeriod extends SegmentPeriod {
  readonly key: Interval['key'];

  constructor(interval: Interval) {
    super(interval);
    this.key = interval.key;
  }
}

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
