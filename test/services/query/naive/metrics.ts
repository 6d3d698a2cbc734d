/** The parts of a metric query: each has its text, and works out its samples anew for each moment. */
import { type Row, type StoredRecord, inOrder, keyOf } from './model.js';
import { type Comparison, type Conversion, type LogQuery, compare, convert } from './stages.js';

type Labels = Readonly<Record<string, string>>;

export interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

export interface Metric {
  readonly text: string;
  /** Of its outermost operator; the higher, the tighter. */
  readonly binding: number;
  /** Its values are whole numbers, so no order of additions can change how they compare. */
  readonly isExact: boolean;
  /** @param sums the groupings of the sums right around it */
  readonly over: (
    records: readonly StoredRecord[],
    whole: string,
    sums?: readonly Grouping[],
  ) => (timeMs: number) => Sample[];
}

export interface Grouping {
  readonly mode: 'by' | 'without';
  readonly names: readonly string[];
}

/** The query has no answer for these records. */
export class Unanswerable extends Error {}

const atom = 9;
const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const avg = (values: readonly number[]): number => sum(values) / values.length;
function stdvar(values: readonly number[]): number {
  const mean = avg(values);
  return avg(values.map((value) => (value - mean) ** 2));
}

const statistics = {
  sum,
  avg,
  stdvar,
  stddev: (values: readonly number[]) => Math.sqrt(stdvar(values)),
  min: (values: readonly number[]) => Math.min(...values),
  max: (values: readonly number[]) => Math.max(...values),
  count: (values: readonly number[]) => values.length,
};
export type Statistic = keyof typeof statistics;

function quantile(share: number, values: readonly number[]): number {
  const sorted = [...values].sort((one, other) => one - other);
  const rank = share * (sorted.length - 1);
  const [below = NaN, above = below] = sorted.slice(Math.floor(rank));
  return below + (above - below) * (rank % 1);
}

const groupingText = (grouping?: Grouping): string =>
  grouping ? ` ${grouping.mode} (${grouping.names.join(', ')})` : '';

function grouped(labels: Labels, { mode, names }: Grouping): Labels {
  return Object.fromEntries(Object.entries(labels).filter(([name]) => names.includes(name) === (mode === 'by')));
}

function reduce(samples: readonly Sample[], grouping: Grouping, statistic: (values: number[]) => number): Sample[] {
  const groups = new Map<string, { labels: Labels; values: number[] }>();
  for (const sample of samples) {
    const labels = grouped(sample.labels, grouping);
    const key = keyOf(labels);
    const group = groups.get(key) ?? { labels, values: [] };
    groups.set(key, group);
    group.values.push(sample.value);
  }
  return [...groups.values()].map(({ labels, values }) => ({ labels, value: statistic(values) }));
}

export interface Range {
  readonly operation:
    `${Statistic | 'bytes' | 'first' | 'last' | 'quantile'}_over_time` | 'rate' | 'rate_counter' | 'bytes_rate';
  readonly log: LogQuery;
  readonly unwrap?:
    { readonly name: string; readonly conversion: Conversion; readonly dropsErrors: boolean } | undefined;
  readonly rangeMs: number;
  readonly offsetMs: number;
  readonly share: number;
  readonly grouping?: Grouping | undefined;
  readonly isRangeFirst: boolean;
}

function rangeText({ operation, log, unwrap, rangeMs, offsetMs, share, grouping, isRangeFirst }: Range): string {
  let stages = log.stages;
  if (unwrap) {
    stages += ` | unwrap ${unwrap.conversion === 'number' ? unwrap.name : `${unwrap.conversion}(${unwrap.name})`}`;
    if (unwrap.dropsErrors) stages += ' | __error__=""';
  }
  const duration = (ms: number): string => (ms % 1000 === 0 ? `${ms / 1000}s` : `${ms}ms`);
  const range = `[${duration(rangeMs)}]${offsetMs === 0 ? '' : ` offset ${duration(offsetMs)}`}`;
  const parameter = operation === 'quantile_over_time' ? `${share}, ` : '';
  const rest = isRangeFirst ? `${range} ${stages}` : `${stages} ${range}`;
  return `${operation}(${parameter}${log.selector} ${rest})${groupingText(grouping)}`;
}

interface Reading {
  readonly value: number;
  readonly timeNanos: bigint;
}

/** The slope between the first and the last reading, times the part of the window in which the series is taken to exist. */
function counterRate(readings: readonly Reading[], start: bigint, end: bigint): number {
  const values = readings.map(({ value }) => value);
  const [firstValue = NaN] = values;
  const rises = values
    .slice(1)
    .map((value, index) => (value < (values[index] ?? 0) ? value : value - (values[index] ?? 0)));
  const [from = 0, to = from] = [readings[0], readings.at(-1)].map((each) => Number((each?.timeNanos ?? 0n) - start));
  const length = Number(end - start);
  if (from === to) return sum(rises) / (length / 1e9);
  const [slope, pace] = [sum(rises) / (to - from), (to - from) / rises.length];
  // As in Prometheus, a series that is below zero already has no zero to stop at.
  const zeroAt = slope > 0 && firstValue >= 0 ? from - firstValue / slope : -Infinity;
  const begins = Math.max(from < 1.1 * pace ? 0 : from - pace / 2, zeroAt);
  const ends = length - to < 1.1 * pace ? length : to + pace / 2;
  return (slope * (ends - begins)) / (length / 1e9);
}

/** Whether these sums, one inside the other, leave no label. */
function isTotal(sums: readonly Grouping[]): boolean {
  const isKept = (name: string): boolean => sums.every(({ mode, names }) => names.includes(name) === (mode === 'by'));
  return sums.some(({ mode, names }) => mode === 'by' && !names.some(isKept));
}

export function overTime(range: Range): Metric {
  const { operation, unwrap, rangeMs, offsetMs } = range;
  const valueOf = (row: Row): number | undefined => {
    if (!unwrap) return operation.startsWith('bytes') ? row.line.length : 1;
    const text = row.get(unwrap.name);
    if (text === '') return undefined;
    const value = convert(text, unwrap.conversion);
    if (value === undefined) {
      row.fail('SampleExtractionErr');
      row.isPartlyRead = false;
    }
    row.fields.delete(unwrap.name);
    return unwrap.dropsErrors && row.get('__error__') !== '' ? undefined : (value ?? NaN);
  };
  const statistic = (values: number[]): number => {
    if (operation.endsWith('rate')) return sum(values) / (rangeMs / 1000);
    const name = operation.replace('_over_time', '');
    if (name === 'quantile') return quantile(range.share, values);
    if (name === 'first' || name === 'last') return values.at(name === 'first' ? 0 : -1) ?? NaN;
    return statistics[name === 'bytes' ? 'sum' : (name as Statistic)](values);
  };
  return {
    text: rangeText(range),
    binding: atom,
    isExact: /^(count|bytes|sum|min|max|first|last)_over/.test(operation) && unwrap?.conversion !== 'duration',
    over(records, whole, sums = []) {
      const needsNoParser = !unwrap && range.log.usesNoField && isTotal(sums);
      const rows = range.log.rows(records, whole).sort((one, other) => inOrder(one.record, other.record));
      const samples = rows.flatMap((row) => {
        const value = valueOf(row);
        const isAskedFor = range.log.filtersByError && row.get('__error__').endsWith('ParserErr');
        const hasFailed =
          row.get('__error__') !== '' && !row.isPartlyRead && !isAskedFor && !(row.isAsInLoki && needsNoParser);
        return value === undefined ? [] : [{ value, hasFailed, labels: row.values(), timeNanos: row.record.timeNanos }];
      });
      return (timeMs) => {
        const end = BigInt(timeMs - offsetMs) * 1_000_000n;
        const start = end - BigInt(rangeMs) * 1_000_000n;
        const window = samples.filter(({ timeNanos }) => timeNanos > start && timeNanos <= end);
        if (window.some(({ hasFailed }) => hasFailed)) throw new Unanswerable('a sample has an error');
        if (operation === 'rate_counter') {
          const places = window.map(({ labels }, value) => ({ labels, value }));
          const rateOf = (some: number[]): number =>
            counterRate(
              some.map((place) => window[place] as Reading),
              start,
              end,
            );
          return reduce(places, { mode: 'without', names: [] }, rateOf);
        }
        return reduce(window, range.grouping ?? { mode: 'without', names: [] }, statistic);
      };
    },
  };
}

function derived(
  operand: Metric,
  facts: Omit<Metric, 'over'>,
  change: (samples: Sample[]) => Sample[],
  summed?: Grouping,
): Metric {
  return {
    ...facts,
    over(records, whole, sums = []) {
      const at = operand.over(records, whole, summed ? [...sums, summed] : []);
      return (timeMs) => change(at(timeMs));
    },
  };
}

export function aggregate(
  name: Statistic,
  operand: Metric,
  grouping: Grouping | undefined,
  isGroupingFirst: boolean,
): Metric {
  const [argument, by] = [`(${operand.text})`, groupingText(grouping)];
  const text = name + (isGroupingFirst ? by + argument : argument + by);
  const isExact = name === 'count' || (operand.isExact && ['sum', 'min', 'max'].includes(name));
  const groups = grouping ?? { mode: 'by', names: [] };
  const change = (samples: Sample[]): Sample[] => reduce(samples, groups, statistics[name]);
  return derived(operand, { text, binding: atom, isExact }, change, name === 'sum' ? groups : undefined);
}

/** Their sum, because which of two equal series is taken is open. */
export function sumOfExtremes(
  name: 'topk' | 'bottomk',
  count: number,
  operand: Metric,
  names: readonly string[],
): Metric {
  const grouping: Grouping = { mode: 'by', names };
  const text = `sum${groupingText(grouping)} (${name}${groupingText(grouping)} (${count}, ${operand.text}))`;
  return derived(operand, { text, binding: atom, isExact: operand.isExact }, (samples) =>
    reduce(samples, grouping, (values) =>
      sum(values.sort((one, other) => (name === 'topk' ? other - one : one - other)).slice(0, count)),
    ),
  );
}

/** Copies what precedes the first `-` of a label, if it has one. */
export function labelReplace(operand: Metric, source: string): Metric {
  const text = `label_replace(${operand.text}, "head_of_${source}", "<$1>", "${source}", "([^-]*)-.*")`;
  return derived(operand, { text, binding: atom, isExact: operand.isExact }, (samples) =>
    samples.map(({ labels, value }) => {
      const [head, rest] = (labels[source] ?? '').split('-');
      return { value, labels: rest === undefined ? labels : { ...labels, [`head_of_${source}`]: `<${head}>` } };
    }),
  );
}

export function vector(value: number): Metric {
  return { text: `vector(${value})`, binding: atom, isExact: true, over: () => () => [{ labels: {}, value }] };
}

export type Arithmetic = '+' | '-' | '*' | '/' | '%' | '^';
export type Operator = Arithmetic | Comparison | `${Comparison} bool`;
export type SetOperator = 'and' | 'or' | 'unless';

function bindingOf(operator: string): number {
  return { or: 1, and: 2, unless: 2, '+': 4, '-': 4, '*': 5, '/': 5, '%': 5, '^': 6 }[operator] ?? 3;
}

/** With no more parentheses than precedence asks for. */
function joined(
  left: Metric | number,
  operator: string,
  modifier: string,
  right: Metric | number,
): Omit<Metric, 'over'> {
  const binding = bindingOf(operator);
  const operand = (side: Metric | number, least: number): string =>
    typeof side === 'number' ? String(side) : side.binding < least ? `(${side.text})` : side.text;
  const [leftLeast, rightLeast] = operator === '^' ? [binding + 1, binding] : [binding, binding + 1];
  return {
    text: `${operand(left, leftLeast)} ${operator}${modifier} ${operand(right, rightLeast)}`,
    binding,
    isExact: !'/^*'.includes(operator) && [left, right].every((side) => typeof side === 'number' || side.isExact),
  };
}

/** A comparison without `bool` filters: it gives `kept`, or nothing. */
function apply(left: number, operator: Operator, right: number, kept: number): number[] {
  const results = { '+': left + right, '-': left - right, '*': left * right, '/': left / right, '%': left % right };
  if (operator === '^') return [left ** right];
  if (operator in results) return [results[operator as keyof typeof results]];
  const [comparison, bool] = operator.split(' ');
  const holds = compare(left, comparison as Comparison, right);
  return bool === undefined ? (holds ? [kept] : []) : [Number(holds)];
}

export function withScalar(operand: Metric, operator: Operator, scalar: number, isScalarFirst: boolean): Metric {
  const facts = isScalarFirst ? joined(scalar, operator, '', operand) : joined(operand, operator, '', scalar);
  return derived(operand, facts, (samples) =>
    samples.flatMap(({ labels, value }) =>
      (isScalarFirst ? apply(scalar, operator, value, value) : apply(value, operator, scalar, value)).map((result) => ({
        labels,
        value: result,
      })),
    ),
  );
}

function paired(left: Metric, right: Metric, join: (left: Sample[], right: Sample[]) => Sample[]): Metric['over'] {
  return (records, whole) => {
    const [leftAt, rightAt] = [left.over(records, whole), right.over(records, whole)];
    return (timeMs) => join(leftAt(timeMs), rightAt(timeMs));
  };
}

function matching(on: Grouping | undefined): { modifier: string; key: (sample: Sample) => string } {
  return {
    modifier: on ? ` ${on.mode === 'by' ? 'on' : 'ignoring'} (${on.names.join(', ')})` : '',
    key: ({ labels }) => keyOf(on ? grouped(labels, on) : labels),
  };
}

export function setOperation(left: Metric, operator: SetOperator, right: Metric, on: Grouping | undefined): Metric {
  const { modifier, key } = matching(on);
  const filter = (samples: Sample[], others: Sample[], isAmong: boolean): Sample[] => {
    const keys = new Set(others.map(key));
    return samples.filter((sample) => keys.has(key(sample)) === isAmong);
  };
  return {
    ...joined(left, operator, modifier, right),
    over: paired(left, right, (lefts, rights) =>
      operator === 'or' ? [...lefts, ...filter(rights, lefts, false)] : filter(lefts, rights, operator === 'and'),
    ),
  };
}

/** One to one by all labels, or with `on` many to one: the right side then has only those labels. */
export function withVector(left: Metric, operator: Operator, right: Metric, on: readonly string[] | undefined): Metric {
  const { modifier, key } = matching(on && { mode: 'by', names: on });
  return {
    ...joined(left, operator, on ? `${modifier} group_left ()` : '', right),
    over: paired(left, right, (lefts, rights) => {
      const partners = new Map(rights.map((sample) => [key(sample), sample.value]));
      return lefts.flatMap((sample) => {
        const partner = partners.get(key(sample));
        const values = partner === undefined ? [] : apply(sample.value, operator, partner, sample.value);
        return values.map((value) => ({ labels: sample.labels, value }));
      });
    }),
  };
}
