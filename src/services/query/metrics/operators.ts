/** Binary operators, and how they match the series of two vectors. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { BinaryOperation, Comparison } from '../common/syntax.js';
import { comparisons } from '../pipeline/label-filter.js';
import { formatLabels, grouped, memoized, valueOfLabel, withLabels } from './label-sets.js';
import type { SeriesLabels, SeriesLabel } from './label-sets.js';
import type { Sample, Vector } from './range-vector.js';

type Operator = BinaryOperation['operator'];

const arithmetic: Partial<Record<Operator, (a: number, b: number) => number>> = {
  '+': (a, b) => a + b,
  '-': (a, b) => a - b,
  '*': (a, b) => a * b,
  '/': (a, b) => a / b,
  '%': (a, b) => a % b,
  // IEEE 754 gives 1 in these two cases, but JavaScript gives NaN.
  '^': (a, b) => (a === 1 || (a === -1 && Math.abs(b) === Infinity) ? 1 : a ** b),
};

/** A comparison gives 1 or 0. The operator must not be `and`, `or` or `unless`. */
export function scalarOperator(operator: Operator, isLokiMode: boolean): (a: number, b: number) => number {
  // Loki gives NaN here. An infinity would fire an alert on a ratio that does not fire in Loki.
  if (isLokiMode && operator === '/') return (a, b) => (b === 0 ? NaN : a / b);
  const compare = comparisons[operator as Comparison];
  return arithmetic[operator] ?? ((a, b) => Number(compare(a, b)));
}

/** A comparison without `bool` is a filter: it gives `kept` or nothing. */
function sampleOperator(
  query: BinaryOperation,
  isLokiMode: boolean,
): (a: number, b: number, kept: number) => number | undefined {
  const apply = scalarOperator(query.operator, isLokiMode);
  if (query.returnsBool || query.operator in arithmetic) return apply;
  return (a, b, kept) => (apply(a, b) === 1 ? kept : undefined);
}

export function compileWithScalar(
  query: BinaryOperation,
  scalar: number,
  side: 'left' | 'right',
  isLokiMode: boolean,
): (vector: Vector) => Vector {
  const apply = sampleOperator(query, isLokiMode);
  return (vector) => {
    const result: Sample[] = [];
    for (const { labels, value: own } of vector) {
      const value = side === 'left' ? apply(scalar, own, own) : apply(own, scalar, own);
      if (value !== undefined) result.push({ labels, value });
    }
    return result;
  };
}

/**
 * The returned function throws LogboomError QUERY_FAILED when series cannot be matched.
 *
 * @param intern returns the same object for equal label sets
 */
export function compileMatching(
  query: BinaryOperation,
  intern: (labels: SeriesLabels) => SeriesLabels,
  isLokiMode: boolean,
): (left: Vector, right: Vector) => Vector {
  const { operator, matching } = query;
  const grouping = { mode: matching?.mode === 'on' ? 'by' : 'without', names: matching?.names ?? [] } as const;
  const signatureOf = memoized((labels) => intern(grouped(labels, grouping)));
  const select = (vector: Vector, other: Vector, isMatched: boolean): Vector => {
    const signatures = new Set(other.map(({ labels }) => signatureOf(labels)));
    return vector.filter(({ labels }) => signatures.has(signatureOf(labels)) === isMatched);
  };
  if (operator === 'and') return (left, right) => select(left, right, true);
  if (operator === 'unless') return (left, right) => select(left, right, false);
  if (operator === 'or') return (left, right) => [...left, ...select(right, left, false)];

  const apply = sampleOperator(query, isLokiMode);
  const group = matching?.group;
  const isSwapped = group?.side === 'right';
  const copiedOf = memoized((one) => {
    const copied = group?.names.map((name): SeriesLabel => [name, valueOfLabel(one, name)]) ?? [];
    return memoized((many) => intern(withLabels(many, copied)));
  });
  const ambiguous = (side: string, labels: SeriesLabels): LogboomError => {
    const advice = group === undefined ? 'use group_left or group_right' : 'aggregate that side';
    const problem = `Several series on the ${side} of "${operator}" match ${formatLabels(labels)}`;
    return new LogboomError('QUERY_FAILED', `${problem}. Match on more labels, or ${advice}.`);
  };

  return (left, right) => {
    if (left.length === 0 || right.length === 0) return [];
    const ones = new Map<SeriesLabels, Sample>();
    for (const sample of isSwapped ? left : right) {
      const signature = signatureOf(sample.labels);
      if (ones.has(signature)) throw ambiguous(isSwapped ? 'left' : 'right', signature);
      ones.set(signature, sample);
    }
    const result: Sample[] = [];
    const seen = new Set<SeriesLabels>();
    for (const many of isSwapped ? right : left) {
      const signature = signatureOf(many.labels);
      const one = ones.get(signature);
      if (one === undefined) continue;
      const value = isSwapped ? apply(one.value, many.value, one.value) : apply(many.value, one.value, many.value);
      if (value === undefined) continue;
      const labels = group === undefined ? signature : copiedOf(one.labels)(many.labels);
      if (seen.has(labels)) {
        throw group === undefined ? ambiguous('left', signature) : sameLabels(`group_${group.side}`, labels);
      }
      seen.add(labels);
      result.push({ labels, value });
    }
    return result;
  };
}

export function sameLabels(cause: string, labels: SeriesLabels): LogboomError {
  const problem = `After ${cause}, several series have the labels ${formatLabels(labels)}`;
  return new LogboomError('QUERY_FAILED', `${problem}. Keep a label that tells them apart, or aggregate them first.`);
}
