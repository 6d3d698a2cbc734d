/** The relations of pg_catalog and information_schema, as queries over the list of tables that the caller may read. */
import { crc32 } from 'node:zlib';
import { databaseName, tableColumns } from '../common/sql.js';
import { postgresType, postgresTypes, typeOfDuckdb } from '../postgres/types.js';
import { quoteString } from './tokens.js';
import type { TableName } from '../common/sql.js';

type Constant = string | number | boolean;

/** As in PostgreSQL, but for `archive`. */
const namespaceOids = { pg_catalog: 11, public: 2200, information_schema: 13_000, archive: 16_000 };
/** Tables get the numbers from here to 2^31. */
const firstTableOid = 16_384;
const ownerOid = 10;
const heapOid = 2;

export const owner = 'logboom';
/** The relation that the others are made from. It has the columns `oid`, `namespace`, `schema` and `name`. */
export const tablesRelation = 'pg_logboom_tables';

const literal = (value: Constant): string => (typeof value === 'string' ? quoteString(value) : String(value));

const constants = (row: Readonly<Record<string, Constant>>): string =>
  Object.entries(row)
    .map(([name, value]) => `${literal(value)} AS "${name}"`)
    .join(', ');

const rows = (list: readonly Readonly<Record<string, Constant>>[]): string => {
  const values = list.map((row) => `(${Object.values(row).map(literal).join(', ')})`).join(', ');
  return `(VALUES ${values}) AS list(${Object.keys(list[0] ?? {}).join(', ')})`;
};

const shorthands = { i: 'INTEGER', t: 'VARCHAR', b: 'BOOLEAN', 'i[]': 'INTEGER[]', 't[]': 'VARCHAR[]' };

/** Columns that are always null: the names of each type. */
const nulls = (columns: Partial<Record<keyof typeof shorthands, string>>): string =>
  Object.entries(columns)
    .flatMap(([type, names]) => names.split(' ').map((name) => `NULL::${shorthands[type as 'i']} AS "${name}"`))
    .join(', ');

/** Of something that Logboom does not have, such as indexes. Clients ask all the same. */
const empty = (columns: Parameters<typeof nulls>[0]): string => `SELECT ${nulls(columns)} WHERE false`;

const all = (value: Constant, names: string): Record<string, Constant> =>
  Object.fromEntries(names.split(' ').map((name) => [name, value]));

const columnRows = rows(
  tableColumns.map(({ name, type }, index) => {
    const { oid, bytes, label, scalar } = typeOfDuckdb(type);
    return { attname: name, attnum: index + 1, atttypid: oid, attlen: bytes, type_label: label, udt_name: scalar };
  }),
);

const typeRows = rows(
  postgresTypes.map(({ oid, bytes, scalar, isArray }) => ({
    oid,
    typname: isArray ? `_${scalar}` : scalar,
    typlen: bytes,
    typelem: isArray ? postgresType(scalar).oid : 0,
    typarray: isArray ? 0 : postgresType(scalar, true).oid,
    typinput: isArray ? 'array_in' : `${scalar}in`,
  })),
);

const namespaceRows = rows(Object.entries(namespaceOids).map(([nspname, oid]) => ({ oid, nspname })));
const tableNames = `${literal(databaseName)} AS table_catalog, schema AS table_schema, name AS table_name`;

type Query = string | ((settings: ReadonlyMap<string, string>) => string);

export const relations: ReadonlyMap<string, Query> = new Map(
  Object.entries<Query>({
    pg_settings: (settings) => `SELECT * FROM ${rows([...settings].map(([name, setting]) => ({ name, setting })))}`,
    pg_class: `SELECT oid, name AS relname, namespace AS relnamespace, ${constants({
      relkind: 'r',
      relpersistence: 'p',
      relreplident: 'd',
      relowner: ownerOid,
      relam: heapOid,
      relnatts: tableColumns.length,
      reltuples: -1,
      ...all(0, 'reltype reloftype relfilenode reltablespace reltoastrelid relpages relchecks'),
      ...all(false, 'relhasindex relhasrules relhastriggers relhassubclass relisshared relispartition'),
      ...all(false, 'relrowsecurity relforcerowsecurity'),
    })}, ${nulls({ t: 'relpartbound', 't[]': 'relacl reloptions' })} FROM ${tablesRelation}`,
    pg_attribute: `SELECT oid AS attrelid, attname, attnum, atttypid, attlen, ${constants({
      attstorage: 'p',
      attislocal: true,
      ...all(-1, 'atttypmod attstattarget'),
      ...all(0, 'attndims attcollation attinhcount'),
      ...all('', 'attidentity attgenerated attcompression'),
      ...all(false, 'attnotnull atthasdef attisdropped'),
    })}, ${nulls({ 't[]': 'attacl attoptions attfdwoptions' })} FROM ${tablesRelation}, ${columnRows}`,
    pg_type: `SELECT *, ${constants({
      typnamespace: namespaceOids.pg_catalog,
      typowner: ownerOid,
      typtype: 'b',
      typdelim: ',',
      typtypmod: -1,
      typnotnull: false,
      ...all(0, 'typrelid typbasetype typndims typcollation'),
    })}, ${nulls({ t: 'typdefault typcategory', 't[]': 'typacl' })} FROM ${typeRows}`,
    pg_namespace: `SELECT *, ${ownerOid} AS nspowner, ${nulls({ 't[]': 'nspacl' })} FROM ${namespaceRows}`,
    pg_database: `SELECT ${constants({
      oid: 1,
      datname: databaseName,
      datdba: ownerOid,
      encoding: 6,
      datistemplate: false,
      datallowconn: true,
      datconnlimit: -1,
      dattablespace: 0,
      ...all('C', 'datcollate datctype'),
    })}, ${nulls({ 't[]': 'datacl' })}`,
    pg_roles: `SELECT ${constants({
      oid: ownerOid,
      rolname: owner,
      rolconnlimit: -1,
      ...all(true, 'rolinherit rolcanlogin'),
      ...all(false, 'rolsuper rolcreaterole rolcreatedb rolreplication rolbypassrls'),
    })}, ${nulls({ t: 'rolvaliduntil' })}`,
    pg_am: `SELECT ${constants({ oid: heapOid, amname: 'heap', amtype: 't' })}`,
    pg_tables: `SELECT schema AS schemaname, name AS tablename, ${literal(owner)} AS tableowner, ${nulls({ t: 'tablespace' })},
      ${constants(all(false, 'hasindexes hasrules hastriggers rowsecurity'))} FROM ${tablesRelation}`,
    'information_schema.schemata': `SELECT ${literal(databaseName)} AS catalog_name, nspname AS schema_name,
      ${literal(owner)} AS schema_owner FROM ${namespaceRows}`,
    'information_schema.tables': `SELECT ${tableNames}, 'BASE TABLE' AS table_type, 'NO' AS is_insertable_into
      FROM ${tablesRelation}`,
    'information_schema.columns': `SELECT ${tableNames}, attname AS column_name, attnum AS ordinal_position,
      ${nulls({ t: 'column_default' })}, 'YES' AS is_nullable, type_label AS data_type,
      ${nulls({ i: 'character_maximum_length numeric_precision numeric_scale datetime_precision' })},
      'pg_catalog' AS udt_schema, udt_name FROM ${tablesRelation}, ${columnRows}`,

    pg_attrdef: empty({ i: 'oid adrelid adnum', t: 'adbin' }),
    pg_auth_members: empty({ i: 'roleid member' }),
    pg_collation: empty({ i: 'oid collnamespace', t: 'collname' }),
    pg_constraint: empty({
      i: 'oid connamespace conrelid contypid conindid conparentid confrelid',
      t: 'conname contype confupdtype confdeltype confmatchtype',
      b: 'condeferrable condeferred convalidated',
      'i[]': 'conkey confkey',
    }),
    pg_depend: empty({ i: 'classid objid objsubid refclassid refobjid refobjsubid', t: 'deptype' }),
    pg_description: empty({ i: 'objoid classoid objsubid', t: 'description' }),
    pg_enum: empty({ i: 'oid enumtypid enumsortorder', t: 'enumlabel' }),
    pg_extension: empty({ i: 'oid extnamespace', t: 'extname extversion' }),
    pg_index: empty({
      i: 'indexrelid indrelid indnatts indnkeyatts',
      t: 'indexprs indpred',
      b: 'indisunique indisprimary indisclustered indisvalid indisreplident',
      'i[]': 'indkey indoption',
    }),
    pg_inherits: empty({ i: 'inhrelid inhparent inhseqno', b: 'inhdetachpending' }),
    pg_matviews: empty({ t: 'schemaname matviewname matviewowner definition' }),
    pg_policy: empty({
      i: 'oid polrelid',
      t: 'polname polcmd polqual polwithcheck',
      b: 'polpermissive',
      'i[]': 'polroles',
    }),
    pg_proc: empty({
      i: 'oid pronamespace proowner prorettype',
      t: 'proname prokind',
      'i[]': 'proargtypes proallargtypes',
      't[]': 'proargnames proargmodes',
    }),
    pg_publication: empty({ i: 'oid', t: 'pubname', b: 'puballtables' }),
    pg_publication_rel: empty({ i: 'oid prpubid prrelid' }),
    pg_statistic_ext: empty({ i: 'oid stxrelid stxnamespace stxstattarget', t: 'stxname', 't[]': 'stxkind' }),
    pg_tablespace: empty({ i: 'oid', t: 'spcname' }),
    pg_views: empty({ t: 'schemaname viewname viewowner definition' }),
    'information_schema.views': empty({ t: 'table_catalog table_schema table_name view_definition' }),
    'information_schema.table_constraints': empty({
      t: 'constraint_catalog constraint_schema constraint_name table_catalog table_schema table_name constraint_type',
    }),
    'information_schema.key_column_usage': empty({
      t: 'constraint_catalog constraint_schema constraint_name table_catalog table_schema table_name column_name',
      i: 'ordinal_position',
    }),
  }),
);

/** The query of `tablesRelation`, over a parameter with the value of `tablesParameter`. */
export const tablesQuery = (position: number): string =>
  `SELECT unnest(from_json($${position}, '[{"oid":"INTEGER","namespace":"INTEGER","schema":"VARCHAR","name":"VARCHAR"}]'), recursive := true)`;

/** An OID comes from the name, because clients look it up in one query and use it in the next, on any node. */
export function tablesParameter(tables: readonly TableName[]): string {
  const taken = new Set<number>();
  const range = 2 ** 31 - firstTableOid;
  return JSON.stringify(
    tables.map(({ schema, name }) => {
      let slot = crc32(`${schema}.${name}`) % range;
      while (taken.has(slot)) slot = (slot + 1) % range;
      taken.add(slot);
      return { oid: firstTableOid + slot, namespace: namespaceOids[schema], schema, name };
    }),
  );
}
