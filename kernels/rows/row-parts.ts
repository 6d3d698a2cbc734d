/** Writes the parts that describe a range of rows, as docs/formats/segments.md defines them. */
import { type Bytes, newResult } from '../base/bytes';
import { allocate, Lifetime } from '../base/memory';
import { Column, firstCode } from '../columns/column';
import { endOfRun, type Extent, extentOf, rowAt } from './order';
import { labelSets, recordAt, recordCount, shapes } from './records';

export function writeSeqs(from: i32, to: i32): Bytes {
  const out = newResult();
  for (let row = from, last = 0; row < to; last = rowAt(row++).index) out.signed(rowAt(row).index - last);
  return out;
}

export function writeTimes(from: i32, to: i32): Bytes {
  const out = newResult();
  for (let row = from, last: i64 = 0; row < to; last = rowAt(row++).ms) out.signed(rowAt(row).ms - last);
  return out;
}

export function writeLengths(from: i32, to: i32): Bytes {
  const out = newResult();
  for (let row = from; row < to; row++) out.number(rowAt(row).valueBytes);
  return out;
}

/** Writes the low bytes of all rows, then the middle bytes, then the high bytes, which vary little. */
export function writeNanos(from: i32, to: i32): Bytes {
  const out = newResult();
  const count = to - from;
  for (let row = from, at = out.extend(3 * count); row < to; row++, at++) {
    const nanos = rowAt(row).nanos;
    store<u8>(at, nanos);
    store<u8>(at + count, nanos >> 8);
    store<u8>(at + 2 * count, nanos >> 16);
  }
  return out;
}

/** The shapes are distinct already, so the column needs no dictionary. Meanwhile a shape's note is its code. */
export function writeShapes(from: i32, to: i32): Bytes {
  const column = Column.create(to - from);
  const used = allocate(4 * (to - from), Lifetime.Group);
  let count = 0;
  let bytes = 0;
  for (let row = from; row < to; row++) {
    const entry = shapes.entry(rowAt(row).shape);
    if (entry.note === 0) {
      store<i32>(used + 4 * count, rowAt(row).shape);
      entry.note = firstCode + count++;
      bytes += entry.length;
    }
    column.setCode(row - from, entry.note);
  }
  const out = newResult();
  out.number(count);
  for (let index = 0; index < count; index++) out.number(shapes.entry(load<i32>(used + 4 * index)).length);
  out.reserve(bytes + 3 * (to - from));
  for (let index = 0; index < count; index++) {
    const shape = load<i32>(used + 4 * index);
    out.raw(shapes.start(shape), shapes.end(shape));
    shapes.entry(shape).note = 0;
  }
  column.writeCodes(out, count);
  return out;
}

/** Writes what a run and the summary have in common, and returns the rows' extent. */
export function writeSourceRows(out: Bytes, from: i32, to: i32): Extent {
  const source = rowAt(from).source;
  const extent = extentOf(from, to);
  out.sized(labelSets.start(source), labelSets.end(source));
  out.number(to - from);
  out.number(extent.valueBytes);
  return extent;
}

export function writeTimeBounds(out: Bytes, extent: Extent): void {
  out.signed(extent.earliest.ms);
  out.number(extent.earliest.nanos);
  out.signed(extent.latest.ms);
  out.number(extent.latest.nanos);
}

/** Writes the sources of the summary. */
export function writeSourceTotals(): Bytes {
  const out = newResult();
  for (let from = 0, to = 0; from < recordCount; from = to) {
    to = endOfRun(from, recordCount);
    writeTimeBounds(out, writeSourceRows(out, from, to));
  }
  return out;
}

/** Writes the ranges of the indexes below `count` that no record has. */
export function writeErased(count: i32): Bytes {
  const out = newResult();
  for (let number = 0, expected = 0, lastEnd = 0; number <= recordCount; number++) {
    const index = number < recordCount ? recordAt(number).index : count;
    if (index > expected) {
      out.number(expected - lastEnd);
      out.number(index - expected);
      lastEnd = index;
    }
    expected = index + 1;
  }
  return out;
}
