/** Walks the records of a stored batch in a worker thread. The leader has checked its grammar (streams/format/record-walk.ts). */
import {
  attributeKeyTag,
  attributeTag,
  attributeValueTag,
  labelSetNumberTag,
  labelSetTag,
  recordTag,
  timestampTag,
  valueTag,
} from '../../../base/records/tags.js';
import { LogboomError } from '../../../base/errors.js';
import { Codec, CompressionError } from '../../../base/ports/compressor.js';
import { skipValue } from '../../../base/protobuf.js';
import { decompressZstdInto } from '../../../zstd/sync.js';

export interface StoredBatch {
  readonly codec: number;
  readonly uncompressedBytes: number;
  readonly appendTimeMs: number;
}

/** Ranges of `StoredRecords.bytes`. */
export interface AttributeVisitor {
  attribute(bytes: Buffer, nameStart: number, nameEnd: number, start: number, end: number): void;
}

const wordValues = 2 ** 32;

/** A thread has one batch open at a time. */
let room = Buffer.alloc(0);

/** Stands at one record, and is reused for the next. */
export class StoredRecords {
  readonly bytes: Buffer;
  valueStart = 0;
  valueEnd = 0;
  /** The record's timestamp rounded down, or else its append time. */
  timeMs = 0;
  readonly #appendTimeMs: number;
  readonly #isLabelled: boolean;
  /** Where each label set begins and ends, by its number. */
  readonly #setBounds = [0, 0];
  #set = 0;
  #start = 0;
  #end = 0;
  /** From the record's first attribute to the end of its last. */
  #attributesStart = 0;
  #attributesEnd = 0;
  /** Behind the varint that was read last. */
  #at = 0;

  /** @throws LogboomError DATA_CORRUPT */
  constructor(batch: StoredBatch, payload: Buffer) {
    this.#appendTimeMs = batch.appendTimeMs;
    this.#isLabelled = batch.codec === Codec.zstdLabels;
    this.bytes = batch.codec === Codec.none ? payload : decompressed(payload, batch.uncompressedBytes);
  }

  /** Moves to the next record without looking into it; false at the end. */
  next(): boolean {
    const { bytes } = this;
    for (let at = this.#end; at < bytes.length;) {
      const tag = this.#varint(at);
      if (tag !== recordTag && (tag !== labelSetTag || !this.#isLabelled)) {
        at = skipValue(bytes, this.#at, bytes.length, tag & 7);
        continue;
      }
      at = this.#varint(this.#at) + this.#at;
      if (tag === recordTag) {
        this.#start = this.#at;
        this.#end = at;
        return true;
      }
      this.#setBounds.push(this.#at, at);
    }
    return false;
  }

  /** Finds the value and the time of the record. */
  enter(): void {
    const end = this.#end;
    this.valueStart = this.valueEnd = this.#set = this.#attributesStart = this.#attributesEnd = 0;
    this.timeMs = this.#appendTimeMs;
    for (let at = this.#start; at < end;) {
      const fieldStart = at;
      const tag = this.#varint(at);
      if (tag === valueTag) {
        at = this.valueEnd = this.#varint(this.#at) + this.#at;
        this.valueStart = this.#at;
      } else if (tag === timestampTag) {
        this.timeMs = this.#millis(this.#at);
        at = this.#at;
      } else if (tag === attributeTag) {
        if (this.#attributesEnd === 0) this.#attributesStart = fieldStart;
        at = this.#attributesEnd = this.#varint(this.#at) + this.#at;
      } else if (tag === labelSetNumberTag && this.#isLabelled) {
        this.#set = this.#varint(this.#at);
        at = this.#at;
      } else at = skipValue(this.bytes, this.#at, end, tag & 7);
    }
  }

  /** The labels of the record that was entered, and then its own attributes. */
  visitAttributes(visitor: AttributeVisitor): void {
    this.#visit(this.#setBounds[2 * this.#set] ?? 0, this.#setBounds[2 * this.#set + 1] ?? 0, visitor);
    this.#visit(this.#attributesStart, this.#attributesEnd, visitor);
  }

  #visit(from: number, to: number, visitor: AttributeVisitor): void {
    const { bytes } = this;
    for (let at = from; at < to;) {
      const outerTag = this.#varint(at);
      if (outerTag !== attributeTag) {
        at = skipValue(bytes, this.#at, to, outerTag & 7);
        continue;
      }
      const attributeEnd = this.#varint(this.#at) + this.#at;
      let nameStart = 0;
      let nameEnd = 0;
      let start = 0;
      let end = 0;
      for (at = this.#at; at < attributeEnd;) {
        const tag = this.#varint(at);
        if (tag === attributeKeyTag) {
          at = nameEnd = this.#varint(this.#at) + this.#at;
          nameStart = this.#at;
        } else if (tag === attributeValueTag) {
          at = end = this.#varint(this.#at) + this.#at;
          start = this.#at;
        } else at = skipValue(bytes, this.#at, attributeEnd, tag & 7);
      }
      visitor.attribute(bytes, nameStart, nameEnd, start, end);
    }
  }

  /** Of at most 32 bits. */
  #varint(start: number): number {
    const { bytes } = this;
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

  /** Divides word by word, because the nanoseconds are too many for a number. */
  #millis(start: number): number {
    const { bytes } = this;
    let at = start;
    let low = 0;
    let high = 0;
    for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
      byte = bytes[at++] ?? 0;
      const bits = byte & 0x7f;
      if (shift < 32) low |= bits << shift;
      else high |= bits << (shift - 32);
      if (shift === 28) high = bits >>> 4;
    }
    this.#at = at;
    const upper = Math.floor(high / 1e6);
    return upper * wordValues + Math.floor(((high - upper * 1e6) * wordValues + (low >>> 0)) / 1e6);
  }
}

function decompressed(payload: Buffer, bytes: number): Buffer {
  if (room.length < bytes) room = Buffer.allocUnsafeSlow(Math.ceil(1.25 * bytes));
  const content = room.subarray(0, bytes);
  try {
    decompressZstdInto(payload, content);
  } catch (error) {
    if (!(error instanceof CompressionError)) throw error;
    throw new LogboomError('DATA_CORRUPT', `A stored batch cannot be decompressed: ${error.message}.`);
  }
  return content;
}
