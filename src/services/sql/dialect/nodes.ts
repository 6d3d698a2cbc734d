/** Makes and reads the nodes of expressions. */
import { invalidStatement } from '../common/errors.js';
import type { LogboomError } from '../../../lib/base/errors.js';
import type { Node } from '../syntax/tree.js';

/** A call of this and a name is a call of that macro. */
export const macroPrefix = 'logboom_';

/** Of what DuckDB would answer in another way than PostgreSQL. */
export const unsupported = (what: string, advice: string): LogboomError =>
  invalidStatement(`${what} is not supported. ${advice}`, 'Not implemented');

const constant = (kind: string, text: string): Node => ({
  class: 'CONSTANT',
  type: 'VALUE_CONSTANT',
  literal: { kind, text },
});

export const string = (text: string): Node => ({ ...constant('STRING', text), inferred: 'literal' });
export const integer = (value: number): Node => constant('INTEGER', String(value));

export const call = (name: string, ...operands: readonly Node[]): Node => ({
  class: 'FUNCTION',
  type: 'FUNCTION',
  function_name: name,
  qualified_name: { path: [name] },
  order_bys: { type: 'ORDER_MODIFIER', orders: [] },
  arguments: operands.map((expression) => ({ name: '', expression })),
});

export const macro = (name: string, ...operands: readonly Node[]): Node => call(macroPrefix + name, ...operands);

export const operandsOf = (node: Node): Node[] => (node.arguments ?? []).map(({ expression }) => expression);

/** It keeps DISTINCT, FILTER, ORDER BY and a window. */
export const withOperands = (node: Node, ...operands: readonly Node[]): Node => ({
  ...node,
  arguments: operands.map((expression) => ({ name: '', expression })),
});

export const typeNode = (name: string, ...children: readonly Node[]): Node =>
  name.endsWith('[]')
    ? typeNode('list', typeNode(name.slice(0, -2), ...children))
    : { class: 'TYPE', type: 'TYPE', type_name: name, qualified_name: { path: [name] }, children };

export const cast = (child: Node, type: string, ...modifiers: readonly number[]): Node => ({
  class: 'CAST',
  type: 'OPERATOR_CAST',
  child,
  type_expr: typeNode(type, ...modifiers.map(integer)),
});

export const integerOf = (node: Node | undefined): number | undefined =>
  node?.literal?.kind === 'INTEGER' ? Number(node.literal.text) : undefined;

/** Of a string or a parameter. Null is a parameter that is null, or has no value yet because the statement is only described. */
export function knownText(node: Node | undefined): string | null | undefined {
  if (node?.class === 'CAST' && node.inferred === 'text') return knownText(node.child);
  return node?.literal?.kind === 'STRING' ? node.literal.text : node?.bound;
}

/** The converted text in the place of a string or a parameter. A parameter stays in the statement, since its client sends it. */
export function converted(node: Node, what: string, convert: (text: string) => string): Node {
  const text = knownText(node);
  if (text === undefined) throw unsupported(`${what} that is computed`, 'Write it as a string or a parameter.');
  const result = text === null ? null : convert(text);
  if (result === null || result === text) return node;
  return node.class === 'CONSTANT' ? string(result) : macro('instead_of', node, string(result));
}
