/** Adds up the pages of a count. */
import type { Series } from './results.js';

const pairsOf = ({ labels }: Series): string[] =>
  Object.entries(labels)
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .flat();

function comparePairs(one: readonly string[], other: readonly string[]): number {
  const at = one.findIndex((text, index) => text !== other[index]);
  if (at < 0 || at === other.length) return one.length - other.length;
  return (one[at] as string) < (other[at] as string) ? -1 : 1;
}

/** Adds the values that have the same labels and time. The series are sorted by their labels, as the server sorts them. */
export function addSeries(earlier: readonly Series[], later: readonly Series[]): readonly Series[] {
  if (earlier.length === 0) return later;
  const sums = new Map<string, { readonly pairs: string[]; readonly series: Series }>();
  for (const series of [...earlier, ...later]) {
    const pairs = pairsOf(series);
    const key = JSON.stringify(pairs);
    const known = sums.get(key);
    sums.set(key, { pairs, series: known === undefined ? series : addValues(known.series, series) });
  }
  return [...sums.values()].sort((a, b) => comparePairs(a.pairs, b.pairs)).map(({ series }) => series);
}

function addValues(one: Series, other: Series): Series {
  const sums = new Map<number, number>();
  for (const { timesMs, values } of [one, other])
    timesMs.forEach((timeMs, at) => sums.set(timeMs, (sums.get(timeMs) ?? 0) + (values[at] as number)));
  const timesMs = [...sums.keys()].sort((a, b) => a - b);
  return { labels: one.labels, timesMs, values: timesMs.map((timeMs) => sums.get(timeMs) as number) };
}
