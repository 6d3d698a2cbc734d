/** Recognizes expressions that read a field of a JSON text, such as `line->'user'->>'id'`. */
import type { Constant } from './constants.js';
import { folded, plainCallOf, type SqlNode } from './tree.js';

export interface JsonField {
  readonly subject: SqlNode;
  readonly keys: readonly string[];
}

type Constants = ReadonlyMap<SqlNode, Constant>;

/** Returns the field whose text the expression gives, or undefined for any other expression. */
export function jsonFieldOf(node: SqlNode, constants: Constants): JsonField | undefined {
  // The parser reads `a->'b'->>'c'` as a lambda with the body `'b'->>'c'`, and the binder puts that right.
  const call = plainCallOf(isArrow(node) ? (node.expr ?? {}) : node);
  const [first, last, ...more] = call?.operands ?? [];
  if (first === undefined || more.length > 0) return undefined;
  if (call?.name === '->>' && isArrow(node))
    return below(below(valueOf(node.lhs ?? {}, constants), first, constants), last, constants);
  const isText = !isArrow(node) && (call?.name === '->>' || call?.name === 'json_extract_string');
  return isText ? below(valueOf(first, constants), last, constants) : undefined;
}

const isArrow = (node: SqlNode): boolean => node.class === 'LAMBDA' && node.syntax_type === 'SINGLE_ARROW';

/** Follows the steps that give JSON. */
function valueOf(node: SqlNode, constants: Constants): JsonField | undefined {
  if (node.class === 'CAST' && folded(node.type_expr?.type_name ?? '') === 'json')
    return valueOf(node.child ?? {}, constants);
  if (isArrow(node)) return below(valueOf(node.lhs ?? {}, constants), node.expr, constants);
  const { name, operands: [json, key, ...more] = [] } = plainCallOf(node) ?? {};
  if (name !== 'json_extract' || json === undefined || more.length > 0) return { subject: node, keys: [] };
  return below(valueOf(json, constants), key, constants);
}

function below(field: JsonField | undefined, step: SqlNode | undefined, constants: Constants): JsonField | undefined {
  const constant = step && constants.get(step);
  const text = constant?.type === 'VARCHAR' ? constant.text : '';
  // Other texts are pointers, wildcards or indexes of arrays.
  const keys = /^[a-zA-Z_@][\w@.-]*$/.test(text)
    ? [text]
    : /^\$(\.[a-zA-Z_]\w*)+$/.test(text)
      ? text.split('.').slice(1)
      : [];
  return field && keys.length > 0 ? { subject: field.subject, keys: [...field.keys, ...keys] } : undefined;
}
