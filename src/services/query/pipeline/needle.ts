/** Finds a literal in a range of bytes. */
import { hasAt } from '../../../lib/parsers/common/fields.js';
import type { Literal } from '../common/records.js';
import { isProbeBuffer, Probe, probeBytesMax } from '../filter/byte-probe.js';

/** The range `bytes[start, end)`. */
export interface LineBytes {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

export function lineOf(text: string): LineBytes {
  const bytes = Buffer.from(text);
  return { bytes, start: 0, end: bytes.length };
}

/** Whether the range is exactly these bytes. */
export function hasBytes({ bytes, start, end }: LineBytes, other: Buffer): boolean {
  return end - start === other.length && hasAt(bytes, start, end, other);
}

/** Returns a plain view, which is cheaper than `Buffer.subarray`. */
export function bytesOfLine({ bytes, start, end }: LineBytes): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start);
}

/**
 * Longer ranges use the native search: making a view then costs little in comparison, and that search has the better
 * worst case.
 */
const shortRangeBytes = 1024;
const unchanged = Uint8Array.from({ length: 256 }, (_, byte) => byte);
const lowerCase = unchanged.map((byte) => (byte >= 0x41 && byte <= 0x5a ? byte | 0x20 : byte));

/**
 * Searches with Horspool's algorithm. `Buffer.indexOf` takes no end, so it would search the rest of the batch for every
 * line without a match. A case-insensitive search finds only the ASCII forms of letters.
 */
export class Needle {
  readonly length: number;
  readonly #bytes: Uint8Array;
  readonly #fold: Uint8Array;
  /** For each byte value, the distance that the window may move when it ends in that byte. */
  readonly #shifts = new Uint8Array(256);
  /** This takes over for the text of a block or a batch, which lies in its memory already. */
  readonly #probe: Probe | undefined;

  constructor({ bytes, ignoresCase }: Literal) {
    this.length = bytes.length;
    this.#bytes = bytes;
    if (bytes.length > 0 && bytes.length <= probeBytesMax) this.#probe = new Probe({ bytes, ignoresCase });
    this.#fold = ignoresCase ? lowerCase : unchanged;
    this.#shifts.fill(Math.min(bytes.length, 255));
    for (let at = Math.max(0, bytes.length - 255); at < bytes.length - 1; at += 1) {
      const byte = bytes[at] as number;
      this.#shifts[byte] = bytes.length - 1 - at;
      if (ignoresCase && byte >= 0x61 && byte <= 0x7a) this.#shifts[byte - 0x20] = bytes.length - 1 - at;
    }
  }

  /** Returns the index of the first occurrence in `bytes[start, end)`, or -1. */
  find(bytes: Buffer, start: number, end: number): number {
    if (this.#probe !== undefined && isProbeBuffer(bytes)) return this.#probe.find(bytes, start, end);
    return this.#findByShifts(bytes, start, end);
  }

  #findByShifts(bytes: Buffer, start: number, end: number): number {
    const needle = this.#bytes;
    const fold = this.#fold;
    const last = needle.length - 1;
    if (last < 0) return start;
    if (end - start > shortRangeBytes && fold === unchanged) {
      const found = bytes.subarray(start, end).indexOf(needle);
      return found < 0 ? found : start + found;
    }
    const shifts = this.#shifts;
    const lastByte = needle[last];
    for (let at = start + last; at < end;) {
      const byte = bytes[at] as number;
      if (fold[byte] === lastByte && this.isAt(bytes, at - last, end)) return at - last;
      at += shifts[byte] as number;
    }
    return -1;
  }

  isAt(bytes: Buffer, start: number, end: number): boolean {
    const needle = this.#bytes;
    const fold = this.#fold;
    if (start + needle.length > end) return false;
    for (let at = 0; at < needle.length; at += 1) if (fold[bytes[start + at] as number] !== needle[at]) return false;
    return true;
  }
}

export function literalOf(text: string): Literal {
  return { bytes: Buffer.from(text), ignoresCase: false };
}
