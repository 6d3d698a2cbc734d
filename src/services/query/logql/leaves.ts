import type { MetricQuery, RangeAggregation } from '../common/syntax.js';

/** Returns the parts of a metric query that read records, from left to right. */
export function leavesOf(query: MetricQuery): RangeAggregation[] {
  switch (query.type) {
    case 'range':
      return [query];
    case 'aggregation':
    case 'label-replace':
      return leavesOf(query.operand);
    case 'binary':
      return [...leavesOf(query.left), ...leavesOf(query.right)];
    case 'literal':
    case 'vector':
      return [];
  }
}
