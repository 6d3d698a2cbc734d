/** DuckDB tells the expressions of grouping sets apart by how they are written, so `ROLLUP (1), CUBE (name)` would have two. */
import { folded, type SqlNode } from '../syntax/tree.js';
import { integerLiteralOf } from './nodes.js';

/**
 * Merges the grouping expressions that mean the same.
 *
 * @param tableOf returns the table of a column, or undefined if none of the query's tables has it
 */
export function withDistinctGroups(query: SqlNode, tableOf: (name: string) => string | undefined): SqlNode {
  const { group_expressions: groups = [], group_sets: sets = [], select_list: items = [] } = query;
  if (sets.length < 2) return query;
  const meant = (node: SqlNode): SqlNode => {
    const [name, more] = (node.column_names ?? []).map(folded);
    if (name !== undefined && more === undefined && tableOf(name) === undefined)
      return items.find(({ alias = '' }) => folded(alias) === name) ?? node;
    const before = items.slice(0, integerLiteralOf(node) ?? 0);
    return before.length === integerLiteralOf(node) && before.every((item) => item.class !== 'STAR')
      ? (before.at(-1) ?? node)
      : node;
  };
  const keyOf = (node: SqlNode): string =>
    JSON.stringify(meant(node), (key, value: unknown) => {
      if (key !== 'column_names') return key === 'alias' || key.startsWith('query_location') ? undefined : value;
      const names = (value as string[]).map(folded);
      return names.length === 1 ? [tableOf(names.join()), ...names] : names;
    });
  const keys = groups.map(keyOf);
  const distinct = [...new Set(keys)];
  return {
    ...query,
    group_expressions: distinct.map((key) => groups[keys.indexOf(key)] ?? {}),
    group_sets: sets.map((set) => [...new Set(set.map((index) => distinct.indexOf(keys[index] ?? '')))]),
  };
}
