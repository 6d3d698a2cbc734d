/** Walks the records of stored batches in a worker thread. streams/format/record-walk.ts has the grammar, and has checked them. */
import {
  attributeTag,
  labelSetNumberTag,
  labelSetTag,
  recordTag,
  timestampTag,
  valueTag,
} from '../../base/records/tags.js';
import { LogboomError } from '../../base/errors.js';
import { Codec, CompressionError } from '../../base/ports/compressor.js';
import { skipValue } from '../../base/protobuf.js';
import { decompressZstdInto } from '../../zstd/sync.js';
import type { Batch, Labels, RecordView } from '../common/records.js';
import { KnownAttributes, readLabels } from './fields.js';

const noBytes = Buffer.alloc(0);
const noFields: Labels = new Map();

/** Two words become a bigint without arithmetic on bigints. */
const int64 = new DataView(new ArrayBuffer(8));

function ownRoom(): (bytes: number) => Buffer {
  let room = noBytes;
  return (bytes) => {
    if (room.length < bytes) room = Buffer.allocUnsafeSlow(Math.ceil(1.25 * bytes));
    return room.subarray(0, bytes);
  };
}

export interface RecordPlace {
  readonly seq: number;
  readonly start: number;
  readonly end: number;
}

/** `bytes` is overwritten by the next `open`: copy what is to last longer. */
export class BatchReader implements RecordView {
  seq = -1;
  /** The whole RecordSet. */
  bytes: Buffer = noBytes;
  start = 0;
  end = 0;
  /** Where the record ends in `bytes`, with all its fields; 0 before the first. */
  recordEnd = 0;
  /** From the record's first attribute to the end of its last; equal when it has none. */
  attributesStart = 0;
  attributesEnd = 0;
  readonly #topic: string;
  readonly #roomFor: (bytes: number) => Buffer;
  #firstSeq = 0;
  #recordCount = 0;
  #appendTimeMs = 0;
  #isLabelled = false;
  /** By the number of a label set: where it begins and ends, and its labels once they were asked for. */
  readonly #setBounds: number[] = [0, 0];
  readonly #sets: (Labels | undefined)[] = [undefined];
  #recordStart = 0;
  #set = 0;
  /** -1 without a timestamp. */
  #timestampAt = -1;
  #time: bigint | undefined;
  #attributes: Labels | undefined;
  readonly #knownAttributes = new KnownAttributes();
  /** Behind the varint that was read last. */
  #at = 0;

  /** @param roomFor gives a Buffer of exactly so many bytes to decompress a batch into */
  constructor(topic: string, roomFor = ownRoom()) {
    this.#topic = topic;
    this.#roomFor = roomFor;
  }

  /**
   * Stands before the batch's first record.
   *
   * @throws LogboomError DATA_CORRUPT
   */
  open(batch: Batch): void {
    const { payload } = batch;
    this.#firstSeq = batch.firstSeq;
    this.#recordCount = batch.recordCount;
    this.#appendTimeMs = batch.appendTimeMs;
    this.#isLabelled = batch.codec === Codec.zstdLabels;
    this.bytes =
      batch.codec === Codec.none
        ? Buffer.from(payload.buffer, payload.byteOffset, payload.length)
        : this.#decompress(batch);
    this.seq = batch.firstSeq - 1;
    this.recordEnd = 0;
    this.#knownAttributes.clear();
    if (this.#sets.length > 1) {
      this.#sets.length = 1;
      this.#setBounds.length = 2;
    }
  }

  /**
   * False when the batch has no further record.
   *
   * @throws LogboomError DATA_CORRUPT
   */
  next(): boolean {
    return this.nextFrom(0, 0);
  }

  /** As `next`, but passes over records that end at or before `offset` in `bytes` or are below `seq`, without looking into them. */
  nextFrom(offset: number, seq: number): boolean {
    const bytes = this.bytes;
    let current = this.seq;
    let at = this.recordEnd;
    while (at < bytes.length) {
      const tag = this.#varint(at);
      if ((tag & 7) !== 2) {
        at = skipValue(bytes, this.#at, bytes.length, tag & 7);
        continue;
      }
      at = this.#varint(this.#at) + this.#at;
      if (tag === recordTag) {
        current += 1;
        if (at <= offset || current < seq) continue;
        if (at > bytes.length) break;
        this.seq = current;
        this.#enter(this.#at, at);
        return true;
      }
      if (tag === labelSetTag && this.#isLabelled) {
        this.#setBounds.push(this.#at, at);
        this.#sets.push(undefined);
      }
    }
    this.seq = current;
    this.recordEnd = at;
    if (at !== bytes.length || current + 1 - this.#firstSeq !== this.#recordCount) {
      throw this.#corrupt(`it does not hold the ${this.#recordCount} records that its header says`);
    }
    return false;
  }

  place(): RecordPlace {
    return { seq: this.seq, start: this.#recordStart, end: this.recordEnd };
  }

  /** To a record of the open batch, after the walk through it has ended. */
  returnTo({ seq, start, end }: RecordPlace): void {
    this.seq = seq;
    this.#enter(start, end);
  }

  get labels(): Labels {
    const set = this.#set;
    const bounds = this.#setBounds;
    return (this.#sets[set] ??= readLabels(this.#topic, this.bytes, bounds[2 * set] ?? 0, bounds[2 * set + 1] ?? 0));
  }

  /** The record's label set, as stored, is `bytes[labelsStart, labelsEnd)`. */
  get labelsStart(): number {
    return this.#setBounds[2 * this.#set] ?? 0;
  }

  get labelsEnd(): number {
    return this.#setBounds[2 * this.#set + 1] ?? 0;
  }

  get hasTimestamp(): boolean {
    return this.#timestampAt >= 0;
  }

  timeNanos(): bigint {
    return (this.#time ??= this.#timestampAt < 0 ? BigInt(this.#appendTimeMs) * 1_000_000n : this.#timestamp());
  }

  attributes(): Labels {
    this.#attributes ??= this.#knownAttributes.read(this.labels, this.bytes, this.attributesStart, this.attributesEnd);
    return this.#attributes;
  }

  #decompress({ payload, uncompressedBytes }: Batch): Buffer {
    const content = this.#roomFor(uncompressedBytes);
    try {
      decompressZstdInto(payload, content);
    } catch (error) {
      throw error instanceof CompressionError ? this.#corrupt(error.message) : error;
    }
    return content;
  }

  #enter(start: number, end: number): void {
    const bytes = this.bytes;
    this.#recordStart = this.start = this.end = start;
    this.recordEnd = end;
    this.#set = this.attributesStart = this.attributesEnd = 0;
    this.#timestampAt = -1;
    this.#time = undefined;
    this.#attributes = noFields;
    for (let at = start; at < end;) {
      const fieldStart = at;
      const tag = this.#varint(at);
      at = this.#at;
      if (tag === valueTag) {
        at = this.end = this.#varint(at) + this.#at;
        this.start = this.#at;
      } else if (tag === timestampTag) {
        this.#timestampAt = at;
        while ((bytes[at++] ?? 0) >= 0x80);
      } else if (tag === labelSetNumberTag && this.#isLabelled) {
        this.#set = this.#varint(at);
        at = this.#at;
      } else if (tag === attributeTag) {
        if (this.#attributes !== undefined) this.attributesStart = fieldStart;
        this.#attributes = undefined;
        at = this.attributesEnd = this.#varint(at) + this.#at;
      } else at = skipValue(bytes, at, end, tag & 7);
    }
  }

  /** Of at most 32 bits. */
  #varint(start: number): number {
    const bytes = this.bytes;
    let at = start;
    let byte = bytes[at++] ?? 0;
    let value = byte & 0x7f;
    for (let shift = 7; byte >= 0x80; shift += 7) {
      byte = bytes[at++] ?? 0;
      value |= (byte & 0x7f) << shift;
    }
    this.#at = at;
    return value >>> 0;
  }

  #timestamp(): bigint {
    const bytes = this.bytes;
    let low = 0;
    let high = 0;
    for (let at = this.#timestampAt, shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
      byte = bytes[at++] ?? 0;
      const bits = byte & 0x7f;
      if (shift < 32) low |= bits << shift;
      else high |= bits << (shift - 32);
      if (shift === 28) high = bits >>> 4;
    }
    int64.setInt32(0, low, true);
    int64.setInt32(4, high, true);
    return int64.getBigInt64(0, true);
  }

  #corrupt(problem: string): LogboomError {
    const message = `The stored batch at seq ${this.#firstSeq} of topic ${this.#topic} cannot be read: ${problem}.`;
    return new LogboomError('DATA_CORRUPT', message, { facts: { seq: this.#firstSeq } });
  }
}
