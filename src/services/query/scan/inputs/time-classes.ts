/** Numbers the periods within which a statement cannot tell times apart. */
import type { Grouping } from '../row-columns.js';

/** Before this, time zones had offsets with seconds, and negative times are rounded in several ways. */
const regularFromMs = Date.UTC(1973, 0);

export class TimeClasses {
  /** All milliseconds from `fromMs` up to `toMs` are in the class that was found last. */
  fromMs = 0;
  toMs = 0;
  #last = 0;
  #count = 0;
  readonly #grouping: Grouping;
  readonly #byStart = new Map<number, number>();

  constructor(grouping: Grouping) {
    this.#grouping = grouping;
  }

  /**
   * Returns a class of its own, with an empty period, for a time whose microseconds may matter. That is so at a cut, and
   * in the last millisecond of a bucket, from which floating point may round up.
   */
  find(ms: number): number {
    if (ms >= this.fromMs && ms < this.toMs) return this.#last;
    const { grainMs, cutsMs } = this.#grouping;
    let fromMs = -Infinity;
    let toMs = Infinity;
    if (grainMs > 0) {
      const startMs = Math.floor(ms / grainMs) * grainMs;
      fromMs = Math.max(regularFromMs, startMs);
      toMs = startMs + grainMs - 1;
    }
    for (const cutMs of cutsMs) {
      if (cutMs < ms) fromMs = Math.max(fromMs, cutMs + 1);
      else toMs = Math.min(toMs, cutMs);
    }
    const isExact = ms < fromMs || ms >= toMs;
    this.fromMs = isExact ? ms : fromMs;
    this.toMs = isExact ? ms : toMs;
    if (isExact) return this.#count++;
    let known = this.#byStart.get(fromMs);
    if (known === undefined) this.#byStart.set(fromMs, (known = this.#count++));
    return (this.#last = known);
  }

  /** Returns undefined unless all times between the two are in one class. */
  common(minMs: number, maxMs: number): number | undefined {
    const found = this.find(minMs);
    return maxMs < this.toMs ? found : undefined;
  }
}
