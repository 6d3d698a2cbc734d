/** In a table without numbers or times, only its earlier rows can tell a row from a new header. This remembers them. */
import { areUsualNames, hashOfName, mayBeNewNames } from './csv-header.js';

/** The words are in every checkpoint of their source, and further ones would match by chance. */
const wordsMax = 128;
const nameLike = /^(?=.{0,64}$)[^\s,;|]*( [^\s,;|]+){0,2}$/;

/** The hash is too short to reveal a cell that a mask hides. */
const keyOf = (column: number, text: string): number => Math.imul(hashOfName(text) + column, 0x9e3779b1) >>> 16;
/** `web-1` counts as the same word as `web-2`. */
const wordKey = (cell: string, column: number): number => keyOf(column << 24, cell.replace(/\d+/g, '0'));
const styleKey = (cell: string, column: number): number => keyOf(column << 24, `style of ${styleOf(cell)}`);
/** The rows of a table of settings consist of usual names, as in `type,file`. */
const usualKey = keyOf(0, 'rows of usual names');

function styleOf(cell: string): string {
  const letters = !/^\p{Lu}/u.test(cell) ? 'lower' : /\p{Ll}/u.test(cell) ? 'title' : 'upper';
  return cell.includes(' ') ? `${letters} phrase` : letters;
}

export class CsvWords {
  #keys = new Set<number>();

  get isEmpty(): boolean {
    return this.#keys.size === 0;
  }

  /** @param names the header's cells. A style in which they are written too says nothing of a line. */
  learn(row: readonly string[], names: readonly string[]): void {
    if (this.#keys.size >= wordsMax) return;
    const keys = row.flatMap((cell, column) => {
      if (cell === '') return [];
      const hasOwnStyle = styleOf(cell) !== styleOf(names[column] ?? '');
      return hasOwnStyle ? [wordKey(cell, column), styleKey(cell, column)] : [wordKey(cell, column)];
    });
    if (this.isEmpty && areUsualNames(row)) keys.unshift(usualKey);
    for (const key of keys) if (this.#keys.size < wordsMax) this.#keys.add(key);
  }

  /** Whether the cells could be names, and have nothing in common with the rows so far. */
  areForeign(cells: readonly string[]): boolean {
    const has = (toKey: typeof wordKey): boolean => cells.some((cell, column) => this.#keys.has(toKey(cell, column)));
    if (this.isEmpty || has(wordKey) || !cells.every((cell) => nameLike.test(cell))) return false;
    return mayBeNewNames(cells) && !(areUsualNames(cells) ? this.#keys.has(usualKey) : has(styleKey));
  }

  /** Whether a row shows that the table goes on. The first column does not count, because tables often share their keys. */
  areContinuedBy(row: readonly string[]): boolean {
    const known = row.filter((cell, column) => column > 0 && this.#keys.has(wordKey(cell, column)));
    return known.length > 0 && 2 * known.length >= row.length;
  }

  clear(): void {
    this.#keys.clear();
  }

  /** Returns the count, and two bytes for each word. */
  save(): Buffer {
    return Buffer.from([this.#keys.size, ...[...this.#keys].flatMap((key) => [key >> 8, key & 0xff])]);
  }

  /** Returns the bytes after those that `save` wrote. */
  restore(saved: Buffer): Buffer {
    const length = saved[0] ?? 0;
    this.#keys = new Set(Array.from({ length }, (_, index) => saved.readUInt16BE(1 + 2 * index)));
    return saved.subarray(1 + 2 * length);
  }
}
