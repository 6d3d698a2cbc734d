/** The primitive types of Kafka's protocol. Numbers are big-endian; "compact" lengths are varints of the length plus one. */
import { LogboomError } from '../../../../lib/base/errors.js';
import { writeVarint } from '../../../../lib/base/varint.js';

/** The limits on the work of decoding one message, whatever its size. */
export interface ReadLimits {
  /** The limit on the elements of all arrays and tagged fields together. */
  readonly elementsMax: number;
  /** The limit on the size of all strings together. */
  readonly textBytesMax: number;
}

export const stringBytesMax = 0x7fff;

export function malformed(problem: string): LogboomError {
  return new LogboomError('INVALID_ARGUMENT', problem);
}

/** Every method throws LogboomError INVALID_ARGUMENT or REQUEST_TOO_LARGE. */
export class KafkaReader {
  readonly bytes: Buffer;
  position = 0;
  readonly #limits: ReadLimits;
  #elements = 0;
  #textBytes = 0;

  constructor(bytes: Buffer, limits: ReadLimits) {
    this.bytes = bytes;
    this.#limits = limits;
  }

  /** Skips `length` bytes, and returns their offset. */
  take(length: number): number {
    const start = this.position;
    if (length > this.bytes.length - start) throw malformed(`the field at byte ${start} is cut short`);
    this.position += length;
    return start;
  }

  int16(): number {
    return this.bytes.readInt16BE(this.take(2));
  }

  int32(): number {
    return this.bytes.readInt32BE(this.take(4));
  }

  varint(): number {
    for (let value = 0, scale = 1; scale <= 2 ** 28; scale *= 0x80) {
      const byte = this.bytes.readUInt8(this.take(1));
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
    throw malformed(`the number before byte ${this.position} has more than five bytes`);
  }

  /** -1 stands for null. */
  length(isCompact: boolean, width: 2 | 4): number {
    if (isCompact) return this.varint() - 1;
    const length = width === 2 ? this.int16() : this.int32();
    if (length < -1) throw malformed(`the length before byte ${this.position} is ${length}`);
    return length;
  }

  view(length: number): Buffer {
    return this.bytes.subarray(this.take(length), this.position);
  }

  text(length: number): string {
    if (length > stringBytesMax) throw malformed(`the string at byte ${this.position} has ${length} bytes`);
    const start = this.take(length);
    this.#textBytes += length;
    if (this.#textBytes > this.#limits.textBytesMax) throw tooMany(this.#limits.textBytesMax, 'bytes of strings');
    return this.bytes.toString('utf8', start, this.position);
  }

  /** Checks `count` against the limits. The caller must do this before it reads the elements. */
  countElements(count: number): void {
    if (count > this.bytes.length - this.position) throw malformed(`the array at byte ${this.position} is cut short`);
    this.#elements += count;
    if (this.#elements > this.#limits.elementsMax) throw tooMany(this.#limits.elementsMax, 'array elements');
  }
}

function tooMany(max: number, what: string): LogboomError {
  return new LogboomError('REQUEST_TOO_LARGE', `the request has more than ${max} ${what}; ask for less at a time`);
}

/** Shorter byte strings are copied: that is cheaper than one more piece for the socket. */
const viewBytesMin = 2048;
const chunkBytesMax = 64 * 1024;

/** Writes a message as a list of pieces, so that large byte strings are not copied. */
export class KafkaWriter {
  /** The number of bytes written so far. */
  byteLength = 0;
  readonly #pieces: Uint8Array[] = [];
  #chunk = Buffer.allocUnsafe(256);
  #start = 0;
  #position = 0;

  /** @param write gets a buffer with `bytesMax` free bytes at `at`, and returns the offset after the bytes that it wrote */
  put(bytesMax: number, write: (target: Buffer, at: number) => number): void {
    if (this.#position + bytesMax > this.#chunk.length) {
      this.#endPiece();
      this.#chunk = Buffer.allocUnsafe(Math.max(bytesMax, Math.min(this.#chunk.length * 4, chunkBytesMax)));
      this.#start = this.#position = 0;
    }
    const end = write(this.#chunk, this.#position);
    this.byteLength += end - this.#position;
    this.#position = end;
  }

  int16(value: number): void {
    this.put(2, (target, at) => target.writeInt16BE(value, at));
  }

  int32(value: number): void {
    this.put(4, (target, at) => target.writeInt32BE(value, at));
  }

  varint(value: number): void {
    this.put(5, (target, at) => writeVarint(target, at, value));
  }

  /** -1 stands for null. */
  length(length: number, isCompact: boolean, width: 2 | 4): void {
    if (isCompact) this.varint(length + 1);
    else if (width === 2) this.int16(length);
    else this.int32(length);
  }

  bytes(bytes: Uint8Array): void {
    if (bytes.length >= viewBytesMin) {
      this.#endPiece();
      this.#pieces.push(bytes);
      this.byteLength += bytes.length;
      return;
    }
    this.put(bytes.length, (target, at) => {
      target.set(bytes, at);
      return at + bytes.length;
    });
  }

  finish(): Uint8Array[] {
    this.#endPiece();
    return this.#pieces;
  }

  #endPiece(): void {
    if (this.#position > this.#start) this.#pieces.push(this.#chunk.subarray(this.#start, this.#position));
    this.#start = this.#position;
  }
}
