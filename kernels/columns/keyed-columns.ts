/** Leads the fields of one kind to their columns. TypeScript names a key and chooses its column, and this remembers both. */
import { Ascii, byteAt } from '../base/bytes';
import { Dictionary } from '../base/dictionary';
import * as host from '../base/host';
import { create, Lifetime } from '../base/memory';
import { derivedVersion } from '../base/version';
import { blockNumber, hasWordsAndValues, indexCompound, indexOddName, Trait, values } from '../index/block-index';
import { addValueKeys } from '../index/value-keys';
import { type Field, fieldAt, fieldCount, ValueKind } from '../text/fields';
import { endBeforePunctuation } from '../text/logfmt';
import type { Column } from './column';
import { outlineValue } from './outline';

/** Keys beyond these limits are not remembered. */
const keysMax = 1024;
const keyBytesMax = 256;
const logfmtKind = 2;

@unmanaged
class Key {
  /** This is the key's entry in the dictionary, or -1. */
  number: i32;
  /** The key was seen last at this depth. It is -1, without a column, until a line that is valid to its end has it. */
  depth: i32;
  column: Column | null;
  /** This key followed last time. It mostly does so again, which saves a hash. */
  next: Key | null;
  /** This is the last row that has had the key, or -1. */
  row: i32;
  /** This is the last block in which the key has had an array or a second value, or 0. */
  oddBlock: i32;
  seed: u32;
  /** This is the last block whose index has had the key. */
  block: i32;
  /** This is the `revision` at which the key was last reported as compound, or 0. */
  compoundRevision: i32;
}

@unmanaged
export class KeyedColumns {
  /** The fields without a column of their own are unknown in this one. */
  others: Column;
  /** This is the column of the level, or of the parser's error. */
  reserved: Column;
  private kind: i32;
  /** An entry's note is the address of its `Key`. */
  private keys: Dictionary;
  private last: Key;
  private unremembered: Key;
  /** The revision rises whenever TypeScript's list of compound keys may have grown. */
  private revision: i32;

  static create(kind: i32, others: Column, reserved: Column): KeyedColumns {
    const columns = create<KeyedColumns>(Lifetime.Group);
    columns.kind = kind;
    columns.others = others;
    columns.reserved = reserved;
    columns.keys = Dictionary.create(Lifetime.Group);
    columns.last = columns.unremembered = create<Key>(Lifetime.Group);
    return columns;
  }

  columnOf(start: i32, end: i32): Column | null {
    const key = this.keyOf(start, end);
    if (key.depth !== 0) this.place(key, start, end, 0);
    return key.column;
  }

  /**
   * Gives the parsed fields to their columns and to the index. A row's first non-empty value wins, as in a query.
   * Returns the traits that they give the block if they are of JSON.
   */
  setParsed(row: i32, isOutlined: boolean): i32 {
    let traits = 0;
    for (let index = 0; index < fieldCount; index++) {
      const field = fieldAt(index);
      const key = this.keyOf(field.keyStart, field.keyEnd);
      if (key.depth !== field.depth) this.place(key, field.keyStart, field.keyEnd, field.depth);
      if (key.row === row || key.number < 0) traits |= Trait.AmbiguousJson;
      if (field.start === field.end) traits |= Trait.EmptyJsonString;
      key.row = row;
      const column = key.column;
      let isNew = true;
      let isOdd = isArray(field);
      if (column === this.others) this.others.setUnknown(row);
      else if (column !== null && hasText(field)) {
        if (column.has(row)) isOdd = true;
        else {
          const entry = column.set(row, field.start, field.end);
          if (isOutlined) outlineValue(column, field, entry);
          isNew = column.isNewInBlock(entry, blockNumber);
        }
      }
      if (hasWordsAndValues && (isNew || key.block !== blockNumber)) this.indexValue(key, field);
      if (isOdd && key.oddBlock !== blockNumber) this.noteOdd(key, field);
      if (field.kind === ValueKind.Compound && key.compoundRevision !== this.revision) this.noteCompound(key, field);
    }
    return traits;
  }

  /** Gives the parsed fields to the index, and to no column. */
  indexParsed(): void {
    for (let index = 0; hasWordsAndValues && index < fieldCount; index++) {
      const field = fieldAt(index);
      const key = this.keyOf(field.keyStart, field.keyEnd);
      this.indexValue(key, field);
      if (isArray(field)) indexOddName(key.seed);
    }
  }

  /** @inline */
  private indexValue(key: Key, field: Field): void {
    if (key.block !== blockNumber) key.seed = host.seedOfKey(this.kind, key.number, field.keyStart, field.keyEnd);
    key.block = blockNumber;
    if (hasText(field)) {
      addValueKeys(values, key.seed, field.start, field.end);
      if (this.kind !== logfmtKind || derivedVersion < 3) return;
      const bareEnd = endBeforePunctuation(field.start, field.end);
      if (bareEnd < field.end) addValueKeys(values, key.seed, field.start, bareEnd);
    } else if (field.kind === ValueKind.Compound) indexCompound(key.seed);
  }

  private noteOdd(key: Key, field: Field): void {
    key.oddBlock = blockNumber;
    if (derivedVersion < 3) return;
    if (hasWordsAndValues) indexOddName(key.seed);
    host.noteOdd(this.kind, key.number, field.keyStart, field.keyEnd);
  }

  private place(key: Key, start: i32, end: i32, depth: i32): void {
    key.column = changetype<Column | null>(host.columnOfKey(this.kind, key.number, start, end, depth));
    key.depth = depth;
    this.revision++;
  }

  private noteCompound(key: Key, field: Field): void {
    host.noteCompound(this.kind, key.number, field.keyStart, field.keyEnd);
    // A key's first report may fill the list, after which a report of any key marks it as incomplete.
    key.compoundRevision = key.compoundRevision === 0 ? this.revision++ : this.revision;
  }

  /** @inline */
  private keyOf(start: i32, end: i32): Key {
    const expected = this.last.next;
    if (expected === null || !this.keys.is(expected.number, start, end)) return this.lookUp(start, end);
    this.last = expected;
    return expected;
  }

  private lookUp(start: i32, end: i32): Key {
    const keys = this.keys;
    const number = end - start > keyBytesMax ? -1 : keys.size < keysMax ? keys.add(start, end) : keys.find(start, end);
    if (number < 0) return asNew(this.unremembered, number);
    const entry = keys.entry(number);
    if (entry.note === 0) entry.note = changetype<i32>(asNew(create<Key>(Lifetime.Group), number));
    const key = changetype<Key>(entry.note);
    this.last.next = key;
    this.last = key;
    return key;
  }
}

function asNew(key: Key, number: i32): Key {
  key.number = number;
  key.depth = key.row = -1;
  key.block = key.oddBlock = key.compoundRevision = 0;
  return key;
}

/** @inline */
function isArray(field: Field): boolean {
  return field.kind === ValueKind.Compound && byteAt(field.start) === Ascii.OpenBracket;
}

/** @inline */
function hasText(field: Field): boolean {
  return field.kind <= ValueKind.Unescaped && field.start < field.end;
}
