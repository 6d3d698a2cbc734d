/** Walks the rows of a group, block by block, and gives each to the index and to the columns of fields. */
import { Ascii, byteAt, Bytes, copy, findByte, newResult } from '../base/bytes';
import { Dictionary } from '../base/dictionary';
import { freeGroup, Lifetime, unset } from '../base/memory';
import { derivedVersion, setDerivedVersion } from '../base/version';
import type { Column } from '../columns/column';
import { KeyedColumns } from '../columns/keyed-columns';
import { beginOutline, beginOutlinedLine, endOutlinedLine, giveUpOutline, hasOutline } from '../columns/outline';
import {
  addTrait,
  beginBlockIndex,
  beginIndex,
  blockNumber,
  indexField,
  indexLine,
  roomAfterZero,
  Trait,
} from '../index/block-index';
import { beginSplits } from '../split/splitter';
import { beginFields, fieldAt, fieldCount } from '../text/fields';
import { isAmbiguous, JsonResult, readJson } from '../text/json';
import { levelOfLine } from '../text/level';
import { endOfLevelName, noLevel, startOfLevelName } from '../text/level-tables';
import { readLogfmt } from '../text/logfmt';
import { beginScans, beginText, scanLine } from '../text/scan';
import { beginChanges, beginChangesOfRun, isChange } from './attribute-changes';
import { endOfRun, extentOf, rowAt } from './order';
import { hasTopicPrefixes, labelSets, shapes } from './records';
import { writeSourceRows, writeTimeBounds } from './row-parts';
import { StoredFields } from './stored-fields';

/**
 * Keys may total this multiple of the line's length. Nested keys repeat their parent's key, so a short line can yield a
 * megabyte of them.
 */
const keyBytesFactor = 8;

// These belong to the segment.
let topic = unset<Bytes>();
let topicName = unset<Dictionary>();
let notAnObjectError = unset<Bytes>();
let labels = unset<StoredFields>();
let attributes = unset<StoredFields>();
let textBuffer = unset<Bytes>();

// These belong to the group.
let firstRow = 0;
let attributeColumns = unset<KeyedColumns>();
let jsonColumns = unset<KeyedColumns>();
let logfmtColumns = unset<KeyedColumns>();
let runs = unset<Bytes>();
let lastMinMs: i64 = 0;

// These belong to the block.
const text = changetype<Bytes>(memory.data(offsetof<Bytes>()));
let isRandom = false;
let lineEnd = 0;
let nextEquals = 0;

export function beginGroups(topicStart: i32, topicEnd: i32, version: i32): void {
  setDerivedVersion(version);
  topic = Bytes.create();
  topic.raw(topicStart, topicEnd);
  const name = Bytes.create().ascii('topic');
  topicName = Dictionary.create(Lifetime.Segment);
  topicName.add(name.start, name.end);
  notAnObjectError = Bytes.create().ascii('JSONParserErr');
  labels = StoredFields.create();
  attributes = StoredFields.create();
  textBuffer = Bytes.create();
  beginScans();
  beginFields();
  beginIndex();
  beginChanges();
  beginSplits();
}

/** Frees the group before. `beginColumns` must follow for each kind. */
export function beginGroup(from: i32): void {
  freeGroup();
  firstRow = from;
  runs = Bytes.create(Lifetime.Group);
  lastMinMs = 0;
  beginOutline(derivedVersion >= 2);
}

/** The kind is an index of `fieldKinds` in src/services/query/segment/field-list.ts. */
export function beginColumns(kind: i32, others: Column, reserved: Column): void {
  const columns = KeyedColumns.create(kind, others, reserved);
  if (kind === 0) attributeColumns = columns;
  else if (kind === 1) jsonColumns = columns;
  else logfmtColumns = columns;
}

export function runsOfGroup(): Bytes {
  return runs;
}

/** Must follow `joinValues`. Returns the bytes of the block's fields, its runs, its range of indexes, and its times. */
export function addBlock(from: i32, to: i32, looksRandom: boolean): Bytes {
  isRandom = looksRandom;
  beginText(text.end);
  beginBlockIndex(text.start, text.end, derivedVersion >= 2 && !isRandom);
  lineEnd = text.start;
  nextEquals = 0;
  let runCount = 0;
  let fieldBytes = 0;
  for (let row = from, end = from; row < to; row = end, runCount++) {
    end = endOfRun(row, to);
    beginChangesOfRun(row === from);
    fieldBytes += addRun(row, end);
  }
  const out = newResult();
  const extent = extentOf(from, to);
  out.number(fieldBytes);
  out.number(runCount);
  out.number(extent.lowestIndex);
  out.number(extent.highestIndex + 1);
  writeTimeBounds(out, extent);
  return out;
}

/** Returns the text of a block. */
export function joinValues(from: i32, to: i32): Bytes {
  let length = 0;
  for (let row = from; row < to; row++) length += rowAt(row).valueBytes;
  let out = roomAfterZero(textBuffer, length);
  text.start = out;
  text.length = length;
  for (let row = from; row < to; row++) {
    const record = rowAt(row);
    out = copy(out, record.valueStart, record.valueStart + record.valueBytes);
  }
  store<u64>(out, 0);
  return text;
}

/** A run is the rows of one source in a block. Returns the bytes of its labels, and of its attributes where they change. */
function addRun(from: i32, to: i32): i32 {
  const source = rowAt(from).source;
  readLabels(labelSets.start(source), labelSets.end(source));
  for (let index = 0; index < labels.names.size; index++) indexStored(labels, index);
  labels.indexOddFields();
  let fieldBytes = labelSets.entry(source).length;
  for (let row = from, shape = -1; row < to; row++) {
    const record = rowAt(row);
    const isNewShape = record.shape !== shape;
    if (isNewShape) fieldBytes += readAttributes((shape = record.shape));
    const start = lineEnd;
    lineEnd += record.valueBytes;
    addRow(row - firstRow, start, lineEnd, isNewShape);
  }
  const extent = writeSourceRows(runs, from, to);
  runs.signed(extent.earliest.ms - lastMinMs);
  runs.number(extent.latest.ms - extent.earliest.ms);
  lastMinMs = extent.earliest.ms;
  return fieldBytes;
}

function readLabels(start: i32, end: i32): void {
  const setStart = hasTopicPrefixes() ? start + 2 + ((byteAt(start) << 8) | byteAt(start + 1)) : start;
  labels.clear();
  if (setStart > start) labels.add(topicName.start(0), topicName.end(0), start + 2, setStart);
  else labels.add(topicName.start(0), topicName.end(0), topic.start, topic.end);
  labels.read(setStart, end, topicName);
  // The names of attributes depend on the labels.
  attributes.clear();
}

/** Returns the size of the shape if its attributes are a change, and otherwise 0. */
function readAttributes(shape: i32): i32 {
  let start = shapes.start(shape);
  for (let holes = byteAt(start++); holes !== 0; start++) if (byteAt(start) < 0x80) holes >>= 2;
  if (!attributes.readNewValues(start, shapes.end(shape))) {
    attributes.clear();
    attributes.read(start, shapes.end(shape), labels.names);
  }
  const names = attributes.names;
  for (let index = 0; index < names.size; index++)
    attributes.value(index).column = attributeColumns.columnOf(names.start(index), names.end(index));
  return isChange(start, shapes.end(shape)) ? shapes.entry(shape).length : 0;
}

function indexStored(fields: StoredFields, index: i32): void {
  indexField(fields.names.start(index), fields.names.end(index), fields.value(index).start, fields.value(index).end);
}

function addRow(row: i32, start: i32, end: i32, isNewShape: boolean): void {
  scanLine(start, end);
  if (!isRandom) indexLine(start, end);
  addAttributes(row, isNewShape);
  addLevel(row, start, end);
  addJson(row, start, end);
  addLogfmt(row, start, end);
}

function addAttributes(row: i32, isNewShape: boolean): void {
  for (let index = 0; index < attributes.names.size; index++) {
    const value = attributes.value(index);
    const column = value.column;
    let isNew = true;
    if (column === attributeColumns.others) attributeColumns.others.setUnknown(row);
    else if (column !== null) isNew = column.isNewInBlock(column.set(row, value.start, value.end), blockNumber);
    if (isNew && isNewShape) indexStored(attributes, index);
  }
  if (isNewShape) attributes.indexOddFields();
}

function addLevel(row: i32, start: i32, end: i32): void {
  const column = attributeColumns.reserved;
  if (column.has(row)) return;
  let level = labels.statedLevel;
  if (level === noLevel) level = attributes.statedLevel;
  if (level === noLevel) level = levelOfLine(start, end, attributes.hintedLevel);
  column.set(row, startOfLevelName(level), endOfLevelName(level));
}

function addJson(row: i32, start: i32, end: i32): void {
  const result = readJson(start, end);
  if (result === JsonResult.Valid && !hasLongKeys(end - start)) {
    beginOutlinedLine(start);
    addTrait(jsonColumns.setParsed(row, hasOutline));
    if (isAmbiguous) addTrait(Trait.AmbiguousJson);
    if (hasOutline) endOutlinedLine(end);
    return;
  }
  if (derivedVersion < 3) giveUpOutline();
  if (result !== JsonResult.Valid) addTrait(Trait.InvalidJson);
  if (result === JsonResult.NotAnObject) jsonColumns.reserved.set(row, notAnObjectError.start, notAnObjectError.end);
  else {
    jsonColumns.reserved.setUnknown(row);
    // A query sees the fields before a mistake too.
    if (result === JsonResult.Invalid && !hasLongKeys(end - start)) jsonColumns.indexParsed();
    else addTrait(Trait.UnkeyedValues);
  }
}

function hasLongKeys(lineBytes: i32): boolean {
  // A shorter line cannot yield many key bytes.
  if (lineBytes < 512) return false;
  let keyBytes = 0;
  for (let index = 0; index < fieldCount; index++) keyBytes += fieldAt(index).keyEnd - fieldAt(index).keyStart;
  return keyBytes > keyBytesFactor * lineBytes;
}

function addLogfmt(row: i32, start: i32, end: i32): void {
  // The pairs of a block that looks random would be noise.
  if (isRandom) return logfmtColumns.reserved.setUnknown(row);
  // Any line can be read as logfmt, but most have no pair, and one search for `=` serves many of them.
  if (nextEquals < start) nextEquals = findByte(Ascii.Equals, start, text.end);
  if (nextEquals >= end) return;
  readLogfmt(start, end);
  logfmtColumns.setParsed(row, false);
}
