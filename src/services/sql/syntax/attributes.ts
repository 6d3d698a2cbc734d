/** Finds the attributes that a statement reads. DuckDB parses the JSON of each row, so it pays to leave out the others. */
import type { Constant } from './constants.js';
import { folded, nodesOf, plainCallOf, type SqlNode } from './tree.js';

const column = 'attributes';
const namesMax = 32;

/** Recognizes `SUBJECT->>'name'`, unless LogQL computes that name itself. */
export function extractionOf(
  node: SqlNode,
  constants?: ReadonlyMap<SqlNode, Constant>,
): { readonly subject: SqlNode; readonly name: string } | undefined {
  const call = plainCallOf(node);
  if (call?.name !== '->>' && call?.name !== 'json_extract_string') return undefined;
  const [subject, path, ...more] = call.operands;
  if (subject === undefined || path === undefined || more.length > 0) return undefined;
  const constant = constants?.get(path);
  const written = path.class === 'CONSTANT' && path.literal?.kind === 'STRING' ? path.literal.text : undefined;
  const name = /^(?:\$\.)?([a-zA-Z_]\w*)$/.exec(written ?? (constant?.type === 'VARCHAR' ? constant.text : ''))?.[1];
  return name === undefined || name === 'detected_level' || name.startsWith('__') ? undefined : { subject, name };
}

/** Returns undefined unless it is certain that the statement sees the column only as `attributes->>'name'`. */
export function attributeNamesOf(root: SqlNode): string[] | undefined {
  const nodes = nodesOf(root);
  const names = new Set<string>();
  const subjects = new Set<SqlNode>();
  // The name of a table stands for its whole row.
  const wholes = new Set([column]);
  for (const node of nodes) {
    if (hasUnnamedColumns(node)) return undefined;
    if (node.type === 'BASE_TABLE') wholes.add(folded(node.alias || (node.table_name ?? '')));
    if (node.type === 'JOIN' && node.alias) wholes.add(folded(node.alias));
    const { subject, name = '' } = extractionOf(node) ?? {};
    const path = (subject?.column_names ?? []).map(folded);
    if (subject?.class !== 'COLUMN_REF' || path.indexOf(column) !== path.length - 1) continue;
    names.add(name);
    subjects.add(subject);
  }
  const seesMore = (node: SqlNode): boolean => {
    // The qualifier of a function's name may be its first argument, as in a method call.
    const called = node.class === undefined ? undefined : node.qualified_name?.path.slice(0, -1);
    const path = node.column_names ?? called ?? [];
    return !subjects.has(node) && (path.map(folded).includes(column) || wholes.has(folded(path.at(-1) ?? '')));
  };
  return names.size > namesMax || nodes.some(seesMore) ? undefined : [...names];
}

/** Whether the node takes columns without naming them in an expression, or gives them other names. */
const hasUnnamedColumns = (node: SqlNode): boolean =>
  ['STAR', 'POSITIONAL_REFERENCE'].includes(node.class ?? '') ||
  ['PIVOT', 'SHOW_REF'].includes(node.type ?? '') ||
  node.ref_type === 'NATURAL' ||
  (node.using_columns ?? []).map(folded).includes(column) ||
  (['BASE_TABLE', 'JOIN'].includes(node.type ?? '') && (node.column_name_alias?.length ?? 0) > 0);
