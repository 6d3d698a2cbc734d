/** Encodes results in the child process, so that the node only passes bytes on. sql.proto describes the formats. */
import type { DuckDBDataChunk, DuckDBType, DuckDBValue } from '@duckdb/node-api';
import { csvCell, spreadsheetSafe } from '../../../lib/base/format.js';
import { ExecuteSqlResponse } from '../../../lib/proto/generated/logboom/v1/sql.js';
import { pieceBytes, type ResultColumn, type RowEncoder } from './row-encoder.js';
import type { RowEncoding } from '../common/sql.js';
import { cellOf, jsonOf } from './cells.js';
import { copyEncoder } from './copy.js';
import { postgresEncoder } from './postgres.js';

export function encoderOf(encoding: RowEncoding, columns: readonly ResultColumn[]): RowEncoder {
  switch (encoding.kind) {
    case 'rows':
      return rowsEncoder(columns);
    case 'json':
      return jsonEncoder(columns);
    case 'csv':
      return csvEncoder(columns, encoding.isSpreadsheetSafe);
    case 'postgres':
      return postgresEncoder(columns, encoding.binary);
    case 'copy':
      return copyEncoder(columns, encoding.options);
  }
}

/** A piece is an ExecuteSqlResponse. */
function rowsEncoder(columns: readonly ResultColumn[]): RowEncoder {
  const empty = ExecuteSqlResponse.fromPartial({});
  return {
    *encode(chunk) {
      const rows = rowsOf(chunk, columns, cellOf);
      const sized = inPieces(rows, (row) =>
        row.reduce((sum, { text, json, blob }) => sum + 16 + (text ?? json ?? blob ?? '').length, 0),
      );
      for (const piece of sized)
        yield ExecuteSqlResponse.encode({ ...empty, rows: piece.map((values) => ({ values })) }).finish();
    },
  };
}

function jsonEncoder(columns: readonly ResultColumn[]): RowEncoder {
  const taken = new Set<string>();
  const keys = columns.map(({ name }) => {
    let key = name;
    for (let count = 1; taken.has(key); count++) key = `${name}:${count}`;
    taken.add(key);
    return `${JSON.stringify(key)}:`;
  });
  const lineOf = (row: readonly string[]): string =>
    `{${row.map((json, index) => `${keys[index]}${json}`).join(',')}}\n`;
  return { encode: (chunk) => linesOf(rowsOf(chunk, columns, jsonOf), lineOf) };
}

function csvEncoder(columns: readonly ResultColumn[], isSpreadsheetSafe: boolean): RowEncoder {
  const fieldOf = (text: string, isText: boolean): string =>
    csvCell(isText && isSpreadsheetSafe ? spreadsheetSafe(text) : text);
  const valueOf = (value: DuckDBValue, type: DuckDBType): string => {
    if (value === null) return '';
    const { text, json, blob, real } = cellOf(value, type);
    const field = text ?? json ?? blob?.toString('base64') ?? String(real ?? value);
    return fieldOf(field, typeof value === 'string' || blob !== undefined);
  };
  const lineOf = (row: readonly string[]): string => `${row.join(',')}\r\n`;
  return {
    header: Buffer.from(lineOf(columns.map(({ name }) => fieldOf(name, true)))),
    encode: (chunk) => linesOf(rowsOf(chunk, columns, valueOf), lineOf),
  };
}

function* rowsOf<Cell>(
  chunk: DuckDBDataChunk,
  columns: readonly ResultColumn[],
  convert: (value: DuckDBValue, type: DuckDBType) => Cell,
): Generator<Cell[]> {
  const vectors = columns.map(({ type }, index) => ({ type, vector: chunk.getColumnVector(index) }));
  const { rowCount } = chunk;
  for (let row = 0; row < rowCount; row++) yield vectors.map(({ type, vector }) => convert(vector.getItem(row), type));
}

function* linesOf(rows: Iterable<string[]>, lineOf: (row: readonly string[]) => string): Generator<Uint8Array> {
  for (const piece of inPieces(rows, (row) => row.reduce((sum, cell) => sum + 8 + cell.length, 0))) {
    yield Buffer.from(piece.map(lineOf).join(''));
  }
}

function* inPieces<Row>(rows: Iterable<Row>, sizeOf: (row: Row) => number): Generator<Row[]> {
  let piece: Row[] = [];
  let size = 0;
  for (const row of rows) {
    piece.push(row);
    size += sizeOf(row);
    if (size < pieceBytes) continue;
    yield piece;
    [piece, size] = [[], 0];
  }
  if (piece.length > 0) yield piece;
}
