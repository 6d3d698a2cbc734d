/** A part of a segment file is numbers and bytes, which are compressed and checked together. */
import { ByteBuffer } from '../../../lib/base/byte-buffer.js';
import { SegmentUnreadable } from '../../../lib/base/ports/segment-codec.js';
import { readVarint, varintBytes, varintBytesMax, writeVarint } from '../../../lib/base/varint.js';

export const unreadable = (problem: string): SegmentUnreadable => new SegmentUnreadable(problem);

/** The location of a part in its file. */
export interface Part {
  readonly offset: number;
  readonly length: number;
  /** The decompressed size. If it equals `length`, the part is not compressed. */
  readonly size: number;
  readonly crc: number;
}

export const noPart: Part = { offset: 0, length: 0, size: 0, crc: 0 };

/** This limit is far above any real part. It keeps a damaged size from allocating gigabytes. */
export const partBytesMax = 2 ** 28;

const zigzag = (value: number): number => (value < 0 ? -2 * value - 1 : 2 * value);

export class PartWriter extends ByteBuffer {
  /** The value must be a non-negative safe integer. */
  number(value: number): void {
    this.reserve(varintBytesMax);
    if (value < 0x80) this.bytes[this.length++] = value;
    else this.length = writeVarint(this.bytes, this.length, value);
  }

  signed(value: number): void {
    this.number(zigzag(value));
  }

  raw(bytes: Uint8Array, start = 0, end = bytes.length): void {
    this.reserve(end - start);
    this.copy(bytes, start, end);
  }

  sized(bytes: Uint8Array, start = 0, end = bytes.length): void {
    this.number(end - start);
    this.raw(bytes, start, end);
  }

  part({ offset, length, size, crc }: Part): void {
    this.number(offset);
    this.number(length);
    this.number(size);
    this.number(crc);
  }
}

/** All methods throw SegmentUnreadable. */
export class PartReader {
  readonly bytes: Buffer;
  position = 0;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  get left(): number {
    return this.bytes.length - this.position;
  }

  number(): number {
    const first = this.bytes[this.position];
    if (first === undefined || first >= 0x80) return this.#longNumber();
    this.position += 1;
    return first;
  }

  signed(): number {
    const value = this.number();
    if (value <= 0x3fff_ffff) return (value >> 1) ^ -(value & 1);
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
  }

  /** Fills the array with the running sums of the next numbers, starting at `origin`. */
  sums(into: Float64Array, origin: number, isSigned: boolean): void {
    const { bytes } = this;
    const shift = isSigned ? 1 : 0;
    let at = this.position;
    let sum = origin;
    // A byte beyond the end reads as 0, which the check after the loop finds.
    for (let index = 0; index < into.length; index += 1) {
      let byte = (bytes[at++] as number) | 0;
      const isNegative = byte & shift;
      let value = (byte & 0x7f) >> shift;
      for (let scale = 0x80 >> shift; byte >= 0x80; scale *= 0x80) {
        byte = (bytes[at++] as number) | 0;
        value += (byte & 0x7f) * scale;
      }
      into[index] = sum += isNegative === 0 ? value : -value - 1;
    }
    if (at > bytes.length || !Number.isSafeInteger(sum))
      throw unreadable('a column of numbers is cut short or too large');
    this.position = at;
  }

  atMost(max: number): number {
    const value = this.number();
    if (value > max) throw unreadable(`it has ${value} where ${max} is the most`);
    return value;
  }

  /** Reads a count of items that each take at least one byte. */
  count(): number {
    return this.atMost(this.left);
  }

  /** Skips `length` bytes, and returns the offset at which they begin. */
  skip(length: number): number {
    if (length > this.left) throw unreadable('a part is cut short');
    return (this.position += length) - length;
  }

  raw(length: number): Buffer {
    return this.bytes.subarray(this.skip(length), this.position);
  }

  sized(): Buffer {
    return this.raw(this.number());
  }

  text(): string {
    return this.bytes.toString('utf8', this.skip(this.number()), this.position);
  }

  part(): Part {
    return { offset: this.number(), length: this.number(), size: this.atMost(partBytesMax), crc: this.number() };
  }

  #longNumber(): number {
    const value = readVarint(this.bytes, this.position, unreadable);
    this.position += varintBytes(value);
    return value;
  }
}
