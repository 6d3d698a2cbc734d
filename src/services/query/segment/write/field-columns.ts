/** Names the columns of a group's attributes, level, and JSON and logfmt fields, which the kernels fill. */
import { compressZstd } from '../../../../lib/zstd/sync.js';
import { detectedLevelLabel, labelName } from '../../common/records.js';
import { seedOf, seedsBeforeUnderscores } from '../../filter/value-keys.js';
import { errorLabel, isErrorLabel } from '../../pipeline/stage.js';
import {
  fieldKinds,
  oddPrefix,
  otherFields,
  spellingOf,
  type FieldKind,
  type FieldList,
  type ListedColumn,
} from '../field-list.js';
import type { Part } from '../part.js';
import { unknownCode } from '../values.js';
import type { SegmentFileWriter } from './file-writer.js';
import type { ColumnHost, Kernels } from './kernels.js';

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

/** An optional column is given up if its entries compress to more than this each, as random ids do. */
const optionalEntryBytesMax = 12;
/** The size of compressed entries is estimated from this many bytes of them. */
const sampleBytes = 2 ** 13;

interface ColumnStore {
  readonly file: SegmentFileWriter;
  /** The bytes that optional columns may still take. */
  spareBytes: number;
}

/** Decides whether and how to store a column that kernels/columns/column.ts gathers. */
class ColumnBuilder {
  readonly address: number;
  readonly #kernels: Kernels;
  readonly #allowsOptional: boolean;
  /** The compressed size of an entry, which is estimated once the column is found to be optional. */
  #entryBytes: number | undefined;

  constructor(kernels: Kernels, rowCount: number, allowsOptional: boolean) {
    this.address = kernels.call.newColumn(rowCount);
    this.#kernels = kernels;
    this.#allowsOptional = allowsOptional;
  }

  /** Returns about the bytes that the column takes if it is optional, and otherwise 0. All rows must have been set. */
  optionalBytes(): number {
    const { call } = this.#kernels;
    if (call.isOptional(this.address) === 0) return 0;
    return (this.#entryBytes ?? this.judge()) * call.entryCountOf(this.address);
  }

  finish(target: ColumnStore): ListedColumn {
    const { call } = this.#kernels;
    const optionalBytes = this.optionalBytes();
    if (optionalBytes > 0) {
      const mayFit = target.spareBytes > optionalBytes / 2;
      const part = mayFit ? target.file.storeWithin(this.#encoded(), target.spareBytes) : undefined;
      target.spareBytes -= part?.length ?? 0;
      if (part !== undefined) return part;
      call.giveUpColumn(this.address);
    }
    const code = call.commonCodeOf(this.address);
    if (code < 0) return target.file.storeBytes(this.#encoded());
    return code === unknownCode ? undefined : this.#entries().toString();
  }

  /**
   * Returns the estimated size of an entry, and gives the column up if that is too large. Times get no column either,
   * because queries take them from the records' own.
   */
  judge(): number {
    const { call } = this.#kernels;
    const count = call.entryCountOf(this.address);
    const entries = this.#entries();
    const sample = entries.subarray(0, sampleBytes);
    const isWanted = this.#allowsOptional && !/^\d{4}-\d\d-\d\d[T ]\d/.test(sample.toString('latin1', 0, 12));
    this.#entryBytes = isWanted ? (compressZstd(sample).length / sample.length) * (entries.length / count) : 0;
    if (!isWanted || this.#entryBytes > optionalEntryBytesMax) call.giveUpColumn(this.address);
    return this.#entryBytes;
  }

  #entries(): Buffer {
    return this.#kernels.bytes(this.#kernels.call.entriesOf(this.address));
  }

  #encoded(): Buffer {
    return this.#kernels.bytes(this.#kernels.call.writeColumn(this.address));
  }
}

/**
 * Many JSON keys give the name `a_b`: `a_b`, `a-b`, `a.b`, and `b` within `a`. If a group has only one of them, and no
 * array or object there, the name's column is also what `| json x="a.b"` or `| json x="[\"a-b\"]"` extracts.
 */
class KeySpellings {
  /** A name that has several spellings, or is that of an array or object, has none here. */
  readonly #byName = new Map<string, string | undefined>();

  /** @param key the keys of the field and its parents, joined by dots */
  add(key: string, depth: number): void {
    const name = labelName(key);
    const spelling = spellingOf(key, depth);
    this.#byName.set(name, !this.#byName.has(name) || this.#byName.get(name) === spelling ? spelling : undefined);
    for (let dot = key.indexOf('.'); dot >= 0; dot = key.indexOf('.', dot + 1))
      this.exclude(labelName(key.slice(0, dot)));
  }

  exclude(name: string): void {
    this.#byName.set(name, undefined);
  }

  addTo(compoundKeys: Map<string, ListedColumn>): void {
    for (const [name, spelling] of this.#byName) if (compoundKeys.has(name)) compoundKeys.set(name, spelling);
  }
}
