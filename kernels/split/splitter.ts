/**
 * Cuts a text into values and the gaps before them, and gathers the values that follow the same gap in one column.
 * The cuts suit JSON. They decide only how well the result compresses, because kernels/joiner.ts undoes any cuts.
 */
import { Ascii, byteAt, Bytes, findByte, newResult } from '../base/bytes';
import { Dictionary } from '../base/dictionary';
import { create, Lifetime, unset } from '../base/memory';
import { columnsMax, entriesMax, firstEntryCode, longLiteralCode } from './layout';

const gapBytesMax = 256;

@unmanaged
class TextColumn {
  codes: Bytes;
  literals: Bytes;
  /** This column followed last time. It mostly does so again, which saves the search for the end of the gap. */
  next: i32;
  private entries: Dictionary;
  private lastEntry: i32;
  private repeats: i32;

  static create(): TextColumn {
    const column = create<TextColumn>(Lifetime.Segment);
    column.codes = Bytes.create();
    column.literals = Bytes.create();
    column.entries = Dictionary.create(Lifetime.Segment);
    return column;
  }

  clear(): void {
    this.codes.clear();
    this.literals.clear();
    this.entries.clear();
    this.next = this.repeats = 0;
    this.lastEntry = -1;
  }

  add(start: i32, end: i32): void {
    const entry = (this.lastEntry = this.entryOf(start, end));
    store<u8>(this.codes.extend(1), entry < 0 ? min(end - start, longLiteralCode) : firstEntryCode + entry);
    if (entry >= 0) {
      this.repeats++;
      return;
    }
    if (end - start >= longLiteralCode) writeWord(this.literals, end - start);
    this.literals.raw(start, end);
  }

  /** Returns -1 if the value is to be a literal. @inline */
  private entryOf(start: i32, end: i32): i32 {
    const entries = this.entries;
    const size = entries.size;
    if (this.lastEntry >= 0 && entries.is(this.lastEntry, start, end)) return this.lastEntry;
    // Values that seldom repeat are not worth a hash.
    if (size === entriesMax) return 16 * this.repeats < this.codes.length ? -1 : entries.find(start, end);
    const entry = entries.add(start, end);
    return entry < size ? entry : -1;
  }
}

/** A gap's number is that of its column. The first gap is empty, and its column takes the text that fits no other. */
let gaps = unset<Dictionary>();
/** This list has the address of each column. Later blocks use them again. */
let columns = unset<Bytes>();
let order = unset<Bytes>();
let ends = unset<Bytes>();

export function beginSplits(): void {
  gaps = Dictionary.create(Lifetime.Segment);
  columns = Bytes.create();
  order = Bytes.create();
  ends = Bytes.create();
}

/** Returns null if over a quarter of the text fits no column. A zero must follow the text. */
export function splitText(text: Bytes): Bytes | null {
  gaps.clear();
  order.clear();
  const rest = columnAt(numberOfGap(text.start, text.start));
  for (let at = text.start, end = text.end, column = rest; at < end;) {
    let number = column.next;
    let valueStart = at + gaps.entry(number).length;
    if (number === 0 || valueStart >= end || !gaps.is(number, at, valueStart) || isWithinGap(valueStart)) {
      valueStart = endOfGap(at, end);
      number = column.next = numberOfGap(at, valueStart);
    }
    const valueEnd = endOfValue(valueStart, end);
    if (number === 0 && rest.literals.length + valueEnd - at > text.length >> 2) return null;
    store<u8>(order.extend(1), number);
    column = columnAt(number);
    column.add(number === 0 ? at : valueStart, valueEnd);
    at = valueEnd;
  }
  return writeColumns();
}

/** Returns, as varints, the places in the last result at which bytes of another kind begin, and its end. */
export function sectionEnds(): Bytes {
  return ends;
}

/** @inline */
function columnAt(number: i32): TextColumn {
  return load<TextColumn>(columns.start + 4 * number);
}

function numberOfGap(start: i32, end: i32): i32 {
  const count = gaps.size;
  if (end - start > gapBytesMax) return 0;
  if (count === columnsMax) return max(0, gaps.find(start, end));
  const number = gaps.add(start, end);
  if (4 * number === columns.length) writeWord(columns, changetype<i32>(TextColumn.create()));
  if (number === count) columnAt(number).clear();
  return number;
}

/** A field that was a number last time may be a string or an object now. @inline */
function isWithinGap(at: i32): boolean {
  return byteAt(at) === Ascii.Quote || byteAt(at) === Ascii.OpenBrace;
}

/** A gap ends after a key whose value is no object, and after the quote that opens a string. */
function endOfGap(at: i32, end: i32): i32 {
  while ((at = findByte(Ascii.Quote, at, end) + 1) < end) {
    if (byteAt(at) !== Ascii.Colon) continue;
    at += byteAt(at + 1) === Ascii.Space ? 2 : 1;
    if (byteAt(at) !== Ascii.OpenBrace) return at + i32(byteAt(at) === Ascii.Quote);
  }
  return end;
}

/** An array is one value up to its first object. @inline */
function endOfValue(at: i32, end: i32): i32 {
  if (byteAt(at - 1) === Ascii.Quote) {
    while ((at = findByte(Ascii.Quote, at, end)) < end && byteAt(at - 1) === Ascii.Backslash) at++;
  } else if (byteAt(at) === Ascii.OpenBracket) {
    while (at < end && byteAt(at) !== Ascii.CloseBracket && byteAt(at) !== Ascii.OpenBrace) at++;
  } else {
    while (at < end && byteAt(at) !== Ascii.Comma && byteAt(at) !== Ascii.CloseBrace) at++;
  }
  return at;
}

function writeColumns(): Bytes {
  const out = newResult();
  ends.clear();
  writeWord(out, gaps.size);
  writeWord(out, order.length);
  for (let number = 0; number < gaps.size; number++) {
    writeWord(out, gaps.entry(number).length);
    writeWord(out, columnAt(number).codes.length);
    writeWord(out, columnAt(number).literals.length);
  }
  writeSection(out, gaps.content);
  writeSection(out, order);
  for (let number = 0; number < gaps.size; number++) writeSection(out, columnAt(number).codes);
  for (let number = 0; number < gaps.size; number++) writeSection(out, columnAt(number).literals);
  return out;
}

function writeSection(out: Bytes, section: Bytes): void {
  out.raw(section.start, section.end);
  ends.number(out.length);
}

function writeWord(out: Bytes, value: i32): void {
  store<i32>(out.extend(4), value);
}
