/** Which labels the series of a range aggregation need to have. */
import { assert } from '../../../lib/base/assert.js';
import type { Grouping, MetricQuery, RangeAggregation, RangeOperation, VectorOperation } from '../common/syntax.js';

export interface Leaf {
  readonly range: RangeAggregation;
  /** Its own, narrowed by the aggregations around it where that leaves their result the same. */
  readonly grouping: Grouping;
}

export const oneGroup: Grouping = { mode: 'by', names: [] };

/** The aggregation of series that gives what the range aggregation gives for their samples together. */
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

/** Keeps the labels that both keep. */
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

function leavesUnder(query: MetricQuery, outer?: Outer): Leaf[] {
  switch (query.type) {
    case 'range': {
      const own = ownGrouping(query);
      const isExact = outer !== undefined && outer.operation === combinedBy[query.operation];
      return [{ range: query, grouping: isExact ? both(own, outer.grouping) : own }];
    }
    case 'aggregation': {
      const { operation, grouping = oneGroup } = query;
      return leavesUnder(query.operand, {
        operation,
        grouping: outer?.operation === operation ? both(grouping, outer.grouping) : grouping,
      });
    }
    case 'binary':
      return [...leavesUnder(query.left), ...leavesUnder(query.right)];
    case 'label-replace':
      return leavesUnder(query.operand);
    case 'literal':
    case 'vector':
      return [];
  }
}

/** @param index from the left, from 0 */
export function leafAt(query: MetricQuery, index: number): Leaf {
  const leaf = leavesUnder(query)[index];
  assert(leaf !== undefined, () => `the query has no range aggregation ${index}`);
  return leaf;
}
