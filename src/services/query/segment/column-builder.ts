/** Gathers the values of one field in the rows of a group. */
import { Dictionary } from './dictionary.js';
import type { ListedColumn } from './field-list.js';
import type { Part, PartWriter } from './part.js';
import { firstCode, noCode, unknownCode, writeValues } from './values.js';

/** Nobody groups by a longer value, and a filter on it gains little over parsing the line. */
const valueBytesMax = 256;
const dictionaryBytesMax = 2 ** 19;
/** Numbers, durations, sizes and IPv4 addresses are short, and are worth a column however many there are. */
const figureBytesMax = 15;
/** Fractions with all the digits of a double are worth a column too. */
const fractionBytesMax = 24;
/**
 * Ids and messages get no column, because it would be a second copy of them. Such values are recognized by being nearly
 * all distinct.
 */
const distinctTexts = { early: { count: 1024, share: 0.9 }, atEnd: { count: 64, share: 0.5 } };

export class ColumnBuilder {
  readonly #codes: Uint16Array;
  /** The dictionary is undefined once it is abandoned. The column then only records which rows have the field. */
  #dictionary: Dictionary | undefined = new Dictionary();
  #values = 0;
  /** The number of dictionary entries that are not numeric. */
  #texts = 0;

  constructor(rowCount: number) {
    this.#codes = new Uint16Array(rowCount);
  }

  /** Rows must be set in order. A row's first non-empty value wins, as in a query. */
  set(row: number, bytes: Uint8Array, start: number, end: number): void {
    if (start === end || this.#codes[row] !== noCode) return;
    const dictionary = this.#dictionary;
    if (dictionary === undefined || end - start > valueBytesMax) return this.setUnknown(row);
    const { size } = dictionary;
    this.#codes[row] = firstCode + dictionary.add(bytes, start, end);
    this.#values += 1;
    if (dictionary.size === size) return;
    if (!isFigure(bytes, start, end)) this.#texts += 1;
    if (this.#isDistinct(distinctTexts.early) || dictionary.content.length > dictionaryBytesMax) this.#giveUp();
  }

  setUnknown(row: number): void {
    this.#codes[row] = unknownCode;
  }

  /** @param store writes a part of the file */
  finish(store: (write: (out: PartWriter) => void) => Part): ListedColumn {
    if (this.#isDistinct(distinctTexts.atEnd)) this.#giveUp();
    const codes = this.#codes;
    const dictionary = this.#dictionary ?? new Dictionary();
    const first = codes[0];
    let same = 1;
    while (same < codes.length && codes[same] === first) same += 1;
    if (same < codes.length) return store((out) => writeValues(out, dictionary, codes));
    return first === unknownCode ? undefined : dictionary.content.written.toString();
  }

  #isDistinct({ count, share }: (typeof distinctTexts)['early']): boolean {
    return this.#texts > count && this.#texts > share * this.#values;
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
