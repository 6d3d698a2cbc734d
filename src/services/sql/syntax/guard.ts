/**
 * Allows only statements that read. This is the first of three defences: DuckDB also has external access off and its
 * settings locked (child/database.ts), and the statement runs in a read-only transaction of a database that is emptied
 * afterwards.
 */
import { sqlNotAllowed } from '../common/errors.js';
import { folded, nodesOf, type SqlNode } from './tree.js';

const queryTypes = new Set(['SELECT_NODE', 'SET_OPERATION_NODE', 'RECURSIVE_CTE_NODE', 'CTE_NODE']);

export const isQuery = ({ type = '' }: SqlNode): boolean => queryTypes.has(type);

/** Only these table functions are allowed. Others read files or settings, or run SQL that is given as text. */
const tableFunctions = new Set([
  'duckdb_keywords',
  'generate_series',
  'json_each',
  'json_tree',
  'pg_timezone_names',
  'range',
  'repeat',
  'unnest',
]);

const refusedFunctions = new Set(['current_setting', 'getvariable', 'json_serialize_plan', 'write_log']);

/** @throws LogboomError SQL_NOT_ALLOWED */
export function requireReadOnly(root: SqlNode): void {
  for (const node of nodesOf(root)) {
    if (node.cte_map !== undefined && !isQuery(node)) throw sqlNotAllowed('The statement changes data.');
    if (node.type === 'SHOW_REF' && !node.query) throw sqlNotAllowed('This SHOW is not allowed.');
    const isOfTable = node.type === 'TABLE_FUNCTION';
    const name = folded((isOfTable ? node.function : node)?.function_name ?? '');
    if (isOfTable ? !tableFunctions.has(name) : refusedFunctions.has(name)) {
      throw sqlNotAllowed(`The function ${JSON.stringify(name.slice(0, 100))} is not allowed.`);
    }
  }
}

export const isShowTables = ({ from_table: from }: SqlNode): boolean =>
  from?.type === 'SHOW_REF' && from.table_name === '"tables"' && from.query_location_length === 0;
