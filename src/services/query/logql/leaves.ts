import type { MetricQuery, RangeAggregation } from '../common/syntax.js';

/** The parts of a metric query that read records, from the left. */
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
