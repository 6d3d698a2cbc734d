/** Gathers the values of one field in the rows of a group. src/services/query/segment/values.ts reads them. */
import { areEqual, Ascii, byteAt, type Bytes, endOfDigits, isDigit, newResult, writeVarint } from '../base/bytes';
import { Dictionary } from '../base/dictionary';
import * as host from '../base/host';
import { allocateZeros, create, Lifetime } from '../base/memory';
import { derivedVersion } from '../base/version';
import { isHash } from '../index/value-keys';

const noCode = 0;
const unknownCode = 1;
export const firstCode = 2;
const nextCode = firstCode;
const byteCodes = 256;

/** Nobody groups by a longer value, and a filter on it gains little over parsing the line. */
const valueBytesMax = 256;
const dictionaryBytesMax = 1 << 19;
const ownHashesMax = 2048;
/** Numbers, durations, sizes and IPv4 addresses are short, and are worth a column however many there are. */
const figureBytesMax = 15;
/** Fractions with all the digits of a double are worth a column too. */
const fractionBytesMax = 24;

@unmanaged
export class Column {
  /** An entry's note is the number of the last block whose index has got the value. */
  dictionary: Dictionary;
  rowCount: i32;
  /** The column then only records which rows have the field. */
  isGivenUp: boolean;
  /** This is the address of what outline.ts knows of the column, or 0. */
  outlined: i32;
  private codes: i32;
  private values: i32;
  /** The number of entries that are not numeric. */
  private texts: i32;
  /** The number of entries that are hexadecimal hashes, from derived version 3 on. */
  private hashes: i32;
  private lastEntry: i32;
  private repeats: boolean;
  private isJudged: boolean;

  static create(rowCount: i32): Column {
    const column = create<Column>(Lifetime.Group);
    column.dictionary = Dictionary.create(Lifetime.Group);
    column.rowCount = rowCount;
    column.codes = allocateZeros(2 * rowCount, Lifetime.Group);
    return column;
  }

  /** @inline */
  code(row: i32): i32 {
    return load<u16>(this.codes + 2 * row);
  }

  /** @inline */
  setCode(row: i32, code: i32): void {
    store<u16>(this.codes + 2 * row, code);
  }

  /** @inline */
  has(row: i32): boolean {
    return this.code(row) !== noCode;
  }

  /** @inline */
  setUnknown(row: i32): void {
    this.setCode(row, unknownCode);
  }

  /** Rows must be set in order, once, and not to an empty value. Returns the value's entry, or -1 if it got none. */
  set(row: i32, start: i32, end: i32): i32 {
    if (this.isGivenUp || end - start > valueBytesMax) {
      this.setUnknown(row);
      return -1;
    }
    const dictionary = this.dictionary;
    const last = this.lastEntry;
    this.values++;
    // A value that has just repeated mostly does so again, and a comparison costs less than a hash.
    if (this.repeats && dictionary.is(last, start, end)) {
      this.setCode(row, firstCode + last);
      return last;
    }
    const size = dictionary.size;
    const entry = dictionary.add(start, end);
    this.repeats = entry === last;
    this.lastEntry = entry;
    this.setCode(row, firstCode + entry);
    if (entry === size) this.noteEntry(start, end);
    return entry;
  }

  /** Returns false if the block has had this result of `set` before. @inline */
  isNewInBlock(entry: i32, block: i32): boolean {
    if (entry < 0) return true;
    const stamped = this.dictionary.entry(entry);
    if (stamped.note === block) return false;
    stamped.note = block;
    return true;
  }

  hasDistinctTexts(count: i32, share: f64): boolean {
    return this.texts > count && f64(this.texts) > share * f64(this.values);
  }

  writeCodes(out: Bytes, entryCount: i32): void {
    const rowCount = this.rowCount;
    const codes = this.codes;
    if (firstCode + entryCount <= byteCodes) {
      const start = out.extend(rowCount);
      if (ASC_FEATURE_SIMD) {
        for (let row = 0; row < rowCount; row += 16)
          v128.store(start + row, i8x16.narrow_i16x8_u(v128.load(codes + 2 * row), v128.load(codes + 2 * row, 16)));
      } else for (let row = 0; row < rowCount; row++) store<u8>(start + row, this.code(row));
      return;
    }
    let at = out.reserve(3 * rowCount);
    for (let row = 0, next = firstCode; row < rowCount; row++) {
      const code = this.code(row);
      at = writeVarint(at, code === next ? nextCode : code + i32(code >= firstCode));
      next += i32(code === next);
    }
    out.endAt(at);
  }

  /** @inline */
  get isUniform(): boolean {
    return areEqual(this.codes, this.codes + 2, 2 * (this.rowCount - 1));
  }

  private noteEntry(start: i32, end: i32): void {
    if (!isFigure(start, end)) this.texts++;
    if (derivedVersion >= 3 && isHash(start, end)) this.hashes++;
    // Nobody groups by a hash that each row has for itself, and the filter of ids finds it.
    const hasOwnHashes = this.hashes > ownHashesMax && 5 * this.hashes > 4 * this.values;
    if (hasOwnHashes || this.dictionary.content.length > dictionaryBytesMax) giveUpColumn(this);
    else if (!this.isJudged && this.hasDistinctTexts(1024, 0.9)) {
      // Giving up a column of ids early saves the work for the rest of them.
      this.isJudged = true;
      host.judgeColumn(changetype<i32>(this));
    }
  }
}

function isFigure(start: i32, end: i32): boolean {
  if (end - start > fractionBytesMax || !(isDigit(byteAt(start)) || byteAt(start) === Ascii.Minus)) return false;
  if (end - start <= figureBytesMax) return true;
  const wholeEnd = endOfDigits(start + 1, end);
  return wholeEnd < end && byteAt(wholeEnd) === Ascii.Dot;
}

export function newColumn(rowCount: i32): Column {
  return Column.create(rowCount);
}

/** A column of texts that are mostly distinct is a second copy of them, so a group keeps it only with bytes to spare. */
export function isOptional(column: Column): boolean {
  return !column.isGivenUp && column.hasDistinctTexts(64, 0.5);
}

export function giveUpColumn(column: Column): void {
  column.isGivenUp = true;
  for (let row = 0; row < column.rowCount; row++) if (column.has(row)) column.setUnknown(row);
}

export function entryCountOf(column: Column): i32 {
  return column.isGivenUp ? 0 : column.dictionary.size;
}

export function entriesOf(column: Column): Bytes {
  return column.dictionary.content;
}

/** Returns -1 unless all rows have the same code. */
export function commonCodeOf(column: Column): i32 {
  return column.isUniform ? column.code(0) : -1;
}

export function writeColumn(column: Column): Bytes {
  const out = newResult();
  const dictionary = column.dictionary;
  const count = entryCountOf(column);
  out.number(count);
  for (let entry = 0; entry < count; entry++) out.number(dictionary.entry(entry).length);
  if (count > 0) out.raw(dictionary.content.start, dictionary.content.end);
  column.writeCodes(out, count);
  return out;
}
