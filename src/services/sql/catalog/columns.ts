/** The relations of pg_catalog and information_schema, with their columns. */
import { standardColumns } from './standard-columns.js';
import { systemColumns } from './system-columns.js';

export interface CatalogColumn {
  readonly name: string;
  /** The name of the type in DuckDB. */
  readonly type: string;
}

/** DuckDB has no `oid`. In the result of a statement on the catalog, this type stands for it. */
export const oidType = 'UINTEGER';

const shorthands: Readonly<Record<string, string>> = {
  b: 'BOOLEAN',
  f: 'DOUBLE',
  i: 'INTEGER',
  l: 'BIGINT',
  o: oidType,
  t: 'VARCHAR',
  z: 'TIMESTAMPTZ',
};

/** `NAME` is text. Another type follows as `NAME:LETTER`, and an array as `NAME:LETTER[]`. */
function columnOf(notation: string): CatalogColumn {
  const [name = '', type = 't'] = notation.split(':');
  return { name, type: `${shorthands[type.charAt(0)]}${type.slice(1)}` };
}

/** The keys of the information schema's relations have the prefix `information_schema.`. */
export const catalogColumns: ReadonlyMap<string, readonly CatalogColumn[]> = new Map(
  Object.entries({ ...systemColumns, ...standardColumns }).map(([name, list]) => [
    name,
    list.split(/\s+/).map(columnOf),
  ]),
);
