/**
 * Pushes the groupings of outer aggregations down to range aggregations, so that their series keep only the labels that
 * are needed.
 */
import { assert } from '../../../lib/base/assert.js';
import type { Grouping, MetricQuery, RangeAggregation, RangeOperation, VectorOperation } from '../common/syntax.js';

export interface LeafRange extends RangeAggregation {
  /** An enclosing operator, such as `topk` or a comparison, may reduce the number of series. */
  readonly isReduced?: boolean;
}

export interface PushedDownLeaf {
  readonly range: LeafRange;
  /**
   * The range aggregation's own grouping, narrowed by the enclosing aggregations where that does not change their
   * result.
   */
  readonly grouping: Grouping;
  /** `grouping` already does the work of the directly enclosing aggregation, which is then skipped. */
  readonly isCombined: boolean;
}

export const oneGroup: Grouping = { mode: 'by', names: [] };

/**
 * For each range aggregation, the vector aggregation that can be pushed into it: aggregating the series gives the same
 * result as pooling their samples.
 */
const combinedBy: Partial<Record<RangeOperation, VectorOperation>> = {
  count_over_time: 'sum',
  rate: 'sum',
  bytes_over_time: 'sum',
  bytes_rate: 'sum',
  sum_over_time: 'sum',
  min_over_time: 'min',
  max_over_time: 'max',
};

interface Outer {
  readonly operation: VectorOperation;
  readonly grouping: Grouping;
}

/** Returns the grouping that keeps only the labels that both groupings keep. */
function both(a: Grouping, b: Grouping): Grouping {
  if (a.mode === 'by') {
    return { mode: 'by', names: a.names.filter((name) => b.names.includes(name) === (b.mode === 'by')) };
  }
  return b.mode === 'by' ? both(b, a) : { mode: 'without', names: [...a.names, ...b.names] };
}

function ownGrouping({ operation, grouping, unwrap }: RangeAggregation): Grouping {
  if (operation === 'absent_over_time') return oneGroup;
  if (grouping?.mode === 'by') return grouping;
  return { mode: 'without', names: [...(grouping?.names ?? []), ...(unwrap === undefined ? [] : [unwrap.name])] };
}

/** @param outers the aggregations that enclose the query with no other operator between, innermost first */
function leavesUnder(query: MetricQuery, outers: readonly Outer[], isReduced: boolean): PushedDownLeaf[] {
  switch (query.type) {
    case 'range': {
      const firstOther = outers.findIndex(({ operation }) => operation !== combinedBy[query.operation]);
      const exact = firstOther < 0 ? outers : outers.slice(0, firstOther);
      const grouping = exact.reduce((kept, outer) => both(kept, outer.grouping), ownGrouping(query));
      const range = { ...query, isReduced: isReduced || outers.slice(exact.length).some(reduces) };
      return [{ range, grouping, isCombined: exact.length > 0 }];
    }
    case 'aggregation': {
      const { operation, grouping = oneGroup } = query;
      return leavesUnder(query.operand, [{ operation, grouping }, ...outers], isReduced);
    }
    case 'binary':
      return [...leavesUnder(query.left, [], true), ...leavesUnder(query.right, [], true)];
    case 'label-replace':
      return leavesUnder(query.operand, [], isReduced || outers.some(reduces));
    case 'literal':
    case 'vector':
      return [];
  }
}

const reduces = ({ operation }: Outer): boolean => operation !== 'sort' && operation !== 'sort_desc';

/** Returns the query's range aggregations from left to right. */
export const pushedDown = (query: MetricQuery): PushedDownLeaf[] => leavesUnder(query, [], false);

/** @param index the position among the query's range aggregations, counted from the left and from 0 */
export function leafAt(query: MetricQuery, index: number): PushedDownLeaf {
  const leaf = pushedDown(query)[index];
  assert(leaf !== undefined, () => `the query has no range aggregation ${index}`);
  return leaf;
}
