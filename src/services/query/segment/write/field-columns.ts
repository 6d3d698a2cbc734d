/** Names the columns of a group's attributes, level, and JSON and logfmt fields, which the kernels fill. */
import { detectedLevelLabel, labelName } from '../../common/records.js';
import { seedOf, seedsBeforeUnderscores } from '../../filter/value-keys.js';
import { errorLabel, isErrorLabel } from '../../pipeline/stage.js';
import {
  fieldKinds,
  oddPrefix,
  otherFields,
  type FieldKind,
  type FieldList,
  type ListedColumn,
} from '../field-list.js';
import type { Part } from '../part.js';
import { ColumnBuilder, type ColumnStore } from './column-builder.js';
import type { SegmentFileWriter } from './file-writer.js';
import type { ColumnHost, Kernels } from './kernels.js';
import { KeySpellings } from './key-spellings.js';

/** These limits apply per kind and group, and bound the memory and time that thousands of distinct keys take. */
const columnsMax = 256;
const nameLengthMax = 256;
const indexedNamesMax = 2 ** 16;

export class FieldColumns {
  readonly #attributes: Columns;
  readonly #json: Columns;
  readonly #logfmt: Columns;

  constructor(kernels: Kernels, rowCount: number, isVersion2: boolean) {
    this.#attributes = new Columns(kernels, 'attributes', rowCount, isVersion2);
    this.#json = new Columns(kernels, 'json', rowCount, isVersion2);
    this.#logfmt = new Columns(kernels, 'logfmt', rowCount, isVersion2);
    kernels.columnHosts = [this.#attributes, this.#json, this.#logfmt];
  }

  /** @param file gets the outline, which needs no staging */
  finish(store: ColumnStore, file: SegmentFileWriter): FieldList {
    const oddNames = [...this.#json.oddNames, ...this.#logfmt.oddNames];
    return {
      attributes: this.#attributes.finish(store),
      json: this.#json.finish(store),
      logfmt: this.#logfmt.finish(store),
      compoundKeys: new Map([
        ...this.#json.compoundKeys,
        ...oddNames.map((name) => [oddPrefix + name, undefined] as const),
      ]),
      outline: this.#json.storeOutline(file),
    };
  }

  /** Lines have fields of these names, in the blocks with a filter of values. `otherFields` stands for any, if there are too many. */
  get namesInLines(): string[] {
    return [...this.#json.indexedNames, ...this.#logfmt.indexedNames];
  }
}

interface FieldKey {
  /** The key as the lines have it, after those of its parents and dots. */
  readonly text: string;
  readonly name: string;
  /** The address of its column, or 0. It is undefined until a line that is valid to its end has the key. */
  column: number | undefined;
}

/** The columns of one kind. */
class Columns implements ColumnHost {
  /** The comment on `fieldKinds` explains these keys. */
  readonly compoundKeys = new Map<string, ListedColumn>([[otherFields, '']]);
  /** The comment on `oddPrefix` explains these names. */
  readonly oddNames = new Set<string>();
  readonly indexedNames = new Set<string>();
  readonly #kernels: Kernels;
  readonly #rowCount: number;
  readonly #isVersion2: boolean;
  readonly #byName = new Map<string, ColumnBuilder>();
  readonly #others: ColumnBuilder;
  readonly #keys: FieldKey[] = [];
  /** The spellings are given up once a key has gone unrecorded. */
  #spellings: KeySpellings | undefined;

  constructor(kernels: Kernels, kind: FieldKind, rowCount: number, isVersion2: boolean) {
    this.#kernels = kernels;
    this.#rowCount = rowCount;
    this.#isVersion2 = isVersion2;
    this.#spellings = kind === 'json' && isVersion2 ? new KeySpellings() : undefined;
    this.#others = this.#add(otherFields);
    const reserved = this.#add(kind === 'attributes' ? detectedLevelLabel : errorLabel);
    kernels.call.beginColumns(fieldKinds.indexOf(kind), this.#others.address, reserved.address);
  }

  columnOfKey(number: number, start: number, end: number, depth: number): number {
    const key = this.#keyOf(number, start, end);
    this.#spellings?.add(key.text, depth);
    return (key.column ??= this.#columnOfNewKey(key)?.address ?? 0);
  }

  seedOfKey(number: number, start: number, end: number): number {
    const { text, name } = this.#keyOf(number, start, end);
    this.indexedNames.add(this.indexedNames.size < indexedNamesMax ? name : otherFields);
    const { indexCompound } = this.#kernels.call;
    // A dot has become `_`, and so may other characters have, which only adds keys. An empty key has the name `_`.
    if (text.includes('.')) for (const parent of seedsBeforeUnderscores(name)) indexCompound(parent);
    if (text.startsWith('.')) indexCompound(seedOf('_'));
    return seedOf(name);
  }

  noteCompound(number: number, start: number, end: number): void {
    const { name } = this.#keyOf(number, start, end);
    this.#listCompound(name);
    this.#spellings?.exclude(name);
  }

  noteOdd(number: number, start: number, end: number): void {
    const { name } = this.#keyOf(number, start, end);
    this.oddNames.add(this.oddNames.size < columnsMax && name.length <= nameLengthMax ? name : otherFields);
  }

  judgeColumn(address: number): void {
    for (const column of this.#byName.values()) if (column.address === address) column.judge();
  }

  /** Optional columns come last, the smallest first, so that the spare bytes serve the most fields. */
  finish(store: ColumnStore): Map<string, ListedColumn> {
    this.#spellings?.addTo(this.compoundKeys);
    const columns = Array.from(this.#byName, ([name, column]) => ({ name, column, bytes: column.optionalBytes() }));
    return new Map(columns.sort((a, b) => a.bytes - b.bytes).map(({ name, column }) => [name, column.finish(store)]));
  }

  storeOutline(file: SegmentFileWriter): Part | undefined {
    const kernels = this.#kernels;
    const gaps = kernels.call.writeOutlineGaps();
    if (gaps === 0) return undefined;
    return file.store((out) => {
      out.raw(kernels.bytes(gaps));
      for (const [name, { address }] of this.#byName) {
        const outlined = kernels.call.writeOutlinedColumn(address);
        if (outlined === 0) continue;
        out.sized(Buffer.from(name));
        out.raw(kernels.bytes(outlined));
      }
    });
  }

  #add(name: string): ColumnBuilder {
    const column = new ColumnBuilder(this.#kernels, this.#rowCount, this.#isVersion2);
    this.#byName.set(name, column);
    return column;
  }

  #keyOf(number: number, start: number, end: number): FieldKey {
    const known = number < 0 ? undefined : this.#keys[number];
    if (known !== undefined) return known;
    const text = this.#kernels.heap.toString('utf8', start, end);
    const key = { text, name: labelName(text), column: undefined };
    if (number < 0) this.#spellings = undefined;
    else this.#keys[number] = key;
    return key;
  }

  #columnOfNewKey({ text, name }: FieldKey): ColumnBuilder | undefined {
    if (this.compoundKeys.get(otherFields) !== undefined) {
      if (text !== name) this.#listCompound(name);
      if (text.indexOf('.') > 0) this.#listCompound(text.slice(0, text.indexOf('.')));
    }
    // A query sees a field with the name of an error label only with a suffix, so it counts among the other fields.
    if (isErrorLabel(name)) return this.#isVersion2 ? this.#others : undefined;
    const hasCapacity = this.#byName.size < columnsMax && name.length <= nameLengthMax;
    return this.#byName.get(name) ?? (hasCapacity ? this.#add(name) : this.#others);
  }

  #listCompound(name: string): void {
    const hasCapacity = this.compoundKeys.size < columnsMax && name.length <= nameLengthMax;
    this.compoundKeys.set(hasCapacity ? name : otherFields, undefined);
  }
}
