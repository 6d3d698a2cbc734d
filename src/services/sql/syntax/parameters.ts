import { invalidStatement } from '../common/errors.js';
import type { Statement } from '../common/sql.js';
import { nodesOf, type SqlNode } from './tree.js';

/** Matches names such as `TIMESTAMP WITH TIME ZONE`, `DECIMAL(18,3)` or `VARCHAR[]`. */
const typeName = /^\w[\w ]*(?:\(\d+(?:, ?\d+)?\))?(?:\[\])*$/;

/**
 * Replaces each Unicode space with as many plain spaces as it has bytes. DuckDB's parser counts such a space as one
 * byte, so only the tree of the result has offsets that are correct for `text`.
 */
export const withPlainSpaces = (text: string): string =>
  text.replaceAll(/[\u00A0\u2000-\u200F\u202F\u205F\u2060\u3000\uFEFF]/g, (space) =>
    ' '.repeat(Buffer.byteLength(space)),
  );

/**
 * Returns the text with a cast around each parameter that has a type. A statement is prepared before it has values, so
 * this is the only way to give it the same types when it is described and when it is executed.
 *
 * @param root the tree of `withPlainSpaces(text)`
 * @throws LogboomError SQL_INVALID
 */
export function withParameterTypes({ text, parameters }: Statement, root: SqlNode): string {
  if (nodesOf(root).some((node) => node.class === 'PARAMETER' && !/^\d+$/.test(node.identifier ?? '')))
    throw invalidStatement('Parameters have no names. Write $1, $2 and so on.', 'Parser');
  return withParametersReplaced(text, root, (node, written) => {
    const parameter = parameters[Number(node.identifier) - 1];
    const type = parameter?.type ?? (parameter?.value instanceof Uint8Array ? 'BLOB' : undefined);
    if (type === undefined) return written;
    if (!typeName.test(type)) throw invalidStatement(`${JSON.stringify(type)} is not the name of a type.`);
    return ` CAST(${written} AS ${type})`;
  });
}

/** @param root the tree of `withPlainSpaces(text)` */
export function withParametersReplaced(
  text: string,
  root: SqlNode,
  replace: (node: SqlNode, written: string) => string,
): string {
  const bytes = Buffer.from(text);
  const placed = nodesOf(root).filter((node) => node.class === 'PARAMETER');
  // The parser copies some expressions.
  const byStart = new Map(placed.map((node) => [node.query_location ?? Infinity, node]));
  let result = '';
  let at = 0;
  for (const [start, node] of [...byStart].sort(([left], [right]) => left - right)) {
    if (start >= bytes.length) continue;
    const end = start + (node.query_location_length ?? 0);
    result += bytes.toString('utf8', at, start) + replace(node, bytes.toString('utf8', start, end));
    at = end;
  }
  return result + bytes.toString('utf8', at);
}
