/** Makes the columns of a group's attributes, level, and JSON and logfmt fields, with the parsers that queries use. */
import type { RecordView } from '../../common/records.js';
import { textOfField } from '../../common/searched-text.js';
import type { BlockKeys } from '../../filter/block-keys.js';
import { blockTraits } from '../../filter/traits.js';
import type { ValueKeys } from '../../filter/value-keys.js';
import { detectedLevelLabel, detectLevel } from '../../pipeline/detected-level.js';
import { invalidJson, jsonParser, notAnObject, partlyRead } from '../../pipeline/json.js';
import { logfmtPairsParser } from '../../pipeline/logfmt.js';
import type { LineBytes } from '../../pipeline/needle.js';
import type { BytesParser, MutableLine } from '../../pipeline/parser.js';
import { errorLabel, isErrorLabel } from '../../pipeline/stage.js';
import { ColumnBuilder, type ColumnStore } from './column-builder.js';
import { Dictionary, RecentViews } from '../dictionary.js';
import { FieldKey, isCompound } from './field-key.js';
import { otherFields, type FieldList, type ListedColumn } from '../field-list.js';
import { KeySpellings } from './key-spellings.js';
import { OutlineWriter } from '../outline.js';
import type { Part, PartWriter } from '../part.js';

/** These limits apply per kind and group, and bound the memory and time that thousands of distinct keys take. */
const columnsMax = 256;
const keysMax = 4 * columnsMax;
const nameLengthMax = 256;
/**
 * Keys may total this multiple of the line's length. Nested keys repeat their parent's key, so a short line can yield a
 * megabyte of them.
 */
const keyBytesFactor = 8;

const json = jsonParser({ text: '' });
const logfmt = logfmtPairsParser(false);
const notAnObjectError = Buffer.from(notAnObject.error);
const field: MutableLine = { bytes: Buffer.alloc(0), start: 0, end: 0 };

export class FieldColumns {
  readonly #attributes: Columns;
  readonly #json: Columns;
  readonly #logfmt: Columns;
  readonly #level: ColumnBuilder;
  readonly #jsonError: ColumnBuilder;
  readonly #logfmtError: ColumnBuilder;
  /** The offset of the next `=` in the block's text, or the text's length if there is none. */
  #equalsAt = -1;
  #text: Buffer | undefined;
  /** The outline is given up at the first line that is not JSON. */
  #outline: OutlineWriter | undefined;

  constructor(rowCount: number, isVersion2: boolean) {
    this.#attributes = new Columns(rowCount, isVersion2);
    this.#json = new Columns(rowCount, isVersion2, isVersion2 ? new KeySpellings() : undefined);
    this.#logfmt = new Columns(rowCount, isVersion2);
    this.#outline = isVersion2 ? new OutlineWriter() : undefined;
    this.#level = this.#attributes.reserve(detectedLevelLabel);
    this.#jsonError = this.#json.reserve(errorLabel);
    this.#logfmtError = this.#logfmt.reserve(errorLabel);
  }

  /**
   * The values of a block's rows follow each other in one Buffer.
   *
   * @param keys those of the row's block, which get the values of its fields
   */
  add(row: number, record: RecordView, keys: BlockKeys): void {
    const attributes = record.attributes();
    if (attributes.size > 0) for (const [name, value] of attributes) this.#attributes.setText(row, name, value);
    const level = textOfField(detectLevel(record));
    this.#level.set(row, level.bytes, level.start, level.end);

    const failure = json.read(record);
    if (failure !== undefined) keys.traits |= blockTraits.invalidJson;
    const isParsed = failure === undefined && !hasLongKeys(json, record);
    if (isParsed) {
      this.#outline?.beginLine(record);
      this.#json.setParsed(row, json, keys.values, this.#outline);
      this.#outline?.endLine(record);
    } else if (failure === notAnObject) this.#jsonError.set(row, notAnObjectError, 0, notAnObjectError.length);
    else {
      this.#jsonError.setUnknown(row);
      // A query sees the fields before a mistake too.
      if (failure === partlyRead && !hasLongKeys(json, record)) this.#json.addKeys(json, keys.values);
      else if (failure !== invalidJson) keys.traits |= blockTraits.unkeyedValues;
    }
    if (!isParsed || this.#outline?.isTooLarge === true) this.#outline = undefined;

    // The pairs of a block that looks compressed or encrypted would be noise.
    if (keys.isRandom) return this.#logfmtError.setUnknown(row);
    if (!this.#hasEquals(record)) return;
    logfmt.read(record);
    this.#logfmt.setParsed(row, logfmt, keys.values);
  }

  /** @param storeOutline writes a part to its final place */
  finish(store: ColumnStore, storeOutline: (write: (out: PartWriter) => void) => Part): FieldList {
    const outline = this.#outline;
    return {
      attributes: this.#attributes.finish(store),
      json: this.#json.finish(store),
      logfmt: this.#logfmt.finish(store),
      compoundKeys: this.#json.compoundKeys,
      outline: outline && storeOutline((out) => outline.write(out, this.#json.byName)),
    };
  }

  /** Any line can be read as logfmt, but most have no pair, and one search for `=` serves many of them. */
  #hasEquals({ bytes, start, end }: LineBytes): boolean {
    if (bytes !== this.#text || this.#equalsAt < start) {
      const at = bytes.indexOf(0x3d, start);
      this.#equalsAt = at < 0 ? bytes.length : at;
      this.#text = bytes;
    }
    return this.#equalsAt < end;
  }
}

function hasLongKeys(parser: BytesParser, { start, end }: LineBytes): boolean {
  // A shorter line cannot yield many key bytes.
  if (end - start < 512) return false;
  let left = keyBytesFactor * (end - start);
  for (let index = 0, count = parser.count(); index < count && left >= 0; index += 1) {
    parser.showKey(index, field);
    left -= field.end - field.start;
  }
  return left < 0;
}

/** The columns of one kind. */
class Columns {
  /** The comment on `fieldKinds` explains these keys. */
  readonly compoundKeys = new Map<string, ListedColumn>([[otherFields, '']]);
  readonly #rowCount: number;
  readonly #isVersion2: boolean;
  readonly #byName = new Map<string, ColumnBuilder>();
  readonly #others: ColumnBuilder;
  readonly #keys = new Dictionary();
  readonly #byKey: FieldKey[] = [];
  readonly #views = new RecentViews();
  #lastKey: FieldKey | undefined;
  /** The spellings are given up once a key has gone unrecorded. */
  #spellings: KeySpellings | undefined;

  constructor(rowCount: number, isVersion2: boolean, spellings?: KeySpellings) {
    this.#rowCount = rowCount;
    this.#spellings = spellings;
    this.#isVersion2 = isVersion2;
    this.#others = this.reserve(otherFields);
  }

  get byName(): ReadonlyMap<string, ColumnBuilder> {
    return this.#byName;
  }

  reserve(name: string): ColumnBuilder {
    const column = new ColumnBuilder(this.#rowCount, this.#isVersion2);
    this.#byName.set(name, column);
    return column;
  }

  setText(row: number, name: string, value: string): void {
    const { bytes, start, end } = textOfField(value);
    const column = this.#columnOf(name);
    if (column === this.#others) column.setUnknown(row);
    else column?.set(row, bytes, start, end);
  }

  setParsed(row: number, parser: BytesParser, values: ValueKeys | undefined, outline?: OutlineWriter): void {
    for (let index = 0, count = parser.count(); index < count; index += 1) {
      parser.showKey(index, field);
      const key = this.#keyOf(field);
      const depth = parser.depth?.(index) ?? 0;
      if (key.depth !== depth) this.#noteKey(key, field, depth);
      parser.showValue(index, field);
      const { column } = key;
      let entry = -1;
      if (column === this.#others) column.setUnknown(row);
      else if (column !== undefined && field.start < field.end && !column.has(row)) {
        entry = column.set(row, field.bytes, field.start, field.end, this.#views.of(field.bytes));
        outline?.addValue((key.outlined ??= outline.notesOf(column)), field, entry);
      }
      if (values !== undefined) key.addValue(values, field, entry);
      if (!isCompound(field)) continue;
      this.#noteCompound(key.name);
      this.#spellings?.exclude(key.name);
    }
  }

  /** Gives the fields to the filter of values, and to no column. */
  addKeys(parser: BytesParser, values: ValueKeys | undefined): void {
    if (values === undefined) return;
    for (let index = 0, count = parser.count(); index < count; index += 1) {
      parser.showKey(index, field);
      const key = this.#keyOf(field);
      parser.showValue(index, field);
      key.addValue(values, field, -1);
    }
  }

  /** Optional columns come last, the smallest first, so that the spare bytes serve the most fields. */
  finish(store: ColumnStore): Map<string, ListedColumn> {
    this.#spellings?.addTo(this.compoundKeys);
    const columns = [...this.#byName];
    if (this.#isVersion2) columns.sort(([, a], [, b]) => a.optionalBytes() - b.optionalBytes());
    return new Map(columns.map(([name, column]) => [name, column.finish(store)]));
  }

  #noteKey(key: FieldKey, { bytes, start, end }: LineBytes, depth: number): void {
    if (key.depth < 0) key.column = this.#columnOfNewKey(key.name, bytes, start, end);
    key.depth = depth;
    this.#spellings?.add(bytes.toString('utf8', start, end), depth);
  }

  #keyOf(key: LineBytes): FieldKey {
    const last = this.#lastKey;
    const expected = last?.next;
    if (
      expected !== undefined &&
      this.#keys.is(expected.number, key.bytes, key.start, key.end, this.#views.of(key.bytes))
    )
      return (this.#lastKey = expected);
    return this.#lookUp(key, last);
  }

  #lookUp(key: LineBytes, last: FieldKey | undefined): FieldKey {
    const { bytes, start, end } = key;
    const number =
      end - start > nameLengthMax ? -1 : this.#keys.add(bytes, start, end, undefined, this.#keys.size < keysMax);
    if (number < 0) {
      this.#spellings = undefined;
      return new FieldKey(number, key);
    }
    const found = (this.#byKey[number] ??= new FieldKey(number, key));
    if (last !== undefined) last.next = found;
    return (this.#lastKey = found);
  }

  #columnOfNewKey(name: string, bytes: Buffer, start: number, end: number): ColumnBuilder | undefined {
    if (this.compoundKeys.get(otherFields) !== undefined) {
      const key = bytes.toString('utf8', start, end);
      if (key !== name) this.#noteCompound(name);
      if (key.indexOf('.') > 0) this.#noteCompound(key.slice(0, key.indexOf('.')));
    }
    return this.#columnOf(name);
  }

  #noteCompound(name: string): void {
    const hasCapacity = this.compoundKeys.size < columnsMax && name.length <= nameLengthMax;
    this.compoundKeys.set(hasCapacity ? name : otherFields, undefined);
  }

  /** A query sees a field with the name of an error label only with a suffix, so it counts among the other fields. */
  #columnOf(name: string): ColumnBuilder | undefined {
    if (isErrorLabel(name)) return this.#isVersion2 ? this.#others : undefined;
    const hasCapacity = this.#byName.size < columnsMax && name.length <= nameLengthMax;
    return this.#byName.get(name) ?? (hasCapacity ? this.reserve(name) : this.#others);
  }
}
