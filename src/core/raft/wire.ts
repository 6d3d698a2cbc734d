import { allocateBytes } from '../../lib/base/bytes.js';
import { readVarint, varintBytes, writeVarint } from '../../lib/base/varint.js';

/** The error for malformed input. The decoders of this folder throw no other, whatever the bytes are. */
export class RaftDecodeError extends Error {
  override readonly name = 'RaftDecodeError';
}

const decodeError = (problem: string): Error => new RaftDecodeError(problem);

/** The destination of an encoder. */
export interface ByteSink {
  byte(value: number): void;
  /** Writes a non-negative safe integer as LEB128. */
  varint(value: number): void;
  /** Writes the length as a varint, and then the bytes. The sink may keep `value` instead of copying it. */
  blob(value: Uint8Array): void;
}

/** Writes into a buffer whose size was computed before. */
export class ByteWriter implements ByteSink {
  readonly bytes: Uint8Array;
  #at = 0;

  constructor(size: number) {
    this.bytes = allocateBytes(size);
  }

  get written(): number {
    return this.#at;
  }

  byte(value: number): void {
    this.bytes[this.#at] = value;
    this.#at += 1;
  }

  varint(value: number): void {
    if (value < 0x80) return this.byte(value);
    this.#at = writeVarint(this.bytes, this.#at, value);
  }

  blob(value: Uint8Array): void {
    this.varint(value.length);
    this.bytes.set(value, this.#at);
    this.#at += value.length;
  }
}

/**
 * A strict reader. It rejects reads past the end, numbers above 2^53 - 1, and numbers that are not in their shortest
 * form.
 */
export class ByteReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get remaining(): number {
    return this.#bytes.length - this.#at;
  }

  byte(): number {
    const value = this.#bytes[this.#at];
    if (value === undefined) throw new RaftDecodeError(`ends at byte ${this.#at}`);
    this.#at += 1;
    return value;
  }

  varint(): number {
    // Most numbers in a message take one byte.
    const first = this.#bytes[this.#at];
    if (first !== undefined && first < 0x80) return this.byte();
    const value = readVarint(this.#bytes, this.#at, decodeError);
    this.#at += varintBytes(value);
    return value;
  }

  /** Returns a view of the input, not a copy. */
  blob(): Uint8Array {
    const length = this.varint();
    if (length > this.remaining) throw new RaftDecodeError(`${length} bytes announced, ${this.remaining} left`);
    const value = this.#bytes.subarray(this.#at, this.#at + length);
    this.#at += length;
    return value;
  }

  flag(): boolean {
    const value = this.byte();
    if (value > 1) throw new RaftDecodeError(`flag ${value} at byte ${this.#at}`);
    return value === 1;
  }

  /**
   * Reads a count of items of at least `bytesEach` bytes each. Rejects a count that exceeds the remaining input, so
   * that garbage cannot cause a large allocation.
   */
  count(bytesEach: number): number {
    const value = this.varint();
    if (value * bytesEach > this.remaining)
      throw new RaftDecodeError(`${value} items announced, ${this.remaining} bytes left`);
    return value;
  }

  end(): void {
    if (this.remaining !== 0) throw new RaftDecodeError(`${this.remaining} bytes left over`);
  }
}
