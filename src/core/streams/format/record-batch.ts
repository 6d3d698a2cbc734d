/** A batch as the producer sent it: read in place, checked, and never turned into records. */
import { LogboomError } from '../../../lib/base/errors.js';
import { Codec, CompressionError, isCodec, type Compressor } from '../../../lib/base/ports/compressor.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import { ProtobufError, ProtobufReader } from '../../../lib/base/protobuf.js';
import { declareContentBytes, limitWindow } from '../../../lib/zstd/frame.js';
import type { StreamsLimits } from '../common/limits.js';
import { checkLabelledRecordSet, checkRecordSet } from '../../../lib/records/check.js';

/** A RecordBatch message, read but not yet checked against its content. */
export interface RecordBatch {
  readonly codec: Codec;
  /** The count that the sender declared, or 0 if it declared none. */
  readonly recordCount: number;
  /** The size that the sender declared, or 0 if it declared none. */
  readonly uncompressedBytes: number;
  /** The encoded RecordSet, which is compressed if there is a codec. The array is a view of the message's bytes. */
  readonly payload: Uint8Array;
}

/** A fully validated batch, which may be proposed. */
export interface VerifiedBatch {
  readonly codec: Codec;
  readonly recordCount: number;
  readonly uncompressedBytes: number;
  /**
   * The CRC-32 of the uncompressed RecordSet. With `uncompressedBytes`, it distinguishes a duplicate from a conflict in
   * any codec.
   */
  readonly contentCrc: number;
  readonly payload: Uint8Array;
}

/**
 * Reads an encoded RecordBatch message in place. It is strict where decoders differ: a field that occurs twice is
 * rejected (some decoders merge a second `records`, others take the last), and the payload must match the codec.
 *
 * @throws LogboomError BATCH_MALFORMED, BATCH_EMPTY, CODEC_NOT_SUPPORTED
 */
export function parseRecordBatch(bytes: Uint8Array): RecordBatch {
  const fields = readFields(bytes);
  const { codec = Codec.none, records, compressed } = fields;
  if (!isCodec(codec)) {
    const message = `Codec ${codec} is not known here; send none (0), zstd (1) or zstd with labels (2).`;
    throw new LogboomError('CODEC_NOT_SUPPORTED', message, { facts: { codec } });
  }
  if (records !== undefined && compressed !== undefined) throw malformed('both records and compressed are set');
  const payload = codec === Codec.none ? records : compressed;
  if (payload === undefined && (records ?? compressed) !== undefined) {
    throw malformed(codec === Codec.none ? 'compressed is set without a codec' : 'records is set with a codec');
  }
  if (payload === undefined || payload.length === 0)
    throw new LogboomError('BATCH_EMPTY', 'The batch holds no record.');
  return { codec, recordCount: fields.recordCount ?? 0, uncompressedBytes: fields.uncompressedBytes ?? 0, payload };
}

interface BatchFields {
  codec?: number;
  recordCount?: number;
  uncompressedBytes?: number;
  records?: Uint8Array;
  compressed?: Uint8Array;
}

function readFields(bytes: Uint8Array): BatchFields {
  const fields: BatchFields = {};
  const seen = new Set<number>();
  try {
    const reader = new ProtobufReader(bytes);
    while (reader.next()) {
      if (reader.field <= 5 && seen.has(reader.field)) throw malformed(`field ${reader.field} occurs twice`);
      seen.add(reader.field <= 5 ? reader.field : 0);
      switch (reader.field) {
        case 1:
          fields.codec = reader.int32();
          break;
        case 2:
          fields.recordCount = reader.uint32();
          break;
        case 3:
          fields.uncompressedBytes = reader.uint32();
          break;
        case 4:
          fields.records = reader.bytes();
          break;
        case 5:
          fields.compressed = reader.bytes();
          break;
        default:
          reader.skip();
      }
    }
  } catch (error) {
    throw error instanceof ProtobufError ? malformed(error.message, error) : error;
  }
  return fields;
}

/** Does what `verifyBatch` does for a compressed batch with a valid header, in another thread. */
export type VerifyInWorker = (batch: RecordBatch, limits: StreamsLimits) => Promise<Pick<VerifiedBatch, 'contentCrc'>>;

/** Up to this size, the trip to a worker costs the main thread more than the check does. */
const inlineBytesMax = 64 * 1024;

/** The dependencies of batch verification. */
export interface VerificationTools {
  readonly compressor: Pick<Compressor, 'decompress'>;
  readonly verifyInWorker?: VerifyInWorker | undefined;
  readonly crc32: Crc32;
  readonly limits: StreamsLimits;
}

/**
 * Checks every byte of a batch: sizes first, then the record encoding. A compressed batch is decompressed, capped at
 * its declared size, and checked; a large one in a worker. The decompressed bytes are dropped (safety rule "Batches
 * stay encoded").
 *
 * @throws LogboomError BATCH_MALFORMED, BATCH_EMPTY, BATCH_TOO_LARGE, RECORD_TOO_LARGE, ATTRIBUTES_TOO_LARGE
 */
export async function verifyBatch(batch: RecordBatch, tools: VerificationTools): Promise<VerifiedBatch> {
  const { limits } = tools;
  requireBytes(batch.payload.length, limits);
  if (batch.codec === Codec.none) return verifyRecordSet(batch, batch.payload, tools);
  if (batch.recordCount === 0) throw malformed('a compressed batch must declare its record_count');
  if (batch.uncompressedBytes === 0) throw malformed('a compressed batch must declare its uncompressed_bytes');
  requireBytes(batch.uncompressedBytes, limits);
  if (batch.recordCount > limits.batchRecordsMax) throw tooManyRecords(batch.recordCount, limits);
  // Many encoders omit the content size or declare a huge window. Many decoders reject either, including those of
  // 0.1.0. So the frame header is fixed first, and the bytes that are verified are the bytes that are stored.
  const { codec, recordCount, uncompressedBytes } = batch;
  const payload = limitWindow(declareContentBytes(batch.payload, uncompressedBytes), uncompressedBytes);
  const stored = { codec, recordCount, uncompressedBytes, payload };
  // Records that did not shrink are only copied here, which handing them to a worker would do too.
  if (tools.verifyInWorker === undefined || uncompressedBytes <= Math.max(inlineBytesMax, payload.length))
    return verifyRecordSet(stored, await decompress(stored, tools.compressor), tools);
  const { contentCrc } = await tools.verifyInWorker(stored, limits);
  return { codec, recordCount, uncompressedBytes, contentCrc, payload };
}

/**
 * Accepts a batch whose records this process has checked as `verifyBatch` does, before it compressed them itself.
 *
 * @throws LogboomError BATCH_TOO_LARGE
 */
export function acceptOwnBatch(batch: RecordBatch, contentCrc: number, limits: StreamsLimits): VerifiedBatch {
  const { codec, recordCount, uncompressedBytes, payload } = batch;
  requireBytes(Math.max(payload.length, uncompressedBytes), limits);
  return { codec, recordCount, uncompressedBytes, contentCrc, payload };
}

function verifyRecordSet(
  batch: RecordBatch,
  recordSet: Uint8Array,
  { limits, crc32 }: VerificationTools,
): VerifiedBatch {
  if (batch.uncompressedBytes !== 0 && batch.uncompressedBytes !== recordSet.length) {
    throw malformed(`uncompressed_bytes says ${batch.uncompressedBytes}, there are ${recordSet.length}`);
  }
  const check = batch.codec === Codec.zstdLabels ? checkLabelledRecordSet : checkRecordSet;
  const recordCount = check(recordSet, limits);
  if (recordCount === 0) throw new LogboomError('BATCH_EMPTY', 'The batch holds no record.');
  if (batch.recordCount !== 0 && batch.recordCount !== recordCount) {
    throw malformed(`record_count says ${batch.recordCount}, there are ${recordCount}`);
  }
  return {
    codec: batch.codec,
    recordCount,
    uncompressedBytes: recordSet.length,
    contentCrc: crc32(recordSet),
    payload: batch.payload,
  };
}

async function decompress(batch: RecordBatch, compressor: VerificationTools['compressor']): Promise<Uint8Array> {
  try {
    return await compressor.decompress(batch.codec, batch.payload, batch.uncompressedBytes);
  } catch (error) {
    if (!(error instanceof CompressionError)) throw error;
    const declared = `uncompressed_bytes says ${batch.uncompressedBytes}`;
    throw malformed(`it cannot be decompressed: ${error.message} (${declared})`, error);
  }
}

function requireBytes(bytes: number, limits: StreamsLimits): void {
  if (bytes <= limits.batchBytesMax) return;
  throw new LogboomError(
    'BATCH_TOO_LARGE',
    `The batch has ${bytes} bytes, the limit is ${limits.batchBytesMax}; split it.`,
    {
      facts: { bytes, bytes_max: limits.batchBytesMax },
    },
  );
}

function tooManyRecords(records: number, limits: StreamsLimits): LogboomError {
  const message = `The batch declares ${records} records, the limit is ${limits.batchRecordsMax}; split it.`;
  return new LogboomError('BATCH_TOO_LARGE', message, { facts: { records, records_max: limits.batchRecordsMax } });
}

function malformed(problem: string, cause?: unknown): LogboomError {
  return new LogboomError('BATCH_MALFORMED', `The record batch is malformed: ${problem}.`, { cause });
}
