/**
 * Turns a Kafka batch into a RecordSet, in a worker thread. A Kafka record is, with zigzag varints and -1 as the length
 * of null:
 *
 *     length, attributes (one byte), timestamp delta, offset delta, key length, key, value length, value, header count,
 *     *( name length, name, value length, value )
 *
 * The same batch must always give the same bytes, also in later versions: that is how a retry is distinguished from a
 * conflict.
 */
import { LogboomError } from '../../../../lib/base/errors.js';
import { Codec } from '../../../../lib/base/ports/compressor.js';
import { isUtf8 } from '../../../../lib/base/protobuf.js';
import { ByteBuffer } from '../../../../lib/base/byte-buffer.js';
import {
  beginAttribute,
  beginAttributeValue,
  RecordSetWriter,
  writeTimestampWords,
} from '../../../../lib/records/writer.js';
import { compressZstd } from '../../../../lib/zstd/sync.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import { kafkaHeaderBytes, readKafkaHeader, type KafkaBatchHeader, type Sequence } from './batch-header.js';
import { decompress, zstdCodec } from './codecs.js';
import { batchTooLarge, invalidBatch } from './refusal.js';
import { reserved, reservedOf, trueText } from './reserved-names.js';
import type { IngestLimits } from '../../../ingest/limits.js';
import type { EncodedBatch } from '../../../ingest/batch-maker.js';

type Limits = IngestLimits['records'];

export interface ProducedBatch extends Omit<EncodedBatch, 'contentCrc'> {
  readonly codec: Codec;
  readonly sequence: Sequence | undefined;
}

/** @throws LogboomError */
export function fromKafka(batch: Buffer, limits: Limits, { allowsZstd }: { allowsZstd: boolean }): ProducedBatch {
  const header = readKafkaHeader(batch);
  const { recordCount, sequence } = header;
  if (header.codec === zstdCodec && !allowsZstd) {
    const message = 'zstd needs version 7 of Produce; configure the client for Kafka 2.1 or newer.';
    throw new KafkaRefusal(ErrorCode.unsupportedCompressionType, message, 'CODEC_NOT_SUPPORTED');
  }
  if (recordCount > limits.batchRecordsMax) {
    const message = `The batch has ${recordCount} records, and kafka.batchRecords is ${limits.batchRecordsMax}; send smaller batches.`;
    throw new LogboomError('BATCH_TOO_LARGE', message);
  }
  const records = decompress(header.codec, batch.subarray(kafkaHeaderBytes), limits.batchBytesMax);
  const transcoder = new Transcoder(records, header, limits);
  const recordSet = transcoder.run();
  const { codec } = transcoder;
  return { codec, recordCount, uncompressedBytes: recordSet.length, compressed: compressZstd(recordSet), sequence };
}

// One writer is enough, because a thread transcodes one batch at a time.
const out = new RecordSetWriter(64 * 1024);
/** The timestamp and the attributes of one record. */
const fields = new ByteBuffer(1024);

const noPrefix = Buffer.alloc(0);
const wordValues = 2 ** 32;
/** Nanoseconds in 64 bits reach from 1677 to 2262. */
const timestampMsMax = 9_223_372_036_854;
const noTimestamp = -1;

class Transcoder {
  /** The codec with labels allows more attributes, and is used only for that: older readers have it converted for them. */
  codec: Codec = Codec.zstd;
  readonly #bytes: Buffer;
  readonly #header: KafkaBatchHeader;
  readonly #baseMs: number;
  readonly #limits: Limits;
  #at = 0;
  /** The end of the current record. */
  #end = 0;
  #index = 0;
  #attributes = 0;
  #attributeBytes = 0;

  constructor(bytes: Buffer, header: KafkaBatchHeader, limits: Limits) {
    this.#bytes = bytes;
    this.#header = header;
    this.#baseMs = Number(header.baseTimestamp);
    this.#limits = limits;
  }

  /** The result is overwritten by the next batch. */
  run(): Buffer {
    out.reset();
    for (; this.#index < this.#header.recordCount; this.#index += 1) {
      this.#end = this.#bytes.length;
      const length = this.#length(0);
      this.#end = this.#at + length;
      this.#record();
      if (this.#at !== this.#end) throw this.#malformed('has bytes after its headers');
      if (out.payloadBytes > this.#limits.batchBytesMax) throw batchTooLarge(this.#limits.batchBytesMax);
    }
    if (this.#at !== this.#bytes.length) throw invalidBatch('it has bytes after its last record');
    return out.payload;
  }

  #record(): void {
    fields.length = this.#attributes = this.#attributeBytes = 0;
    this.#at += 1;
    this.#timestamp();
    // The offset delta is skipped, because the server assigns offsets, without gaps.
    this.#varint();
    this.#key();
    const valueBytes = this.#length(-1);
    const valueStart = this.#at;
    if (valueBytes < 0) this.#flag(reserved.nullValue, 0, 0);
    else this.#at += valueBytes;
    const valueEnd = this.#at;
    for (let headers = this.#length(0); headers > 0; headers -= 1) this.#readHeader();

    const { recordBytesMax, attributesPerRecordMax, attributeBytesPerRecordMax } = this.#limits;
    const length = out.recordBytes(0, valueEnd - valueStart, fields.length);
    if (length > recordBytesMax) {
      const message = `Record ${this.#index} of the batch takes ${length} bytes with its key and headers, and limits.recordBytes is ${recordBytesMax}.`;
      throw new LogboomError('RECORD_TOO_LARGE', message);
    }
    if (this.#attributes > attributesPerRecordMax || this.#attributeBytes > attributeBytesPerRecordMax) {
      this.codec = Codec.zstdLabels;
    }
    out.write(0, this.#bytes, valueStart, valueEnd, fields);
  }

  #timestamp(): void {
    const start = this.#at;
    const delta = this.#varint();
    let ms = this.#baseMs + delta;
    if (Math.abs(delta) > timestampMsMax || Math.abs(ms) > timestampMsMax || ms === noTimestamp) {
      const exact = BigInt.asIntN(64, this.#header.baseTimestamp + this.#bigVarint(start));
      ms = Number(exact);
      if (Math.abs(ms) > timestampMsMax || ms === noTimestamp) {
        return this.#ascii(reserved.timestamp, 0, 0, String(exact));
      }
    }
    // The time is multiplied word by word, because nanoseconds exceed the safe integers.
    const high = Math.floor(ms / wordValues);
    const low = (ms - high * wordValues) * 1e6;
    const carry = Math.floor(low / wordValues);
    writeTimestampWords(fields, low - carry * wordValues, high * 1e6 + carry);
  }

  #key(): void {
    const length = this.#length(-1);
    if (length < 0) return;
    const start = this.#at;
    const end = (this.#at += length);
    if (isUtf8(this.#bytes, start, end)) this.#text(reserved.key, 0, 0, start, end);
    else this.#ascii(reserved.binaryKey, 0, 0, this.#bytes.toString('base64', start, end));
  }

  #readHeader(): void {
    const bytes = this.#bytes;
    const nameBytes = this.#length(0);
    const nameStart = this.#at;
    const nameEnd = (this.#at += nameBytes);
    if (!isUtf8(bytes, nameStart, nameEnd)) throw this.#malformed('has a header whose name is not UTF-8');
    const length = this.#length(-1);
    if (length < 0) return this.#flag(reserved.nullHeader, nameStart, nameEnd);
    const start = this.#at;
    const end = (this.#at += length);
    if (!isUtf8(bytes, start, end)) {
      return this.#ascii(reserved.binaryHeader, nameStart, nameEnd, bytes.toString('base64', start, end));
    }
    const prefix = reservedOf(bytes, nameStart, nameEnd) === undefined ? noPrefix : reserved.textHeader;
    this.#text(prefix, nameStart, nameEnd, start, end);
  }

  #text(prefix: Buffer, nameStart: number, nameEnd: number, start: number, end: number): void {
    this.#begin(prefix, nameStart, nameEnd, end - start);
    fields.copy(this.#bytes, start, end);
  }

  #ascii(prefix: Buffer, nameStart: number, nameEnd: number, value: string): void {
    this.#begin(prefix, nameStart, nameEnd, value.length);
    fields.text(value, value.length);
  }

  #flag(prefix: Buffer, nameStart: number, nameEnd: number): void {
    this.#begin(prefix, nameStart, nameEnd, trueText.length);
    fields.copy(trueText, 0, trueText.length);
  }

  /** Writes an attribute up to its value. Its name is the prefix and a range of the batch. */
  #begin(prefix: Buffer, nameStart: number, nameEnd: number, valueBytes: number): void {
    const nameBytes = prefix.length + nameEnd - nameStart;
    const max = Math.max(this.#limits.labelledAttributesPerRecordMax, this.#limits.attributesPerRecordMax);
    if (++this.#attributes > max) {
      const message = `Record ${this.#index} of the batch has more than ${max} headers, counting its key as one; send fewer.`;
      throw new LogboomError('ATTRIBUTES_TOO_LARGE', message);
    }
    this.#attributeBytes += nameBytes + valueBytes;
    beginAttribute(fields, nameBytes, valueBytes);
    fields.copy(prefix, 0, prefix.length);
    fields.copy(this.#bytes, nameStart, nameEnd);
    beginAttributeValue(fields, valueBytes);
  }

  /** Reads a length or count, which must fit into the rest of the record. */
  #length(min: number): number {
    const length = this.#varint();
    if (length < min || length > this.#end - this.#at) throw this.#malformed(`has an impossible length, ${length}`);
    return length;
  }

  /** The result is exact below 2^52. */
  #varint(): number {
    const bytes = this.#bytes;
    let at = this.#at;
    const stop = Math.min(this.#end, at + 10);
    const first = bytes[at] ?? 0;
    // The lowest bit is the sign.
    let half = (first & 0x7f) >>> 1;
    let byte = first;
    for (let factor = 0x40; byte >= 0x80 && at < stop; factor *= 0x80) {
      byte = bytes[++at] ?? 0;
      half += (byte & 0x7f) * factor;
    }
    if (at >= stop) throw this.#malformed('has a number that is cut short or too long');
    this.#at = at + 1;
    return first & 1 ? -half - 1 : half;
  }

  /** Reads the last varint again, exactly. `start` is the offset at which it began. */
  #bigVarint(start: number): bigint {
    let zigzag = 0n;
    for (let at = this.#at - 1; at >= start; at -= 1) zigzag = (zigzag << 7n) | BigInt((this.#bytes[at] ?? 0) & 0x7f);
    return (zigzag >> 1n) ^ -(zigzag & 1n);
  }

  #malformed(problem: string): KafkaRefusal {
    return invalidBatch(`record ${this.#index} ${problem}`);
  }
}
