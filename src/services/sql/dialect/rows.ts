/** Conditions on rows, as in `(time, seq) > ($1, $2)`. DuckDB takes null in a row for a value, so they are written field by field. */
import { operandsOf } from './nodes.js';
import type { SqlNode } from '../syntax/tree.js';

const fieldsOf = (node: SqlNode | undefined): SqlNode[] => (node?.function_name === 'row' ? operandsOf(node) : []);
const joined = (word: 'AND' | 'OR', children: readonly SqlNode[]): SqlNode =>
  children.length === 1 ? (children[0] ?? {}) : { class: 'CONJUNCTION', type: `CONJUNCTION_${word}`, children };

function compared(type: string, left: readonly SqlNode[], right: readonly SqlNode[]): SqlNode {
  const field = (relation: string, at: number): SqlNode => ({
    class: 'COMPARISON',
    type: relation,
    left: left[at] ?? {},
    right: right[at] ?? {},
  });
  if (!type.includes('THAN'))
    return joined(
      type === 'COMPARE_EQUAL' ? 'AND' : 'OR',
      left.map((_, at) => field(type, at)),
    );
  const from = (at: number): SqlNode =>
    at === left.length - 1
      ? field(type, at)
      : joined('OR', [
          field(type.replace('OREQUALTO', ''), at),
          joined('AND', [field('COMPARE_EQUAL', at), from(at + 1)]),
        ]);
  return from(0);
}

/** Expands a condition on rows. Any other expression is unchanged. */
export function withoutRows(node: SqlNode): SqlNode {
  const type = node.type ?? '';
  const [first = [], ...others] = (node.class === 'COMPARISON' ? [node.left, node.right] : (node.children ?? [])).map(
    fieldsOf,
  );
  if (first.length === 0 || others.some(({ length }) => length !== first.length)) return node;
  if (/^OPERATOR_IS_(NOT_)?NULL$/.test(type))
    return joined(
      'AND',
      first.map((field) => ({ ...node, children: [field] })),
    );
  if (type === 'COMPARE_IN')
    return joined(
      'OR',
      others.map((row) => compared('COMPARE_EQUAL', first, row)),
    );
  return /EQUAL|THAN/.test(type) ? compared(type, first, others[0] ?? []) : node;
}
