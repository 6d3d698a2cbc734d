/** A growing buffer that protobuf fields are written into, without an allocation for each. */
import { varintBytes, writeVarint } from './varint.js';

/** Up to these sizes a loop is quicker than a call into the runtime, with the view that it needs. */
const byteCopyBytesMax = 24;
const wordCopyBytesMax = 512;
const loopTextBytesMax = 48;
const loopWriteBytesMax = 24;
/** The maximum size of a field's tag and length. */
export const fieldHeadBytesMax = 6;

/** Up to this size a native call costs more than V8's slow copy into shared memory. */
const sharedSetBytesMax = 200;

export class ByteBuffer {
  bytes: Buffer;
  length = 0;
  readonly #isShared: boolean;
  #view: DataView;
  /** The last source of a copy. Its view is cached because most copies come from the same body. */
  #source: Uint8Array | undefined;
  #sourceView: DataView;

  /**
   * @param capacity a size, or the memory to write into until it is full
   * @param isShared whether to use shared memory, which a worker thread can read in place
   */
  constructor(capacity: number | Buffer, isShared = false) {
    this.#isShared = isShared;
    this.bytes = typeof capacity === 'number' ? this.#allocate(capacity) : capacity;
    this.#view = this.#sourceView = viewOf(this.bytes);
  }

  /** A view that is valid until the next write. */
  get written(): Buffer {
    return this.bytes.subarray(0, this.length);
  }

  /** A view of `bytes` that is valid until the next `reserve`. */
  get view(): DataView {
    return this.#view;
  }

  /** Truncates to `length` bytes, and releases the cached source. */
  reset(length: number): void {
    this.length = length;
    this.#source = undefined;
    this.#sourceView = this.#view;
  }

  /** Ensures capacity for `count` more bytes. The write methods do not check capacity themselves. */
  reserve(count: number): void {
    if (this.length + count > this.bytes.length) this.#grow(count);
  }

  #grow(count: number): void {
    const larger = this.#allocate(Math.max(2 * this.bytes.length, this.length + count));
    this.bytes.copy(larger, 0, 0, this.length);
    this.bytes = larger;
    this.#view = viewOf(larger);
  }

  /** Writes a one-byte tag and a varint: the head of a length-delimited field, or the whole of a numeric one. */
  head(tag: number, value: number): void {
    const { bytes, length } = this;
    bytes[length] = tag;
    if (value < 0x80) {
      bytes[length + 1] = value;
      this.length = length + 2;
    } else if (value < 0x4000) {
      bytes[length + 1] = value | 0x80;
      bytes[length + 2] = value >> 7;
      this.length = length + 3;
    } else this.length = writeVarint(bytes, length + 1, value);
  }

  /** Writes a varint field of 64 bits, given as two words. */
  words(tag: number, low: number, high: number): void {
    const { bytes } = this;
    let at = this.length;
    // V8 would compute with floats on unsigned words.
    let lower = low | 0;
    let upper = high | 0;
    bytes[at++] = tag;
    // Today's timestamps take nine bytes, of which this writes four at a time.
    for (; upper !== 0; at += 4, lower = (lower >>> 28) | (upper << 4), upper >>>= 28) {
      const spread = (lower & 0x7f) | ((lower << 1) & 0x7f00) | ((lower << 2) & 0x7f0000) | ((lower << 3) & 0x7f000000);
      this.#view.setInt32(at, spread | 0x80808080, true);
    }
    for (; lower >>> 7 !== 0; lower >>>= 7) bytes[at++] = lower | 0x80;
    bytes[at++] = lower;
    this.length = at;
  }

  copy(source: Uint8Array, start: number, end: number): void {
    const count = end - start;
    if (source === this.#source && count <= wordCopyBytesMax) this.#copyWords(this.#sourceView, start, end);
    else if (count <= byteCopyBytesMax) {
      const { bytes } = this;
      for (let from = start, at = this.length; from < end;) bytes[at++] = source[from++] as number;
      this.length += count;
    } else if (count === source.length) this.#copyAll(source);
    else if (count > wordCopyBytesMax) this.#copyAll(source.subarray(start, end));
    else {
      this.#source = source;
      this.#sourceView = viewOf(source);
      this.#copyWords(this.#sourceView, start, end);
    }
  }

  /** Copies what was written to `other`. */
  append(other: ByteBuffer): void {
    if (other.length > wordCopyBytesMax) this.#copyAll(other.written);
    else this.#copyWords(other.#view, 0, other.length);
  }

  /** @param byteLength the size of `text` in UTF-8 */
  text(text: string, byteLength: number): void {
    const { bytes, length } = this;
    if (byteLength !== text.length) bytes.write(text, length, byteLength);
    else if (byteLength > loopWriteBytesMax) bytes.write(text, length, byteLength, 'latin1');
    else for (let index = 0; index < byteLength; index += 1) bytes[length + index] = text.charCodeAt(index);
    this.length += byteLength;
  }

  /** V8 copies into shared memory byte by byte, unless both sides are aligned alike; `fill` is Node's, and fifteen times as fast. */
  #copyAll(source: Uint8Array): void {
    const at = this.length;
    this.length += source.length;
    if (this.#isShared && source.length > sharedSetBytesMax) this.bytes.fill(source, at, this.length);
    else this.bytes.set(source, at);
  }

  #copyWords(source: DataView, start: number, end: number): void {
    const target = this.#view;
    let from = start;
    let to = this.length;
    for (; from + 8 <= end; from += 8, to += 8) {
      target.setInt32(to, source.getInt32(from, true), true);
      target.setInt32(to + 4, source.getInt32(from + 4, true), true);
    }
    for (; from < end; from += 1, to += 1) target.setUint8(to, source.getUint8(from));
    this.length = to;
  }

  #allocate(size: number): Buffer {
    return this.#isShared ? Buffer.from(new SharedArrayBuffer(size)) : Buffer.allocUnsafeSlow(size);
  }
}

/**
 * Returns an allocator whose buffers have exactly the requested size and share memory, so each overwrites the previous
 * one.
 */
export function scratchAllocator(): (bytes: number) => Buffer {
  let scratch = Buffer.alloc(0);
  return (bytes) => {
    if (scratch.length < bytes) scratch = Buffer.allocUnsafeSlow(Math.ceil(1.25 * bytes));
    return scratch.subarray(0, bytes);
  };
}

/** Returns a view without copying. */
export const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

export function viewOf({ buffer, byteOffset, length }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, length);
}

/** Returns the size of a length-delimited field with a tag of one byte. */
export function fieldBytes(contentBytes: number): number {
  return 1 + varintBytes(contentBytes) + contentBytes;
}

/** Works like `Buffer.byteLength`, but avoids the native call for short ASCII text. */
export function utf8Bytes(text: string): number {
  // A non-string is also passed to Node, which throws a TypeError.
  if (typeof text !== 'string' || text.length > loopTextBytesMax) return Buffer.byteLength(text);
  for (let index = 0; index < text.length; index += 1)
    if (text.charCodeAt(index) >= 0x80) return Buffer.byteLength(text);
  return text.length;
}
