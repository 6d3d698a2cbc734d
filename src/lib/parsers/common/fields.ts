/** What the parsers of lines give: named ranges of bytes, in storage that the next line uses again. */

/** Made once for each name, so that a line costs no strings. */
export interface FieldKey {
  readonly text: string;
  /** Of `text` in UTF-8. */
  readonly bytes: number;
  /** As a query spells it: `container.id` is `container_id`. */
  readonly queryName: string;
}

export function fieldKey(name: string): FieldKey {
  const encoded = Buffer.from(name);
  const text = encoded.toString();
  return { text, bytes: encoded.length, queryName: text.replaceAll(/\W/gu, '_') };
}

/** What a parser needs for a time that lacks its year or its zone. */
export interface TimeDefaults {
  /** The modification time of the line's file. */
  readonly writtenMs: number | undefined;
  readonly zone: ((wallMs: number) => number) | undefined;
}

/** Adds the fields of `[start, end)` of `bytes`. Answers what is wrong with the line; the fields that it added count all the same. */
export type FieldParser = (
  bytes: Buffer,
  start: number,
  end: number,
  fields: Fields,
  defaults?: TimeDefaults,
) => string | undefined;

/** A pattern, a format or a layout that cannot be used. The message says why, and what to write instead. */
export class FormatError extends Error {
  override readonly name = 'FormatError';
}

export const notUtf8 = "the line is not valid UTF-8; set the source's encoding";

const scratchBytesMin = 4096;
const loopTextMax = 48;

export class Fields {
  count = 0;
  readonly keys: FieldKey[] = [];
  readonly buffers: Buffer[] = [];
  readonly starts: number[] = [];
  readonly ends: number[] = [];
  /** Where the free part of the buffer from `room` begins. */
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
    const scratch = this.room(3 * text.length);
    let length = 0;
    // For short ASCII text a loop is quicker than a call into the runtime.
    if (text.length <= loopTextMax)
      for (let code: number; length < text.length && (code = text.charCodeAt(length)) < 0x80; length += 1)
        scratch[this.used + length] = code;
    this.addWritten(key, this.used + (length === text.length ? length : scratch.write(text, this.used)));
  }

  /** A buffer with so many free bytes from `used` on, for a value that differs from its text in the line. */
  room(bytes: number): Buffer {
    if (this.used + bytes > this.#scratch.length) {
      // Earlier fields keep the old buffer.
      this.#scratch = Buffer.allocUnsafeSlow(this.used + Math.max(bytes, this.used, scratchBytesMin));
    }
    return this.#scratch;
  }

  /** Adds what was written to `room`, up to `end`. */
  addWritten(key: FieldKey, end: number): void {
    this.add(key, this.#scratch, this.used, end);
    this.used = end;
  }

  /** Of a repeated key, the last; -1 when there is none. */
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

/** Finds the key of a name that the line itself gives. */
export class KnownKeys {
  readonly #byHash = new Map<number, { readonly name: Buffer; readonly key: FieldKey }>();

  of(bytes: Buffer, start: number, end: number): FieldKey {
    if (end - start > knownKeyBytesMax) return fieldKey(bytes.toString('utf8', start, end));
    let hash = 0;
    for (let at = start; at < end; at += 1) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193);
    // A small integer, which a Map takes without allocating.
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

/** Unlike `indexOf`, it does not look beyond `end`. -1 when there is none. */
export function indexOfByte(bytes: Buffer, byte: number, start: number, end: number): number {
  for (let at = start; at < end; at += 1) if (bytes[at] === byte) return at;
  return -1;
}

/** Behind the spaces and tabs at `start`. */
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
