/** The labels and attributes of a block's rows as JSON. The text is made once for rows that have the same codes. */
import { ByteBuffer, utf8Bytes } from '../../../lib/base/byte-buffer.js';
import type { Labels } from '../common/records.js';
import { groupRowsMax } from '../segment/directory.js';
import type { GroupReader, Run } from '../segment/group-reader.js';
import { RowView } from '../segment/row-view.js';
import { firstCode, unknownCode, type ColumnValues } from '../segment/values.js';
import { beginningOf, endAfter, type Attributes, type WantedColumns } from './row-columns.js';

type Names = WantedColumns['attributeNames'];

/** The codes of this many columns fit into one number. */
const joinedColumnsMax = Math.floor(53 / Math.log2(firstCode + groupRowsMax));

/** @param rows ascending, and all in the runs */
export function rowAttributesOf(group: GroupReader, runs: readonly Run[], rows: Uint16Array, names: Names): Attributes {
  const texts = new ByteBuffer(1024);
  const bounds = [0];
  const beginnings: number[] = [];
  const add = (text: string, beginning: number): number => {
    const bytes = utf8Bytes(text);
    texts.reserve(bytes);
    texts.text(text, bytes);
    bounds.push(texts.length);
    return beginnings.push(beginning) - 1;
  };
  const ends = new Uint32Array(rows.length);
  let at = 0;
  for (const run of runs) {
    const fields = new RunAttributes(group, run, names);
    const beginning = beginningOf(run.labels, names);
    const number = add(beginning, 0);
    const known = new Map<number, number>();
    for (let lastKey = NaN, end = 0; at < rows.length && (rows[at] as number) < run.to; at += 1) {
      const row = rows[at] as number;
      const key = fields.keyAt(row);
      if (key !== lastKey) {
        end = known.get(key) ?? add(endAfter(beginning, run.labels, fields.at(row), names), number);
        known.set((lastKey = key), end);
      }
      ends[at] = end;
    }
  }
  return { texts: texts.written, bounds: Uint32Array.from(bounds), ends, beginnings: Uint32Array.from(beginnings) };
}

/** A few named attributes come from their columns, and anything else from the rows' shapes, which have all. */
class RunAttributes {
  readonly #group: GroupReader;
  readonly #view = new RowView();
  readonly #constants = new Map<string, string>();
  readonly #columns: { readonly name: string; readonly values: ColumnValues }[] = [];
  readonly #needsShapes: boolean;

  constructor(group: GroupReader, { labels }: Run, names: Names) {
    this.#group = group;
    this.#view.labels = labels;
    let isUnknown = names === undefined;
    for (const name of names ?? []) {
      const values = labels.has(name) ? '' : group.column('attributes', name);
      if (values === undefined) isUnknown = true;
      else if (typeof values === 'object') this.#columns.push({ name, values });
      else if (values !== '') this.#constants.set(name, values);
    }
    this.#needsShapes = isUnknown || this.#columns.length > joinedColumnsMax;
  }

  /** Rows with the same key have the same attributes. A negative key is derived from the shape. */
  keyAt(row: number): number {
    if (this.#needsShapes) return this.#keyOfShape(row);
    let key = 0;
    for (const { values } of this.#columns) {
      const code = values.codes[row] as number;
      if (code === unknownCode) return this.#keyOfShape(row);
      key = key * values.size + code;
    }
    return key;
  }

  at(row: number): Labels {
    if (this.keyAt(row) < 0) {
      const { codes, bytes, bounds } = this.#group.shapes;
      const code = codes[row] as number;
      this.#view.setShape(bytes, bounds[code] as number, bounds[code + 1] as number);
      return this.#view.attributes();
    }
    const attributes = new Map(this.#constants);
    for (const { name, values } of this.#columns) {
      const code = values.codes[row] as number;
      if (code >= firstCode) attributes.set(name, values.text(code));
    }
    return attributes;
  }

  #keyOfShape(row: number): number {
    return -1 - (this.#group.shapes.codes[row] as number);
  }
}
