/** Gives the rows of a page of columns to DuckDB. */
import { freeBytes } from '../../../lib/platform/free-bytes.js';
import { recordsIn } from '../../query/for-any-thread.js';
import { textOf, type Attributes, type InputValues, type Lines, type RowColumns } from '../../query/for-tasks.js';
import type { ColumnsPage } from '../common/messages.js';
import {
  appendTimes,
  attributes,
  hasCapacityAfter,
  inputAt,
  lines,
  reducedFlags,
  setSeq,
  times,
  weights,
  type PageRows,
} from './chunk.js';

const timeWords = new Int32Array(times.buffer);
const appendTimeWords = new Int32Array(appendTimes.buffer);

/** Puts the rows back into the order of their seqs. A segment has them by source. */
export class ColumnRows implements PageRows {
  readonly #fromSeq: number;
  readonly #blocks: readonly BlockReader[];
  /**
   * Both arrays are indexed by seq, relative to the page's first. They hold the number of the row's block (from 1, or 0
   * if the row was filtered out) and the row's index in that block.
   */
  readonly #numbers: Uint32Array;
  readonly #places: Uint16Array;
  #next = 0;
  #given = 0;

  constructor(page: ColumnsPage) {
    this.#fromSeq = page.fromSeq;
    this.#blocks = page.rows.map((columns) => new BlockReader(columns));
    const numbers = (this.#numbers = new Uint32Array(recordsIn(page)));
    const places = (this.#places = new Uint16Array(recordsIn(page)));
    page.rows.forEach(({ seqs }, index) => {
      for (let at = 0; at < seqs.length; at += 1) {
        numbers[seqs[at] as number] = index + 1;
        places[seqs[at] as number] = at;
      }
    });
  }

  fill(): number {
    const numbers = this.#numbers;
    let row = 0;
    let next = this.#next;
    for (let inputBytes = 0; next < numbers.length && hasCapacityAfter(row, inputBytes); next += 1) {
      const number = numbers[next] as number;
      if (number === 0) continue;
      setSeq(row, this.#fromSeq + next);
      inputBytes = (this.#blocks[number - 1] as BlockReader).set(row++, this.#places[next] as number, this.#given);
    }
    this.#next = next;
    this.#given += row;
    return row;
  }
}

/** Gives the rows as they come, for a statement that aggregates them and does not read their seqs. */
export class UnorderedRows implements PageRows {
  readonly #blocks: BlockReader[];
  #next = 0;

  constructor(page: ColumnsPage) {
    this.#blocks = page.rows.map((columns) => new BlockReader(columns));
  }

  /** A chunk has the rows of one block, because under `try` a line that fails slows its whole chunk down. */
  fill(): number {
    for (; this.#blocks.at(-1)?.rowCount === this.#next; this.#next = 0) this.#blocks.pop();
    const block = this.#blocks.at(-1);
    if (block === undefined) return 0;
    const given = this.#next;
    let row = 0;
    for (let inputBytes = 0; given + row < block.rowCount && hasCapacityAfter(row, inputBytes); row += 1)
      inputBytes = block.set(row, given + row, given);
    this.#next += row;
    return row;
  }
}

class BlockReader {
  readonly rowCount: number;
  readonly #columns: RowColumns;
  /** The block's text is decompressed for the first line, and freed after the last. */
  #text: Buffer | undefined;
  #linesLeft: number;
  /** For each distinct end of an attributes text, the row of the page for which it was last written, or -1. */
  readonly #written: Int32Array;

  constructor(columns: RowColumns) {
    this.#columns = columns;
    this.rowCount = (columns.weights ?? columns.seqs).length;
    this.#linesLeft = this.rowCount;
    this.#written = new Int32Array(columns.attributes?.beginnings.length ?? 0).fill(-1);
  }

  /** Returns the size of the chunk's inputs so far. @param given how many rows of the page were in earlier chunks */
  set(row: number, at: number, given: number): number {
    const columns = this.#columns;
    if (columns.times !== undefined) copyWords(columns.times, at, timeWords, row);
    if (columns.appendTimes !== undefined) copyWords(columns.appendTimes, at, appendTimeWords, row);
    if (columns.lines !== undefined) this.#setLine(columns.lines, row, at);
    if (columns.attributes !== undefined) this.#setAttributes(columns.attributes, row, at, given);
    if (columns.weights !== undefined) weights[row] = columns.weights[at] as number;
    const { inputs } = columns;
    if (inputs === undefined) return 0;
    reducedFlags[row] = 1;
    let inputBytes = 0;
    for (let index = 0; index < inputs.length; index += 1)
      inputBytes += inputAt(index).set(row, inputs[index] as InputValues, at);
    return inputBytes;
  }

  #setLine(column: Lines, row: number, at: number): void {
    const text = (this.#text ??= textOf(column));
    lines.set(row, text, column.bounds[2 * at] as number, column.bounds[2 * at + 1] as number);
    if (--this.#linesLeft === 0 && text.buffer !== column.stored.buffer) freeBytes(text);
  }

  #setAttributes({ texts, bounds, ends, beginnings }: Attributes, row: number, at: number, given: number): void {
    const end = ends[at] as number;
    const earlier = (this.#written[end] as number) - given;
    if (earlier >= 0) return attributes.text.repeat(row, earlier);
    this.#written[end] = given + row;
    const beginning = beginnings[end] as number;
    attributes.text.set(row, texts, bounds[beginning] as number, bounds[beginning + 1] as number);
    attributes.text.extend(row, texts, bounds[end] as number, bounds[end + 1] as number);
  }
}

function copyWords(source: Int32Array, at: number, target: Int32Array, row: number): void {
  target[2 * row] = source[2 * at] as number;
  target[2 * row + 1] = source[2 * at + 1] as number;
}
