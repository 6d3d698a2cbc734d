/** The records of the segment, split into columns. The twin is `RecordSetSplitter` in src/lib/records/parts.ts. */
import { byteAt, Bytes, copy, newResult, writeVarint } from '../base/bytes';
import { Dictionary } from '../base/dictionary';
import { allocate, Lifetime, unset } from '../base/memory';
import {
  attributeTag,
  contentStart,
  labelSetNumberTag,
  labelSetTag,
  readDelimited,
  readVarint,
  recordTag,
  timestampTag,
  unreadable,
  valueTag,
  varint,
} from './protobuf';

@unmanaged
export class SplitRecord {
  /** The event time is these milliseconds and the nanoseconds after them. */
  ms: i64;
  nanos: i32;
  valueStart: i32;
  valueBytes: i32;
  /** These are the record's entries in `labelSets` and `shapes`. */
  source: i32;
  shape: i32;
  /** This is the record's seq less the segment's first. */
  index: i32;
}

const recordBytes = i32(offsetof<SplitRecord>());
const nanosPerMs = 1_000_000;

const enum Hole {
  Value = 1,
  Timestamp,
  Number,
}

@unmanaged
class LabelSet {
  start: i32;
  end: i32;
  recordsBefore: i32;
  /** The source is -1 until a record uses the set. */
  source: i32;
}

const labelSetBytes = i32(offsetof<LabelSet>());

export let labelSets = unset<Dictionary>();
export let shapes = unset<Dictionary>();
/** Erased records are left out. */
export let recordCount = 0;
let records = 0;
let lastShape = -1;
/** This is the size of all batches, until `shapes` has got room for it. */
let contentBytes = 0;
let topicPrefix = unset<Bytes>();
// These buffers serve one batch or one record at a time.
let setsOfBatch = unset<Bytes>();
let setNumbers = unset<Bytes>();
let shape = unset<Bytes>();
let otherFields = unset<Bytes>();

export function beginRecords(capacity: i32, totalBytes: i32): void {
  contentBytes = totalBytes;
  if (u32(capacity) > u32(i32.MAX_VALUE / recordBytes)) unreachable();
  records = allocate(recordBytes * capacity, Lifetime.Segment);
  recordCount = 0;
  lastShape = -1;
  labelSets = Dictionary.create(Lifetime.Segment);
  shapes = Dictionary.create(Lifetime.Segment);
  topicPrefix = Bytes.create();
  setsOfBatch = Bytes.create();
  setNumbers = Bytes.create();
  shape = Bytes.create();
  otherFields = Bytes.create();
}

/** @inline */
export function recordAt(number: i32): SplitRecord {
  return changetype<SplitRecord>(records + recordBytes * number);
}

/** In a file of many topics, a source begins with its topic, as `topicPrefixOf` writes it. This sets that of the next batches. */
export function setTopicPrefix(start: i32, end: i32): void {
  topicPrefix.clear().raw(start, end);
}

export function hasTopicPrefixes(): boolean {
  return topicPrefix.length > 0;
}

export function addSource(start: i32, end: i32): i32 {
  const sourceEnd = copy(topicPrefix.reserve(end - start), start, end);
  return labelSets.add(topicPrefix.start, sourceEnd);
}

export function addShape(start: i32, end: i32): i32 {
  if (lastShape >= 0 && shapes.is(lastShape, start, end)) return lastShape;
  if (shapes.content.length > contentBytes >> 4) {
    // Distinct attributes can be most of a segment. Each growth would leave a copy behind, but untouched room costs nothing.
    shapes.content.reserve(contentBytes);
    contentBytes = 0;
  }
  return (lastShape = shapes.add(start, end));
}

/** Adds a record that TypeScript has split. */
export function addRecord(index: i32, ms: f64, nanos: i32, start: i32, end: i32, source: i32, shapeEntry: i32): void {
  const record = recordAt(recordCount++);
  record.index = index;
  record.ms = i64(ms);
  record.nanos = nanos;
  record.valueStart = start;
  record.valueBytes = end - start;
  record.source = source;
  record.shape = shapeEntry;
}

/**
 * Adds the records of a batch, and returns its frame. Returns null and adds none if the batch is damaged, or has erased
 * records, unknown or repeated fields, padded varints or unused label sets.
 */
export function addBatch(
  at: i32,
  end: i32,
  hasLabelSets: boolean,
  firstIndex: i32,
  count: i32,
  appendTimeMs: f64,
): Bytes | null {
  setsOfBatch.clear();
  setNumbers.clear();
  addLabelSet(at, at, 0);
  let added = 0;
  let runs = 0;
  let runStart = 0;
  for (let lastNumber = -1; at < end;) {
    const tag = byteAt(at);
    if ((at = readDelimited(at, end)) === unreadable) return null;
    if (tag === labelSetTag && hasLabelSets) {
      // With more sets than records, some are unused.
      if (setsOfBatch.length > labelSetBytes * count) return null;
      addLabelSet(contentStart, at, added);
      continue;
    }
    if (tag !== recordTag || added === count) return null;
    const record = recordAt(recordCount + added);
    record.index = firstIndex + added;
    record.ms = i64(appendTimeMs);
    const number = splitRecord(record, contentStart, at, hasLabelSets);
    if (number < 0) return null;
    if (number !== lastNumber) {
      if (runs++ > 0) setNumbers.number(added - runStart);
      setNumbers.number((lastNumber = number));
      runStart = added;
    }
    added++;
  }
  if (added !== count || count === 0) return null;
  setNumbers.number(added - runStart);
  const frame = writeFrame(runs);
  if (frame !== null) recordCount += count;
  return frame;
}

/** Returns the number of the record's label set, or -1. */
function splitRecord(record: SplitRecord, at: i32, end: i32, hasLabelSets: boolean): i32 {
  let number = 0;
  let holes = 0;
  let holeBits = 0;
  // A shape begins with a byte and three varints at most.
  const shapeStart = shape.reserve(16 + end - at);
  let shapeEnd = shapeStart + 1;
  otherFields.clear();
  record.valueStart = at;
  record.valueBytes = record.nanos = 0;
  while (at < end) {
    const fieldStart = at;
    const tag = byteAt(at);
    at = tag === valueTag || tag === attributeTag ? readDelimited(at, end) : readVarint(at + 1);
    if (at > end) return -1;
    let hole: Hole;
    if (tag === attributeTag) {
      otherFields.raw(fieldStart, at);
      continue;
    } else if (tag === valueTag) {
      hole = Hole.Value;
      record.valueStart = contentStart;
      record.valueBytes = at - contentStart;
    } else if (tag === timestampTag) {
      hole = Hole.Timestamp;
      setTime(record, i64(varint));
    } else if (tag === labelSetNumberTag && hasLabelSets && varint < u64(setsOfBatch.length / labelSetBytes)) {
      hole = Hole.Number;
      number = i32(varint);
    } else return -1;
    if ((holeBits & (1 << hole)) !== 0) return -1;
    holes |= hole << (2 * popcnt(holeBits));
    holeBits |= 1 << hole;
    shapeEnd = writeVarint(shapeEnd, otherFields.length);
  }
  store<u8>(shapeStart, holes);
  const set = labelSetAt(number);
  if (set.source < 0) set.source = addSource(set.start, set.end);
  record.source = set.source;
  record.shape = addShape(shapeStart, copy(shapeEnd, otherFields.start, otherFields.end));
  return number;
}

function setTime(record: SplitRecord, nanos: i64): void {
  const ms = nanos / nanosPerMs;
  const rest = i32(nanos - ms * nanosPerMs);
  record.ms = rest < 0 ? ms - 1 : ms;
  record.nanos = rest < 0 ? rest + nanosPerMs : rest;
}

function labelSetAt(number: i32): LabelSet {
  return changetype<LabelSet>(setsOfBatch.start + labelSetBytes * number);
}

function addLabelSet(start: i32, end: i32, recordsBefore: i32): void {
  const set = changetype<LabelSet>(setsOfBatch.extend(labelSetBytes));
  set.start = start;
  set.end = end;
  set.recordsBefore = recordsBefore;
  set.source = -1;
}

function writeFrame(runs: i32): Bytes | null {
  const out = newResult();
  const setCount = setsOfBatch.length / labelSetBytes - 1;
  out.number(runs);
  out.raw(setNumbers.start, setNumbers.end);
  out.number(setCount);
  for (let number = 1; number <= setCount; number++) {
    if (labelSetAt(number).source < 0) return null;
    out.number(2 * labelSetAt(number).recordsBefore);
  }
  return out;
}

export function sourceCount(): i32 {
  return labelSets.size;
}

/** Writes the labels of each source with their size. Returns null if they have more than `bytesMax`. */
export function writeSources(bytesMax: i32): Bytes | null {
  if (labelSets.content.length > bytesMax) return null;
  const out = newResult();
  for (let source = 0; source < labelSets.size; source++) out.sized(labelSets.start(source), labelSets.end(source));
  return out;
}
