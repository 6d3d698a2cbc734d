/** The tables that a statement names. */
import { LogboomError } from '../../../lib/base/errors.js';
import { databaseName, type TableName } from '../common/sql.js';
import { childrenOf, folded, type SqlNode } from './tree.js';

export interface TableUse {
  /** The ways in which the statement writes the name. To DuckDB they are one table. */
  readonly names: readonly TableName[];
  /** Every node that may mean the table. */
  readonly references: readonly SqlNode[];
}

/**
 * @param isProvided whether a table is there without being a topic or an archive
 * @throws LogboomError STREAM_NOT_FOUND for a schema that does not exist
 */
export function tablesOf(root: SqlNode, isProvided: (table: SqlNode) => boolean): TableUse[] {
  const uses = new Map<string, { names: TableName[]; references: SqlNode[] }>();
  const visit = (node: SqlNode, outer: readonly string[]): void => {
    let scope = node.cte_name === undefined ? outer : [...outer, folded(node.cte_name)];
    for (const { key, value } of node.cte_map?.map ?? []) {
      visit(value, scope);
      scope = [...scope, folded(key)];
    }
    if (node.type === 'BASE_TABLE' && !isProvided(node)) {
      const path = node.qualified_name?.path ?? [];
      const table = nameOf(path);
      const key = `${table.schema}.${folded(table.name)}`;
      const use = uses.get(key) ?? { names: [], references: [] };
      uses.set(key, use);
      // A reference to a common table expression is kept too: if it were misjudged, a filter would leave out rows that it needs.
      use.references.push(node);
      const isCommon = path.length === 1 && scope.includes(folded(table.name));
      if (!isCommon && !use.names.some(({ name }) => name === table.name)) use.names.push(table);
    }
    for (const child of childrenOf(node)) if (child !== node.cte_map) visit(child, scope);
  };
  visit(root, []);
  return [...uses.values()].filter(({ names }) => names.length > 0);
}

function nameOf(path: readonly string[]): TableName {
  const qualifiers = path.slice(0, -1).map(folded);
  const [schema = 'public', ...more] = qualifiers[0] === databaseName ? qualifiers.slice(1) : qualifiers;
  if ((schema === 'public' || schema === 'archive') && more.length === 0) return { schema, name: path.at(-1) ?? '' };
  const written = path.join('.').slice(0, 300);
  const advice = `The schemas are public and archive. Write a topic with a dot in double quotes: "${written}".`;
  throw new LogboomError('STREAM_NOT_FOUND', `There is no table ${written}. ${advice}`);
}
