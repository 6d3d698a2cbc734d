/** Gathers the outline of a group, which src/services/query/segment/outline.ts explains. */
import { byteAt, type Bytes, newResult } from '../base/bytes';
import { Dictionary } from '../base/dictionary';
import { allocateZeros, create, Lifetime, unset } from '../base/memory';
import { type Field, ValueKind } from '../text/fields';
import type { Column } from './column';

/** Arrays and values with escapes are parts of gaps. If they vary much, the group has no outline. */
const gapBytesMax = 1 << 13;

@unmanaged
class OutlinedColumn {
  /** This table has 1 for each byte that a value has. */
  hasByte: i32;
  hasEscapes: boolean;
  /** The bytes of this many entries of the column's dictionary are in `hasByte`. */
  entries: i32;
  /** This is the gap before the last value. The next value mostly has the same, which saves a hash. */
  gap: i32;
}

/** Derived version 2 gives the outline up at the first line that is not JSON. */
export let hasOutline = false;
let gaps = unset<Dictionary>();
let gapStart = 0;
let outlinedCount = 0;

export function beginOutline(isWanted: boolean): void {
  hasOutline = isWanted;
  gaps = Dictionary.create(Lifetime.Group);
  outlinedCount = 0;
}

export function giveUpOutline(): void {
  hasOutline = false;
}

export function beginOutlinedLine(start: i32): void {
  gapStart = start;
}

/** Takes the values that columns get, in the order of the line, with the result of `Column.set`. */
export function outlineValue(column: Column, field: Field, entry: i32): void {
  if (column.outlined === 0) {
    const created = create<OutlinedColumn>(Lifetime.Group);
    created.hasByte = allocateZeros(256, Lifetime.Group);
    column.outlined = changetype<i32>(created);
    outlinedCount++;
  }
  const outlined = changetype<OutlinedColumn>(column.outlined);
  const start = field.start;
  const end = field.end;
  if (field.kind === ValueKind.Verbatim) {
    if (gaps.size === 0 || !gaps.is(outlined.gap, gapStart, start)) outlined.gap = gaps.add(gapStart, start);
    gapStart = end;
  } else outlined.hasEscapes = true;
  if (entry >= 0 && entry < outlined.entries) return;
  outlined.entries = max(outlined.entries, entry + 1);
  for (let at = start, hasByte = outlined.hasByte; at < end; at++) store<u8>(hasByte + byteAt(at), 1);
}

export function endOutlinedLine(end: i32): void {
  gaps.add(gapStart, end);
  if (gaps.content.length > gapBytesMax) giveUpOutline();
}

/** Writes the outline up to the number of its columns. Returns null if the group has none. */
export function writeOutlineGaps(): Bytes | null {
  if (!hasOutline || gaps.size === 0) return null;
  const out = newResult();
  out.number(gaps.size);
  for (let gap = 0; gap < gaps.size; gap++) out.sized(gaps.start(gap), gaps.end(gap));
  out.number(outlinedCount);
  return out;
}

/** Writes what follows a column's name in the outline. Returns null if it is not there. */
export function writeOutlinedColumn(column: Column): Bytes | null {
  if (column.outlined === 0) return null;
  const outlined = changetype<OutlinedColumn>(column.outlined);
  const out = newResult();
  let count = 0;
  for (let byte = 0; byte < 256; byte++) count += byteAt(outlined.hasByte + byte);
  out.number(i32(!outlined.hasEscapes));
  out.number(count);
  for (let byte = 0; byte < 256; byte++) if (byteAt(outlined.hasByte + byte) !== 0) store<u8>(out.extend(1), byte);
  return out;
}
