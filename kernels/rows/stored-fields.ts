/**
 * The labels or the attributes of a record, under their LogQL names. The twins are src/services/query/records/fields.ts,
 * and `levelOfFields` in src/lib/parsers/level.ts.
 */
import { areEqual, Ascii, byteAt, Bytes, isAlphanumeric, isAscii, isDigit, newResult } from '../base/bytes';
import { Dictionary } from '../base/dictionary';
import * as host from '../base/host';
import { create, Lifetime } from '../base/memory';
import { derivedVersion } from '../base/version';
import type { Column } from '../columns/column';
import { indexField, indexOddName, indexValueUnder } from '../index/block-index';
import { seedOf } from '../index/value-keys';
import { decodeBase64 } from '../text/base64';
import { KeyRole, noLevel, termAt } from '../text/level-tables';
import { endsLevelKey, startOfLastWord, type StatedLevel, undecided } from '../text/stated-level';
import { isUtf8 } from '../text/utf8';
import { attributeKeyTag, attributeTag, attributeValueTag, contentStart, readDelimited, unreadable } from './protobuf';

const levelKeyBytesMax = 256;
const levelValueBytesMax = 16;
/** TypeScript reads as many UTF-16 units of a value as the kernel reads bytes. */
const askedValueBytesMax = 4 * levelValueBytesMax;
const answeredBytesMax = 1 << 16;
const ofFields = changetype<StatedLevel>(memory.data(offsetof<StatedLevel>()));

@unmanaged
class Value {
  start: i32;
  end: i32;
  /** An attribute's key was sent as these bytes, with its tag and length. */
  sentKey: i32;
  sentKeyBytes: i32;
  /** The caller may keep an attribute's column here. */
  column: Column | null;
}

/** The index needs more of such a field than its column gets. */
@unmanaged
class OddField {
  /** This is the entry of its name. */
  name: i32;
  /** The name has this length without its suffixes. */
  plainLength: i32;
  /** The field is an array, or no search finds it by its column. */
  hasOddName: boolean;
  start: i32;
  end: i32;
}

const valueBytes = i32(offsetof<Value>());
const oddFieldBytes = i32(offsetof<OddField>());

@unmanaged
export class StoredFields {
  names: Dictionary;
  statedLevel: i32;
  hintedLevel: i32;
  private hasRepeatedName: boolean;
  private values: Bytes;
  private oddFields: Bytes;
  private name: Bytes;
  private rewritten: Bytes;
  private decoded: Bytes;
  /** TypeScript has weighed these lists of fields. The note is its answer. */
  private answered: Dictionary;

  static create(): StoredFields {
    const fields = create<StoredFields>(Lifetime.Segment);
    fields.names = Dictionary.create(Lifetime.Segment);
    fields.values = Bytes.create();
    fields.oddFields = Bytes.create();
    fields.name = Bytes.create();
    fields.rewritten = Bytes.create();
    fields.decoded = Bytes.create();
    fields.answered = Dictionary.create(Lifetime.Segment);
    return fields;
  }

  /** @inline */
  value(index: i32): Value {
    return changetype<Value>(this.values.start + valueBytes * index);
  }

  clear(): void {
    if (this.names.size > 0) this.names.clear();
    this.hasRepeatedName = false;
    this.values.clear();
    this.oddFields.clear();
  }

  /** Adds a field, unless there is one of this name. Returns the entry of the name. */
  add(nameStart: i32, nameEnd: i32, start: i32, end: i32): i32 {
    const count = this.names.size;
    const entry = this.names.add(nameStart, nameEnd);
    if (entry < count) {
      this.hasRepeatedName = true;
      return entry;
    }
    const value = changetype<Value>(this.values.extend(valueBytes));
    value.start = start;
    value.end = end;
    return entry;
  }

  /** Gives the index the names of the odd fields, and their values, which may be in no column. */
  indexOddFields(): void {
    for (let at = this.oddFields.start; at < this.oddFields.end; at += oddFieldBytes) {
      const field = changetype<OddField>(at);
      const nameStart = this.names.start(field.name);
      const nameEnd = this.names.end(field.name);
      const seed = seedOf(nameStart, nameStart + field.plainLength);
      indexValueUnder(seed, field.start, field.end);
      if (field.hasOddName) {
        indexOddName(seed);
        indexField(nameStart, nameEnd, field.start, field.end);
      }
      if (namesLine(nameStart, nameEnd)) {
        const name = writeName(this.name.clear(), field.start, field.end);
        indexOddName(seedOf(name.start, name.end));
      } else if (isInBase64(nameStart, nameEnd)) {
        const start = this.decoded.reserve(field.end - field.start);
        const end = decodeBase64(field.start, field.end, start);
        if (end > start) indexField(nameStart, nameEnd, start, end);
      }
    }
  }

  /** Adds encoded attributes, and finds the level of all fields. A name that is `taken` gets a suffix. */
  read(start: i32, end: i32, taken: Dictionary): void {
    if (!this.readShortest(start, end, taken)) {
      // An attribute of two bytes is written with six.
      const out = this.rewritten.reserve(3 * (end - start));
      if (!this.readShortest(out, host.rewriteAttributes(start, end, out), taken)) unreachable();
    }
    this.findLevel();
  }

  /**
   * Works like `clear` and `read` with the same `taken` as before, for attributes in which only the values are new. This
   * saves making their names again. For other attributes it returns false, and `clear` must follow.
   */
  readNewValues(at: i32, end: i32): boolean {
    if (this.hasRepeatedName) return false;
    for (let index = 0; index < this.names.size; index++) {
      if (at === end || byteAt(at) !== attributeTag || (at = readDelimited(at, end)) === unreadable) return false;
      const value = this.value(index);
      const keyEnd = contentStart + value.sentKeyBytes;
      if (keyEnd >= at || !areEqual(contentStart, value.sentKey, value.sentKeyBytes)) return false;
      if (!readValue(keyEnd, at) || contentStart === at) return false;
      if (isArray(contentStart, at) !== isArray(value.start, value.end)) return false;
      value.start = contentStart;
      value.end = at;
    }
    if (at < end) return false;
    for (let place = this.oddFields.start; place < this.oddFields.end; place += oddFieldBytes) {
      const field = changetype<OddField>(place);
      field.start = this.value(field.name).start;
      field.end = this.value(field.name).end;
    }
    this.findLevel();
    return true;
  }

  /** Returns false at the first field that is no valid attribute in its usual encoding. */
  private readShortest(at: i32, end: i32, taken: Dictionary): boolean {
    while (at < end) {
      if (byteAt(at) !== attributeTag || (at = readDelimited(at, end)) === unreadable) return false;
      if (byteAt(contentStart) !== attributeKeyTag) return false;
      const sentKey = contentStart;
      const keyEnd = readDelimited(sentKey, at);
      const keyStart = contentStart;
      if (keyEnd === unreadable || !isUtf8(keyStart, keyEnd)) return false;
      if (keyEnd === at) continue;
      if (!readValue(keyEnd, at)) return false;
      if (contentStart === at) continue;
      const name = writeName(this.name.clear(), keyStart, keyEnd);
      const value = this.value(this.addNamed(name, contentStart, at, taken));
      value.sentKey = sentKey;
      value.sentKeyBytes = keyEnd - sentKey;
    }
    return true;
  }

  /** Returns the entry of the name. @inline */
  private addNamed(name: Bytes, start: i32, end: i32, taken: Dictionary): i32 {
    const plainLength = name.length;
    let suffixes = 0;
    for (; taken.find(name.start, name.end) >= 0; suffixes++) name.ascii('_extracted');
    const count = this.names.size;
    const entry = this.add(name.start, name.end, start, end);
    const hasOddName = isArray(start, end) || entry < count || suffixes > 1;
    const isOdd = hasOddName || suffixes > 0 || namesLine(name.start, name.end) || isInBase64(name.start, name.end);
    if (derivedVersion < 3 || !isOdd) return entry;
    const field = changetype<OddField>(this.oddFields.extend(oddFieldBytes));
    field.name = entry;
    field.plainLength = plainLength;
    field.hasOddName = hasOddName;
    field.start = start;
    field.end = end;
    return entry;
  }

  private findLevel(): void {
    ofFields.level = this.hintedLevel = noLevel;
    for (let index = 0; index < this.names.size; index++) {
      const nameStart = this.names.start(index);
      const nameEnd = this.names.end(index);
      if (nameEnd - nameStart > levelKeyBytesMax) continue;
      const role = i32(termAt(nameStart, nameEnd).role);
      if (role === KeyRole.Message) continue;
      if (role === KeyRole.None && !endsLevelKey(startOfLastWord(nameStart, nameEnd), nameEnd)) continue;
      const start = this.value(index).start;
      const end = min(this.value(index).end, start + levelValueBytesMax);
      if (ofFields.add(isAscii(start, end) ? role : KeyRole.Conditional, start, end)) break;
      if (role === KeyRole.None && this.hintedLevel === noLevel) this.hintedLevel = termAt(start, end).level;
    }
    this.statedLevel = ofFields.level;
    if (this.statedLevel !== undecided) return;
    const levels = this.askForLevels();
    this.statedLevel = levels & 0xff;
    this.hintedLevel = levels >> 8;
  }

  /** Many loggers write their levels as numbers, and a call for each record would cost a fifth of the build. */
  private askForLevels(): i32 {
    const fields = this.writeLevelFields();
    const answered = this.answered;
    const known = answered.find(fields.start, fields.end);
    if (known >= 0) return answered.entry(known).note;
    const levels = host.levelOfFields(changetype<i32>(fields));
    if (answered.content.length < answeredBytesMax)
      answered.entry(answered.add(fields.start, fields.end)).note = levels;
    return levels;
  }

  /** Leaves out what cannot change the level, so that records with other values have the same list. */
  private writeLevelFields(): Bytes {
    const out = newResult();
    for (let index = 0; index < this.names.size; index++) {
      const nameStart = this.names.start(index);
      const nameEnd = this.names.end(index);
      const term = termAt(nameStart, nameEnd);
      if (term.role === KeyRole.Message) continue;
      if (!term.isKey && !endsLevelKey(startOfLastWord(nameStart, nameEnd), nameEnd)) continue;
      const value = this.value(index);
      out.sized(nameStart, nameEnd);
      out.sized(value.start, min(value.end, value.start + askedValueBytesMax));
    }
    return out;
  }
}

/** Whether the rest of an attribute is a valid value, which then begins at `contentStart`. @inline */
function readValue(at: i32, end: i32): boolean {
  return byteAt(at) === attributeValueTag && readDelimited(at, end) === end && isUtf8(contentStart, end);
}

/** @inline */
function isArray(start: i32, end: i32): boolean {
  return byteAt(start) === Ascii.OpenBracket && byteAt(end - 1) === Ascii.CloseBracket;
}

/** The value of this attribute is the name of the field that became the line. @inline */
function namesLine(start: i32, end: i32): boolean {
  return byteAt(start) === Ascii.Underscore && startsWith(start, end, '_message_field');
}

/** @inline */
function isInBase64(start: i32, end: i32): boolean {
  return (
    byteAt(start) === Ascii.LowerK &&
    (startsWith(start, end, 'kafka_key_base64') || startsWith(start, end, 'kafka_header_base64_'))
  );
}

function startsWith(start: i32, end: i32, prefix: string): boolean {
  if (end - start < prefix.length) return false;
  for (let index = 0; index < prefix.length; index++)
    if (byteAt(start + index) !== prefix.charCodeAt(index)) return false;
  return true;
}

/** Each character that a name cannot have becomes `_`. */
function writeName(name: Bytes, at: i32, end: i32): Bytes {
  let out = name.reserve(end - at + 1);
  if (at === end || isDigit(byteAt(at))) store<u8>(out++, Ascii.Underscore);
  for (; at < end; at++) {
    const byte = byteAt(at);
    if ((byte & 0xc0) !== 0x80) store<u8>(out++, isAlphanumeric(byte) ? byte : Ascii.Underscore);
  }
  name.endAt(out);
  return name;
}
