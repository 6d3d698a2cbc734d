/** Gathers the values of one field in the rows of a group. */
import { compressZstd } from '../../../../lib/zstd/sync.js';
import { Dictionary } from '../dictionary.js';
import type { ListedColumn } from '../field-list.js';
import type { Part, PartWriter } from '../part.js';
import { firstCode, noCode, unknownCode, writeValues } from '../values.js';

/** Nobody groups by a longer value, and a filter on it gains little over parsing the line. */
const valueBytesMax = 256;
const dictionaryBytesMax = 2 ** 19;
/** Numbers, durations, sizes and IPv4 addresses are short, and are worth a column however many there are. */
const figureBytesMax = 15;
/** Fractions with all the digits of a double are worth a column too. */
const fractionBytesMax = 24;
/**
 * A column of texts that are nearly all distinct is a second copy of them, so it is optional: the group keeps it only
 * if it has bytes to spare.
 */
const distinctTexts = { early: { count: 1024, share: 0.9 }, atEnd: { count: 64, share: 0.5 } };
/** An optional column is given up if its entries compress to more than this each, as random ids do. */
const optionalEntryBytesMax = 12;
/** The size of compressed entries is estimated from this many bytes of them. */
const sampleBytes = 2 ** 13;

export interface ColumnStore {
  /** Writes a part of the file, unless it would take more than `bytesMax`. */
  store(write: (out: PartWriter) => void, bytesMax: number): Part | undefined;
  /** The bytes that optional columns may still take. */
  spareBytes: number;
}

export class ColumnBuilder {
  readonly #codes: Uint16Array;
  /** The dictionary is undefined once it is abandoned. The column then only records which rows have the field. */
  #dictionary: Dictionary | undefined = new Dictionary();
  #values = 0;
  /** The number of dictionary entries that are not numeric. */
  #texts = 0;
  readonly #allowsOptional: boolean;
  /** The compressed size of an entry, which is estimated once the column is found to be optional. */
  #entryBytes: number | undefined;
  #lastEntry = -1;
  #repeats = false;

  constructor(rowCount: number, allowsOptional: boolean) {
    this.#allowsOptional = allowsOptional;
    this.#codes = new Uint16Array(rowCount);
  }

  has(row: number): boolean {
    return this.#codes[row] !== noCode;
  }

  /**
   * Rows must be set in order. A row's first non-empty value wins, as in a query. Returns the number of the value's
   * entry, or -1 if it got none.
   *
   * @param view as in `Dictionary.add`
   */
  set(row: number, bytes: Uint8Array, start: number, end: number, view?: DataView): number {
    if (start === end || this.#codes[row] !== noCode) return -1;
    const dictionary = this.#dictionary;
    if (dictionary === undefined || end - start > valueBytesMax) {
      this.setUnknown(row);
      return -1;
    }
    const { size } = dictionary;
    // A value that has just repeated mostly does so again, and a comparison costs less than a hash.
    const last = this.#lastEntry;
    const entry =
      this.#repeats && dictionary.is(last, bytes, start, end, view) ? last : dictionary.add(bytes, start, end, view);
    this.#repeats = entry === last;
    this.#lastEntry = entry;
    this.#codes[row] = firstCode + entry;
    this.#values += 1;
    if (dictionary.size > size) this.#noteEntry(dictionary, bytes, start, end);
    return entry;
  }

  #noteEntry(dictionary: Dictionary, bytes: Uint8Array, start: number, end: number): void {
    if (!isFigure(bytes, start, end)) this.#texts += 1;
    if (dictionary.content.length > dictionaryBytesMax) return this.#giveUp();
    if (this.#entryBytes === undefined && this.#isDistinct(distinctTexts.early)) this.#judge(dictionary);
  }

  /** Returns about the bytes that the column takes if it is optional, and otherwise 0. All rows must have been set. */
  optionalBytes(): number {
    if (this.#dictionary === undefined || !this.#isDistinct(distinctTexts.atEnd)) return 0;
    if (this.#entryBytes === undefined) this.#judge(this.#dictionary);
    return (this.#entryBytes as number) * ((this.#dictionary as Dictionary | undefined)?.size ?? 0);
  }

  setUnknown(row: number): void {
    this.#codes[row] = unknownCode;
  }

  finish(target: ColumnStore): ListedColumn {
    const optionalBytes = this.optionalBytes();
    if (optionalBytes > 0) {
      const entries = this.#dictionary as Dictionary;
      const write = (out: PartWriter): void => writeValues(out, entries, this.#codes);
      const part = target.spareBytes > optionalBytes / 2 ? target.store(write, target.spareBytes) : undefined;
      target.spareBytes -= part?.length ?? 0;
      if (part !== undefined) return part;
      this.#giveUp();
    }
    const codes = this.#codes;
    const dictionary = this.#dictionary ?? new Dictionary();
    const first = codes[0];
    let same = 1;
    while (same < codes.length && codes[same] === first) same += 1;
    if (same < codes.length) return target.store((out) => writeValues(out, dictionary, codes), Infinity);
    return first === unknownCode ? undefined : dictionary.content.written.toString();
  }

  #isDistinct({ count, share }: (typeof distinctTexts)['early']): boolean {
    return this.#texts > count && this.#texts > share * this.#values;
  }

  /** Times get no column either, because queries take them from the records' own. */
  #judge({ content, size }: Dictionary): void {
    const sample = content.written.subarray(0, sampleBytes);
    const isWanted = this.#allowsOptional && !/^\d{4}-\d\d-\d\d[T ]\d/.test(sample.toString('latin1', 0, 12));
    this.#entryBytes = isWanted ? (compressZstd(sample).length / sample.length) * (content.length / size) : 0;
    if (!isWanted || this.#entryBytes > optionalEntryBytesMax) this.#giveUp();
  }

  #giveUp(): void {
    this.#dictionary = undefined;
    const codes = this.#codes;
    for (let row = 0; row < codes.length; row += 1) if (codes[row] !== noCode) codes[row] = unknownCode;
  }
}

function isFigure(bytes: Uint8Array, start: number, end: number): boolean {
  const isDigit = (at: number): boolean => (bytes[at] as number) >= 0x30 && (bytes[at] as number) <= 0x39;
  if (end - start > fractionBytesMax || !(isDigit(start) || bytes[start] === 0x2d)) return false;
  if (end - start <= figureBytesMax) return true;
  let at = start + 1;
  while (at < end && isDigit(at)) at += 1;
  return at < end && bytes[at] === 0x2e;
}
