/** DuckDB casts a parameter without a type to the type that it meets, and so would round the 99.5 of `ms > $1`. */
import { DuckDBTypeId, quotedString } from '@duckdb/node-api';
import { numericTypeOf } from '../postgres/scalars.js';
import { withParametersReplaced } from '../syntax/parameters.js';
import { nodesOf, plainCallOf, type SqlNode } from '../syntax/tree.js';
import type { Parameter, Statement } from '../common/sql.js';
import type { Database } from './database.js';

const rounding = /^(U?(TINY|SMALL|BIG|HUGE)INT|U?INTEGER|BIGNUM|DECIMAL)$/;
/** DuckDB chooses the overload of these functions only once it has the value, and then by the other operand. */
const overloaded = new Set('+ - * / // % mod greatest least add subtract multiply divide logboom_div'.split(' '));

/** Whether the parameter is an untyped number that a cast to an integer would change, however many digits it has. */
export const isFraction = ({ value, type }: Parameter): boolean =>
  type === undefined &&
  typeof value === 'string' &&
  /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(value.trim()) &&
  /\.\d*[1-9]|e-/i.test(value);

/** Returns, for each parameter, whether DuckDB would round it, or undefined if DuckDB reports no type for it. */
async function roundingOf(database: Database, text: string): Promise<(boolean | undefined)[]> {
  // An error is ignored here, because running the statement reports it.
  const prepared = await database.prepare(text).catch(() => undefined);
  const results = Array.from({ length: prepared?.parameterCount ?? 0 }, (_, index) => {
    const name = DuckDBTypeId[prepared?.parameterTypeId(index + 1) ?? DuckDBTypeId.INVALID];
    return name === 'INVALID' || name === 'ANY' ? undefined : rounding.test(name);
  });
  // A statement with many parameters is prepared as many times, and each plan takes memory.
  prepared?.destroySync();
  return results;
}

/**
 * Returns the text with a cast around each fraction that would be rounded.
 *
 * @param root the tree of `withPlainSpaces(text)`
 */
export async function withExactFractions(
  database: Database,
  { text, parameters }: Statement,
  root: SqlNode,
): Promise<string> {
  const indexOf = (node: SqlNode): number => Number(node.identifier) - 1;
  const valueOf = (node: SqlNode): Parameter['value'] => parameters[indexOf(node)]?.value ?? null;
  const literalOf = (node: SqlNode): string => {
    const value = valueOf(node);
    return typeof value === 'string' ? quotedString(value) : 'NULL';
  };
  const calls = nodesOf(root).map(plainCallOf);
  const operands = new Set(calls.flatMap((call) => (call && overloaded.has(call.name) ? call.operands : [])));
  const together = await roundingOf(database, text);
  const rounded = new Set<number | undefined>();
  for (const node of nodesOf(root)) {
    if (node.class !== 'PARAMETER' || !isFraction(parameters[indexOf(node)] ?? { value: null })) continue;
    // One parameter that DuckDB cannot settle, or two uses of one, hide the types of the others.
    const alone = (written: string): Promise<(boolean | undefined)[]> =>
      roundingOf(
        database,
        withParametersReplaced(text, root, (each) =>
          each.query_location === node.query_location ? written : literalOf(each),
        ),
      );
    const inferred = together[indexOf(node)] ?? (await alone('$1'))[0];
    if (inferred ?? (operands.has(node) && (await alone('CAST($1 AS DECIMAL)')).length > 0))
      rounded.add(node.query_location);
  }
  return withParametersReplaced(text, root, (node, written) =>
    rounded.has(node.query_location)
      ? ` CAST(${written} AS ${numericTypeOf([String(valueOf(node)).trim()])})`
      : written,
  );
}
