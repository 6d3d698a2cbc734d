/** Parses LogQL, and checks what can be checked without compiling regular expressions and templates. */
import { invalidQuery } from '../common/errors.js';
import type {
  BinaryOperation,
  Grouping,
  MetricQuery,
  Query,
  RangeAggregation,
  RangeOperation,
  Unwrap,
  VectorAggregation,
  VectorMatching,
  VectorOperation,
} from '../common/syntax.js';
import { type GrammarNode, all, child, childAt, durationNanosOf, numberOf, stringOf, syntaxTree } from './grammar.js';
import { checkFieldPlaces, labelFilter, logQuery } from './log-query.js';
import { precedence } from './words.js';

const setOperators = precedence.slice(0, 2).flat();
const countingOperations = ['count_over_time', 'bytes_over_time', 'bytes_rate'];
const optionalUnwrapOperations = ['rate', 'absent_over_time'];
const ungroupedOperations = [...countingOperations, ...optionalUnwrapOperations, 'rate_counter', 'sum_over_time'];

export function parseQuery(text: string): Query {
  let node = childAt(childAt(syntaxTree(text), 0), 0);
  checkFieldPlaces(text, node);
  if (node.name !== 'LogExpr') return metricQuery(text, node);
  while (childAt(node, 0).name === 'LogExpr') node = childAt(node, 0);
  return logQuery(text, node);
}

function metricQuery(query: string, node: GrammarNode): MetricQuery {
  switch (node.name) {
    case 'Expr':
    case 'MetricExpr':
      return metricQuery(query, childAt(node, 0));
    case 'LiteralExpr':
      return { type: 'literal', value: numberOf(node) };
    case 'VectorExpr':
      return { type: 'vector', value: numberOf(childAt(node, 1)) };
    case 'RangeAggregationExpr':
      return rangeAggregation(query, node);
    case 'VectorAggregationExpr':
      return vectorAggregation(query, node);
    case 'BinOpExpr':
      return byPrecedence(query, chainOf(node));
    case 'LabelReplaceExpr': {
      const [target = '', replacement = '', source = '', regexp = ''] = node.children.slice(2).map(stringOf);
      const { position } = node.token;
      if (!/^[a-zA-Z_]\w*$/.test(target)) {
        const problem = 'The target of label_replace must be a label name: letters, digits and _.';
        throw invalidQuery(query, childAt(node, 2).token.position, problem);
      }
      return {
        type: 'label-replace',
        operand: vectorOperand(query, node),
        target,
        replacement,
        source,
        regexp,
        position,
      };
    }
    default: {
      const problem = 'A log query cannot be an operand. Count its records: count_over_time({} [5m]).';
      throw invalidQuery(query, node.token.position, `${problem} To select either of two values, write {name=~"a|b"}.`);
    }
  }
}

function rangeAggregation(query: string, node: GrammarNode): RangeAggregation {
  const { position } = node.token;
  const operation = node.token.text.toLowerCase() as RangeOperation;
  const refuse = (problem: string): Error => invalidQuery(query, position, `${operation} ${problem}`);
  let range = node;
  for (let inner = child(node, 'LogRangeExpr'); inner; inner = child(inner, 'LogRangeExpr')) range = inner;
  const log = logQuery(query, range);
  const [duration, offset] = ['Range', 'OffsetExpr'].map((name) => all(child(range, name), 'Duration')[0]);
  const rangeNanos = duration ? durationNanosOf(duration) : 0n;
  if (rangeNanos <= 0n) throw invalidQuery(query, (duration ?? node).token.position, 'A range must be longer than 0.');

  const unwrap = unwrapOf(child(range, 'UnwrapExpr'));
  const isCounting = countingOperations.includes(operation);
  if (unwrap && isCounting) throw refuse('takes no unwrap. To add up the values of a label, use sum_over_time.');
  if (!unwrap && !isCounting && !optionalUnwrapOperations.includes(operation)) {
    throw refuse('needs the values of a label. Add | unwrap NAME to its log query.');
  }
  const parameter = parameterOf(node);
  if (operation !== 'quantile_over_time' && parameter !== undefined) throw refuse('takes no number. Remove it.');
  if (operation === 'quantile_over_time' && parameter === undefined) {
    throw refuse('needs the quantile first: quantile_over_time(0.99, ...).');
  }
  const grouping = groupingOf(node);
  if (grouping && ungroupedOperations.includes(operation)) {
    throw refuse(`takes no "${grouping.mode}". Write sum ${grouping.mode} (...) (${operation}(...)).`);
  }
  const offsetNanos = offset ? durationNanosOf(offset) : 0n;
  return { type: 'range', operation, log, unwrap, rangeNanos, offsetNanos, parameter, grouping, position };
}

function unwrapOf(node: GrammarNode | undefined): Unwrap | undefined {
  const [name, ...filters] = all(node, 'Identifier', 'LabelFilter');
  if (!name) return undefined;
  const conversion = all(node, 'ConvOp')[0]?.token.text.toLowerCase();
  return {
    name: name.token.text,
    conversion: conversion === undefined ? 'number' : conversion === 'bytes' ? 'bytes' : 'duration',
    filters: filters.map((each) => ({
      type: 'label-filter',
      filter: labelFilter(each),
      position: each.token.position,
    })),
  };
}

function parameterOf(node: GrammarNode): number | undefined {
  const parameter = child(node, 'Number');
  return parameter && numberOf(parameter);
}

function groupingOf(node: GrammarNode): Grouping | undefined {
  const grouping = child(node, 'Grouping');
  return (
    grouping && { mode: child(grouping, 'By') ? 'by' : 'without', names: all(grouping, 'Identifier').map(stringOf) }
  );
}

function vectorAggregation(query: string, node: GrammarNode): VectorAggregation {
  const { position } = node.token;
  const operation = node.token.text.toLowerCase() as VectorOperation;
  const refuse = (problem: string): Error => invalidQuery(query, position, `${operation} ${problem}`);
  const parameter = parameterOf(node);
  if (operation !== 'topk' && operation !== 'bottomk') {
    if (parameter !== undefined) throw refuse('takes no number. Remove it.');
  } else if (parameter === undefined || !Number.isInteger(parameter) || parameter < 1) {
    throw refuse(`needs a whole number from 1 first: ${operation}(10, ...).`);
  }
  const grouping = groupingOf(node);
  if (grouping && operation.startsWith('sort')) throw refuse(`takes no "${grouping.mode}". Remove it.`);
  return { type: 'aggregation', operation, operand: vectorOperand(query, node), parameter, grouping, position };
}

function vectorOperand(query: string, call: GrammarNode): MetricQuery {
  const node = child(call, 'MetricExpr') as GrammarNode;
  const operand = metricQuery(query, node);
  if (!isScalar(operand)) return operand;
  throw invalidQuery(
    query,
    node.token.position,
    `${call.token.text} takes series, not a number. Write vector(NUMBER).`,
  );
}

function isScalar(query: MetricQuery): boolean {
  return query.type === 'literal' || (query.type === 'binary' && isScalar(query.left) && isScalar(query.right));
}

/**
 * Flattens nested binary operations into [operand, operator, modifier, operand, ...]. An expression in parentheses
 * stays one operand.
 */
function chainOf(node: GrammarNode): GrammarNode[] {
  return node.children.flatMap((part) => {
    const inner = part.name === 'Expr' ? childAt(childAt(part, 0), 0) : part;
    return inner.name === 'BinOpExpr' ? chainOf(inner) : [part];
  });
}

/** The grammar's own precedence is not LogQL's: it reads 1 + 2 * 3 as (1 + 2) * 3. */
function byPrecedence(query: string, chain: readonly GrammarNode[]): MetricQuery {
  let loosest = { index: 0, level: precedence.length };
  for (let index = 1; index < chain.length; index += 3) {
    const operator = chain[index]?.token.text.toLowerCase() ?? '';
    const level = precedence.findIndex((operators) => operators.includes(operator));
    if (level < loosest.level || (level === loosest.level && operator !== '^')) loosest = { index, level };
  }
  const [node, modifier] = chain.slice(loosest.index) as [GrammarNode, GrammarNode | undefined];
  if (!modifier) return metricQuery(query, node);
  const operation: BinaryOperation = {
    type: 'binary',
    operator: node.token.text.toLowerCase() as BinaryOperation['operator'],
    left: byPrecedence(query, chain.slice(0, loosest.index)),
    right: byPrecedence(query, chain.slice(loosest.index + 2)),
    returnsBool: child(modifier, 'Bool') !== undefined,
    matching: matchingOf(modifier),
    position: node.token.position,
  };
  const problem = problemOf(operation);
  if (problem !== undefined) throw invalidQuery(query, operation.position, problem);
  return operation;
}

function matchingOf(modifier: GrammarNode): VectorMatching | undefined {
  const on = child(modifier, 'OnOrIgnoringModifier');
  if (!on) return undefined;
  const side = child(modifier, 'GroupLeft') ? 'left' : child(modifier, 'GroupRight') ? 'right' : undefined;
  return {
    mode: child(on, 'On') ? 'on' : 'ignoring',
    names: all(on, 'LabelName').map(stringOf),
    group: side && { side, names: all(child(modifier, 'GroupingLabels'), 'LabelName').map(stringOf) },
  };
}

function problemOf({ operator, left, right, returnsBool, matching }: BinaryOperation): string | undefined {
  if (returnsBool && !precedence[2]?.includes(operator)) return '"bool" follows only a comparison. Remove it.';
  const isSetOperator = setOperators.includes(operator);
  if (isScalar(left) || isScalar(right)) {
    if (isSetOperator) return `"${operator}" takes series on both sides, not a number. Write vector(NUMBER).`;
    if (matching?.names.length) return `"${matching.mode}" needs series on both sides. Remove it.`;
  }
  if (isSetOperator && matching?.group) return `"${operator}" takes no group_${matching.group.side}. Remove it.`;
  return undefined;
}
