/** PostgreSQL's types, and which of them stands for each of DuckDB's. */

/**
 * `label` is the type's name in SQL. `duckdb` lists the DuckDB types that map to it, and a parameter is cast to the
 * first of them.
 */
const scalars = {
  bool: { oid: 16, arrayOid: 1000, bytes: 1, label: 'boolean', duckdb: ['BOOLEAN'] },
  bytea: { oid: 17, arrayOid: 1001, bytes: -1, label: 'bytea', duckdb: ['BLOB'] },
  int8: { oid: 20, arrayOid: 1016, bytes: 8, label: 'bigint', duckdb: ['BIGINT', 'UINTEGER'] },
  int2: { oid: 21, arrayOid: 1005, bytes: 2, label: 'smallint', duckdb: ['SMALLINT', 'TINYINT', 'UTINYINT'] },
  int4: { oid: 23, arrayOid: 1007, bytes: 4, label: 'integer', duckdb: ['INTEGER', 'USMALLINT'] },
  text: { oid: 25, arrayOid: 1009, bytes: -1, label: 'text', duckdb: ['VARCHAR'] },
  json: { oid: 114, arrayOid: 199, bytes: -1, label: 'json', duckdb: ['JSON'] },
  float4: { oid: 700, arrayOid: 1021, bytes: 4, label: 'real', duckdb: ['FLOAT'] },
  float8: { oid: 701, arrayOid: 1022, bytes: 8, label: 'double precision', duckdb: ['DOUBLE'] },
  date: { oid: 1082, arrayOid: 1182, bytes: 4, label: 'date', duckdb: ['DATE'] },
  time: { oid: 1083, arrayOid: 1183, bytes: 8, label: 'time without time zone', duckdb: ['TIME'] },
  timestamp: {
    oid: 1114,
    arrayOid: 1115,
    bytes: 8,
    label: 'timestamp without time zone',
    duckdb: ['TIMESTAMP', 'TIMESTAMP_S', 'TIMESTAMP_MS', 'TIMESTAMP_NS'],
  },
  timestamptz: {
    oid: 1184,
    arrayOid: 1185,
    bytes: 8,
    label: 'timestamp with time zone',
    duckdb: ['TIMESTAMP WITH TIME ZONE', 'TIMESTAMPTZ_NS'],
  },
  interval: { oid: 1186, arrayOid: 1187, bytes: 16, label: 'interval', duckdb: ['INTERVAL'] },
  numeric: {
    oid: 1700,
    arrayOid: 1231,
    bytes: -1,
    label: 'numeric',
    duckdb: ['DECIMAL', 'UBIGINT', 'HUGEINT', 'UHUGEINT', 'BIGNUM'],
  },
  uuid: { oid: 2950, arrayOid: 2951, bytes: 16, label: 'uuid', duckdb: ['UUID'] },
  // Clients use the following types for parameters. Only results from the catalog have `oid`.
  name: { oid: 19, arrayOid: 1003, bytes: 64, label: 'name', duckdb: ['VARCHAR'] },
  oid: { oid: 26, arrayOid: 1028, bytes: 4, label: 'oid', duckdb: ['BIGINT', 'OID'] },
  bpchar: { oid: 1042, arrayOid: 1014, bytes: -1, label: 'character', duckdb: ['VARCHAR'] },
  varchar: { oid: 1043, arrayOid: 1015, bytes: -1, label: 'character varying', duckdb: ['VARCHAR'] },
  jsonb: { oid: 3802, arrayOid: 3807, bytes: -1, label: 'jsonb', duckdb: ['JSON'] },
} as const;

export type ScalarName = keyof typeof scalars;

export interface PostgresType {
  readonly oid: number;
  /** The size of a value, or -1 if it varies. */
  readonly bytes: number;
  readonly label: string;
  /** The type itself, or that of its elements. */
  readonly scalar: ScalarName;
  readonly isArray: boolean;
  /** The letter of `pg_type.typcategory`. */
  readonly category: string;
}

const scalarNames = Object.keys(scalars) as ScalarName[];

const categories = {
  B: /^bool/,
  N: /^(int\d|float|numeric|oid)/,
  S: /text|name|char/,
  D: /^(date|time)/,
  T: /^interval/,
};
const categoryOf = (scalar: ScalarName): string =>
  Object.entries(categories).find(([, names]) => names.test(scalar))?.[0] ?? 'U';

export function postgresType(scalar: ScalarName, isArray = false): PostgresType {
  const { oid, arrayOid, bytes, label } = scalars[scalar];
  return isArray
    ? { oid: arrayOid, bytes: -1, label: `${label}[]`, scalar, isArray, category: 'A' }
    : { oid, bytes, label, scalar, isArray, category: categoryOf(scalar) };
}

export const postgresTypes = scalarNames.flatMap((name) => [postgresType(name), postgresType(name, true)]);

const byOid = new Map(postgresTypes.map((type) => [type.oid, type]));

export const typeOfOid = (oid: number): PostgresType | undefined => byOid.get(oid);

export const duckdbNameOf = (scalar: ScalarName): string => scalars[scalar].duckdb[0];

/** A list of scalars is an array, and anything else that is nested is JSON. A type that PostgreSQL lacks is text. */
export function typeOfDuckdb(name: string): PostgresType {
  const element = name.replace(/\[\d*\]$/, '');
  if (/^(STRUCT|TUPLE|MAP|UNION|VARIANT)\b|\]$/.test(element)) return postgresType('json');
  const base = element.replace(/\(.*/s, '');
  const scalar = scalarNames.find((each) => (scalars[each].duckdb as readonly string[]).includes(base)) ?? 'text';
  const isArray = element !== name;
  return postgresType(isArray && scalar === 'json' ? 'text' : scalar, isArray);
}

/** The header of a binary COPY has a signature, no flags and no extension. The trailer is a row of -1 columns. */
export const copyHeader = Buffer.concat([Buffer.from('PGCOPY\n\xff\r\n\0', 'latin1'), Buffer.alloc(8)]);
export const copyTrailer = Buffer.of(0xff, 0xff);
