/** Renders the sources of ListSources, or the series of a query, as Loki's lists and volumes. */
import { ListSourcesResponse, QueryResponse, type Series } from '../../../../lib/proto/generated/logboom/v1/query.js';
import { objectOf, renderingTask } from '../../http/search/rendering.js';
import type { Messages } from '../../http/search/searches.js';
import { samplesOf } from './result-task.js';
import { renderSources } from './source-lists.js';
import { lokiWarningsOf } from './warnings.js';

export const lokiSourcesTask = renderingTask('loki-sources', renderSources);

export interface VolumeJob extends Messages {
  /**
   * If this is set, the messages come from ListSources, and give one sample at this time. Otherwise they come from
   * Query.
   */
  readonly timeMs: number | undefined;
  /** Sources without one of these labels do not count. */
  readonly targets: readonly string[];
  /** The result has one series per label name, summed over its values. */
  readonly isByName: boolean;
  /** If this is set, the series of each message are the sum for the label name at the same index. */
  readonly sumNames?: readonly string[] | undefined;
  readonly limit: number;
  readonly warnings: readonly string[];
}

export const lokiVolumeTask = renderingTask('loki-volume', (job: VolumeJob) => {
  const { timeMs, targets, isByName, limit } = job;
  const found =
    timeMs === undefined
      ? seriesOf(job)
      : ListSourcesResponse.decode(Buffer.concat(job.messages)).sources.map(({ labels, bytes }) => ({
          labels,
          timesUnixMs: [timeMs],
          values: [bytes],
        }));
  const counted = found.filter(
    ({ labels }) => job.sumNames !== undefined || targets.every((name) => labels.some(({ key }) => key === name)),
  );
  const ranked = (isByName ? summedByName(counted) : counted)
    .map((series) => ({ series, total: sum(series.values) }))
    .sort((one, other) => other.total - one.total);
  const result = ranked.slice(0, limit).map(({ series }) => ({
    metric: objectOf(series.labels),
    ...(timeMs === undefined ? { values: samplesOf(series) } : { value: samplesOf(series)[0] }),
  }));
  const cut = ranked.length > limit && `These are the ${limit} largest of ${ranked.length} series.`;
  return JSON.stringify({
    status: 'success',
    warnings: lokiWarningsOf([], ...job.warnings, cut),
    data: { resultType: timeMs === undefined ? 'matrix' : 'vector', result },
  });
});

function seriesOf({ messages, sumNames }: VolumeJob): Series[] {
  return messages.flatMap((message, at) => {
    const { series } = QueryResponse.decode(message);
    const key = sumNames?.[at];
    return key === undefined ? series : series.map((sum) => ({ ...sum, labels: [{ key, value: '' }] }));
  });
}

function summedByName(all: readonly Series[]): Series[] {
  const sums = new Map<string, Map<number, number>>();
  for (const { labels, timesUnixMs, values } of all) {
    for (const { key } of labels) {
      const byTime = sums.get(key) ?? new Map<number, number>();
      sums.set(key, byTime);
      for (const [index, time] of timesUnixMs.entries())
        byTime.set(time, (byTime.get(time) ?? 0) + (values[index] ?? 0));
    }
  }
  return [...sums].map(([key, byTime]) => {
    const timesUnixMs = [...byTime.keys()].sort((one, other) => one - other);
    return { labels: [{ key, value: '' }], timesUnixMs, values: timesUnixMs.map((time) => byTime.get(time) ?? 0) };
  });
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
