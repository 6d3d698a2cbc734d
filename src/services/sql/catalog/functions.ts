/** PostgreSQL's functions and casts that clients use on the catalog, as expressions of DuckDB. */
import { databaseName } from '../common/sql.js';
import { postgresTypes } from '../postgres/types.js';
import { owner, tablesRelation } from './relations.js';
import { quoteString } from './tokens.js';

/** What functions tell of the session. */
export interface SessionFacts {
  readonly id: number;
  readonly user: string;
  readonly version: string;
  /** By their names in lower case. */
  readonly settings: ReadonlyMap<string, string>;
}

/** Uses each argument at most once, so that nested calls do not multiply the text. */
type Expansion = (args: readonly string[], session: SessionFacts) => string;

const mapOf = (entries: readonly (readonly [string | number, string | number])[]): string => {
  const literal = (value: string | number): string => (typeof value === 'string' ? quoteString(value) : String(value));
  return `MAP {${entries.map((entry) => entry.map(literal).join(': ')).join(', ')}}`;
};

const typeLabels = mapOf(postgresTypes.map(({ oid, label }) => [oid, label]));
const typeOids = mapOf([
  ...new Map(
    postgresTypes.flatMap(({ oid, label, scalar, isArray }) => [
      [label, oid] as const,
      [isArray ? `${scalar}[]` : scalar, oid] as const,
    ]),
  ),
]);

const typeLabel = (oid = 'NULL'): string => `(${typeLabels})[(${oid})::INTEGER]`;
const typeOid = (name = 'NULL'): string => `(${typeOids})[(${name})::VARCHAR]`;
const fromTables = (column: string, condition: string): string =>
  `(SELECT any_value(${column}) FROM (SELECT oid AS _oid, schema AS _schema, name AS _name FROM ${tablesRelation}) WHERE ${condition})`;
/** Of a table that is given by its name or its OID. */
const tableOid = (name = 'NULL'): string =>
  fromTables(
    '_oid',
    `list_contains([_oid::VARCHAR, _schema || '.' || _name, if(_schema = 'public', _name, NULL)], replace((${name})::VARCHAR, '"', ''))`,
  );

const isReading = (privilege = 'NULL'): string => `regexp_matches(${privilege}, 'select|usage|connect', 'i')`;

const each = (names: string, expansion: Expansion): [string, Expansion][] =>
  names.split(' ').map((name) => [name, expansion]);

export const functions: ReadonlyMap<string, Expansion> = new Map<string, Expansion>([
  ['version', (_, { version }) => quoteString(version)],
  ['pg_backend_pid', (_, { id }) => String(id)],
  ['current_setting', ([name], { settings }) => `(${mapOf([...settings])})[lower(${name ?? 'NULL'})]`],
  ['current_schemas', ([implicit]) => `if(${implicit ?? 'false'}, ['pg_catalog', 'public'], ['public'])`],
  ['current_schema', () => "'public'"],
  ...each('current_database current_catalog', () => quoteString(databaseName)),
  ...each('current_user current_role session_user', (_, { user }) => quoteString(user)),
  ['pg_get_userbyid', () => quoteString(owner)],
  ['pg_encoding_to_char', () => "'UTF8'"],
  ['format_type', ([oid]) => typeLabel(oid)],
  ['to_regtype', ([name]) => typeOid(name)],
  ['to_regclass', ([name]) => tableOid(name)],
  [
    'pg_table_is_visible',
    ([oid]) => `((${oid ?? 'NULL'}) IN (SELECT oid FROM ${tablesRelation} WHERE schema = 'public'))`,
  ],
  // JDBC sorts by the first, and DuckDB refuses to sort by a constant.
  ...each('pg_type_is_visible pg_function_is_visible', ([oid]) => `(${oid ?? 'NULL'}) IS NOT NULL`),
  ...each('pg_is_in_recovery pg_is_other_temp_schema pg_relation_is_publishable', () => 'false'),
  // The catalog has only what the caller may read, and nobody may do more.
  ...each(
    'has_table_privilege has_any_column_privilege',
    (args) => `${tableOid(args.at(-2))} IS NOT NULL AND ${isReading(args.at(-1))}`,
  ),
  ...each('has_schema_privilege has_database_privilege', (args) => isReading(args.at(-1))),
  ...each('pg_table_size pg_relation_size pg_total_relation_size pg_database_size', () => 'NULL::BIGINT'),
  ['pg_size_pretty', ([bytes]) => `format_bytes(${bytes ?? 'NULL'})`],
  // There are no comments, defaults, indexes, constraints, views or functions to describe.
  ...each(
    'obj_description col_description shobj_description pg_get_expr pg_get_indexdef pg_get_constraintdef pg_get_viewdef ' +
      'pg_get_statisticsobjdef_columns pg_get_function_result pg_get_function_arguments pg_get_serial_sequence',
    () => 'NULL::VARCHAR',
  ),
  ['pg_get_keywords', () => 'SELECT keyword_name AS word FROM duckdb_keywords()'],
  ['array_upper', ([array]) => `nullif(len(${array ?? 'NULL'}), 0)`],
  [
    'quote_ident',
    ([name]) => `regexp_replace(replace(${name ?? 'NULL'}, '"', '""'), '(?s)^([0-9].*|.*[^a-z0-9_].*)$', '"\\1"')`,
  ],
  ['_pg_expandarray', ([array]) => `unnest(list_transform(${array ?? 'NULL'}, lambda x, n: {x: x, n: n}))`],
]);

/** These are called without parentheses, too. */
export const bareFunctions = ['current_catalog', 'current_role', 'current_schema', 'current_user', 'session_user'];

/** Those of the system's own tables, which `pg_class` does not list. */
const systemOids = new Map(Object.entries({ pg_type: 1247, pg_proc: 1255, pg_class: 1259, pg_namespace: 2615 }));

/** A literal or a parameter is a name and becomes an OID. Anything else is an OID and becomes a name, as it would be shown. */
type Cast = (operand: string, isName: boolean) => string;

export const casts: ReadonlyMap<string, Cast> = new Map<string, Cast>([
  ['regtype', (operand, isName) => (isName ? typeOid(operand) : typeLabel(operand))],
  [
    'regclass',
    (operand, isName) => {
      if (!isName) return fromTables('_name', `_oid = ${operand}`);
      return String(systemOids.get(operand.replace(/^'(pg_catalog\.)?|'$/g, '')) ?? tableOid(operand));
    },
  ],
  ['regproc', (operand) => `replace(${operand}::VARCHAR, 'pg_catalog.', '')`],
  ...['name', 'regnamespace'].map((type): [string, Cast] => [type, (operand) => `${operand}::VARCHAR`]),
]);
