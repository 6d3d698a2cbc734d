/**
 * The module behind src/services/query/segment/split/decompress.ts, which puts a text together that split/splitter.ts has
 * taken apart. It trusts no size in its input.
 */
import { byteAt, copy } from './base/bytes';
import { columnsMax, entriesMax, firstEntryCode, longLiteralCode } from './split/layout';

/** An entry, or the bytes of a section that are yet to be read. */
@unmanaged
class Range {
  start: i32;
  end: i32;
}

/** Each column has a range for each of these, and then one for each entry. */
const enum Slot {
  Gap,
  Codes,
  Literals,
  FirstEntry,
}

const damaged = -1;
const rangeBytes = 8;
const columnBytes = rangeBytes * (Slot.FirstEntry + entriesMax);
const entryCounts = i32(memory.data(columnsMax));
/** The head has the counts of columns and of values, and then three sizes for each column. */
const countsBytes = 8;
const sizesBytes = 12;

/** The caller has the memory from this address on. */
export function firstFreeAddress(): i32 {
  return changetype<i32>(rangeOf(columnsMax, 0));
}

/** Writes the text behind its sections, and may overwrite 32 bytes more. Returns whether it ends at `outEnd`. */
export function join(start: i32, end: i32, outEnd: i32): boolean {
  const columnCount = load<i32>(start);
  const valueCount = load<i32>(start, 4);
  if (u32(columnCount) > u32(columnsMax) || u32(valueCount) > u32(end - start)) return false;
  const order = placeSections(Slot.Gap, start, start + countsBytes + sizesBytes * columnCount, end);
  const literals = placeSections(Slot.Codes, start, order + valueCount, end);
  if (placeSections(Slot.Literals, start, literals, end) !== end) return false;
  memory.fill(entryCounts, 0, columnsMax);
  let out = end;
  for (let at = order; at < order + valueCount; at++) {
    const column = byteAt(at);
    if (column >= columnCount) return false;
    const codes = rangeOf(column, Slot.Codes);
    if (codes.start === codes.end) return false;
    const code = byteAt(codes.start++);
    out = code < firstEntryCode ? writeLiteral(column, code, out, outEnd) : writeEntry(column, code, out, outEnd);
    if (out === damaged) return false;
  }
  return out === outEnd;
}

/** @inline */
function rangeOf(column: i32, slot: i32): Range {
  return changetype<Range>(i32(__heap_base) + columnBytes * column + rangeBytes * slot);
}

/** Finds one section of each column. Returns where the last ends, which is beyond `end` if they do not fit. */
function placeSections(slot: Slot, head: i32, at: i32, end: i32): i32 {
  for (let column = 0; column < load<i32>(head) && at <= end; column++) {
    const size = load<u32>(head + countsBytes + sizesBytes * column + 4 * slot);
    if (size > u32(end - at)) return end + 1;
    rangeOf(column, slot).start = at;
    rangeOf(column, slot).end = at += size;
  }
  return at;
}

/** Writes the gap and the value, and returns their end, or `damaged`. @inline */
function writeLiteral(column: i32, code: i32, out: i32, outEnd: i32): i32 {
  const gap = rangeOf(column, Slot.Gap);
  const literals = rangeOf(column, Slot.Literals);
  const start = code === longLiteralCode ? literals.start + 4 : literals.start;
  const length = code === longLiteralCode ? load<i32>(literals.start) : code;
  if (length < 0 || length > literals.end - start || gap.end - gap.start + length > outEnd - out) return damaged;
  literals.start = start + length;
  const end = copy(copy(out, gap.start, gap.end), start, start + length);
  const entryCount = byteAt(entryCounts + column);
  if (entryCount < entriesMax) {
    // The entry is the gap and the value in the text, so that one copy repeats both.
    rangeOf(column, Slot.FirstEntry + entryCount).start = out;
    rangeOf(column, Slot.FirstEntry + entryCount).end = end;
    store<u8>(entryCounts + column, entryCount + 1);
  }
  return end;
}

/** Like `writeLiteral`. @inline */
function writeEntry(column: i32, code: i32, out: i32, outEnd: i32): i32 {
  if (code - firstEntryCode >= byteAt(entryCounts + column)) return damaged;
  const entry = rangeOf(column, Slot.FirstEntry + code - firstEntryCode);
  return entry.end - entry.start > outEnd - out ? damaged : copy(out, entry.start, entry.end);
}
