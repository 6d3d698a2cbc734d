/** The labels of series. */
import type { Grouping } from '../common/syntax.js';

export type SeriesLabel = readonly [name: string, value: string];

export interface SeriesLabels {
  /** The pairs are sorted by name, and none has an empty value. */
  readonly pairs: readonly SeriesLabel[];
  /** Two sets have the same key exactly when they are equal. */
  readonly key: string;
}

const compareText = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

/** @param pairs must have distinct names */
export function labelSetOf(pairs: Iterable<SeriesLabel>): SeriesLabels {
  const sorted = [...pairs].filter(([, value]) => value !== '').sort(([a], [b]) => compareText(a, b));
  return { pairs: sorted, key: JSON.stringify(sorted) };
}

/** Merging needs only the keys of series, so the pairs are parsed on demand. */
class KeyedSet implements SeriesLabels {
  readonly key: string;
  #pairs: readonly SeriesLabel[] | undefined;

  constructor(key: string) {
    this.key = key;
  }

  get pairs(): readonly SeriesLabel[] {
    return (this.#pairs ??= JSON.parse(this.key) as SeriesLabel[]);
  }
}

export const labelSetOfKey = (key: string): SeriesLabels => new KeyedSet(key);

export const noLabels = labelSetOf([]);

export function valueOfLabel(labels: SeriesLabels, name: string): string {
  return labels.pairs.find((pair) => pair[0] === name)?.[1] ?? '';
}

export function grouped(labels: SeriesLabels, { mode, names }: Grouping): SeriesLabels {
  return labelSetOf(labels.pairs.filter(([name]) => names.includes(name) === (mode === 'by')));
}

/** An empty value removes the label. */
export function withLabels(labels: SeriesLabels, changes: readonly SeriesLabel[]): SeriesLabels {
  return labelSetOf(new Map([...labels.pairs, ...changes]));
}

export function compareLabelSets({ pairs: a }: SeriesLabels, { pairs: b }: SeriesLabels): number {
  for (let index = 0; index < a.length && index < b.length; index++) {
    const one = a[index] as SeriesLabel;
    const other = b[index] as SeriesLabel;
    const order = compareText(one[0], other[0]) || compareText(one[1], other[1]);
    if (order !== 0) return order;
  }
  return a.length - b.length;
}

/** Formats labels for an error message, and truncates long ones. */
export function formatLabels(labels: SeriesLabels): string {
  const shown = labels.pairs.slice(0, 12).map(([name, value]) => `${excerpt(name)}=${JSON.stringify(excerpt(value))}`);
  return `{${[...shown, ...(labels.pairs.length > shown.length ? ['...'] : [])].join(', ')}}`;
}

export function excerpt(text: string): string {
  return text.length > 120 ? `${text.slice(0, 120)}...` : text;
}

/** Memoizes `derive` by object identity, which works because a series has the same label set object at every step. */
export function memoized<Value>(derive: (labels: SeriesLabels) => Value): (labels: SeriesLabels) => Value {
  const known = new Map<SeriesLabels, Value>();
  return (labels) => {
    let value = known.get(labels);
    if (value === undefined) known.set(labels, (value = derive(labels)));
    return value;
  };
}
