/** Evaluates a metric query, step by step, from the partial results of its range aggregations. */
import { assert } from '../../../lib/base/assert.js';
import { isLokiMode } from '../common/modes.js';
import type { EvaluationSteps } from '../common/shard-search.js';
import type { LabelReplace, MetricQuery, VectorOperation } from '../common/syntax.js';
import { compileRegexp } from '../pipeline/regexp/regexp.js';
import { compilationOf, type Compilation } from '../pipeline/stage.js';
import { compileAggregation } from './aggregations.js';
import { compareLabelSets, memoized, noLabels, valueOfLabel, withLabels, type SeriesLabels } from './label-sets.js';
import { compileMatching, compileWithScalar, sameLabels, scalarOperator } from './operators.js';
import { pushedDown, type PushedDownLeaf } from './push-down.js';
import { rangeEvaluator, type Evaluator, type Vector } from './range-vector.js';
import { intermediateFactor, SampleTable, tooManySamples, tooManySeries, type SampleLimits } from './sample-table.js';

export interface MetricEvaluation {
  readonly steps: EvaluationSteps;
  readonly limits: SampleLimits;
  /** The partial result of each range aggregation, from left to right. */
  readonly partials: readonly Uint8Array[];
}

export interface ResultSeries {
  readonly labels: SeriesLabels;
  /** The step of each value, in ascending order. */
  readonly steps: number[];
  readonly values: number[];
}

/** The size of a sample in a result: a time and a value. */
export const sampleBytes = 16;
/**
 * All range aggregations are in memory at once. Together they may use this many times query.resultBytes, which is
 * enough for both sides of a ratio.
 */
const fullLeavesMax = 2;

/** The rounding of these aggregations depends on the order of their samples. */
const summing: readonly VectorOperation[] = ['sum', 'avg', 'stdvar', 'stddev'];

/** Returns the value of a constant expression, or undefined if the query gives a vector. */
export function scalarOf(query: MetricQuery, asLoki = false): number | undefined {
  if (query.type === 'literal') return query.value;
  if (query.type !== 'binary') return undefined;
  const right = scalarOf(query.right, asLoki);
  const left = right === undefined ? undefined : scalarOf(query.left, asLoki);
  return left === undefined || right === undefined ? undefined : scalarOperator(query.operator, asLoki)(left, right);
}

/**
 * Returns the series in ascending order of their labels, unless the query sorts and has one step.
 *
 * @throws LogboomError QUERY_FAILED, QUERY_INVALID, QUERY_LIMIT_EXCEEDED
 */
export function evaluate(text: string, query: MetricQuery, evaluation: MetricEvaluation): ResultSeries[] {
  const { steps, limits } = evaluation;
  const vectorAt = compile(text, query, evaluation);
  const result = new Map<string, ResultSeries>();
  let bytes = 0;
  for (let step = 0; step < steps.count; step++) {
    for (const { labels, value } of vectorAt(step)) {
      let series = result.get(labels.key);
      if (series === undefined) {
        if (result.size >= limits.series) throw tooManySeries(limits);
        result.set(labels.key, (series = { labels, steps: [], values: [] }));
        bytes += labels.key.length;
      }
      bytes += sampleBytes;
      if (bytes > limits.resultBytes) throw tooManySamples(limits);
      series.steps.push(step);
      series.values.push(value);
    }
  }
  const all = [...result.values()];
  return steps.count === 1 && isSorted(query) ? all : all.sort((a, b) => compareLabelSets(a.labels, b.labels));
}

function isSorted(query: MetricQuery): boolean {
  if (query.type === 'aggregation' && query.operation.startsWith('sort')) return true;
  if (query.type === 'binary') return isSorted(query.left) || isSorted(query.right);
  return 'operand' in query && isSorted(query.operand);
}

/** Returns a function that interns the label sets of one operator, and applies the limits on series to them. */
function interning(limits: SampleLimits, operands = 1): (labels: SeriesLabels) => SeriesLabels {
  const known = new Map<string, SeriesLabels>();
  let bytes = 0;
  return (labels) => {
    const same = known.get(labels.key);
    if (same !== undefined) return same;
    bytes += labels.key.length;
    if (known.size >= operands * intermediateFactor * limits.series) throw tooManySeries(limits, intermediateFactor);
    if (bytes > operands * limits.resultBytes) throw tooManySamples(limits);
    known.set(labels.key, labels);
    return labels;
  };
}

function compile(text: string, root: MetricQuery, { steps, limits, partials }: MetricEvaluation): Evaluator {
  const compilation = compilationOf(text);
  const asLoki = isLokiMode(text);
  const pushed = pushedDown(root);
  let leaves = 0;
  let leafBytes = 0;
  const constant =
    (value: number): Evaluator =>
    () => [{ labels: noLabels, value }];

  /** @param isOrdered whether the order of the samples affects the result; sorting many series takes long */
  function visit(query: MetricQuery, isOrdered: boolean): Evaluator {
    const after = (
      operand: MetricQuery,
      apply: ReturnType<typeof compileAggregation>,
      needsOrder = isOrdered,
    ): Evaluator => {
      const vectorAt = visit(operand, needsOrder);
      return (step) => apply(vectorAt(step));
    };
    switch (query.type) {
      case 'literal':
      case 'vector':
        return constant(query.value);
      case 'range': {
        const { range } = pushed[leaves] as PushedDownLeaf;
        const partial = partials[leaves++];
        assert(partial !== undefined, () => `${partials.length} partial results are too few`);
        const table = new SampleTable(range, limits);
        table.addPartial(partial);
        leafBytes += table.bytes;
        if (leafBytes > fullLeavesMax * limits.resultBytes) throw tooManySamples(limits);
        return rangeEvaluator(query, table, steps, limits, isOrdered);
      }
      case 'aggregation': {
        const { operand, operation } = query;
        if (operand.type === 'range' && pushed[leaves]?.isCombined === true) return visit(operand, isOrdered);
        const needsOrder = summing.includes(operation) || (isOrdered && !operation.startsWith('sort'));
        return after(operand, compileAggregation(query, interning(limits)), needsOrder);
      }
      case 'label-replace':
        return after(query.operand, compileLabelReplace(compilation, query, limits, interning(limits)));
      case 'binary': {
        const left = scalarOf(query.left, asLoki);
        const right = scalarOf(query.right, asLoki);
        if (left !== undefined && right !== undefined)
          return constant(scalarOperator(query.operator, asLoki)(left, right));
        if (left !== undefined) return after(query.right, compileWithScalar(query, left, 'left', asLoki));
        if (right !== undefined) return after(query.left, compileWithScalar(query, right, 'right', asLoki));
        const leftAt = visit(query.left, isOrdered);
        const rightAt = visit(query.right, isOrdered);
        // Matching makes label sets for the left operand, the right operand and the result.
        const apply = compileMatching(query, interning(limits, 3), asLoki);
        return (step) => apply(leftAt(step), rightAt(step));
      }
    }
  }
  return visit(root, steps.count === 1 && isSorted(root));
}

/**
 * A series whose source label the expression does not match stays as it is.
 *
 * @param intern returns the same object for equal label sets
 * @throws LogboomError QUERY_INVALID; the returned function throws QUERY_FAILED, QUERY_LIMIT_EXCEEDED
 */
function compileLabelReplace(
  compilation: Compilation,
  query: LabelReplace,
  limits: SampleLimits,
  intern: (labels: SeriesLabels) => SeriesLabels,
): (vector: Vector) => Vector {
  const regexp = compileRegexp(query.regexp, { ...compilation, position: query.position }, 'whole');
  const replaced = memoized((labels) => {
    const groups = regexp.exec(valueOfLabel(labels, query.source));
    if (groups === undefined) return intern(labels);
    // Each level of nesting can multiply the length of a value.
    let length = 0;
    const value = regexp.expand(query.replacement, groups, (part) => {
      length += part.length;
      if (length > limits.resultBytes) throw tooManySamples(limits);
    });
    return intern(withLabels(labels, [[query.target, value]]));
  });
  return (vector) => {
    const seen = new Set<SeriesLabels>();
    return vector.map((sample) => {
      const labels = replaced(sample.labels);
      if (seen.has(labels)) throw sameLabels('label_replace', labels);
      seen.add(labels);
      return { labels, value: sample.value };
    });
  };
}
