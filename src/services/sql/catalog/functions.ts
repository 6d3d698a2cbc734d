/** PostgreSQL's functions on the catalog and the session, as macros of DuckDB. */
import { databaseName, type SessionFacts } from '../common/sql.js';
import { postgresTypes } from '../postgres/types.js';
import { literal, namespaceOids, owner, tablesRelation } from './relations.js';
import { quoteString } from './tokens.js';

/** An expression over the arguments of a call, which are `_1`, `_2` and so on. */
export type MacroBody = string | ((count: number, session: SessionFacts) => string);

type Entry = readonly [string | number, string | number];

const mapOf = (entries: readonly Entry[]): string =>
  `(MAP {${entries.map((entry) => entry.map(literal).join(': ')).join(', ')}})`;
const inverted = (entries: readonly Entry[]): Entry[] => entries.map(([key, value]) => [value, key]);

const typeLabels = mapOf(postgresTypes.map(({ oid, label }) => [oid, label]));
const typeOids = mapOf([
  ...new Map(
    postgresTypes.flatMap(({ oid, label, scalar, isArray }) => [
      [label, oid] as const,
      [isArray ? `${scalar}[]` : scalar, oid] as const,
    ]),
  ),
]);

/** The OIDs of the system tables that other relations refer to. `pg_class` does not list these tables. */
const systemOids = Object.entries({
  pg_tablespace: 1213,
  pg_type: 1247,
  pg_attribute: 1249,
  pg_proc: 1255,
  pg_class: 1259,
  pg_database: 1262,
  pg_attrdef: 2604,
  pg_constraint: 2606,
  pg_namespace: 2615,
  pg_rewrite: 2618,
  pg_trigger: 2620,
  pg_extension: 3079,
});

const bare = (name: string): string => `replace(replace(${name}::VARCHAR, '"', ''), 'pg_catalog.', '')`;
const quoted = (name: string): string =>
  `regexp_replace(replace(${name}, '"', '""'), '(?s)^([0-9].*|.*[^a-z0-9_].*|time|user|order|group|table|select|)$', '"\\1"')`;
/** Returns an expression for the OID of a table that is given by its name or its OID. */
const tableOid = (name: string): string => `(SELECT any_value(_oid) FROM ${tablesRelation} WHERE
  list_contains([_oid::VARCHAR, _schema || '.' || _name, if(_schema = 'public', _name, NULL)], ${bare(name)}))`;
/** Only read privileges hold: the catalog lists only tables that the caller may read, and nobody may write. */
const isReading = (count: number): string => `regexp_matches(_${count}, 'select|usage|connect', 'i')`;
const setting = ({ settings }: SessionFacts): string => `${mapOf([...settings])}[lower(_1)]`;

export const each = <Value>(names: string, value: Value): Record<string, Value> =>
  Object.fromEntries(names.split(/\s+/).map((name) => [name, value]));

export const catalogFunctions: Readonly<Record<string, MacroBody>> = {
  version: (_, { version }) => quoteString(version),
  pg_backend_pid: (_, { id }) => String(id),
  current_setting: (_, session) => setting(session),
  // asyncpg switches `jit` off, and back to what it was.
  set_config: (_, session) =>
    `if(${setting(session)} = _2, _2::VARCHAR, error('set_config cannot change a setting. Use SET.'))`,
  current_schemas: "if(_1, ['pg_catalog', 'public'], ['public'])",
  current_schema: "'public'",
  ...each('current_database current_catalog', quoteString(databaseName)),
  ...each<MacroBody>('current_user current_role session_user user', (_, { user }) => quoteString(user)),
  pg_get_userbyid: quoteString(owner),
  ...each('pg_encoding_to_char pg_client_encoding getdatabaseencoding', "'UTF8'"),
  // Connection pools call this when a connection is returned. There are no locks to release.
  pg_advisory_unlock_all: "''",

  format_type: `${typeLabels}[_1::INTEGER]`,
  to_regtype: `${typeOids}[${bare('_1')}]`,
  to_regclass: `coalesce(${mapOf(systemOids)}[${bare('_1')}], ${tableOid('_1')})`,
  to_regnamespace: `${mapOf(Object.entries(namespaceOids))}[${bare('_1')}]`,
  pg_regclass_name: `(SELECT any_value(if(_schema = 'public', '', _schema || '.') || ${quoted('_name')})
    FROM ${tablesRelation} WHERE _oid = _1)`,
  pg_regnamespace_name: `${mapOf(inverted(Object.entries(namespaceOids)))}[_1::INTEGER]`,
  pg_regproc_name: bare('_1'),

  pg_table_is_visible: `_1 IN (SELECT _oid FROM ${tablesRelation} WHERE _schema = 'public')`,
  // The body is not a plain `true`, because JDBC sorts by pg_type_is_visible, and DuckDB refuses to sort by a constant.
  ...each(
    `pg_type_is_visible pg_function_is_visible pg_collation_is_visible pg_opclass_is_visible pg_operator_is_visible
    pg_opfamily_is_visible pg_conversion_is_visible pg_statistics_obj_is_visible`,
    '_1 IS NOT NULL',
  ),
  ...each('pg_is_in_recovery pg_is_other_temp_schema pg_relation_is_publishable row_security_active', 'false'),
  ...each('pg_my_temp_schema pg_relation_is_updatable', '0'),
  ...each<MacroBody>(
    'has_table_privilege has_any_column_privilege',
    (count) => `${tableOid(`_${count - 1}`)} IS NOT NULL AND ${isReading(count)}`,
  ),
  has_column_privilege: (count) => `${tableOid(`_${count - 2}`)} IS NOT NULL AND ${isReading(count)}`,
  ...each('has_schema_privilege has_database_privilege has_type_privilege pg_has_role', isReading),
  ...each('has_sequence_privilege has_function_privilege has_tablespace_privilege has_server_privilege', 'false'),
  ...each(
    `pg_table_size pg_relation_size pg_total_relation_size pg_indexes_size pg_database_size pg_tablespace_size
    pg_stat_get_numscans pg_stat_get_live_tuples`,
    'NULL::BIGINT',
  ),
  pg_size_pretty: "replace(replace(format_bytes(_1::BIGINT), 'KiB', 'kB'), 'iB', 'B')",
  // There are no comments, defaults, indexes, constraints, partitions, views or functions to describe.
  ...each(
    `obj_description col_description shobj_description pg_get_expr pg_get_indexdef pg_get_constraintdef pg_get_viewdef
    pg_get_partkeydef pg_get_partition_constraintdef pg_get_ruledef pg_get_triggerdef pg_get_statisticsobjdef
    pg_get_statisticsobjdef_columns pg_get_functiondef pg_get_function_result pg_get_function_arguments
    pg_get_function_identity_arguments pg_get_serial_sequence pg_tablespace_location pg_relation_filepath`,
    'NULL::VARCHAR',
  ),
  quote_ident: quoted('_1'),
  parse_ident: `list_transform(regexp_extract_all(_1, '"(?:[^"]|"")*"|[^\\s."]+'),
    lambda _part: if(_part LIKE '"%', replace(_part[2:-2], '""', '"'), lower(_part)))`,
  _pg_expandarray: 'unnest(list_transform(_1, lambda _x, _n: {x: _x, n: _n}))',
};

/** The functions that can also be called without parentheses. */
export const bareFunctions = [
  'current_catalog',
  'current_role',
  'current_schema',
  'current_user',
  'session_user',
  'user',
];
