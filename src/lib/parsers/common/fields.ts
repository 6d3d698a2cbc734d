/** The output of line parsers: named byte ranges, in storage that is reused for the next line. */
import type { LogClock } from './log-clock.js';

/** A key is created once per name, so that parsing a line allocates no strings. */
export interface FieldKey {
  readonly text: string;
  /** The size of `text` in UTF-8. */
  readonly bytes: number;
  /** The name as a query spells it, such as `container_id` for `container.id`. */
  readonly queryName: string;
}

export function fieldKey(name: string): FieldKey {
  const encoded = Buffer.from(name);
  const text = encoded.toString();
  return { text, bytes: encoded.length, queryName: text.replaceAll(/\W/gu, '_') };
}

/**
 * Adds the fields of `bytes[start, end)`. Returns the line's problem, if any, in which case the added fields still
 * count.
 */
export type FieldParser = (
  bytes: Buffer,
  start: number,
  end: number,
  fields: ParsedFields,
  clock?: LogClock,
) => string | undefined;

/** A pattern, a format or a layout that cannot be used. The message says why, and what to write instead. */
export class FormatError extends Error {
  override readonly name = 'FormatError';
}

export const notUtf8 = "the line is not valid UTF-8; set the source's encoding";

const scratchBytesMin = 4096;
const loopTextMax = 48;

export class ParsedFields {
  count = 0;
  readonly keys: FieldKey[] = [];
  readonly buffers: Buffer[] = [];
  readonly starts: number[] = [];
  readonly ends: number[] = [];
  /** The start of the free space in the buffer that `reserve` returns. */
  used = 0;
  #scratch: Buffer = Buffer.allocUnsafeSlow(scratchBytesMin);

  clear(): void {
    this.count = 0;
    this.used = 0;
  }

  /** The bytes are not copied. */
  add(key: FieldKey, bytes: Buffer, start: number, end: number): void {
    const index = this.count++;
    this.keys[index] = key;
    this.buffers[index] = bytes;
    this.starts[index] = start;
    this.ends[index] = end;
  }

  addText(key: FieldKey, text: string): void {
    const scratch = this.reserve(3 * text.length);
    let length = 0;
    // For short ASCII text a loop is quicker than a call into the runtime.
    if (text.length <= loopTextMax)
      for (let code: number; length < text.length && (code = text.charCodeAt(length)) < 0x80; length += 1)
        scratch[this.used + length] = code;
    this.addWritten(key, this.used + (length === text.length ? length : scratch.write(text, this.used)));
  }

  /** Returns a buffer with this many free bytes from `used` on, for a value that differs from its text in the line. */
  reserve(bytes: number): Buffer {
    if (this.used + bytes > this.#scratch.length) {
      // Earlier fields keep the old buffer.
      this.#scratch = Buffer.allocUnsafeSlow(this.used + Math.max(bytes, this.used, scratchBytesMin));
    }
    return this.#scratch;
  }

  /** Adds a field whose value was written to the buffer from `reserve`, up to `end`. */
  addWritten(key: FieldKey, end: number): void {
    this.add(key, this.#scratch, this.used, end);
    this.used = end;
  }

  /** Returns the last index of the key, or -1 if it is absent. */
  indexOf(name: string): number {
    let index = this.count - 1;
    while (index >= 0 && (this.keys[index] as FieldKey).text !== name) index -= 1;
    return index;
  }

  text(index: number): string {
    return (this.buffers[index] as Buffer).toString('utf8', this.starts[index], this.ends[index]);
  }
}

const knownKeysMax = 2048;
const knownKeyBytesMax = 200;

/** Caches the keys of the field names that occur in lines. */
export class KnownKeys {
  readonly #byHash = new Map<number, { readonly name: Buffer; readonly key: FieldKey }>();

  of(bytes: Buffer, start: number, end: number): FieldKey {
    if (end - start > knownKeyBytesMax) return fieldKey(bytes.toString('utf8', start, end));
    let hash = 0;
    for (let at = start; at < end; at += 1) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193);
    // The shift makes a small integer, which a Map accepts without allocating.
    hash >>= 2;
    const known = this.#byHash.get(hash);
    if (known?.name.length === end - start && hasAt(bytes, start, end, known.name)) return known.key;
    if (this.#byHash.size === knownKeysMax) this.#byHash.clear();
    const name = Buffer.alloc(end - start, bytes.subarray(start, end));
    const key = fieldKey(name.toString());
    this.#byHash.set(hash, { name, key });
    return key;
  }
}

/** Whether `[at, end)` of `bytes` begins with `text`. */
export function hasAt(bytes: Buffer, at: number, end: number, text: Buffer): boolean {
  if (end - at < text.length) return false;
  for (let index = 0; index < text.length; index += 1) if (bytes[at + index] !== text[index]) return false;
  return true;
}

/** Works like `indexOf`, but does not search beyond `end`. */
export function indexOfByte(bytes: Buffer, byte: number, start: number, end: number): number {
  for (let at = start; at < end; at += 1) if (bytes[at] === byte) return at;
  return -1;
}

/** Returns the offset after the spaces and tabs at `start`. */
export function skipBlanks(bytes: Buffer, start: number, end: number): number {
  let at = start;
  while (at < end && (bytes[at] === 0x20 || bytes[at] === 0x09)) at += 1;
  return at;
}

export function skipDigits(bytes: Buffer, start: number, end: number): number {
  let at = start;
  while (at < end && (bytes[at] as number) >= 0x30 && (bytes[at] as number) <= 0x39) at += 1;
  return at;
}
