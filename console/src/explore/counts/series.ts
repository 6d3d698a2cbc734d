/** The series of a metric query's answer, and their sums. */
import { sumOf } from '../../lib/sum.js';
import { itemsOf } from '../lines/pairs.js';
import { groupingName, isArrayName } from '../logql.js';

export interface Series {
  readonly labels: Readonly<Record<string, string>>;
  readonly times_unix_ms: readonly number[];
  /** NaN and the infinities are strings. */
  readonly values: readonly (number | string)[];
}

export type ValueCount = readonly [value: string, count: number];

function addValues(a: Series, b: Series): Series {
  const byTime = new Map(a.times_unix_ms.map((timeMs, at) => [timeMs, a.values[at] ?? 0]));
  for (const [at, timeMs] of b.times_unix_ms.entries()) {
    const value = b.values[at] ?? 0;
    byTime.set(timeMs, byTime.has(timeMs) ? Number(byTime.get(timeMs)) + Number(value) : value);
  }
  const times = [...byTime.keys()].sort((x, y) => x - y);
  return { labels: a.labels, times_unix_ms: times, values: times.map((timeMs) => byTime.get(timeMs) ?? 0) };
}

/** Adds up the values that have the same labels and time. */
export function addSeries(before: readonly Series[], page: readonly Series[]): Series[] {
  const byLabels = new Map<string, Series>();
  for (const series of [...before, ...page]) {
    // The node sorts the labels by name.
    const key = JSON.stringify(series.labels);
    const known = byLabels.get(key);
    byLabels.set(key, known === undefined ? series : addValues(known, series));
  }
  return [...byLabels.values()];
}

/** Adds up the counts of each value, the most frequent first. The node counts an array as a whole, and this counts its items. */
export function rankedValues(counted: Iterable<ValueCount>, name: string): ValueCount[] {
  const counts = new Map<string, number>();
  for (const [whole, count] of counted)
    for (const value of isArrayName(name) ? itemsOf(whole) : [whole])
      counts.set(value, (counts.get(value) ?? 0) + count);
  return [...counts].sort((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1));
}

export function valueCountsOf(series: readonly Series[], name: string): ValueCount[] {
  // A series that stands for a hit has the field under its own name.
  const names = [groupingName(name), name];
  const counted = series.flatMap(({ labels, values }): ValueCount[] => {
    const label = names.find((each) => Object.hasOwn(labels, each));
    const value = label && labels[label];
    return value ? [[value, sumOf(values, Number)]] : [];
  });
  return rankedValues(counted, name);
}
