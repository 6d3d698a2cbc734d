/** Handles bytes without `Buffer`: allocation, joining, UTF-8, and big-endian integers (so that key order is numeric order). */
import { joinWords } from './whole-numbers.js';

const utf8Encoder = new TextEncoder();
const utf8Decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

const slabShareMax = 4096;
const slabBytes = 32 * 1024;
let slab = new ArrayBuffer(slabBytes);
let slabUsed = 0;

/**
 * Allocates zeroed bytes. All but large arrays come from a shared slab, which is ten times faster than a buffer each.
 * An array keeps its slab alive, which wastes nothing for values that are created and dropped together. The shortest
 * arrays use the slab too: V8 would keep them on its heap, and moving them off it at the first use of `buffer` or
 * `subarray` is slowest of all.
 */
export function allocateBytes(length: number): Uint8Array {
  if (length > slabShareMax) return new Uint8Array(length);
  if (slabUsed + length > slabBytes) {
    slab = new ArrayBuffer(slabBytes);
    slabUsed = 0;
  }
  const bytes = new Uint8Array(slab, slabUsed, length);
  slabUsed += length;
  return bytes;
}

const shortText = 128;

/** Encodes short ASCII text, such as most ids and names, twenty times faster than TextEncoder. */
export function encodeUtf8(text: string): Uint8Array {
  const { length } = text;
  if (length > shortText) return utf8Encoder.encode(text);
  const bytes = new Uint8Array(length);
  for (let index = 0; index < length; index++) {
    const unit = text.charCodeAt(index);
    if (unit >= 0x80) return utf8Encoder.encode(text);
    bytes[index] = unit;
  }
  return bytes;
}

/** @throws TypeError on bytes that are not UTF-8 */
export function decodeUtf8(bytes: Uint8Array): string {
  if (bytes.length > shortText) return utf8Decoder.decode(bytes);
  let text = '';
  for (const unit of bytes) {
    if (unit >= 0x80) return utf8Decoder.decode(bytes);
    text += String.fromCharCode(unit);
  }
  return text;
}

export function writeUint32(bytes: Uint8Array, offset: number, value: number): void {
  bytes[offset] = value >>> 24;
  bytes[offset + 1] = value >>> 16;
  bytes[offset + 2] = value >>> 8;
  bytes[offset + 3] = value;
}

export function readUint32(bytes: Uint8Array, offset: number): number {
  return (
    (((bytes[offset] ?? 0) << 24) |
      ((bytes[offset + 1] ?? 0) << 16) |
      ((bytes[offset + 2] ?? 0) << 8) |
      (bytes[offset + 3] ?? 0)) >>>
    0
  );
}

/** @param value a safe non-negative integer */
export function writeUint64(bytes: Uint8Array, offset: number, value: number): void {
  writeUint32(bytes, offset, Math.floor(value / 0x1_0000_0000));
  writeUint32(bytes, offset + 4, value >>> 0);
}

/** The result may exceed 2^53 - 1 if `writeUint64` did not write the bytes, so decoders must check it. */
export function readUint64(bytes: Uint8Array, offset: number): number {
  return joinWords(readUint32(bytes, offset), readUint32(bytes, offset + 4));
}

export function totalBytes(parts: readonly Uint8Array[]): number {
  let total = 0;
  for (const part of parts) total += part.length;
  return total;
}

/** Concatenates the parts. A single part is returned itself, not copied. */
export function joinBytes(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length === 1) return parts[0] as Uint8Array;
  const bytes = new Uint8Array(totalBytes(parts));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

export function areEqualBytes(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && one.every((byte, at) => byte === other[at]);
}
