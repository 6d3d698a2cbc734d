/**
 * Makes the columns that a segment does not store from the bytes of one block. They have values only for the rows that
 * are not rejected.
 */
import { textOfField } from '../common/searched-text.js';
import { LiteralFinder, rangeFinder } from '../filter/literal-finder.js';
import { detectedLevelLabel } from '../pipeline/detected-level.js';
import type { LineBytes } from '../pipeline/needle.js';
import type { BytesParser, MutableLine, StageParser } from '../pipeline/parser.js';
import { errorLabel, extractedSuffix, isErrorLabel } from '../pipeline/stage.js';
import { Dictionary } from '../segment/dictionary.js';
import type { FieldKind } from '../segment/field-list.js';
import type { GroupReader, Run } from '../segment/group-reader.js';
import { ByteValues, firstCode, noCode, unknownCode, type Column, type StoredColumn } from '../segment/values.js';
import { findInJson, findInLogfmt, findInShape } from './field-finders.js';

interface Rows {
  readonly group: GroupReader;
  readonly text: Buffer;
  readonly textStart: number;
  lineAt(row: number): LineBytes;
  /** Visits the rows that are not rejected. */
  eachRow(visit: (row: number, run: Run) => void): void;
}

interface WantedField {
  readonly name: string;
  readonly values: MadeValues;
}

const range: MutableLine = { bytes: Buffer.alloc(0), start: 0, end: 0 };

/** The names that earlier blocks were asked for. The next block gets them all in one pass of the parser. */
const askedNames = new WeakMap<StageParser, Set<string>>();
const askedNamesMax = 32;
/** Each column may be a copy of the block's text, and a query can extract thousands. Records give the further ones. */
const parsedColumnsMax = 64;
/** When this many lines in a row have what a parser requires, the search for it saves nothing, and ends for the block. */
const prefilteredRowsMax = 64;

export class LineColumns {
  readonly #rows: Rows;
  readonly #made = new Map<FieldKind | StageParser, Map<string, Column>>();
  #parsedColumnsLeft = parsedColumnsMax;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  /** Returns the stored column with its unknown values filled in. */
  completed(kind: FieldKind, name: string, stored: StoredColumn): Column {
    if (typeof stored === 'string' || stored?.hasUnknown === false || kind === 'compoundKeys') return stored;
    const made = this.#madeBy(kind);
    if (!made.has(name)) made.set(name, this.#complete(kind, name, stored));
    return made.get(name);
  }

  parsed(parser: StageParser, name: string): Column {
    if (isErrorLabel(name) ? !parser.canFail : parser.names?.includes(name) === false) return '';
    const made = this.#madeBy(parser);
    if (made.has(name) || this.#parsedColumnsLeft === 0) return made.get(name);
    const asked = askedNames.get(parser) ?? new Set(parser.canFail ? [errorLabel] : []);
    askedNames.set(parser, asked);
    if (asked.size < askedNamesMax) asked.add(name);
    const names = [...new Set([name, ...asked])].filter((each) => !made.has(each)).slice(0, this.#parsedColumnsLeft);
    this.#parsedColumnsLeft -= names.length;
    this.#parse(parser, names).forEach((values, at) => made.set(names[at] as string, values));
    return made.get(name);
  }

  #madeBy(maker: FieldKind | StageParser): Map<string, Column> {
    let made = this.#made.get(maker);
    if (made === undefined) this.#made.set(maker, (made = new Map<string, Column>()));
    return made;
  }

  #complete(kind: Exclude<FieldKind, 'compoundKeys'>, name: string, stored: ByteValues | undefined): Column {
    const rows = this.#rows;
    const { group } = rows;
    const isAttribute = kind === 'attributes';
    if (isErrorLabel(name) || (isAttribute && (name === detectedLevelLabel || name.endsWith(extractedSuffix))))
      return stored;
    let unknownRows = 0;
    rows.eachRow((row) => void (unknownRows += Number((stored?.codes[row] ?? unknownCode) === unknownCode)));
    if (unknownRows === 0) return stored;

    const errors = isAttribute ? '' : group.column(kind, errorLabel);
    const find = isAttribute ? findInShape : kind === 'json' ? findInJson : findInLogfmt;
    const shapes = isAttribute ? group.shapes : undefined;
    const values = new MadeValues(group.rowCount);
    rows.eachRow((row, run) => {
      const code = stored?.codes[row] ?? unknownCode;
      if (code !== unknownCode) {
        if (stored !== undefined && code !== noCode) values.set(row, stored.show(code, range));
        return;
      }
      // Only a line that the segment's writer has parsed without an error is known to be valid.
      if (typeof errors === 'object' ? errors.codes[row] !== noCode : errors !== '') return values.setUnknown(row);
      if (isAttribute && run.labels.has(name)) return;
      const value = find(shapes?.show(shapes.codes[row] as number, range) ?? rows.lineAt(row), name);
      if (value !== undefined) values.set(row, value);
    });
    return values.finish();
  }

  #parse(parser: StageParser & Partial<BytesParser>, names: readonly string[]): ByteValues[] {
    const rows = this.#rows;
    const columns = names.map(() => new MadeValues(rows.group.rowCount));
    const errors = columns[names.indexOf(errorLabel)];
    const fields = columns.map((values, at) => ({ values, name: names[at] as string }));
    const wanted = fields.filter(({ name }) => !isErrorLabel(name));
    let mayHaveFields = parser.required && rangeFinder(new LiteralFinder(parser.required), rows.text);
    let foundInARow = 0;
    const { textStart } = rows;
    const { bounds } = rows.group;
    const line: MutableLine = { bytes: rows.text, start: 0, end: 0 };
    rows.eachRow((row) => {
      line.start = ((bounds[row] as number) - textStart) | 0;
      line.end = ((bounds[row + 1] as number) - textStart) | 0;
      if (mayHaveFields?.(line.start, line.end) === false) return void (foundInARow = 0);
      if (++foundInARow === prefilteredRowsMax) mayHaveFields = undefined;
      const failure = parser.read(line);
      if (failure !== undefined) errors?.setText(row, failure.error);
      for (let at = 0; at < wanted.length; at += 1) setField(wanted[at] as WantedField, row, parser);
    });
    return columns.map((values) => values.finish());
  }
}

/** Takes the field from the line that the parser has read last. */
function setField({ name, values }: WantedField, row: number, parser: StageParser): void {
  for (let index = 0, count = parser.count(); index < count; index += 1) {
    if (!(parser.hasName?.(index, name) ?? parser.name(index) === name)) continue;
    if (parser.showValue === undefined) values.setText(row, parser.value(index));
    else {
      parser.showValue(index, range);
      values.set(row, range);
    }
  }
}

/** A longer value is left to its record, so that a column does not copy a very long line. */
const valueBytesMax = 4096;

/** Makes a column in memory, for the rows that a search still needs. */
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
