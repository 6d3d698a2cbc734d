/** Evaluates a metric query in as many requests as its time range needs. */
import type { MetricOptions, MetricPage, MetricResult } from '../../client/index.js';
import { addSeries } from '../../client/search/series-sum.js';
import { isLogboomError } from '../../lib/base/errors.js';
import type { QueryCommandRun } from './query-run.js';

/** Steps that have reached the server's time limit are tried again in this many slices. */
const slicesPerRetry = 4n;

/** Calls `print` with the result. After an interrupt a terminal gets the result so far, which a script could take for the whole. */
export async function evaluateMetrics<Printed>(
  run: QueryCommandRun,
  query: string,
  options: MetricOptions,
  print: (result: MetricResult) => Promise<Printed>,
): Promise<Printed> {
  const { io, format } = run.context;
  let result: MetricResult | undefined;
  const collect = async (): Promise<void> => {
    for await (const soFar of resultsOf(run, query, options)) {
      run.count(soFar.stats, soFar.searched);
      result = soFar;
    }
  };
  run.begin(query, { isBackward: true });
  try {
    await run.awaited(collect());
  } catch (error) {
    if (io.interrupted.aborted && io.stdout.isTTY === true && format === 'text' && result !== undefined)
      await print(result);
    throw error;
  }
  return print(result as MetricResult);
}

const isTimeLimit = (error: unknown): boolean => isLogboomError(error) && error.facts['limit'] === 'query.timeoutMs';

/** A count has pages. Any other query that takes too long is cut into slices of steps, since no step depends on another. */
async function* resultsOf(
  run: QueryCommandRun,
  query: string,
  options: MetricOptions,
): AsyncGenerator<Omit<MetricPage, 'nextPageToken'>> {
  const { search } = run.client;
  const budgetMs = run.budgetMs();
  if (budgetMs === undefined) {
    yield await search.metrics(query, options);
    return;
  }
  const { startNanos = 0n, endNanos = BigInt(Date.now()) * 1_000_000n, stepMs } = options;
  const stepNanos = BigInt(Math.floor(stepMs ?? 0)) * 1_000_000n;
  const steps = stepNanos === 0n ? 1n : (endNanos - startNanos) / stepNanos + 1n;
  const narrowedAfter = (error: unknown, count: bigint): bigint => {
    if (!isTimeLimit(error) || count <= 1n) throw error;
    return (count + slicesPerRetry - 1n) / slicesPerRetry;
  };
  let width: bigint;
  try {
    yield* search.metricPages(query, { ...options, budgetMs });
    return;
  } catch (error) {
    width = narrowedAfter(error, steps);
  }
  let series: MetricResult['series'] = [];
  for (let left = steps; left > 0n;) {
    const first = left > width ? left - width : 0n;
    const slice = { startNanos: startNanos + first * stepNanos, endNanos: startNanos + (left - 1n) * stepNanos };
    try {
      const result = await search.metrics(query, { ...options, ...slice });
      series = addSeries(series, result.series);
      left = first;
      yield { ...result, series, searched: { share: 1 - Number(left) / Number(steps), timeNanos: slice.startNanos } };
    } catch (error) {
      width = narrowedAfter(error, left - first);
    }
  }
}
