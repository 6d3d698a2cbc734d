/**
 * The module behind src/services/protocols/http/records/json-kernel.ts, which encodes a line of JSON as a record. The twin is
 * `JsonRecordMapper`, beside that file, which gets every line that is unusual.
 */
import { Ascii, byteAt, Bytes, copy, findByte, writeVarint } from './base/bytes';
import { Dictionary, setHashSeed } from './base/dictionary';
import { allocateForSegment, freeAll, Lifetime, unset } from './base/memory';
import { attributeKeyTag, attributeTag, attributeValueTag, timestampTag, valueTag } from './rows/protobuf';
import { beginFields, type Field, fieldAt, fieldCount, ValueKind } from './text/fields';
import { JsonResult, limitNesting, readJson } from './text/json';
import { scanStrings } from './text/scan';
import { nanosOf } from './text/time';
import { isUtf8 } from './text/utf8';

export { allocateForSegment as allocate } from './base/memory';

/** This describes the last line. TypeScript reads it as an array of words, and finds the record's fields behind it. */
@unmanaged
class Result {
  recordBytes: i32;
  /** The lines of a request have the same number if their label fields are equal. */
  labelsNumber: i32;
  /** This is the upper word of the time, or 0 without a time field. */
  timeHigh: i32;
  /** No more attributes than this were made of the fields, or name the message field. */
  attributesMax: i32;
}

const enum Role {
  Message,
  Time,
  Label,
}

/** The request names a field for a role. */
@unmanaged
class Slot {
  role: Role;
  /** This is a number in `names`. */
  name: i32;
  /** A record whose message is this field ends with these attributes. */
  markStart: i32;
  markEnd: i32;
}

const unusual = -1;
/** A field gets this depth if it is the message, the time or a label, and so no attribute. */
const taken = -1;
const slotBytes = i32(offsetof<Slot>());
const labelSetsMax = 4096;
const labelBytesMax = 1 << 20;
/** An attribute has three tags with their lengths. A value and a time together need no more. */
const framingBytesMax = 18;

let result = unset<Result>();
let recordLimit = 0;
let bitmap = 0;
/** The note of a name is the address of its field in the current line, or 0. */
let names = unset<Dictionary>();
/** This has a bit for the length of each name, modulo 64, so that most keys are not looked up. */
let nameLengths: u64 = 0;
let slots = unset<Bytes>();
let fixedAttributes = unset<Bytes>();
let labelSets = unset<Dictionary>();
let labels = unset<Bytes>();

/** Frees all memory of the request before, and returns the address of the result, which never changes. The seed must be odd. */
export function beginRequest(windowBytes: i32, nesting: i32, hashSeed: u32): i32 {
  freeAll();
  setHashSeed(hashSeed);
  limitNesting(nesting);
  result = changetype<Result>(allocateForSegment(windowBytes));
  recordLimit = changetype<i32>(result) + windowBytes;
  bitmap = allocateForSegment(windowBytes >> 3);
  names = Dictionary.create(Lifetime.Segment);
  nameLengths = 0;
  slots = Bytes.create();
  fixedAttributes = Bytes.create();
  labelSets = Dictionary.create(Lifetime.Segment);
  labels = Bytes.create();
  beginFields();
  return changetype<i32>(result);
}

/** The mark follows the name. Slots must come in the order of their roles. */
export function addSlot(role: i32, nameStart: i32, nameEnd: i32, markEnd: i32): void {
  const slot = changetype<Slot>(slots.extend(slotBytes));
  slot.role = role;
  slot.name = names.add(nameStart, nameEnd);
  slot.markStart = nameEnd;
  slot.markEnd = markEnd;
  nameLengths |= u64(1) << u64(nameEnd - nameStart);
}

/** Returns room for the encoded attributes that the following records get. */
export function roomForFixedAttributes(bytes: i32): i32 {
  return fixedAttributes.clear().extend(bytes);
}

export function scanWindow(start: i32, end: i32): void {
  scanStrings(start, end, bitmap);
}

/** Returns the end of the line, or `unusual`. */
export function encodeLine(start: i32, limit: i32): i32 {
  if (byteAt(start) !== Ascii.OpenBrace) return unusual;
  const lineEnd = findByte(Ascii.LineFeed, start, limit);
  const end = byteAt(lineEnd - 1) === Ascii.Return ? lineEnd - 1 : lineEnd;
  if (byteAt(end - 1) !== Ascii.CloseBrace || readJson(start, end) !== JsonResult.Valid) return unusual;
  if (!isUtf8(start, end)) return unusual;
  findNamedFields();
  return numberLabels() && encodeRecord(start, end) ? lineEnd : unusual;
}

/** If a key is repeated, the last value counts. A null counts as missing. */
function findNamedFields(): void {
  for (let name = 0; name < names.size; name++) names.entry(name).note = 0;
  for (let index = 0; index < fieldCount; index++) {
    const field = fieldAt(index);
    if (((nameLengths >> u64(field.keyEnd - field.keyStart)) & 1) === 0 || field.kind === ValueKind.Null) continue;
    const name = names.find(field.keyStart, field.keyEnd);
    if (name >= 0) names.entry(name).note = changetype<i32>(field);
  }
}

/** @inline */
function fieldOf(slot: Slot): Field {
  return changetype<Field>(names.entry(slot.name).note);
}

/** Returns the first slot of the role that has a field. */
function takeFirst(role: Role): Slot | null {
  for (let at = slots.start; at < slots.end; at += slotBytes) {
    const slot = changetype<Slot>(at);
    if (slot.role > role) break;
    if (slot.role < role || fieldOf(slot) === unset<Field>()) continue;
    fieldOf(slot).depth = taken;
    return slot;
  }
  return null;
}

/** Returns false if the request has too many different labels. */
function numberLabels(): boolean {
  labels.clear();
  for (let at = slots.start; at < slots.end; at += slotBytes) {
    const slot = changetype<Slot>(at);
    const field = fieldOf(slot);
    if (slot.role !== Role.Label || field === unset<Field>()) continue;
    if (labels.length > labelBytesMax) return false;
    field.depth = taken;
    const out = labels.reserve(8 + field.end - field.start);
    store<i32>(out, slot.name);
    store<i32>(out, field.end - field.start, 4);
    labels.endAt(copy(out + 8, field.start, field.end));
  }
  const hasRoom = labelSets.size < labelSetsMax && labelSets.content.length + labels.length <= labelBytesMax;
  result.labelsNumber = hasRoom ? labelSets.add(labels.start, labels.end) : labelSets.find(labels.start, labels.end);
  return result.labelsNumber >= 0;
}

/** Without a message field, the object is the value. Returns false if the time is unusual, or if the record may not fit. */
function encodeRecord(start: i32, end: i32): boolean {
  const message = takeFirst(Role.Message);
  const time = takeFirst(Role.Time);
  const recordStart = changetype<i32>(result) + i32(offsetof<Result>());
  const limit = recordLimit - framingBytesMax - (message ? message.markEnd - message.markStart : 0);
  if (recordStart + end - start + fixedAttributes.length > limit) return false;
  let out = message
    ? writeField(recordStart, valueTag, fieldOf(message).start, fieldOf(message).end)
    : writeField(recordStart, valueTag, start, end);
  result.timeHigh = 0;
  if (time) {
    const nanos = nanosOf(fieldOf(time).start, fieldOf(time).end);
    if ((result.timeHigh = i32(nanos >> 32)) <= 0) return false;
    out = writeHead(out, timestampTag, nanos);
  }
  out = copy(out, fixedAttributes.start, fixedAttributes.end);
  for (let index = 0; message && index < fieldCount; index++) {
    const field = fieldAt(index);
    if (field.depth === taken) continue;
    const bytes = sizeOfField(field.keyEnd - field.keyStart) + sizeOfField(field.end - field.start);
    if (out + bytes > limit) return false;
    out = writeField(writeHead(out, attributeTag, bytes), attributeKeyTag, field.keyStart, field.keyEnd);
    out = writeField(out, attributeValueTag, field.start, field.end);
  }
  if (message) out = copy(out, message.markStart, message.markEnd);
  result.recordBytes = out - recordStart;
  result.attributesMax = message ? fieldCount : 0;
  return true;
}

/** @inline */
function writeHead(out: i32, tag: i32, value: i64): i32 {
  store<u8>(out, tag);
  return writeVarint(out + 1, value);
}

/** @inline */
function writeField(out: i32, tag: i32, start: i32, end: i32): i32 {
  return copy(writeHead(out, tag, end - start), start, end);
}

/** A length takes one byte for every seven bits. @inline */
function sizeOfField(length: i32): i32 {
  return 2 + (31 - clz(length | 1)) / 7 + length;
}
