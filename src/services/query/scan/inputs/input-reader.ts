/** The base of the readers that compute one input of a statement for the rows of blocks. */
import { passed, unsure, type BlockRows } from '../../columns/block-rows.js';
import { textOfField } from '../../common/searched-text.js';
import { blockTraits } from '../../filter/traits.js';
import type { LineBytes } from '../../pipeline/needle.js';
import type { MutableLine } from '../../pipeline/parser.js';
import { Dictionary } from '../../segment/dictionary.js';
import { groupRowsMax } from '../../segment/directory.js';
import type { Run } from '../../segment/group-reader.js';
import { codeCounts, countCodes, firstRows } from '../../segment/scanner/scanner.js';
import { noCode, unknownCode, type Column, type ColumnValues } from '../../segment/values.js';
import { nullId, type InputValues } from '../row-columns.js';

/** The reader cannot be sure of DuckDB's value. */
export const unknownId = -1;
const unsetId = -2;

/** Each row of the group has a code, and each code an id. */
export interface CodedIds {
  readonly codes: Uint16Array;
  readonly ids: Int32Array;
}

/** A number is the id of all rows of the run. */
export type RunIds = number | CodedIds;

export const idAt = (ids: RunIds, row: number): number =>
  typeof ids === 'number' ? ids : (ids.ids[ids.codes[row] as number] as number);

const rowNumbers = Uint16Array.from({ length: groupRowsMax }, (_, row) => row);
const shown: MutableLine = { bytes: Buffer.alloc(0), start: 0, end: 0 };

export const mayHave = (rows: BlockRows, trait: keyof typeof blockTraits): boolean =>
  (rows.block.traits & blockTraits[trait]) !== 0;

export abstract class InputReader {
  readonly #dictionary = new Dictionary();
  readonly #idsByText = new Map<string, number>();
  #ids: Int32Array | undefined;
  #column: ColumnValues | undefined;
  /** The ids of the codes of `#column`. */
  #idsByCode = new Int32Array(0);

  /**
   * Returns the ids of the passed rows, for each of the block's runs. A row whose value is unknown becomes `unsure`. No
   * text is read before `rows.readLines` has been called.
   */
  abstract read(rows: BlockRows): RunIds[];

  valuesOf(ids: Uint32Array): InputValues {
    const { content, bounds, size } = this.#dictionary;
    return { ids, texts: new Uint8Array(content.written), bounds: bounds.slice(0, size + 1) };
  }

  /** An empty text stands for NULL, as in a column. */
  idOfText(text: string): number {
    if (text === '') return nullId;
    let id = this.#idsByText.get(text);
    if (id === undefined) this.#idsByText.set(text, (id = this.idOfEntry(textOfField(text))));
    return id;
  }

  protected idOfBytes({ bytes, start, end }: LineBytes): number {
    return this.#dictionary.add(bytes, start, end) + 1;
  }

  /** Returns the id of a value that a column has. */
  protected idOfEntry(entry: LineBytes): number {
    return this.idOfBytes(entry);
  }

  protected sameId(rows: BlockRows, run: Run, id: number): RunIds {
    if (id === unknownId) rows.change(run, passed, unsure);
    return id;
  }

  protected idsByRow({ states }: BlockRows, { from, to }: Run, idOfRow: (row: number) => number): RunIds {
    const ids = (this.#ids ??= new Int32Array(groupRowsMax));
    for (let row = from; row < to; row += 1)
      if (states[row] === passed && (ids[row] = idOfRow(row)) === unknownId) states[row] = unsure;
    return { codes: rowNumbers, ids };
  }

  /**
   * @param absentId the id of a row that has no value in the column
   * @param otherwise gives the ids that the column does not know
   */
  protected idsOfColumn(
    rows: BlockRows,
    run: Run,
    column: Column,
    { absentId = nullId, otherwise }: { absentId?: number; otherwise?: ((row: number) => number) | undefined } = {},
  ): RunIds {
    if (typeof column !== 'object') {
      const id = column === undefined ? unknownId : column === '' ? absentId : this.idOfText(column);
      return id === unknownId && otherwise ? this.idsByRow(rows, run, otherwise) : this.sameId(rows, run, id);
    }
    if (column !== this.#column) this.#idsByCode = new Int32Array(column.size).fill(unsetId);
    this.#column = column;
    const known = this.#idsByCode;
    known[noCode] = absentId;
    known[unknownCode] = unknownId;
    const { codes } = column;
    const distinct = countCodes(run.from, run.to, passed, codes);
    let isKnown = true;
    for (let at = 0; at < distinct; at += 1) {
      const code = codes[firstRows[at] as number] as number;
      codeCounts[code] = 0;
      if (known[code] === unsetId)
        known[code] = this.idOfEntry(column.show?.(code, shown) ?? textOfField(column.text(code)));
      isKnown &&= known[code] !== unknownId;
    }
    const coded = { codes, ids: known };
    if (isKnown) return distinct === 1 ? idAt(coded, firstRows[0] as number) : coded;
    return this.idsByRow(rows, run, (row) => {
      const id = idAt(coded, row);
      return id === unknownId && otherwise ? otherwise(row) : id;
    });
  }
}
