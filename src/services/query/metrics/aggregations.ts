/** Aggregations over the series of one step. */
import type { VectorAggregation, VectorOperation } from '../common/syntax.js';
import { greater, lesser } from './accumulators.js';
import { compareLabelSets, grouped, memoized, noLabels, type SeriesLabels } from './label-sets.js';
import { oneGroup } from './push-down.js';
import type { Sample, Vector } from './range-vector.js';

const sum = (samples: Vector): number => samples.reduce((total, { value }) => total + value, 0);
const mean = (samples: Vector): number => sum(samples) / samples.length;

function variance(samples: Vector): number {
  // Values are taken relative to the first one, so that equal values give exactly 0.
  const origin = samples[0]?.value ?? 0;
  const middle = samples.reduce((total, { value }) => total + (value - origin), 0) / samples.length;
  return samples.reduce((total, { value }) => total + (value - origin - middle) ** 2, 0) / samples.length;
}

type Reduction = Exclude<VectorOperation, 'topk' | 'bottomk' | 'sort' | 'sort_desc'>;

const reductions: Record<Reduction, (samples: Vector) => number> = {
  sum,
  avg: mean,
  min: (samples) => samples.reduce((least, { value }) => lesser(least, value), NaN),
  max: (samples) => samples.reduce((greatest, { value }) => greater(greatest, value), NaN),
  count: (samples) => samples.length,
  stdvar: variance,
  stddev: (samples) => Math.sqrt(variance(samples)),
};

/** NaN comes last in both directions; labels decide between equal values. */
function byValue(sign: 1 | -1): (a: Sample, b: Sample) => number {
  return (a, b) =>
    sign * (a.value - b.value) ||
    Number(Number.isNaN(a.value)) - Number(Number.isNaN(b.value)) ||
    compareLabelSets(a.labels, b.labels);
}

/**
 * Returns the first `count` samples in `order`, sorted. A sample that sorts after all kept ones costs only one
 * comparison.
 */
function firstOf(samples: Vector, count: number, order: (a: Sample, b: Sample) => number): Vector {
  let kept: Sample[] = [];
  let last: Sample | undefined;
  for (const sample of samples) {
    if (last !== undefined && order(sample, last) > 0) continue;
    if (kept.push(sample) < 2 * count + 16) continue;
    kept = kept.sort(order).slice(0, count);
    last = kept.at(-1);
  }
  return kept.sort(order).slice(0, count);
}

/** @param intern returns the same object for equal label sets */
export function compileAggregation(
  { operation, parameter = 0, grouping = oneGroup }: VectorAggregation,
  intern: (labels: SeriesLabels) => SeriesLabels,
): (vector: Vector) => Vector {
  const groupOf = memoized((labels) => intern(grouped(labels, grouping)));
  const isOneGroup = grouping.mode === 'by' && grouping.names.length === 0;
  const groupsOf = (vector: Vector): [SeriesLabels, Vector][] => {
    if (isOneGroup) return vector.length === 0 ? [] : [[noLabels, vector]];
    const groups = new Map<SeriesLabels, Sample[]>();
    for (const sample of vector) {
      const labels = groupOf(sample.labels);
      const group = groups.get(labels);
      if (group === undefined) groups.set(labels, [sample]);
      else group.push(sample);
    }
    return [...groups];
  };
  const order = byValue(operation === 'topk' || operation === 'sort_desc' ? -1 : 1);
  if (operation === 'sort' || operation === 'sort_desc') return (vector) => vector.toSorted(order);
  if (operation === 'topk' || operation === 'bottomk') {
    return (vector) => groupsOf(vector).flatMap(([, samples]) => firstOf(samples, parameter, order));
  }
  const reduce = reductions[operation];
  return (vector) => groupsOf(vector).map(([labels, samples]) => ({ labels, value: reduce(samples) }));
}
