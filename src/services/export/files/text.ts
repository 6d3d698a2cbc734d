/** Writes and reads CSV and JSON lines. A piece has whole rows, and is compressed on its own. */
import { isUtf8 } from 'node:buffer';
import { spreadsheetSafe } from '../../../lib/base/format.js';
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import { compressions } from './compression.js';
import { eventNanos, fixedColumns, microsOf, type ExportRow, type RowFormat, type RowToWrite } from './rows.js';
import type { FileSpec } from './types.js';

interface TextFormat {
  header(spec: FileSpec): string;
  /** The result includes the line ending. */
  write(row: RowToWrite, shard: number, spec: FileSpec): string;
  read(text: string, spec: FileSpec): ExportRow[];
}

const nothing = new Uint8Array(0);

function formatOf(format: TextFormat): RowFormat {
  return {
    encode(rows, shard, spec) {
      const text = Buffer.from(rows.map((row) => format.write(row, shard, spec)).join(''));
      return { bytes: compressions[spec.compression].compress(text), sizes: [text.length] };
    },
    frame(_summaries, spec) {
      const header = Buffer.from(format.header(spec));
      return { head: header.length === 0 ? nothing : compressions[spec.compression].compress(header), foot: nothing };
    },
    decode: (bytes, { sizes }, spec) =>
      format.read(asBuffer(compressions[spec.compression].decompress(bytes, sizes[0] ?? 0)).toString(), spec),
  };
}

/** Formats times as RFC 3339 with microseconds. The text of the last second is cached, because most times repeat it. */
function timeWriter(): (micros: bigint) => string {
  let second = { start: 0n, text: '1970-01-01T00:00:00.' };
  return (micros) => {
    if (micros < second.start || micros - second.start >= 1_000_000n) {
      const start = micros - (((micros % 1_000_000n) + 1_000_000n) % 1_000_000n);
      second = { start, text: new Date(Number(start / 1000n)).toISOString().slice(0, -4) };
    }
    return `${second.text}${String(Number(micros - second.start)).padStart(6, '0')}Z`;
  };
}

const eventTimes = timeWriter();
const appendTimes = timeWriter();
const timeOf = (row: ExportRow): string => eventTimes(microsOf(eventNanos(row)));
const appendTimeOf = (row: ExportRow): string => appendTimes(BigInt(row.appendTimeMs) * 1000n);

/** Text is always quoted, so an empty text differs from a missing one. */
function cell(text: string | null, { allowsFormulas }: FileSpec): string {
  if (text === null) return '';
  return `"${(allowsFormulas ? text : spreadsheetSafe(text)).replaceAll('"', '""')}"`;
}

/** Parses only the CSV that this module writes. An empty cell without quotes is null. */
function* csvRows(text: string): Generator<(string | null)[]> {
  let cells: (string | null)[] = [];
  for (let at = 0; at < text.length;) {
    let end = at;
    if (text[at] === '"') {
      do end = text.indexOf('"', end + 1) + 1;
      while (end > 0 && text[end] === '"');
      if (end === 0) throw new SyntaxError('a quote is not closed');
      cells.push(text.slice(at + 1, end - 1).replaceAll('""', '"'));
    } else {
      while (end < text.length && text[end] !== ',' && text[end] !== '\r') end += 1;
      cells.push(end === at ? null : text.slice(at, end));
    }
    at = end + (text[end] === ',' ? 1 : 2);
    if (text[end] === ',') continue;
    yield cells;
    cells = [];
  }
}

export const csv = formatOf({
  header: ({ fields }) => `${[...fixedColumns, ...fields].join(',')}\r\n`,
  write(row, shard, spec) {
    // The bytes are in hex, because base64 may begin with a `+`, as a spreadsheet formula does.
    const bytes = isUtf8(row.line) ? '' : row.line.toString('hex');
    let text = `${shard},${row.seq},${timeOf(row)},${row.nanos ?? ''},${appendTimeOf(row)},`;
    text += `${cell(row.line.toString(), spec)},${bytes},${cell(row.labels, spec)},${cell(row.attributes, spec)},`;
    text += cell(row.exactPairs, spec);
    for (const field of row.fields) text += `,${cell(field, spec)}`;
    return `${text}\r\n`;
  },
  read: (text, { allowsFormulas }) =>
    Array.from(csvRows(text), ([, seq, , nanos, appendTime, cell, bytes, labels, attributes, exactPairs]) => {
      const line = cell ?? '';
      return {
        seq: Number(seq),
        appendTimeMs: Date.parse(appendTime ?? ''),
        nanos: nanos ? BigInt(nanos) : null,
        line: bytes
          ? Buffer.from(bytes, 'hex')
          : Buffer.from(!allowsFormulas && line[0] === "'" ? line.slice(1) : line),
        labels: labels ?? '',
        attributes: attributes ?? '',
        exactPairs: exactPairs ?? null,
      };
    }),
});

interface JsonRow {
  readonly seq: number;
  readonly append_time: string;
  readonly line: string;
  readonly line_bytes: string | null;
  readonly labels: object;
  readonly attributes: object;
  readonly exact_pairs: string | null;
}

export const jsonLines = formatOf({
  header: () => '',
  // Every row has every key: readers that guess the schema from the first rows refuse a key that comes later.
  write(row, shard, { fields }) {
    const bytes = isUtf8(row.line) ? null : `"${row.line.toString('base64')}"`;
    let text = `{"shard":${shard},"seq":${row.seq},"time":"${timeOf(row)}","time_unix_nanos":${row.nanos}`;
    text += `,"append_time":"${appendTimeOf(row)}","line":${JSON.stringify(row.line.toString())},"line_bytes":${bytes}`;
    text += `,"labels":${row.labels},"attributes":${row.attributes},"exact_pairs":${JSON.stringify(row.exactPairs)}`;
    fields.forEach((name, index) => (text += `,"${name}":${JSON.stringify(row.fields[index])}`));
    return `${text}}\n`;
  },
  read: (text) =>
    text
      .slice(0, -1)
      .split('\n')
      .map((line) => {
        const row = JSON.parse(line) as JsonRow;
        // JSON.parse would round this number. The key comes before any text of the record.
        const nanos = /"time_unix_nanos":(-?\d+)?/.exec(line)?.[1];
        return {
          seq: row.seq,
          appendTimeMs: Date.parse(row.append_time),
          nanos: nanos === undefined ? null : BigInt(nanos),
          line: row.line_bytes === null ? Buffer.from(row.line) : Buffer.from(row.line_bytes, 'base64'),
          labels: JSON.stringify(row.labels),
          attributes: JSON.stringify(row.attributes),
          exactPairs: row.exact_pairs,
        };
      }),
});
