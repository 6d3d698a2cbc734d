/** The operators of JSON. */
import { kindOf } from './kinds.js';
import { call, converted, knownText, macro, string, unsupported, warned, withOperands } from './nodes.js';
import { selectionOf } from '../syntax/constants.js';
import type { SqlNode } from '../syntax/tree.js';

/** DuckDB's paths `$.a` and `$[0]` stay paths. Its other notations would hide keys such as `$id`, `/health` or `*`. */
const isMisread = (key: string): boolean => /^(\$(?![.[]|$)|\/|\*$|$)/.test(key);
const pathOf = (keys: readonly string[]): string =>
  `$${keys.map((key) => `."${key.replace(/["\\]/g, '\\$&')}"`).join('')}`;
const pointerOf = (key: string): string => `/${key.replaceAll('~', '~0').replaceAll('/', '~1')}`;

const isPath = (key: SqlNode | undefined): boolean => /^\$[.[]/.test(knownText(key) ?? '');
const takenForPath =
  "A key that begins with $. or $[ is a path here, unlike in PostgreSQL. To read a key of that name, write #> ARRAY['KEY'].";

/** Translates `->` and `->>`. */
export function jsonField(node: SqlNode, json: SqlNode, key: SqlNode): SqlNode {
  const path = isMisread(knownText(key) ?? 'plain')
    ? converted(key, 'A key', pointerOf)
    : warned(key, isPath(key) && takenForPath);
  return node.function_name === '->' ? call('json_extract', json, path) : withOperands(node, json, path);
}

/** A call with one of DuckDB's paths stays as it is. */
export const jsonPath = (node: SqlNode, operator: string, json: SqlNode, keys: readonly SqlNode[]): SqlNode =>
  keys.length === 1 && isPath(keys[0])
    ? warned(node, takenForPath)
    : macro(operator, json, call('list_value', ...keys));

/** Returns the query for `jsonb_each` and its relatives. DuckDB's own `json_each` stays as it is. */
export function jsonEachQuery(json: SqlNode, asText: boolean): SqlNode {
  const values = call(asText ? 'json_extract_string' : 'json_extract', json, string('$.*'));
  return selectionOf([macro('json_object_keys', json), values].map((list) => call('unnest', list)));
}

/**
 * Returns [path, JSON text, path, JSON text, ...] for the scalars in nested objects, or undefined if the value is not
 * supported.
 */
function leavesOf(value: unknown, keys: readonly string[]): string[] | undefined {
  if (typeof value !== 'object' || value === null) {
    const isRounded = typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER;
    return keys.length === 0 || isRounded ? undefined : [pathOf(keys), JSON.stringify(value)];
  }
  const inner = Object.entries(value).map(([key, each]) => leavesOf(each, [...keys, key]));
  const isKnown = !Array.isArray(value) && inner.length > 0 && !inner.includes(undefined);
  return isKnown ? inner.flatMap((each) => each ?? []) : undefined;
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Translates `@>`. DuckDB's `json_contains` does not fit, because it matches at every depth. */
export function containment(json: SqlNode, wanted: SqlNode): SqlNode {
  const source = wanted.class === 'CAST' && kindOf(wanted) === 'json' ? (wanted.child ?? {}) : wanted;
  const text = knownText(source.class === 'CAST' ? source.child : source);
  const leaves = text === null ? ['$', ''] : leavesOf(parsed(text ?? ''), []);
  if (leaves === undefined)
    throw unsupported('@> with this value', 'Give it a constant object without arrays, or use ->>.');
  return macro('instead_of', source, macro('json_contains', json, ...leaves.map(string)));
}
