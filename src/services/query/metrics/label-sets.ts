/** The labels of series. */
import type { Grouping } from '../common/syntax.js';

export type Pair = readonly [name: string, value: string];

export interface LabelSet {
  /** The pairs are sorted by name, and none has an empty value. */
  readonly pairs: readonly Pair[];
  /** Two sets have the same key exactly when they are equal. */
  readonly key: string;
}

const compareText = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

/** @param pairs must have distinct names */
export function labelSetOf(pairs: Iterable<Pair>): LabelSet {
  const sorted = [...pairs].filter(([, value]) => value !== '').sort(([a], [b]) => compareText(a, b));
  return { pairs: sorted, key: JSON.stringify(sorted) };
}

/** Merging needs only the keys of series, so the pairs are parsed on demand. */
class KeyedSet implements LabelSet {
  readonly key: string;
  #pairs: readonly Pair[] | undefined;

  constructor(key: string) {
    this.key = key;
  }

  get pairs(): readonly Pair[] {
    return (this.#pairs ??= JSON.parse(this.key) as Pair[]);
  }
}

export const labelSetOfKey = (key: string): LabelSet => new KeyedSet(key);

export const noLabels = labelSetOf([]);

export function valueOfLabel(labels: LabelSet, name: string): string {
  return labels.pairs.find((pair) => pair[0] === name)?.[1] ?? '';
}

export function grouped(labels: LabelSet, { mode, names }: Grouping): LabelSet {
  return labelSetOf(labels.pairs.filter(([name]) => names.includes(name) === (mode === 'by')));
}

/** An empty value removes the label. */
export function withLabels(labels: LabelSet, changes: readonly Pair[]): LabelSet {
  return labelSetOf(new Map([...labels.pairs, ...changes]));
}

export function compareLabelSets({ pairs: a }: LabelSet, { pairs: b }: LabelSet): number {
  for (let index = 0; index < a.length && index < b.length; index++) {
    const one = a[index] as Pair;
    const other = b[index] as Pair;
    const order = compareText(one[0], other[0]) || compareText(one[1], other[1]);
    if (order !== 0) return order;
  }
  return a.length - b.length;
}

/** Formats labels for an error message, and truncates long ones. */
export function formatLabels(labels: LabelSet): string {
  const shown = labels.pairs.slice(0, 12).map(([name, value]) => `${excerpt(name)}=${JSON.stringify(excerpt(value))}`);
  return `{${[...shown, ...(labels.pairs.length > shown.length ? ['...'] : [])].join(', ')}}`;
}

export function excerpt(text: string): string {
  return text.length > 120 ? `${text.slice(0, 120)}...` : text;
}

/** Memoizes `derive` by object identity, which works because a series has the same label set object at every step. */
export function remembered<Value>(derive: (labels: LabelSet) => Value): (labels: LabelSet) => Value {
  const known = new Map<LabelSet, Value>();
  return (labels) => {
    let value = known.get(labels);
    if (value === undefined) known.set(labels, (value = derive(labels)));
    return value;
  };
}
