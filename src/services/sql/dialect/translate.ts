/**
 * Makes DuckDB either give PostgreSQL's result for a PostgreSQL statement, or refuse it. Constructs that only DuckDB
 * has are unchanged.
 */
import { catalogColumns } from '../catalog/columns.js';
import { bareFunctions, catalogFunctions } from '../catalog/functions.js';
import { catalogSchema, relationQuery, tablesQuery, tablesRelation } from '../catalog/relations.js';
import { isKey, identifierOf, type SqlToken } from '../catalog/tokens.js';
import { nodesOf, type SqlNode } from '../syntax/tree.js';
import { isWrittenForDuckdb } from './detection.js';
import { macroBodyOf, macroParameters } from './macros.js';
import { macroPrefix, operandsOf } from './nodes.js';
import { Translator } from './queries.js';
import type { Parameter, SessionFacts, TableName } from '../common/sql.js';

/** Tools query the catalog in PostgreSQL's dialect, whichever dialect their user has chosen. */
export const needsTranslation = (tokens: readonly SqlToken[], dialect: string | undefined): boolean =>
  dialect === 'postgres' ||
  (dialect === 'auto' && !isWrittenForDuckdb(tokens)) ||
  tokens.some((token, at) => {
    const name = identifierOf(token) ?? '';
    if (isKey(tokens[at - 1], '::')) return /^reg(class|type|proc|namespace)$/.test(name);
    if (isKey(tokens[at - 1], '.', 'as')) return false;
    if (isKey(tokens[at + 1], '.') && ['pg_catalog', 'information_schema'].includes(name)) return true;
    if (isKey(tokens[at + 1], '(')) return Object.hasOwn(catalogFunctions, name) || name === 'pg_get_keywords';
    return catalogColumns.has(name) || (name !== 'user' && bareFunctions.includes(name));
  });

/** Returns the warnings for a statement that is not translated. */
export function warningsOfDuckdb(tokens: readonly SqlToken[], dialect: string | undefined): string[] {
  if (dialect !== 'auto') return [];
  const divides = tokens.some(({ text }) => text === '/');
  const difference = divides ? '7 / 2 is 3.5' : "some results differ from PostgreSQL's";
  return [
    `The statement has DuckDB's own syntax, so it runs in that dialect, where ${difference}. To choose yourself, SET dialect = postgres or SET dialect = duckdb.`,
  ];
}

/** @throws LogboomError SQL_INVALID */
export function translated(root: SqlNode, tokens: readonly SqlToken[], parameters: readonly Parameter[]): SqlNode {
  const quotedNames = new Set(tokens.flatMap(({ kind, value }) => (kind === 'quoted' ? [value] : [])));
  return new Translator(parameters, quotedNames).statement(root);
}

export const isOfCatalog = ({ qualified_name: name }: SqlNode): boolean =>
  name?.path.length === 2 && name.path[0] === catalogSchema && catalogColumns.has(name.path[1] ?? '');

/** Returns the statements that create the macros and catalog relations that a translated statement uses. */
export function catalogDefinitionsOf(
  root: SqlNode,
  session: SessionFacts,
  listTables: () => readonly TableName[],
): string[] {
  const relations = new Set<string>();
  const macros = new Map<string, Set<number>>();
  for (const node of nodesOf(root)) {
    if (node.type === 'BASE_TABLE' && isOfCatalog(node)) relations.add(node.table_name ?? '');
    const name = node.function_name?.startsWith(macroPrefix) ? node.function_name.slice(macroPrefix.length) : '';
    if (macroBodyOf(name) !== undefined) macros.set(name, new Set(macros.get(name)).add(operandsOf(node).length));
  }
  const definitions = [
    ...[...relations].map((name) => `CREATE VIEW ${catalogSchema}."${name}" AS ${relationQuery(name, session)}`),
    ...[...macros].map(([name, counts]) => {
      const body = macroBodyOf(name) ?? '';
      const forms = [...counts].map(
        (count) => `(${macroParameters(count)}) AS (${typeof body === 'string' ? body : body(count, session)})`,
      );
      return `CREATE MACRO "${macroPrefix}${name}"${forms.join(', ')}`;
    }),
  ];
  if (definitions.some((definition) => definition.includes(tablesRelation))) {
    definitions.unshift(`CREATE VIEW ${tablesRelation} AS ${tablesQuery(listTables())}`);
  }
  const needsSchema = definitions.some((definition) => definition.startsWith('CREATE VIEW'));
  return needsSchema ? [`CREATE SCHEMA ${catalogSchema}`, ...definitions] : definitions;
}
