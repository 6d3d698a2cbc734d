/** The labels of series. */
import { assert } from '../../../lib/base/assert.js';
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
  const isKept = (name: string): boolean => names.includes(name) === (mode === 'by');
  const { key } = labels;
  if (key.includes('\\')) return labelSetOf(labels.pairs.filter(([name]) => isKept(name)));
  // Without escapes, each quote begins or ends a text, so the key need not be parsed.
  let kept = '';
  for (let start = 1; start < key.length - 1;) {
    const nameEnd = key.indexOf('"', start + 2);
    const end = key.indexOf('"', nameEnd + 3) + 2;
    assert(nameEnd > start && end > nameEnd, () => 'the key of a series is cut short');
    if (isKept(key.slice(start + 2, nameEnd))) kept += (kept === '' ? '' : ',') + key.slice(start, end);
    start = end + 1;
  }
  return labelSetOfKey(`[${kept}]`);
}

/** An empty value removes the label. */
export function withLabels(labels: SeriesLabels, changes: readonly SeriesLabel[]): SeriesLabels {
  return labelSetOf(new Map([...labels.pairs, ...changes]));
}

/** Orders by the names and values of the pairs. The keys decide up to their first escape, which avoids parsing them. */
export function compareLabelSets(a: SeriesLabels, b: SeriesLabels): number {
  const { key: first } = a;
  const { key: second } = b;
  let isInText = false;
  for (let at = 0; at < first.length; at++) {
    const one = first.charCodeAt(at);
    const other = second.charCodeAt(at);
    if (one === 0x5c || other === 0x5c) return comparePairs(a, b);
    const end = isInText ? 0x22 : 0x5d;
    if (one !== other) return one === end ? -1 : other === end ? 1 : one - other;
    if (one === 0x22) isInText = !isInText;
  }
  return 0;
}

function comparePairs({ pairs: a }: SeriesLabels, { pairs: b }: SeriesLabels): number {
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
