/** The header of Kafka's RecordBatch, version 2. Integers are big-endian and signed, except the checksum. */
import { crc32c } from '@node-rs/crc32';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import { invalidBatch, noTransactions } from './refusal.js';

const at = {
  baseOffset: 0,
  /** The length covers all bytes after this field. */
  length: 8,
  leaderEpoch: 12,
  /** Older formats have their magic byte at the same offset. */
  magic: 16,
  /** The CRC-32C covers all bytes after this field. */
  crc: 17,
  attributes: 21,
  lastOffsetDelta: 23,
  baseTimestamp: 27,
  maxTimestamp: 35,
  producerId: 43,
  producerEpoch: 51,
  baseSequence: 53,
  recordCount: 57,
} as const;
export const kafkaHeaderBytes = 61;

const magic = 2;
const bits = { codec: 0x07, logAppendTime: 0x08, transactional: 0x10, control: 0x20 } as const;

/** The position of a batch in the sequence of an idempotent producer. */
export interface Sequence {
  /** The 64-bit id as a decimal string. */
  readonly producerId: string;
  readonly epoch: number;
  readonly first: number;
}

export interface KafkaBatchHeader {
  readonly codec: number;
  readonly recordCount: number;
  readonly baseTimestamp: bigint;
  readonly sequence: Sequence | undefined;
}

/**
 * @param batch the bytes that a Produce request has for one partition, which must be exactly one batch
 * @throws KafkaRefusal
 */
export function readKafkaHeader(batch: Buffer): KafkaBatchHeader {
  if (batch.length > at.magic && batch.readUInt8(at.magic) < magic) {
    const message = `Message format ${batch.readUInt8(at.magic)} is not supported; configure the client for Kafka 0.11 or newer.`;
    throw new KafkaRefusal(ErrorCode.unsupportedForMessageFormat, message, 'BATCH_MALFORMED');
  }
  if (batch.length < kafkaHeaderBytes) throw invalidBatch(`its ${batch.length} bytes are less than a header`);
  if (batch.readUInt8(at.magic) !== magic) throw invalidBatch(`its format ${batch.readUInt8(at.magic)} is unknown`);
  const declared = batch.readInt32BE(at.length) + at.leaderEpoch;
  if (declared !== batch.length) {
    throw invalidBatch(`it declares ${declared} of the partition's ${batch.length} bytes; send exactly one batch`);
  }
  if (batch.readUInt32BE(at.crc) !== crc32c(batch.subarray(at.attributes))) {
    throw new KafkaRefusal(
      ErrorCode.corruptMessage,
      'The record batch fails its CRC; send it again.',
      'BATCH_MALFORMED',
    );
  }
  const attributes = batch.readInt16BE(at.attributes);
  if (attributes & bits.control) throw invalidBatch('clients may not write control records');
  if (attributes & bits.transactional) throw noTransactions(ErrorCode.invalidTxnState);
  if (attributes & bits.logAppendTime) {
    const message = 'A producer may not set the timestamp type LogAppendTime; use CreateTime.';
    throw new KafkaRefusal(ErrorCode.invalidTimestamp, message, 'BATCH_MALFORMED');
  }
  const recordCount = batch.readInt32BE(at.recordCount);
  const lastOffsetDelta = batch.readInt32BE(at.lastOffsetDelta);
  if (recordCount < 1 || lastOffsetDelta !== recordCount - 1) {
    throw invalidBatch(`it declares ${recordCount} records and a last offset delta of ${lastOffsetDelta}`);
  }
  const baseTimestamp = batch.readBigInt64BE(at.baseTimestamp);
  return { codec: attributes & bits.codec, recordCount, baseTimestamp, sequence: readSequence(batch) };
}

/**
 * Returns what stays the same when a client sends a batch again, even if it adds records: the first sequence, or else
 * the first timestamp. The batch need not be valid.
 */
export function beginningOf(batch: Buffer | null): { readonly mark: string; readonly sequence?: number } {
  if (batch === null || batch.length < kafkaHeaderBytes) return { mark: '' };
  if (batch.readBigInt64BE(at.producerId) < 0n)
    return { mark: batch.toString('hex', at.baseTimestamp, at.maxTimestamp) };
  return { mark: batch.toString('hex', at.producerId, at.recordCount), sequence: batch.readInt32BE(at.baseSequence) };
}

function readSequence(batch: Buffer): Sequence | undefined {
  const producerId = batch.readBigInt64BE(at.producerId);
  if (producerId < 0n) return undefined;
  const epoch = batch.readInt16BE(at.producerEpoch);
  const first = batch.readInt32BE(at.baseSequence);
  if (epoch < 0 || first < 0) throw invalidBatch(`it has a producer id, with epoch ${epoch} and sequence ${first}`);
  return { producerId: String(producerId), epoch, first };
}

export interface WrittenBatch {
  readonly baseOffset: number;
  readonly leaderEpoch: number;
  readonly codec: number;
  readonly recordCount: number;
  /** The offsets that the batch covers, with those of omitted records. The client fetches on after them. */
  readonly offsetCount: number;
  readonly baseTimestamp: number;
  readonly maxTimestamp: bigint;
}

/** Completes a batch whose records are in place. The batch gets no producer id. */
export function writeKafkaHeader(batch: Buffer, written: WrittenBatch): void {
  batch.fill(0xff, 0, kafkaHeaderBytes);
  batch.writeBigInt64BE(BigInt(written.baseOffset), at.baseOffset);
  batch.writeInt32BE(batch.length - at.leaderEpoch, at.length);
  batch.writeInt32BE(written.leaderEpoch, at.leaderEpoch);
  batch.writeUInt8(magic, at.magic);
  batch.writeInt16BE(written.codec, at.attributes);
  batch.writeInt32BE(written.offsetCount - 1, at.lastOffsetDelta);
  batch.writeBigInt64BE(BigInt(written.baseTimestamp), at.baseTimestamp);
  batch.writeBigInt64BE(written.maxTimestamp, at.maxTimestamp);
  batch.writeInt32BE(written.recordCount, at.recordCount);
  batch.writeUInt32BE(crc32c(batch.subarray(at.attributes)), at.crc);
}
