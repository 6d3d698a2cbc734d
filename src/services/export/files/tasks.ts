/** The worker tasks of exports. No task keeps state in its thread. */
import { crc32 } from 'node:zlib';
import { invalidField } from '../../../lib/base/errors.js';
import { freeBytes } from '../../../lib/platform/free-bytes.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import { labelName, type SeqRange } from '../../query/common/records.js';
import { newSyntaxIn, pipelineOf, queryOf, type NewSyntax } from '../../query/for-tasks.js';
import { packBatches, unpackBatches, type PackedBatches } from '../../query/for-any-thread.js';
import { queryOfFilter, exportRowsOf } from './from-batches.js';
import type { FilePiece } from './index-entry.js';
import { eventNanos, fixedColumns, type RowFormat } from './rows.js';
import { batchesOf } from './to-batches.js';
import { compressionsOf, type FileSpec } from './types.js';

const fieldsMax = 64;
const fieldNameLengthMax = 128;
/** Readers make columns of the prefixes too. */
const takenNames = [...fixedColumns, 'date', 'hour'];

/** The formats are loaded lazily, because most threads only search. */
async function formatOf({ format }: FileSpec): Promise<RowFormat> {
  if (format === 'parquet') return (await import('./parquet.js')).parquet;
  return (await import('./text.js'))[format === 'csv' ? 'csv' : 'jsonLines'];
}

function checkSpec({ format, compression, filter, fields }: FileSpec): NewSyntax | undefined {
  if (!compressionsOf[format].includes(compression)) {
    const known = compressionsOf[format].join(', ');
    throw invalidField('compression', `The format ${format} has no compression ${compression}. Use one of ${known}.`);
  }
  if (fields.length > fieldsMax)
    throw invalidField('fields', `An export may have ${fieldsMax} fields, not ${fields.length}.`);
  const taken = new Set<string>(takenNames);
  for (const name of fields) {
    const shown = JSON.stringify(name.slice(0, fieldNameLengthMax));
    if (name.length > fieldNameLengthMax) {
      throw invalidField('fields', `The field ${shown}... has more than ${fieldNameLengthMax} characters.`);
    }
    if (name !== labelName(name)) {
      throw invalidField(
        'fields',
        `The field ${shown} is not a valid LogQL name. Write ${labelName(name)}, as in a query.`,
      );
    }
    // Spark and DuckDB ignore the case of names.
    if (taken.has(name.toLowerCase())) {
      const advice = `Give it another name in the filter: | label_format other=${name}`;
      throw invalidField('fields', `The files have a column ${shown} already. ${advice}`);
    }
    taken.add(name.toLowerCase());
  }
  const query = queryOfFilter(filter);
  pipelineOf(query);
  return newSyntaxIn(queryOf(query));
}

export const checkTask: Task<FileSpec, NewSyntax | undefined> = { name: 'check-file-spec', run: checkSpec };

interface EncodeInput {
  readonly spec: FileSpec;
  readonly topic: string;
  readonly shard: number;
  readonly batches: PackedBatches;
  readonly range: SeqRange;
  /** The piece ends early once it has this much text. */
  readonly bytesMax: number;
}

export interface EncodedPiece {
  readonly piece: Omit<FilePiece, 'offset'>;
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly summary: unknown;
}

export const encodePieceTask: Task<EncodeInput, EncodedPiece> = {
  name: 'encode-piece',
  async run({ spec, topic, shard, batches, range, bytesMax }) {
    const format = await formatOf(spec);
    const { rows, toSeq, lastAppendMs } = exportRowsOf(spec, topic, unpackBatches(batches), range, bytesMax);
    const encoded = rows.length === 0 ? undefined : format.encode(rows, shard, spec);
    const bytes = new Uint8Array(encoded?.bytes ?? []);
    freeBytes(batches.payloads);
    let min = rows[0] === undefined ? 0n : eventNanos(rows[0]);
    let max = min;
    for (const row of rows) {
      const nanos = eventNanos(row);
      if (nanos < min) min = nanos;
      if (nanos > max) max = nanos;
    }
    const content = { rows: rows.length, bytes: bytes.length, crc32: crc32(bytes), sizes: encoded?.sizes ?? [] };
    const times = { lastAppendMs, minNanos: String(min), maxNanos: String(max) };
    return { piece: { fromSeq: range.fromSeq, toSeq, ...content, ...times }, bytes, summary: encoded?.summary };
  },
  moved: ({ bytes }) => [bytes.buffer],
};

export const frameTask: Task<
  { readonly spec: FileSpec; readonly summaries: readonly unknown[] },
  ReturnType<RowFormat['frame']>
> = {
  name: 'frame-pieces',
  run: async ({ spec, summaries }) => (await formatOf(spec)).frame(summaries, spec),
};

interface DecodeInput {
  readonly spec: FileSpec;
  readonly piece: FilePiece;
  readonly bytes: Uint8Array;
  /** Rows outside this range are left out. */
  readonly range: SeqRange;
}

/** Returns undefined for bytes that fail the piece's checksum. */
export const decodePieceTask: Task<DecodeInput, PackedBatches | undefined> = {
  name: 'decode-piece',
  async run({ spec, piece, bytes, range }) {
    if (bytes.length !== piece.bytes || crc32(bytes) !== piece.crc32) return undefined;
    const rows = await (await formatOf(spec)).decode(asBuffer(bytes), piece, spec);
    return packBatches(batchesOf(rows.filter(({ seq }) => seq >= range.fromSeq && seq < range.toSeq)));
  },
  moved: (batches) => (batches === undefined ? [] : [batches.headers.buffer, batches.payloads.buffer]),
};

export const fileTasks = [checkTask, encodePieceTask, frameTask, decodePieceTask];
