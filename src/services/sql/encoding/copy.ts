/** Encodes rows as PostgreSQL's CopyData messages, one for each row. */
import { pieceBytes, type ResultColumn, type RowEncoder } from './row-encoder.js';
import { copyHeader } from '../postgres/types.js';
import { postgresEncoder, valueEncoderOf } from './postgres.js';
import type { CopyOptions } from '../common/sql.js';

/** The size of a message's type and length. */
const headBytes = 5;

function copyData(...parts: readonly Uint8Array[]): Buffer {
  const message = Buffer.concat([Buffer.alloc(headBytes, 'd'), ...parts]);
  message.writeInt32BE(message.length - 1, 1);
  return message;
}

/** A row is the body of a DataRow. Clients expect the header in the message of the first row. */
function binaryEncoder(columns: readonly ResultColumn[]): RowEncoder {
  const rows = postgresEncoder(columns, [true]);
  let isFirst = true;
  return {
    *encode(chunk) {
      for (const { buffer, byteOffset, length } of rows.encode(chunk)) {
        const piece = Buffer.from(buffer, byteOffset, length);
        for (let at = 0; at < length; at += 1 + piece.readInt32BE(at + 1)) piece.write('d', at);
        const end = 1 + piece.readInt32BE(1);
        yield isFirst
          ? Buffer.concat([copyData(copyHeader, piece.subarray(headBytes, end)), piece.subarray(end)])
          : piece;
        isFirst = false;
      }
    },
  };
}

const letters: Readonly<Record<string, string>> = { '\b': 'b', '\f': 'f', '\n': 'n', '\r': 'r', '\t': 't', '\v': 'v' };

function fieldWriter({ format, delimiter, nullText }: CopyOptions, isAlone: boolean): (text: string) => string {
  const special = `\\u{${delimiter.charCodeAt(0).toString(16)}}`;
  const escaped = new RegExp(`[\\\\\\b\\f\\n\\r\\t\\v${special}]`, 'gu');
  const quoted = new RegExp(`["\\r\\n${special}]`, 'u');
  if (format === 'text') return (text) => text.replace(escaped, (character) => `\\${letters[character] ?? character}`);
  // A line of `\.` would end the data.
  return (text) =>
    quoted.test(text) || text === nullText || (isAlone && text === '\\.') ? `"${text.replaceAll('"', '""')}"` : text;
}

export function copyEncoder(columns: readonly ResultColumn[], options: CopyOptions): RowEncoder {
  if (options.format === 'binary') return binaryEncoder(columns);
  const written = fieldWriter(options, columns.length === 1);
  const lineOf = (fields: readonly string[]): Buffer => copyData(Buffer.from(`${fields.join(options.delimiter)}\n`));
  const encoders = columns.map((column) => valueEncoderOf(column, false));
  return {
    ...(options.hasHeader && { header: lineOf(columns.map(({ name }) => written(name))) }),
    *encode(chunk) {
      const fields = encoders.map((encode, index) => ({ encode, vector: chunk.getColumnVector(index) }));
      let lines: Buffer[] = [];
      for (let row = 0, bytes = 0, { rowCount } = chunk; row < rowCount; row++) {
        const line = lineOf(
          fields.map(({ encode, vector }) => {
            const value = vector.getItem(row);
            return value === null ? options.nullText : written(String(encode(value)));
          }),
        );
        lines.push(line);
        if ((bytes += line.length) < pieceBytes && row + 1 < rowCount) continue;
        yield Buffer.concat(lines);
        [lines, bytes] = [[], 0];
      }
    },
  };
}
