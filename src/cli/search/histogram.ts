/** Draws the matches over time as one line of bars. */
import { secondMs, minuteMs, hourMs, dayMs } from '../../lib/base/units.js';
import { formatCount, formatTime } from '../common/format.js';

/** Each width divides the next, so that bars can be merged without their times. Beyond the last they double. */
const widthsMs = [
  ...[1, 5, 10, 50, 100, 500],
  ...[1, 5, 10, 30].map((count) => count * secondMs),
  ...[1, 5, 10, 30].map((count) => count * minuteMs),
  ...[1, 3, 6, 12].map((count) => count * hourMs),
  dayMs,
];

const widerThan = (widthMs: number): number => widthsMs.find((each) => each > widthMs) ?? 2 * widthMs;

/** Returns the smallest round step of at least a second that covers the duration in `stepsMax` steps. */
export function roundStepMs(durationMs: number, stepsMax: number): number {
  let stepMs = secondMs;
  while (stepMs * stepsMax < durationMs) stepMs = widerThan(stepMs);
  return stepMs;
}

/** Formats a round duration as flags take it: `5m`. */
export function stepText(stepMs: number): string {
  const units = Object.entries({ d: dayMs, h: hourMs, m: minuteMs, s: secondMs });
  const [unit, unitMs] = units.find(([, each]) => stepMs % each === 0) ?? ['ms', 1];
  return `${stepMs / unitMs}${unit}`;
}

const bars = '▁▂▃▄▅▆▇█';

/** Returns a bar for each count, with the largest at full height. */
export function barsOf(counts: readonly number[]): string {
  const peak = Math.max(...counts);
  return counts.map((count) => (count === 0 ? ' ' : bars.charAt(Math.ceil((count / peak) * bars.length) - 1))).join('');
}

/** A histogram's memory does not grow with the number of matches. */
export class MatchHistogram {
  readonly #barsMax: number;
  /** The count of each bar, keyed by its start time divided by the width. */
  #counts = new Map<number, number>();
  #widthMs = 1;
  #firstMs = Number.POSITIVE_INFINITY;
  #lastMs = Number.NEGATIVE_INFINITY;

  constructor(columns: number) {
    this.#barsMax = Math.max(10, Math.min(columns - 1, 72));
  }

  add(timeMs: number): void {
    this.#firstMs = Math.min(this.#firstMs, timeMs);
    this.#lastMs = Math.max(this.#lastMs, timeMs);
    while (this.#barOf(this.#lastMs) - this.#barOf(this.#firstMs) >= this.#barsMax) this.#widen();
    const bar = this.#barOf(timeMs);
    this.#counts.set(bar, (this.#counts.get(bar) ?? 0) + 1);
  }

  /** Returns the bars and a caption, or nothing if all matches fall into one bar. */
  lines(): string[] {
    if (this.#counts.size < 2) return [];
    const first = this.#barOf(this.#firstMs);
    const peak = Math.max(...this.#counts.values());
    const length = this.#barOf(this.#lastMs) - first + 1;
    const row = barsOf(Array.from({ length }, (_, index) => this.#counts.get(first + index) ?? 0));
    const span = `${formatTime(this.#firstMs)} to ${formatTime(this.#lastMs)}`;
    return [row, `${span}, up to ${formatCount(peak)} in ${stepText(this.#widthMs)}`];
  }

  #barOf(timeMs: number): number {
    return Math.floor(timeMs / this.#widthMs);
  }

  #widen(): void {
    const counts = this.#counts;
    const widthMs = this.#widthMs;
    this.#widthMs = widerThan(widthMs);
    this.#counts = new Map();
    for (const [narrow, count] of counts) {
      const bar = this.#barOf(narrow * widthMs);
      this.#counts.set(bar, (this.#counts.get(bar) ?? 0) + count);
    }
  }
}
