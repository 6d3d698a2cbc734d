/**
 * Reads the output of `journalctl --output=export`. An empty line ends an entry, and a field has one of two forms:
 *
 * ```
 * NAME=text LF
 * NAME LF, the length in 8 bytes (little-endian), any bytes, LF
 * ```
 */

export interface JournalField {
  readonly name: string;
  readonly value: Buffer;
  /** The number of bytes cut from the end of the value. */
  readonly cutBytes: number;
}

/** A name can occur more than once. */
export type JournalEntry = readonly JournalField[];

export function fieldTextOf(entry: JournalEntry, name: string): string | undefined {
  return entry.find((field) => field.name === name)?.value.toString();
}

const lineFeed = 0x0a;
const equalsSign = 0x3d;
const lengthBytes = 8;
/** Both limits are far above what journald accepts. */
const nameBytesMax = 256;
const fieldsMax = 16_384;
/** A field keeps this much however large its entry is, so that filters and labels still work. */
const keptBytesMin = 512;
const noBytes: Buffer = Buffer.alloc(0);

interface OpenField {
  readonly name: string;
  readonly chunks: Buffer[];
  freeBytes: number;
  cutBytes: number;
  /** Undefined for text, which ends at a line feed. */
  remainingBytes: number | undefined;
}

export class ExportReader {
  readonly #keptBytesMax: number;
  #fields: JournalField[] = [];
  #keptBytes = 0;
  #open: OpenField | undefined;
  /** An incomplete name or length from the previous chunk. */
  #rest = noBytes;

  /** @param keptBytesMax limits an entry's message, and its other fields together: a core dump can be a field */
  constructor(keptBytesMax: number) {
    this.#keptBytesMax = keptBytesMax;
  }

  /** @returns the entries that the chunk completes, which share its memory */
  push(chunk: Buffer): JournalEntry[] {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    const entries: JournalEntry[] = [];
    this.#rest = noBytes;
    for (let at = 0; at < bytes.length;) {
      if (this.#open) at = this.#readValue(this.#open, bytes, at);
      else if (bytes[at] !== lineFeed) at = this.#readName(bytes, at);
      else {
        if (this.#fields.length > 0) entries.push(this.#fields);
        this.#fields = [];
        this.#keptBytes = 0;
        at += 1;
      }
    }
    return entries;
  }

  #readName(bytes: Buffer, start: number): number {
    let end = start;
    while (end < bytes.length && bytes[end] !== equalsSign && bytes[end] !== lineFeed) end += 1;
    if (end - start > nameBytesMax || this.#fields.length === fieldsMax) throw malformed();
    const isText = bytes[end] === equalsSign;
    const valueStart = end + 1 + (isText ? 0 : lengthBytes);
    if (valueStart > bytes.length) {
      this.#rest = bytes.subarray(start);
      return bytes.length;
    }
    const name = bytes.toString('latin1', start, end);
    const remainingBytes = isText ? undefined : Number(bytes.readBigUInt64LE(end + 1));
    if (!Number.isSafeInteger(remainingBytes ?? 0)) throw malformed();
    // journalctl abandons an entry that turns out to be damaged, and begins the next without an empty line.
    if (name === '__CURSOR') [this.#fields, this.#keptBytes] = [[], 0];
    const isMessage = name === 'MESSAGE' && !this.#fields.some((field) => field.name === name);
    const freeBytes = Math.max(keptBytesMin, this.#keptBytesMax - (isMessage ? 0 : this.#keptBytes));
    this.#open = { name, chunks: [], freeBytes, cutBytes: 0, remainingBytes };
    return valueStart;
  }

  #readValue(open: OpenField, bytes: Buffer, start: number): number {
    const valueEnd = open.remainingBytes === undefined ? bytes.indexOf(lineFeed, start) : start + open.remainingBytes;
    const end = valueEnd < 0 ? bytes.length : Math.min(valueEnd, bytes.length);
    const keptBytes = Math.min(end - start, open.freeBytes);
    if (keptBytes > 0) open.chunks.push(bytes.subarray(start, start + keptBytes));
    open.freeBytes -= keptBytes;
    open.cutBytes += end - start - keptBytes;
    this.#keptBytes += keptBytes;
    if (open.remainingBytes !== undefined) open.remainingBytes -= end - start;
    if (end === bytes.length) return end;
    if (bytes[end] !== lineFeed) throw malformed();
    const { name, chunks, cutBytes } = open;
    const value = chunks.length > 1 || cutBytes > 0 ? Buffer.concat(chunks) : (chunks[0] ?? noBytes);
    this.#fields.push({ name, value, cutBytes });
    this.#open = undefined;
    return end + 1;
  }
}

const malformed = (): Error =>
  new Error("the output of journalctl is not in the journal's export format; check the files with journalctl --verify");
