/**
 * Runs in the query pool, and renders the sources of ListSources, or the series of a query, as Loki's lists and
 * volumes.
 */
import { ListSourcesResponse, QueryResponse, type Series } from '../../../../lib/proto/generated/logboom/v1/query.js';
import { invalidQuery } from '../../../query/common/errors.js';
import { parseQuery } from '../../../query/logql/parse.js';
import { objectOf, renderingTask } from '../../http/search/rendering.js';
import type { Messages } from '../../http/search/searches.js';
import { samplesOf } from './result-task.js';
import { lokiWarningsOf } from './warnings.js';

export interface SourcesJob extends Messages {
  readonly list: 'names' | 'values' | 'series' | 'detected-labels' | 'totals';
  /** Further fields of the response, which override those of the list. */
  readonly fields: object;
}

export const lokiSourcesTask = renderingTask('loki-sources', ({ messages, list, fields }: SourcesJob) => {
  const response = ListSourcesResponse.decode(Buffer.concat(messages));
  return JSON.stringify({ ...lists[list](response), ...fields });
});

const lists: Record<SourcesJob['list'], (response: ListSourcesResponse) => object> = {
  names: ({ labelNames }) => ({ status: 'success', data: labelNames }),
  values: ({ sources }) => ({
    status: 'success',
    data: sources.flatMap(({ labels }) => labels.map(({ value }) => value)),
  }),
  series({ sources }) {
    // A source may match several selectors.
    const unique = new Map(sources.map(({ labels }) => [JSON.stringify(labels), objectOf(labels)]));
    return { status: 'success', data: [...unique.values()] };
  },
  'detected-labels'({ sources }) {
    const values = new Map<string, Set<string>>();
    for (const { key, value } of sources.flatMap(({ labels }) => labels))
      values.set(key, (values.get(key) ?? new Set<string>()).add(value));
    const names = [...values.keys()].sort();
    return { detectedLabels: names.map((label) => ({ label, cardinality: values.get(label)?.size })) };
  },
  totals: ({ sources }) => ({
    entries: sum(sources.map(({ records }) => records)),
    bytes: sum(sources.map(({ bytes }) => bytes)),
  }),
};

/** Returns the label names of a ListSources response. */
export const lokiNamesTask = {
  name: 'loki-names',
  run: ({ messages }: Messages): readonly string[] => ListSourcesResponse.decode(Buffer.concat(messages)).labelNames,
} as const;

/** Returns the names of the labels in a selector. */
export const lokiSelectorTask = {
  name: 'loki-selector',
  run({ selector }: { readonly selector: string }): string[] {
    const query = parseQuery(selector);
    if (query.type !== 'log' || query.stages.length > 0)
      throw invalidQuery(selector, 0, 'a volume takes a selector alone, such as {app="web"}');
    return [...new Set(query.selector.map(({ name }) => name))];
  },
} as const;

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
  readonly limit: number;
  readonly warnings: readonly string[];
}

export const lokiVolumeTask = renderingTask('loki-volume', (job: VolumeJob) => {
  const { timeMs, targets, isByName, limit } = job;
  const message = Buffer.concat(job.messages);
  const found =
    timeMs === undefined
      ? QueryResponse.decode(message).series
      : ListSourcesResponse.decode(message).sources.map(({ labels, bytes }) => ({
          labels,
          timesUnixMs: [timeMs],
          values: [bytes],
        }));
  const counted = found.filter(({ labels }) => targets.every((name) => labels.some(({ key }) => key === name)));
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
