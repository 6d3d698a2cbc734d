/** The files of an export, as another program reads them. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { gunzipSync } from 'node:zlib';
import { parquetReadObjects } from 'hyparquet';
import { expect } from 'vitest';

export interface Row {
  readonly shard: number;
  readonly seq: number | bigint;
  readonly line: string;
}

/** Without Logboom's readers. */
async function rowsIn(file: string): Promise<Row[]> {
  const bytes = readFileSync(file);
  if (file.endsWith('.parquet'))
    return (await parquetReadObjects({ file: new Uint8Array(bytes).buffer })) as unknown as Row[];
  const lines = gunzipSync(bytes).toString().trimEnd().split('\n');
  return lines.map((line) => JSON.parse(line) as Row);
}

/** The files that a reader of the folder would take. */
export const exportedNames = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => path.relative(directory, path.join(entry.parentPath, entry.name)))
    .filter((name) => !/(^|\/)[._]/.test(name));

/** Fails unless the file has the records that its name says. */
export async function exportedRows(directory: string, name: string): Promise<Row[]> {
  const [, shard, first, last] =
    /^date=[\d-]+\/hour=\d\d\/(\d+)-\w+-(\d+)-(\d+)\./.exec(name) ?? expect.unreachable(name);
  const rows = await rowsIn(path.join(directory, name));
  const named = Array.from(
    { length: Number(last) - Number(first) + 1 },
    (_, at) => `${Number(shard)} ${Number(first) + at}`,
  );
  expect(
    rows.map((row) => `${row.shard} ${row.seq}`),
    name,
  ).toEqual(named);
  return rows;
}
