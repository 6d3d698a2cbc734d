/** Makes a column in memory, for the rows that a search still needs. */
import { textOfField } from '../common/searched-text.js';
import type { LineBytes } from '../pipeline/needle.js';
import { Dictionary } from '../segment/dictionary.js';
import { ByteValues, firstCode, noCode, unknownCode } from '../segment/values.js';

/** A longer value is left to its record, so that a column does not copy a very long line. */
const valueBytesMax = 4096;

export class MadeValues {
  readonly #codes: Uint16Array;
  readonly #dictionary = new Dictionary();
  #hasUnknown = false;

  /** @param rowCount of the group */
  constructor(rowCount: number) {
    this.#codes = new Uint16Array(rowCount);
  }

  /** A row's first non-empty value wins, as in a query. */
  set(row: number, { bytes, start, end }: LineBytes): void {
    if (start === end || this.#codes[row] !== noCode) return;
    if (end - start > valueBytesMax) this.setUnknown(row);
    else this.#codes[row] = firstCode + this.#dictionary.add(bytes, start, end);
  }

  setText(row: number, text: string): void {
    if (text !== '') this.set(row, textOfField(text));
  }

  setUnknown(row: number): void {
    this.#codes[row] = unknownCode;
    this.#hasUnknown = true;
  }

  finish(): ByteValues {
    const { size, content } = this.#dictionary;
    const bounds = new Uint32Array(firstCode + size + 1);
    bounds.set(this.#dictionary.bounds.subarray(0, size + 1), firstCode);
    return new ByteValues(this.#codes, content.written, bounds, this.#hasUnknown);
  }
}
