/** The rows of pg_catalog and information_schema, as queries over the list of tables that the caller may read. */
import { crc32 } from 'node:zlib';
import { databaseName, tableColumns, type SessionFacts, type TableName } from '../common/sql.js';
import { postgresType, postgresTypes, typeOfDuckdb } from '../postgres/types.js';
import { catalogColumns } from './columns.js';
import { quoteString } from './tokens.js';

type Constant = string | number | boolean | null;

/** The OIDs follow PostgreSQL's, except that `archive` is Logboom's own schema. */
export const namespaceOids = { pg_catalog: 11, public: 2200, information_schema: 13_000, archive: 16_000 };
/** Tables get the OIDs from here to 2^31. */
const firstTableOid = 16_384;
const ownerOid = 10;
const heapOid = 2;
const tablespaceOid = 1663;

export const owner = 'logboom';
/** The schema of DuckDB in which a statement finds the relations that it names. */
export const catalogSchema = 'pg_logboom';
/** The relation that the others are made from. It has the columns `_oid`, `_namespace`, `_schema` and `_name`. */
export const tablesRelation = `${catalogSchema}.readable`;

export const literal = (value: Constant): string => (typeof value === 'string' ? quoteString(value) : String(value));

/** The source of a relation's rows, and the expressions of its columns. The other columns are null, or false. */
interface Content {
  readonly from?: string;
  readonly values: Readonly<Record<string, string | number | boolean>>;
  /** Integer columns without an expression are 0, which means "none" in the system tables. */
  readonly hasZeros?: boolean;
}

/** Makes a relation's content from literal rows, whose keys are the relation's column names. */
function listed(list: readonly Readonly<Record<string, Constant>>[], values: Content['values'] = {}): Content {
  const names = Object.keys(list[0] ?? {});
  const rows = list.map((row) => `(${Object.values(row).map(literal).join(', ')})`).join(', ');
  return {
    from: `(VALUES ${rows}) AS list(${names.map((name) => `"${name}"`).join(', ')})`,
    values: { ...Object.fromEntries(names.map((name) => [name, `list."${name}"`])), ...values },
  };
}

const forEachTable = ({ from, ...rest }: Content): Content => ({
  ...rest,
  from: from === undefined ? tablesRelation : `${tablesRelation}, ${from}`,
});

const all = (value: string | number | boolean, names: string): Content['values'] =>
  Object.fromEntries(names.split(' ').map((name) => [name, value]));

const columns = tableColumns.map(({ name, type }, index) => ({ name, position: index + 1, ...typeOfDuckdb(type) }));
const namespaces = Object.entries(namespaceOids);
const database = literal(databaseName);
const ownerName = literal(owner);
const tableNames = { table_catalog: database, table_schema: '_schema', table_name: '_name' };
const statistics = forEachTable({ values: { relid: '_oid', schemaname: '_schema', relname: '_name' } });
const grants = forEachTable({
  values: {
    ...tableNames,
    ...all(ownerName, 'grantor grantee'),
    ...all("'NO'", 'is_grantable with_hierarchy'),
    privilege_type: "'SELECT'",
  },
});

/** Drivers choose their decoders by these names. */
function functionsOf(type: string): Record<string, string> {
  const stem = /^(array|json|date|time|interval|numeric|uuid)/.test(type) ? `${type}_` : type;
  return { typinput: `${stem}in`, typoutput: `${stem}out`, typreceive: `${stem}recv`, typsend: `${stem}send` };
}

const types = listed(
  postgresTypes.map(({ oid, bytes, scalar, isArray, category }) => ({
    oid,
    typname: isArray ? `_${scalar}` : scalar,
    typlen: bytes,
    typcategory: category,
    typelem: isArray ? postgresType(scalar).oid : 0,
    typarray: isArray ? 0 : postgresType(scalar, true).oid,
    ...functionsOf(isArray ? 'array' : scalar),
  })),
  {
    typnamespace: namespaceOids.pg_catalog,
    typowner: ownerOid,
    typtype: "'b'",
    typdelim: "','",
    typalign: "'i'",
    typstorage: "'p'",
    typtypmod: -1,
    typisdefined: true,
  },
);

/**
 * Relations that are not listed here are empty. Logboom has no indexes, constraints, sequences and so on, but clients
 * still query them.
 */
const contents: Readonly<Record<string, Content | ((session: SessionFacts) => Content)>> = {
  pg_am: listed([{ oid: heapOid, amname: 'heap', amtype: 't' }]),
  pg_attribute: forEachTable({
    ...listed(
      columns.map(({ name, position, oid, bytes }) => ({
        attname: name,
        attnum: position,
        atttypid: oid,
        attlen: bytes,
      })),
      {
        attrelid: '_oid',
        attstorage: "'p'",
        attalign: "'i'",
        attislocal: true,
        ...all(-1, 'atttypmod attstattarget attcacheoff'),
        ...all("''", 'attidentity attgenerated attcompression'),
      },
    ),
    hasZeros: true,
  }),
  pg_class: forEachTable({
    values: {
      oid: '_oid',
      relname: '_name',
      relnamespace: '_namespace',
      relkind: "'r'",
      relpersistence: "'p'",
      relreplident: "'d'",
      relowner: ownerOid,
      relam: heapOid,
      relnatts: columns.length,
      reltuples: -1,
      relispopulated: true,
    },
    hasZeros: true,
  }),
  pg_database: {
    ...listed([{ oid: 1, datname: databaseName, datdba: ownerOid, encoding: 6, dattablespace: tablespaceOid }], {
      datallowconn: true,
      datconnlimit: -1,
      ...all("'C'", 'datcollate datctype'),
    }),
    hasZeros: true,
  },
  pg_namespace: listed(namespaces.map(([nspname, oid]) => ({ oid, nspname, nspowner: ownerOid }))),
  pg_roles: listed([{ oid: ownerOid, rolname: owner, rolconnlimit: -1, rolinherit: true, rolcanlogin: true }]),
  pg_settings: ({ settings }) => listed([...settings].map(([name, setting]) => ({ name, setting }))),
  pg_stat_all_tables: statistics,
  pg_stat_user_tables: statistics,
  pg_statio_all_tables: statistics,
  pg_statio_user_tables: statistics,
  pg_tables: forEachTable({ values: { schemaname: '_schema', tablename: '_name', tableowner: ownerName } }),
  pg_tablespace: listed([{ oid: tablespaceOid, spcname: 'pg_default', spcowner: ownerOid }]),
  pg_timezone_names: {
    from: 'pg_timezone_names() z',
    values: { name: 'z.name', abbrev: 'z.abbrev', utc_offset: 'z.utc_offset', is_dst: 'z.is_dst' },
  },
  pg_type: { ...types, hasZeros: true },
  pg_user: listed([{ usename: owner, usesysid: ownerOid }]),
  'information_schema.character_sets': listed([
    { character_set_name: 'UTF8', character_repertoire: 'UCS', form_of_use: 'UTF8' },
  ]),
  'information_schema.columns': forEachTable(
    listed(
      columns.map(({ name, position, label, scalar, bytes, category }) => ({
        column_name: name,
        ordinal_position: position,
        dtd_identifier: String(position),
        data_type: label,
        udt_name: scalar,
        character_octet_length: scalar === 'text' ? 2 ** 30 : null,
        numeric_precision: category === 'N' ? 8 * bytes : null,
        numeric_precision_radix: category === 'N' ? 2 : null,
        numeric_scale: category === 'N' ? 0 : null,
        datetime_precision: category === 'D' ? 6 : null,
      })),
      {
        ...tableNames,
        udt_catalog: database,
        udt_schema: "'pg_catalog'",
        is_nullable: "'YES'",
        is_generated: "'NEVER'",
        ...all("'NO'", 'is_self_referencing is_identity identity_cycle is_updatable'),
      },
    ),
  ),
  'information_schema.enabled_roles': listed([{ role_name: owner }]),
  'information_schema.information_schema_catalog_name': listed([{ catalog_name: databaseName }]),
  'information_schema.role_table_grants': grants,
  'information_schema.schemata': listed(
    namespaces.map(([name]) => ({ catalog_name: databaseName, schema_name: name, schema_owner: owner })),
  ),
  'information_schema.table_privileges': grants,
  'information_schema.tables': forEachTable({
    values: { ...tableNames, table_type: "'BASE TABLE'", ...all("'NO'", 'is_insertable_into is_typed') },
  }),
};

/** @param name a key of `catalogColumns` */
export function relationQuery(name: string, session: SessionFacts): string {
  const entry = contents[name];
  const content = typeof entry === 'function' ? entry(session) : entry;
  const list = (catalogColumns.get(name) ?? []).map(({ name: column, type }) => {
    const absent = type === 'BOOLEAN' || (type.endsWith('INTEGER') && content?.hasZeros === true) ? 0 : 'NULL';
    return `CAST(${content?.values[column] ?? absent} AS ${type}) AS "${column}"`;
  });
  return `SELECT ${list.join(', ')} ${content === undefined ? 'WHERE false' : `FROM ${content.from}`}`;
}

/**
 * Returns the query that defines `tablesRelation`. An OID is a hash of the name, because clients look it up in one
 * query and use it in the next, on any node.
 */
export function tablesQuery(tables: readonly TableName[]): string {
  const taken = new Set<number>();
  const range = 2 ** 31 - firstTableOid;
  const rows = tables.map(({ schema, name }) => {
    let slot = crc32(`${schema}.${name}`) % range;
    while (taken.has(slot)) slot = (slot + 1) % range;
    taken.add(slot);
    return { _oid: firstTableOid + slot, _namespace: namespaceOids[schema], _schema: schema, _name: name };
  });
  const shape = '[{"_oid":"INTEGER","_namespace":"INTEGER","_schema":"VARCHAR","_name":"VARCHAR"}]';
  return `SELECT unnest(from_json(${quoteString(JSON.stringify(rows))}, '${shape}'), recursive := true)`;
}
