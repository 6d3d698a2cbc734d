/** Writes and reads Parquet with hyparquet. A piece is a row group. */
import { isUtf8 } from 'node:buffer';
import { parquetRead, type ColumnChunk, type CompressionCodec, type RowGroup, type SchemaElement } from 'hyparquet';
import { ByteWriter, ParquetWriter, type ColumnSource } from 'hyparquet-writer';
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import { compressions } from './compression.js';
import { eventNanos, fixedColumns, microsOf } from './rows.js';
import type { PieceLayout } from './index-entry.js';
import type { ExportRow, RowFormat, RowToWrite } from './rows.js';
import type { FileSpec } from './types.js';

type ColumnName = (typeof fixedColumns)[number];
type ColumnType = Omit<SchemaElement, 'name'>;

/** The length of `PAR1`. */
const magicBytes = 4;
const codecs = { none: 'UNCOMPRESSED', gzip: 'GZIP', zstd: 'ZSTD', snappy: 'SNAPPY' } as const;

const text: ColumnType = { type: 'BYTE_ARRAY', converted_type: 'UTF8', logical_type: { type: 'STRING' } };
/** Many readers round or refuse a timestamp in nanoseconds. */
const timestamp: ColumnType = {
  type: 'INT64',
  logical_type: { type: 'TIMESTAMP', isAdjustedToUTC: true, unit: 'MICROS' },
  converted_type: 'TIMESTAMP_MICROS',
};
const types: Record<ColumnName, ColumnType> = {
  shard: { type: 'INT32' },
  seq: { type: 'INT64' },
  time: timestamp,
  time_unix_nanos: { type: 'INT64', repetition_type: 'OPTIONAL' },
  append_time: timestamp,
  line: text,
  line_bytes: { type: 'BYTE_ARRAY', repetition_type: 'OPTIONAL' },
  labels: text,
  attributes: text,
  exact_pairs: { ...text, repetition_type: 'OPTIONAL' },
};

/** @param isPhysical omits the logical types, so that the library converts no values */
function schemaOf(fields: readonly string[], isPhysical: boolean): SchemaElement[] {
  const columns = [
    ...fixedColumns.map((name): SchemaElement => ({ name, repetition_type: 'REQUIRED', ...types[name] })),
    ...fields.map((name): SchemaElement => ({ name, repetition_type: 'OPTIONAL', ...text })),
  ];
  const physical = ({ converted_type: _converted, logical_type: _logical, ...column }: SchemaElement): SchemaElement =>
    column;
  return [{ name: 'record', num_children: columns.length }, ...(isPhysical ? columns.map(physical) : columns)];
}

function writerOf(spec: FileSpec, output: ByteWriter, schema: SchemaElement[]): ParquetWriter {
  const codec: CompressionCodec = codecs[spec.compression];
  const compressors = spec.compression === 'none' ? {} : { [codec]: compressions[spec.compression].compress };
  return new ParquetWriter({
    writer: output,
    schema,
    codec,
    compressors,
    createdBy: 'logboom version 1 (build hyparquet)',
  });
}

function columnsOf(rows: readonly RowToWrite[], shard: number, fields: readonly string[]): ColumnSource[] {
  const { length } = rows;
  const seqs = new BigInt64Array(length);
  const times = new BigInt64Array(length);
  const appendTimes = new BigInt64Array(length);
  const lines = new Array<Buffer>(length);
  const binary = new Array<Buffer | null>(length).fill(null);
  rows.forEach((row, index) => {
    const { line } = row;
    seqs[index] = BigInt(row.seq);
    times[index] = microsOf(eventNanos(row));
    appendTimes[index] = BigInt(row.appendTimeMs) * 1000n;
    const isText = isUtf8(line);
    lines[index] = isText ? line : Buffer.from(line.toString());
    if (!isText) binary[index] = line;
  });
  const fixed: Record<ColumnName, Omit<ColumnSource, 'name'>> = {
    shard: { data: new Int32Array(length).fill(shard), encoding: 'PLAIN' },
    // Deltas would be smaller, but Spark reads them only since 3.3.
    seq: { data: seqs, encoding: 'PLAIN' },
    time: { data: times, encoding: 'PLAIN' },
    time_unix_nanos: { data: rows.map(({ nanos }) => nanos), encoding: 'PLAIN' },
    append_time: { data: appendTimes, encoding: 'PLAIN' },
    line: { data: lines, encoding: 'PLAIN' },
    line_bytes: { data: binary, encoding: 'PLAIN' },
    labels: { data: rows.map(({ labels }) => labels) },
    attributes: { data: rows.map(({ attributes }) => attributes) },
    exact_pairs: { data: rows.map(({ exactPairs }) => exactPairs) },
  };
  const columns = [
    ...fixedColumns.map((name) => ({ name, ...fixed[name] })),
    ...fields.map((name, index) => ({ name, data: rows.map((row) => row.fields[index]) })),
  ];
  // An offset index would have to be moved with the row group.
  return columns.map((column) => ({ ...column, offsetIndex: false, statistics: false }));
}

/** Readers use statistics to skip row groups. The library's generic code takes far longer to compute them. */
function addStatistics({ columns }: RowGroup, sources: readonly ColumnSource[]): void {
  sources.forEach(({ data }, index) => {
    const chunk = columns[index]?.meta_data;
    if (chunk === undefined || !(data instanceof BigInt64Array || data instanceof Int32Array)) return;
    const sorted = data.toSorted();
    chunk.statistics = { min_value: sorted[0] ?? 0, max_value: sorted.at(-1) ?? 0, null_count: 0n };
  });
}

/** Returns the row group with its file offsets shifted by `by`. */
function moved(group: RowGroup, by: bigint): RowGroup {
  const columns = group.columns.map(({ file_offset, meta_data }): ColumnChunk => {
    if (meta_data === undefined) return { file_offset };
    const { data_page_offset: data, dictionary_page_offset: dictionary } = meta_data;
    const offsets = {
      data_page_offset: data + by,
      ...(dictionary !== undefined && { dictionary_page_offset: dictionary + by }),
    };
    return { file_offset: file_offset + by, meta_data: { ...meta_data, ...offsets } };
  });
  return { ...group, columns };
}

/**
 * Reads the values of the columns that a record is made of, as Parquet stores them. A piece needs no footer: the index
 * has its layout.
 */
async function readColumns(
  bytes: Buffer,
  { rows, sizes }: PieceLayout,
  spec: FileSpec,
): Promise<Map<string, unknown[]>> {
  let offset = 0n;
  const codec = codecs[spec.compression];
  const columns = fixedColumns.map((name, index): ColumnChunk => {
    const size = BigInt(sizes[index] ?? 0);
    const start = offset;
    offset += size;
    const place = { data_page_offset: start, total_compressed_size: size, total_uncompressed_size: size };
    const values = { type: types[name].type ?? 'BYTE_ARRAY', num_values: BigInt(rows), encodings: [], codec };
    return { file_offset: start, meta_data: { path_in_schema: [name], ...place, ...values } };
  });
  const group = { columns, total_byte_size: offset, num_rows: BigInt(rows) };
  const names = fixedColumns.filter((name) => name !== 'shard' && name !== 'time');
  const values = new Map<string, unknown[]>(names.map((name) => [name, new Array<unknown>(rows)]));
  // All text except the line is decoded by the library, once for each entry of a dictionary.
  const isText = ({ name }: SchemaElement): boolean => ['labels', 'attributes', 'exact_pairs'].includes(name);
  const schema = schemaOf([], true).map((column) => (isText(column) ? { ...column, ...text } : column));
  await parquetRead({
    file: { byteLength: bytes.length, slice: (start, end) => new Uint8Array(bytes.subarray(start, end)).buffer },
    metadata: { version: 2, schema, num_rows: BigInt(rows), row_groups: [group], metadata_length: 0 },
    columns: names,
    utf8: false,
    compressors: { [codec]: compressions[spec.compression].decompress },
    onChunk({ columnName, columnData, rowStart }) {
      const column = values.get(columnName) ?? [];
      for (let index = 0; index < columnData.length; index++) column[rowStart + index] = columnData[index];
    },
  });
  return values;
}

export const parquet: RowFormat = {
  encode(rows, shard, spec) {
    const output = new ByteWriter();
    const writer = writerOf(spec, output, schemaOf(spec.fields, true));
    const columnData = columnsOf(rows, shard, spec.fields);
    // `write` returns a promise only for a writer that flushes.
    void writer.write({ columnData, rowGroupSize: rows.length });
    const [group] = writer.row_groups as [RowGroup];
    addStatistics(group, columnData);
    const sizes = group.columns.map(({ meta_data }) => Number(meta_data?.total_compressed_size));
    return {
      bytes: output.getBytes().subarray(magicBytes),
      sizes: sizes.slice(0, fixedColumns.length),
      summary: group,
    };
  },

  frame(summaries, spec) {
    const output = new ByteWriter();
    const writer = writerOf(spec, output, schemaOf(spec.fields, false));
    let before = 0n;
    for (const group of summaries as readonly RowGroup[]) {
      writer.row_groups.push(moved(group, before));
      writer.num_rows += group.num_rows;
      before += group.total_compressed_size ?? 0n;
    }
    void writer.finish();
    const bytes = output.getBytes();
    return { head: bytes.slice(0, magicBytes), foot: bytes.slice(magicBytes) };
  },

  async decode(bytes, layout, spec) {
    const columns = await readColumns(bytes, layout, spec);
    const column = <Value>(name: ColumnName): Value[] => columns.get(name) as Value[];
    const appendTimes = column<bigint>('append_time');
    const nanos = column<bigint | null>('time_unix_nanos');
    const lines = column<Uint8Array>('line');
    const binary = column<Uint8Array | null>('line_bytes');
    const labels = column<string>('labels');
    const attributes = column<string>('attributes');
    const exactPairs = column<string | null>('exact_pairs');
    return column<bigint>('seq').map((seq, index): ExportRow => ({
      seq: Number(seq),
      appendTimeMs: Number((appendTimes[index] as bigint) / 1000n),
      nanos: nanos[index] ?? null,
      line: asBuffer(binary[index] ?? (lines[index] as Uint8Array)),
      labels: labels[index] as string,
      attributes: attributes[index] as string,
      exactPairs: exactPairs[index] ?? null,
    }));
  },
};
