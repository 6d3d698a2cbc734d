/** Value at a quantile in [0, 1] of samples that are sorted ascending; NaN of none. */
export function quantile(sorted: readonly number[], at: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(at * sorted.length))] ?? Number.NaN;
}

/** Figures by name; the unit is the end of the name. */
export type Figures = Readonly<Record<string, number>>;

export interface Spread {
  readonly min: number;
  readonly median: number;
  readonly max: number;
}

export function spreadOf(values: readonly number[]): Spread {
  const sorted = [...values].sort((one, other) => one - other);
  const median = (quantile(sorted, 0.5) + quantile(sorted.toReversed(), 0.5)) / 2;
  return { min: quantile(sorted, 0), median, max: quantile(sorted, 1) };
}

/** Latencies in milliseconds, summed up. */
export function latencies(samplesMs: readonly number[]): Record<'p50Ms' | 'p99Ms' | 'p999Ms' | 'maxMs', number> {
  const sorted = [...samplesMs].sort((one, other) => one - other);
  return {
    p50Ms: quantile(sorted, 0.5),
    p99Ms: quantile(sorted, 0.99),
    p999Ms: quantile(sorted, 0.999),
    maxMs: quantile(sorted, 1),
  };
}

/** Does the work, and appends the milliseconds that it took to `timesMs`. */
export async function timed<Result>(timesMs: number[], work: () => Promise<Result>): Promise<Result> {
  const startedMs = performance.now();
  const result = await work();
  timesMs.push(performance.now() - startedMs);
  return result;
}

export const geometricMean = (values: readonly number[]): number =>
  Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length);

const warmUpRounds = 2;
/** Times of a few milliseconds vary most, so a quick question is asked more often than a slow one. */
const wantsMore = (rounds: number, elapsedMs: number): boolean =>
  rounds < 2 || (rounds < 5 && elapsedMs < 1500) || (rounds < 23 && elapsedMs < 400);

export async function medianMsOf(ask: () => Promise<unknown>): Promise<number> {
  const timesMs: number[] = [];
  const startedMs = performance.now();
  while (wantsMore(timesMs.length, performance.now() - startedMs)) await timed(timesMs, ask);
  return spreadOf(timesMs.slice(Math.min(warmUpRounds, timesMs.length - 1))).median;
}
