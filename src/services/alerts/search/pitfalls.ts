/** Detects valid metric queries that do not behave as their author expects in a rule. */
import type { MetricQuery } from '../../query/common/syntax.js';

const mirrored: Readonly<Record<string, string>> = { '>': '<', '>=': '<=', '==': '==' };

/** Checks only the outermost operator, because an expression around a comparison may fix the problem. */
export function pitfallOf(query: MetricQuery): string | undefined {
  if (query.type !== 'binary') return undefined;
  if (query.returnsBool)
    return 'With `bool` a series stays when the comparison is false, and fires with the value 0. Remove `bool`.';
  const { left, right, operator } = query;
  const waitsForSilence =
    left.type === 'literal' ? holdsAtZero(right, mirrored[operator], left) : holdsAtZero(left, operator, right);
  if (!waitsForSilence) return undefined;
  return 'Without lines a count has no value, not 0, so this does not fire when they stop. Use absent_over_time, or (COUNT or vector(0)).';
}

function holdsAtZero(count: MetricQuery, operator: string | undefined, bound: MetricQuery): boolean {
  if (bound.type !== 'literal' || !isCount(count)) return false;
  return operator === '==' ? bound.value === 0 : operator === '<' || operator === '<=';
}

function isCount(query: MetricQuery): boolean {
  if (query.type === 'aggregation') return !query.operation.startsWith('std') && isCount(query.operand);
  if (query.type === 'label-replace') return isCount(query.operand);
  return query.type === 'range' && query.unwrap === undefined && query.operation !== 'absent_over_time';
}
