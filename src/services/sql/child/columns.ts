/** Collects the values of a column, and hands them to DuckDB in a few calls. A call for each value would take most of a scan's time. */
import { isUtf8 } from 'node:buffer';
import duckdb from '@duckdb/node-bindings';
import type { Labels } from '../../query/common/records.js';
import { beginningOf, endAfter, nullId, type InputValues, type WantedColumns } from '../../query/for-tasks.js';

export const chunkRows = duckdb.vector_size();

/**
 * `duckdb_string_t` of DuckDB's C API: the length in 32 bits; then up to 12 bytes of text, padded with zeros, or its first 4 bytes
 * and a pointer to it.
 */
const stringBytes = 16;
const inlinedBytesMax = 12;
/** Up to this length, a loop copies faster than a call does. */
const loopBytesMax = 40;
const newline = 0x0a;

export function putNumbers(
  vector: duckdb.Vector,
  values: BigInt64Array<ArrayBuffer> | Int32Array<ArrayBuffer> | Uint8Array<ArrayBuffer>,
  rows: number,
): void {
  duckdb.copy_data_to_vector(vector, 0, values.buffer, 0, rows * values.BYTES_PER_ELEMENT);
}

/** All text of a chunk becomes one string that the vector owns, and each row points into it. */
export class TextColumn {
  /** The size of the chunk's text so far, in bytes. */
  size = 0;
  #text = Buffer.allocUnsafeSlow(512 * 1024);
  readonly #starts = new Uint32Array(chunkRows);
  readonly #lengths = new Uint32Array(chunkRows);
  readonly #strings = new DataView(new ArrayBuffer(chunkRows * stringBytes));

  set(row: number, bytes: Uint8Array, start: number, end: number): void {
    const length = end - start;
    this.#reserve(length);
    const text = this.#text;
    if (length > loopBytesMax) text.set(new Uint8Array(bytes.buffer, bytes.byteOffset + start, length), this.size);
    else for (let from = start, to = this.size; from < end;) text[to++] = bytes[from++] as number;
    this.#close(row, length);
  }

  /** Makes the values of all rows empty. */
  clear(): void {
    this.size = 0;
    this.#lengths.fill(0);
  }

  /** Adds to the value that was set last. */
  extend(row: number, bytes: Uint8Array, start: number, end: number): void {
    const first = this.#starts[row] ?? 0;
    const length = this.#lengths[row] ?? 0;
    this.size = first + length;
    this.set(row, bytes, start, end);
    this.#starts[row] = first;
    this.#lengths[row] = length + end - start;
  }

  setText(row: number, text: string): void {
    this.#reserve(3 * text.length);
    this.#close(row, this.#text.write(text, this.size));
  }

  repeat(row: number, earlierRow: number): void {
    this.#starts[row] = this.#starts[earlierRow] ?? 0;
    this.#lengths[row] = this.#lengths[earlierRow] ?? 0;
  }

  /** Bytes that are not UTF-8 become U+FFFD. */
  put(vector: duckdb.Vector, rows: number): void {
    if (!isUtf8(this.#text.subarray(0, this.size))) this.#repair(rows);
    const text = this.#text;
    // The padding keeps DuckDB from inlining the string.
    const size = this.size + inlinedBytesMax + 1;
    text.fill(0, this.size, size);
    duckdb.vector_assign_string_element_len(vector, 0, text.subarray(0, size));
    const whole = duckdb.vector_get_data(vector, stringBytes);
    const pointer = new DataView(whole.buffer, whole.byteOffset);
    if (pointer.getUint32(0, true) !== size) throw new Error('DuckDB did not take the text of a chunk');
    const low = pointer.getUint32(8, true);
    const high = pointer.getUint32(12, true);

    const strings = this.#strings;
    const words = new DataView(text.buffer, text.byteOffset);
    new Uint8Array(strings.buffer).fill(0);
    for (let row = 0, at = 0; row < rows && this.size > 0; row++, at += stringBytes) {
      const start = this.#starts[row] ?? 0;
      const length = this.#lengths[row] ?? 0;
      strings.setUint32(at, length, true);
      for (let index = 0, kept = length > inlinedBytesMax ? 4 : length; index < kept; index += 4) {
        const mask = kept - index >= 4 ? -1 : (1 << (8 * (kept - index))) - 1;
        strings.setInt32(at + 4 + index, words.getInt32(start + index, true) & mask, true);
      }
      if (length <= inlinedBytesMax) continue;
      strings.setUint32(at + 8, (low + start) >>> 0, true);
      strings.setUint32(at + 12, low + start > 0xffff_ffff ? high + 1 : high, true);
    }
    duckdb.copy_data_to_vector(vector, 0, strings.buffer, 0, rows * stringBytes);
  }

  #reserve(length: number): void {
    const needed = this.size + length + 2 * stringBytes;
    if (needed <= this.#text.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.ceil(1.5 * needed));
    this.#text.copy(larger, 0, 0, this.size);
    this.#text = larger;
  }

  /** The separator keeps the broken ends of two values from passing for one character. */
  #close(row: number, length: number): void {
    this.#starts[row] = this.size;
    this.#lengths[row] = length;
    this.#text[this.size + length] = newline;
    this.size += length + 1;
  }

  #repair(rows: number): void {
    const values = Array.from(this.#starts.subarray(0, rows), (start, row) =>
      this.#text.toString('utf8', start, start + (this.#lengths[row] ?? 0)),
    );
    this.size = 0;
    values.forEach((value, row) => this.setText(row, value));
  }
}

/** The values of an input. A row that is not set is NULL. */
export class InputColumn {
  readonly #text = new TextColumn();
  readonly #validity = new Uint8Array(chunkRows / 8);

  clear(): void {
    this.#text.clear();
    this.#validity.fill(0);
  }

  /** Returns the size of the chunk's text so far. @param at the row's index in the values */
  set(row: number, { texts, bounds, ids }: InputValues, at: number): number {
    const id = ids[at] as number;
    if (id !== nullId) {
      this.#validity[row >> 3] = (this.#validity[row >> 3] as number) | (1 << (row & 7));
      this.#text.set(row, texts, bounds[id - 1] as number, bounds[id] as number);
    }
    return this.#text.size;
  }

  put(vector: duckdb.Vector, rows: number): void {
    this.#text.put(vector, rows);
    duckdb.vector_ensure_validity_writable(vector);
    duckdb.copy_data_to_vector_validity(vector, 0, this.#validity.buffer, 0, this.#validity.length);
  }
}

/** Labels and attributes as one JSON object. Records share these maps, so most rows repeat the text of an earlier one. */
export class AttributesColumn {
  readonly text = new TextColumn();
  readonly #rows = new Map<Labels, Map<Labels, number>>();

  set(row: number, labels: Labels, attributes: Labels, names: WantedColumns['attributeNames']): void {
    let rows = this.#rows.get(labels);
    if (rows === undefined) this.#rows.set(labels, (rows = new Map<Labels, number>()));
    const earlier = rows.get(attributes);
    if (earlier !== undefined) return this.text.repeat(row, earlier);
    rows.set(attributes, row);
    const beginning = beginningOf(labels, names);
    this.text.setText(row, beginning + endAfter(beginning, labels, attributes, names));
  }

  put(vector: duckdb.Vector, rows: number): void {
    this.text.put(vector, rows);
    this.#rows.clear();
  }
}
