/** A growing buffer that protobuf fields are written into, without an allocation for each. */
import { varintBytes, writeVarint } from './varint.js';

/** Up to these sizes a loop is quicker than a call into the runtime, with the view that it needs. */
const byteCopyBytesMax = 24;
const wordCopyBytesMax = 400;
const loopTextBytesMax = 48;
/** A tag and a length. */
export const fieldHeadBytesMax = 6;

export class ByteBuffer {
  bytes: Buffer;
  length = 0;
  #view: DataView;
  /** What was copied from last: most copies are out of one body. */
  #source: Uint8Array | undefined;
  #sourceView: DataView;

  constructor(capacity: number) {
    this.bytes = Buffer.allocUnsafeSlow(capacity);
    this.#view = this.#sourceView = viewOf(this.bytes);
  }

  /** A view, good until the next write. */
  get written(): Buffer {
    return this.bytes.subarray(0, this.length);
  }

  /** Makes room for so many more bytes. The other methods rely on it. */
  reserve(count: number): void {
    if (this.length + count <= this.bytes.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(2 * this.bytes.length, this.length + count));
    this.bytes.copy(larger, 0, 0, this.length);
    this.bytes = larger;
    this.#view = viewOf(larger);
  }

  /** A tag of one byte and a varint: the head of a length-delimited field, or the whole of a numeric one. */
  head(tag: number, value: number): void {
    this.bytes[this.length] = tag;
    this.length = writeVarint(this.bytes, this.length + 1, value);
  }

  /** A varint field of 64 bits, given as two words. */
  words(tag: number, low: number, high: number): void {
    const { bytes } = this;
    let at = this.length;
    let [lower, upper] = [low >>> 0, high >>> 0];
    bytes[at++] = tag;
    while (upper !== 0 || lower >= 0x80) {
      bytes[at++] = (lower & 0x7f) | 0x80;
      lower = ((lower >>> 7) | (upper << 25)) >>> 0;
      upper >>>= 7;
    }
    bytes[at++] = lower;
    this.length = at;
  }

  copy(source: Uint8Array, start: number, end: number): void {
    const { bytes } = this;
    let at = this.length;
    let from = start;
    this.length += end - start;
    if (end - start > wordCopyBytesMax) return bytes.set(source.subarray(start, end), at);
    if (end - start > byteCopyBytesMax) {
      if (source !== this.#source) [this.#source, this.#sourceView] = [source, viewOf(source)];
      const [sourceView, view] = [this.#sourceView, this.#view];
      for (; from + 4 <= end; from += 4, at += 4) view.setInt32(at, sourceView.getInt32(from, true), true);
    }
    while (from < end) bytes[at++] = source[from++] as number;
  }

  /** @param byteLength of `text` in UTF-8 */
  text(text: string, byteLength: number): void {
    const { bytes, length } = this;
    if (byteLength > loopTextBytesMax || byteLength !== text.length) bytes.write(text, length);
    else for (let index = 0; index < byteLength; index += 1) bytes[length + index] = text.charCodeAt(index);
    this.length += byteLength;
  }
}

export const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

function viewOf({ buffer, byteOffset, length }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, length);
}

/** Bytes of a length-delimited field with a tag of one byte. */
export function fieldBytes(contentBytes: number): number {
  return 1 + varintBytes(contentBytes) + contentBytes;
}

/** As `Buffer.byteLength`, which costs a call into the runtime that short ASCII text can do without. */
export function utf8Bytes(text: string): number {
  if (text.length > loopTextBytesMax) return Buffer.byteLength(text);
  for (let index = 0; index < text.length; index += 1)
    if (text.charCodeAt(index) >= 0x80) return Buffer.byteLength(text);
  return text.length;
}
