/** Makes and reads the nodes of expressions. */
import { invalidStatement } from '../common/errors.js';
import type { LogboomError } from '../../../lib/base/errors.js';
import type { SqlNode } from '../syntax/tree.js';

/** The prefix of the names under which the macros are defined in DuckDB. */
export const macroPrefix = 'logboom_';

/** Makes the error for a construct whose result in DuckDB would differ from PostgreSQL's. */
export const unsupported = (what: string, advice: string): LogboomError =>
  invalidStatement(`${what} is not supported. ${advice}`, 'Not implemented');

/** Attaches a warning for a construct whose result may differ from PostgreSQL's, but which statements rely on. */
export const warned = (node: SqlNode, warning: string | false): SqlNode => (warning ? { ...node, warning } : node);

const constant = (kind: string, text: string): SqlNode => ({
  class: 'CONSTANT',
  type: 'VALUE_CONSTANT',
  literal: { kind, text },
});

export const string = (text: string): SqlNode => ({ ...constant('STRING', text), inferred: 'literal' });
export const integer = (value: number): SqlNode => constant('INTEGER', String(value));

export const call = (name: string, ...operands: readonly SqlNode[]): SqlNode => ({
  class: 'FUNCTION',
  type: 'FUNCTION',
  function_name: name,
  qualified_name: { path: [name] },
  order_bys: { type: 'ORDER_MODIFIER', orders: [] },
  arguments: operands.map((expression) => ({ name: '', expression })),
});

export const macro = (name: string, ...operands: readonly SqlNode[]): SqlNode => call(macroPrefix + name, ...operands);

export const operandsOf = (node: SqlNode): SqlNode[] => (node.arguments ?? []).map(({ expression }) => expression);

/** The new call keeps DISTINCT, FILTER, ORDER BY and a window. */
export const withOperands = (node: SqlNode, ...operands: readonly SqlNode[]): SqlNode => ({
  ...node,
  arguments: operands.map((expression) => ({ name: '', expression })),
});

export const typeNode = (name: string, ...children: readonly SqlNode[]): SqlNode =>
  name.endsWith('[]')
    ? typeNode('list', typeNode(name.slice(0, -2), ...children))
    : { class: 'TYPE', type: 'TYPE', type_name: name, qualified_name: { path: [name] }, children };

export const cast = (child: SqlNode, type: string, ...modifiers: readonly number[]): SqlNode => ({
  class: 'CAST',
  type: 'OPERATOR_CAST',
  child,
  type_expr: typeNode(type, ...modifiers.map(integer)),
});

export const integerLiteralOf = (node: SqlNode | undefined): number | undefined =>
  node?.literal?.kind === 'INTEGER' ? Number(node.literal.text) : undefined;

/**
 * Returns the text of a string or parameter, or undefined for a computed value. Returns null for a parameter that is
 * null, or that has no value because the statement is only described.
 */
export function knownText(node: SqlNode | undefined): string | null | undefined {
  if (node?.class === 'CAST' && node.inferred === 'text') return knownText(node.child);
  return node?.literal?.kind === 'STRING' ? node.literal.text : node?.bound;
}

/**
 * Replaces a string or parameter with its converted text. A parameter stays in the statement, since its client sends
 * it.
 */
export function converted(node: SqlNode, what: string, convert: (text: string) => string): SqlNode {
  const text = knownText(node);
  if (text === undefined) throw unsupported(`${what} that is computed`, 'Write it as a string or a parameter.');
  const result = text === null ? null : convert(text);
  if (result === null || result === text) return node;
  return node.class === 'CONSTANT' ? string(result) : macro('instead_of', node, string(result));
}
