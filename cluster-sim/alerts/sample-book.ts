/** Checks what remote write gets of the recording rule. With wrong clocks, it checks only that one time has one value. */
import type { MetricSample } from '../../src/services/alerts/common/ports.js';
import type { Verdict } from '../checkers/verdict.js';
import type { AlertPlan } from '../plan.js';

const invariant = 'samples-have-no-gap-or-conflict';

export class SampleBook {
  /** A receiver has heard that the rule missed evaluations. */
  isGapReported = false;
  staleCount = 0;
  readonly #verdict: Verdict;
  readonly #plan: AlertPlan;
  readonly #values = new Map<string, MetricSample['value']>();
  /** By the label `series`, which is empty for the series that is always there. */
  readonly #newest = new Map<string, MetricSample>();
  #gap: string | undefined;

  constructor(verdict: Verdict, plan: AlertPlan) {
    this.#verdict = verdict;
    this.#plan = plan;
  }

  get hasEnded(): boolean {
    return !this.#plan.hasTrueClocks || [...this.#newest.values()].every(({ value }) => value === 'stale');
  }

  heard(samples: readonly MetricSample[]): void {
    for (const sample of samples) {
      const {
        labels: { series = '' },
        timeMs,
        value,
      } = sample;
      const what = `series "${series}" at ${timeMs}`;
      const [known, last] = [this.#values.get(what), this.#newest.get(series)];
      this.#verdict.require((known ?? value) === value, invariant, () => `${what} is ${known} and ${value}`);
      if (known !== undefined) continue;
      this.#values.set(what, value);
      this.#newest.set(series, sample);
      this.staleCount += Number(value === 'stale');
      if (last === undefined || !this.#plan.hasTrueClocks) continue;
      this.#verdict.require(timeMs > last.timeMs, invariant, () => `${what} comes after ${last.timeMs}`);
      if (timeMs !== last.timeMs + this.#plan.intervalMs) this.#gap ??= `${what} follows ${last.timeMs}`;
    }
  }

  /** Returns what has yet to arrive of the samples up to this time. */
  missing(untilMs: number): string | undefined {
    if (!this.#plan.hasTrueClocks) return undefined;
    if (this.#newest.size === 0) return 'no sample has arrived';
    for (const [series, { timeMs, value }] of this.#newest)
      if (timeMs < untilMs && value !== 'stale') return `series "${series}" stops at ${timeMs} without a stale marker`;
    return this.isGapReported ? undefined : this.#gap;
  }
}
