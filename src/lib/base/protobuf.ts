/**
 * The protobuf wire format (https://protobuf.dev/programming-guides/encoding/), read and written in place, without
 * schemas. The reader is strict: it accepts only input on which common decoders agree. It refuses truncated values,
 * varints of more than 64 bits or ten bytes, 32-bit values and bools in more bytes than they need at most (protobufjs
 * reads them wrongly), groups, unknown wire types, field number 0, a known field in another wire type than its own, and
 * strings that are not UTF-8. Unknown fields that are well-formed can be skipped.
 */
import { allocateBytes, encodeUtf8 } from './bytes.js';
import { varintBytesMax, writeVarint } from './varint.js';
import { joinWords } from './whole-numbers.js';

export const WireType = { varint: 0, fixed64: 1, lengthDelimited: 2, fixed32: 5 } as const;
export type WireType = (typeof WireType)[keyof typeof WireType];

/** The bytes are not a valid encoding, or a number in them is outside of what this process can hold. */
export class ProtobufError extends Error {
  override readonly name = 'ProtobufError';
}

const utf8Decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/**
 * Reads one message, field by field:
 *
 *     const reader = new ProtobufReader(bytes);
 *     while (reader.next()) {
 *       switch (reader.field) {
 *         case 1: name = reader.string(); break;
 *         default: reader.skip();
 *       }
 *     }
 *
 * After `next()` returns true, exactly one value method or `skip()` must be called. All methods throw ProtobufError.
 */
export class ProtobufReader {
  /** The number of the field that `next` found. */
  field = 0;
  wireType = 0;
  /** The offset of the next byte to read. */
  position: number;
  readonly #bytes: Uint8Array;
  readonly #end: number;

  constructor(bytes: Uint8Array, start = 0, end = bytes.length) {
    this.#bytes = bytes;
    this.position = start;
    this.#end = end;
  }

  /** Moves to the next field, or returns false at the end of the message. */
  next(): boolean {
    if (this.position >= this.#end) return false;
    const tag = this.#varint32('tag');
    this.field = tag >>> 3;
    this.wireType = tag & 7;
    if (this.field === 0) throw new ProtobufError(`field number 0 at byte ${this.position}`);
    return true;
  }

  /** Refuses values of more than 32 bits, and encodings of more than five bytes. */
  uint32(): number {
    this.#expect(WireType.varint);
    return this.#varint32('uint32');
  }

  /** Reads an int32 or enum. A negative value has ten bytes, and any other at most five. */
  int32(): number {
    this.#expect(WireType.varint);
    const start = this.position;
    const value = this.#varint64(true);
    if (value > 0x7fff_ffff || value < -0x8000_0000) throw new ProtobufError(`${value} is not an int32`);
    if (value >= 0 && this.position - start > varint32BytesMax) {
      throw new ProtobufError(`the int32 at byte ${start} has ${this.position - start} bytes`);
    }
    return value;
  }

  /** Refuses values above 2^53 - 1. */
  uint64(): number {
    this.#expect(WireType.varint);
    return this.#varint64(false);
  }

  bigUint64(): bigint {
    this.#expect(WireType.varint);
    const start = this.position;
    this.skip();
    return this.#bytes.subarray(start, this.position).reduceRight((sum, byte) => (sum << 7n) | BigInt(byte & 0x7f), 0n);
  }

  /** Refuses values whose magnitude exceeds 2^53 - 1. */
  int64(): number {
    this.#expect(WireType.varint);
    return this.#varint64(true);
  }

  bool(): boolean {
    this.#expect(WireType.varint);
    return this.#varint32('bool') !== 0;
  }

  /** Moves past a fixed64, sfixed64 or double, and returns where its eight bytes start. */
  fixed64(): number {
    this.#expect(WireType.fixed64);
    this.skip();
    return this.position - 8;
  }

  /** Moves past a fixed32, and returns where its four bytes start. */
  fixed32(): number {
    this.#expect(WireType.fixed32);
    this.skip();
    return this.position - 4;
  }

  /** Returns a view without copying. */
  bytes(): Uint8Array {
    const start = this.range();
    return this.#bytes.subarray(start, this.position);
  }

  string(): string {
    const start = this.range();
    try {
      return utf8Decoder.decode(this.#bytes.subarray(start, this.position));
    } catch {
      throw new ProtobufError(`field ${this.field} is not valid UTF-8`);
    }
  }

  /** Returns a reader of a nested message, without copying. */
  message(): ProtobufReader {
    const start = this.range();
    return new ProtobufReader(this.#bytes, start, this.position);
  }

  skip(): void {
    this.position = skipValue(this.#bytes, this.position, this.#end, this.wireType);
  }

  #expect(wireType: WireType): void {
    if (this.wireType !== wireType) {
      throw new ProtobufError(`field ${this.field} has wire type ${this.wireType}, expected ${wireType}`);
    }
  }

  /** Moves past a length-delimited value and returns where it starts; it ends at `position`. */
  range(): number {
    this.#expect(WireType.lengthDelimited);
    const length = this.#varint32('length');
    const start = this.position;
    if (length > this.#end - start)
      throw new ProtobufError(`field ${this.field} is truncated: ${length} bytes at ${start}`);
    this.position = start + length;
    return start;
  }

  #varint32(what: string): number {
    const first = this.#bytes[this.position] ?? 0x80;
    // Most tags and lengths have one byte, and this much is inlined.
    if (first >= 0x80 || this.position >= this.#end) return this.#longVarint32(what);
    this.position += 1;
    return first;
  }

  #longVarint32(what: string): number {
    const start = this.position;
    const value = readVarint32(this.#bytes, start, this.#end);
    if (value < 0) throw new ProtobufError(`${what} at byte ${start} is truncated or not a 32-bit varint`);
    this.position = skipVarint(this.#bytes, start, this.#end);
    return value;
  }

  #varint64(signed: boolean): number {
    const start = this.position;
    this.position = skipVarint(this.#bytes, start, this.#end);
    let low = 0;
    let high = 0;
    for (let at = start, shift = 0; at < this.position; at++, shift += 7) {
      const bits = (this.#bytes[at] ?? 0) & 0x7f;
      if (shift < 28) low |= bits << shift;
      else if (shift === 28) {
        low |= bits << 28;
        high |= bits >>> 4;
      } else high |= bits << (shift - 32);
    }
    const value = joinWords(signed ? high | 0 : high >>> 0, low >>> 0);
    if (!Number.isSafeInteger(value)) throw new ProtobufError(`field ${this.field} is beyond 2^53 - 1`);
    return value;
  }
}

const varint32BytesMax = 5;

/** Returns the varint at `position`, or -1 unless it ends within five bytes and is below 2^32. */
export function readVarint32(bytes: Uint8Array, position: number, end: number): number {
  let value = 0;
  let factor = 1;
  const stop = Math.min(end, position + varint32BytesMax);
  for (let at = position; at < stop; at++) {
    const byte = bytes[at] ?? 0;
    value += (byte & 0x7f) * factor;
    if (byte < 0x80) return value > 0xffff_ffff ? -1 : value;
    factor *= 128;
  }
  return -1;
}

/** Returns the offset after the varint at `position`. */
export function skipVarint(bytes: Uint8Array, position: number, end: number): number {
  const stop = Math.min(end, position + 10);
  for (let at = position; at < stop; at++) {
    const byte = bytes[at] ?? 0;
    if (byte < 0x80) {
      if (at === position + 9 && byte > 1) throw new ProtobufError(`varint at byte ${position} has more than 64 bits`);
      return at + 1;
    }
  }
  throw new ProtobufError(`varint at byte ${position} is ${stop === end ? 'truncated' : 'longer than ten bytes'}`);
}

/** Returns the offset after the value at `position`, whose tag said `wireType`. */
export function skipValue(bytes: Uint8Array, position: number, end: number, wireType: number): number {
  switch (wireType) {
    case WireType.varint:
      return skipVarint(bytes, position, end);
    case WireType.fixed64:
      return skipBytes(position, 8, end);
    case WireType.fixed32:
      return skipBytes(position, 4, end);
    case WireType.lengthDelimited: {
      const length = readVarint32(bytes, position, end);
      if (length < 0) throw new ProtobufError(`length at byte ${position} is truncated or not a 32-bit varint`);
      return skipBytes(skipVarint(bytes, position, end), length, end);
    }
    default:
      throw new ProtobufError(`wire type ${wireType} at byte ${position}: groups and unknown types are refused`);
  }
}

function skipBytes(position: number, length: number, end: number): number {
  if (length > end - position)
    throw new ProtobufError(`value at byte ${position} is truncated: ${length} bytes declared`);
  return position + length;
}

/**
 * Whether `bytes[start..end)` is well-formed UTF-8 (RFC 3629, section 4): no overlong forms, no surrogates, nothing above
 * U+10FFFF.
 */
export function isUtf8(bytes: Uint8Array, start: number, end: number): boolean {
  let at = start;
  while (at < end) {
    const byte = bytes[at] ?? 0;
    if (byte < 0x80) {
      at += 1;
      continue;
    }
    const length = byte < 0xc2 ? 0 : byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : byte < 0xf5 ? 4 : 0;
    if (length === 0 || at + length > end) return false;
    const second = bytes[at + 1] ?? 0;
    const lowest = byte === 0xe0 ? 0xa0 : byte === 0xf0 ? 0x90 : 0x80;
    const highest = byte === 0xed ? 0x9f : byte === 0xf4 ? 0x8f : 0xbf;
    if (second < lowest || second > highest) return false;
    for (let next = at + 2; next < at + length; next++) if (((bytes[next] ?? 0) & 0xc0) !== 0x80) return false;
    at += length;
  }
  return true;
}

/** The scratch buffer starts small, which V8 allocates fastest, and then doubles. */
const scratchBytesMin = 64;
const scratchBytesMax = 4096;

/**
 * Writes one message. Every call writes its field, even with a default value. Byte values and nested messages are kept
 * by reference until `finish` puts everything together with one copy: they must not change before.
 */
export class ProtobufWriter {
  length = 0;
  readonly #parts: Uint8Array[] = [];
  #scratch = allocateBytes(scratchBytesMin);
  /** The range of the scratch buffer that is not yet in `#parts`. */
  #from = 0;
  #to = 0;

  /** Writes a uint32, uint64 or enum. The value must be a safe non-negative integer. */
  uint64(field: number, value: number): this {
    this.#tag(field, WireType.varint);
    return this.#varint(value);
  }

  /** Writes an int32 or int64. The value must be a safe integer. */
  int64(field: number, value: number): this {
    if (value >= 0) return this.uint64(field, value);
    this.#tag(field, WireType.varint);
    let low = value >>> 0;
    let high = Math.floor(value / 0x1_0000_0000) >>> 0;
    for (let count = 0; count < 9; count++) {
      this.#byte((low & 0x7f) | 0x80);
      low = ((low >>> 7) | ((high & 0x7f) << 25)) >>> 0;
      high >>>= 7;
    }
    return this.#byte(low);
  }

  bool(field: number, value: boolean): this {
    return this.uint64(field, value ? 1 : 0);
  }

  bytes(field: number, value: Uint8Array): this {
    this.#tag(field, WireType.lengthDelimited);
    this.#varint(value.length);
    return this.#append(value);
  }

  string(field: number, value: string): this {
    return this.bytes(field, encodeUtf8(value));
  }

  message(field: number, nested: ProtobufWriter): this {
    this.#tag(field, WireType.lengthDelimited);
    this.#varint(nested.length);
    return this.raw(nested);
  }

  /** Appends the fields of `other`, as if they had been written here. */
  raw(other: ProtobufWriter): this {
    for (const part of other.#closed()) this.#append(part);
    return this;
  }

  finish(): Uint8Array {
    const result = allocateBytes(this.length);
    let position = 0;
    for (const part of this.#closed()) {
      result.set(part, position);
      position += part.length;
    }
    return result;
  }

  #tag(field: number, wireType: WireType): void {
    this.#varint(field * 8 + wireType);
  }

  #varint(value: number): this {
    if (!Number.isSafeInteger(value) || value < 0) throw new ProtobufError(`${value} is not an unsigned integer`);
    this.#reserve(varintBytesMax);
    const end = writeVarint(this.#scratch, this.#to, value);
    this.length += end - this.#to;
    this.#to = end;
    return this;
  }

  #reserve(bytes: number): void {
    if (this.#to + bytes <= this.#scratch.length) return;
    this.#close();
    this.#scratch = allocateBytes(Math.min(scratchBytesMax, 2 * this.#scratch.length));
    this.#from = this.#to = 0;
  }

  #byte(value: number): this {
    this.#reserve(1);
    this.#scratch[this.#to++] = value;
    this.length += 1;
    return this;
  }

  #append(part: Uint8Array): this {
    if (part.length === 0) return this;
    this.#close();
    this.#parts.push(part);
    this.length += part.length;
    return this;
  }

  #close(): void {
    if (this.#to === this.#from) return;
    this.#parts.push(this.#scratch.subarray(this.#from, this.#to));
    this.#from = this.#to;
  }

  #closed(): readonly Uint8Array[] {
    this.#close();
    return this.#parts;
  }
}
