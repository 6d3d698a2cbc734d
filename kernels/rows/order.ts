/** Sorts the records by source, which makes them rows, and finds where blocks and runs end. */
import { allocate, allocateZeros, Lifetime } from '../base/memory';
import { labelSets, recordAt, recordCount, shapes, type SplitRecord } from './records';

/** A query for one source reads little else if blocks end between sources, which they do from this share of their size on. */
const endsBetweenSources = 0.25;

let order = 0;

/** @inline */
export function rowAt(row: i32): SplitRecord {
  return load<SplitRecord>(order + 4 * row);
}

/** Takes all sources in their order, and returns the number of rows. The records of a source keep their order. */
export function sortRows(rankedStart: i32, rankedEnd: i32): i32 {
  const places = allocateZeros(4 * labelSets.size, Lifetime.Segment);
  order = allocate(4 * recordCount, Lifetime.Segment);
  for (let number = 0; number < recordCount; number++) increment(places + 4 * recordAt(number).source);
  for (let at = rankedStart, row = 0; at < rankedEnd; at += 4) {
    const place = places + 4 * load<i32>(at);
    const count = load<i32>(place);
    store<i32>(place, row);
    row += count;
  }
  for (let number = 0; number < recordCount; number++)
    store<SplitRecord>(order + 4 * increment(places + 4 * recordAt(number).source), recordAt(number));
  return recordCount;
}

/** Returns the value from before. @inline */
function increment(at: i32): i32 {
  const value = load<i32>(at);
  store<i32>(at, value + 1);
  return value;
}

export function endOfBlock(row: i32, to: i32, blockBytes: f64): i32 {
  for (let bytes = 0, source = row === 0 ? -1 : rowAt(row - 1).source; row < to; row++) {
    const record = rowAt(row);
    const isNewSource = record.source !== source;
    if (f64(bytes) >= (isNewSource ? endsBetweenSources * blockBytes : blockBytes)) break;
    source = record.source;
    if (isNewSource) bytes += labelSets.entry(source).length;
    bytes += record.valueBytes + shapes.entry(record.shape).length;
  }
  return row;
}

export function endOfRun(row: i32, to: i32): i32 {
  for (const source = rowAt(row).source; row < to && rowAt(row).source === source;) row++;
  return row;
}

/** The totals of a range of rows. */
@unmanaged
export class Extent {
  earliest: SplitRecord;
  latest: SplitRecord;
  lowestIndex: i32;
  highestIndex: i32;
  valueBytes: i32;
}

const extent = changetype<Extent>(memory.data(offsetof<Extent>()));

/** The result is valid until the next call. */
export function extentOf(from: i32, to: i32): Extent {
  let earliest = rowAt(from);
  let latest = earliest;
  let lowestIndex = earliest.index;
  let highestIndex = lowestIndex;
  let valueBytes = 0;
  for (let row = from; row < to; row++) {
    const record = rowAt(row);
    if (isBefore(record, earliest)) earliest = record;
    if (isBefore(latest, record)) latest = record;
    lowestIndex = min(lowestIndex, record.index);
    highestIndex = max(highestIndex, record.index);
    valueBytes += record.valueBytes;
  }
  extent.earliest = earliest;
  extent.latest = latest;
  extent.lowestIndex = lowestIndex;
  extent.highestIndex = highestIndex;
  extent.valueBytes = valueBytes;
  return extent;
}

/** @inline */
function isBefore(a: SplitRecord, b: SplitRecord): boolean {
  return a.ms - i64(a.nanos < b.nanos) < b.ms;
}
