/**
 * In a table without numbers or times, only its earlier rows can tell a row from a new header. This remembers them.
 * New words alone prove nothing, because every row of a list of names has some.
 */
import { areUsualNames, hashOfName, mayBeNewNames } from './csv-header.js';

/** The words are in every checkpoint of their source, and further ones would match by chance. */
const wordsMax = 128;
/** Learning costs more than parsing, and further rows add little. */
const learnedRowsMax = 256;
const nameLike = /^(?=.{0,64}$)[^\s,;|]*( [^\s,;|]+){0,2}$/;
/** Below such a name, a column lists names itself. */
const listOfNames = /^(key|field|column|setting|option|property|attribute|param)/i;

/** The following constants are the bits of `#flags`. A break is a blank line or a byte order mark. */
const followsBreak = 1;
const rowsFollowBreaks = 2;
const rowsHaveUsualNames = 4;

/** The hash is too short to reveal a cell that a mask hides. */
const keyOf = (column: number, text: string): number => Math.imul(hashOfName(text) + column, 0x9e3779b1) >>> 16;
/** `web-1` counts as the same word as `web-2`. */
const wordKey = (cell: string, column: number): number => keyOf(column << 24, cell.replace(/\d+/g, '0'));
const caseKey = (cell: string, column: number): number =>
  keyOf(column << 24, /^\p{Lu}/u.test(cell) ? 'begins with a capital' : 'begins with no capital');
const firstColumnCases = { lower: caseKey('a', 0), upper: caseKey('A', 0) };

export class CsvWords {
  #keys = new Set<number>();
  #flags = 0;
  #learnedRows = 0;

  get isEmpty(): boolean {
    return this.#keys.size === 0 && this.#flags === 0;
  }

  get isLearning(): boolean {
    return this.#keys.size < wordsMax && this.#learnedRows < learnedRowsMax;
  }

  noteBreak(): void {
    this.#flags |= followsBreak;
  }

  /** Ends the effect of a break. If a row has come after it, later breaks mean nothing. */
  endBreak(isRow: boolean): void {
    if (this.#flags & followsBreak) this.#flags = (this.#flags & ~followsBreak) | (isRow ? rowsFollowBreaks : 0);
  }

  learn(row: readonly string[], names: readonly string[]): void {
    if (!this.isLearning) return;
    this.#learnedRows += 1;
    if (areUsualNames(row) || listOfNames.test(names[0] ?? '')) this.#flags |= rowsHaveUsualNames;
    const keys = row.flatMap((cell, column) => (cell === '' ? [] : [caseKey(cell, column), wordKey(cell, column)]));
    for (const key of keys) if (this.#keys.size < wordsMax) this.#keys.add(key);
  }

  /** Rules out most rows by their first byte. A line of usual names is left to `isPlainRow`. */
  mayBeForeign(firstByte: number): boolean {
    if (this.#isAfterRareBreak()) return true;
    if (firstByte >= 0x61 && firstByte <= 0x7a) return !this.#keys.has(firstColumnCases.lower);
    return firstByte < 0x41 || firstByte > 0x5a || !this.#keys.has(firstColumnCases.upper);
  }

  /** Whether the cells could be names, have no word in common with the rows so far, and stand out in another way too. */
  areForeign(cells: readonly string[]): boolean {
    const has = (toKey: typeof wordKey): boolean => cells.some((cell, column) => this.#keys.has(toKey(cell, column)));
    if (this.#keys.size === 0) return false;
    const standsOut =
      this.#isAfterRareBreak() ||
      (!has(caseKey) && !cells.includes('')) ||
      (!(this.#flags & rowsHaveUsualNames) && areUsualNames(cells));
    return standsOut && !has(wordKey) && cells.every((cell) => nameLike.test(cell)) && mayBeNewNames(cells);
  }

  /** Whether a row shows that the table goes on. The first column does not count, because tables often share their keys. */
  areContinuedBy(row: readonly string[]): boolean {
    const known = row.filter((cell, column) => column > 0 && this.#keys.has(wordKey(cell, column)));
    return known.length > 0 && 2 * known.length >= row.length;
  }

  clear(): void {
    this.#keys.clear();
    this.#flags = this.#learnedRows = 0;
  }

  /** Returns the flags, the count, and two bytes for each word. */
  save(): Buffer {
    return Buffer.from([this.#flags, this.#keys.size, ...[...this.#keys].flatMap((key) => [key >> 8, key & 0xff])]);
  }

  /** Returns the bytes after those that `save` wrote. */
  restore(saved: Buffer): Buffer {
    const [flags = 0, length = 0] = saved;
    this.#flags = flags;
    this.#keys = new Set(Array.from({ length }, (_, index) => saved.readUInt16BE(2 + 2 * index)));
    return saved.subarray(2 + 2 * length);
  }

  #isAfterRareBreak(): boolean {
    return (this.#flags & (followsBreak | rowsFollowBreaks)) === followsBreak;
  }
}
