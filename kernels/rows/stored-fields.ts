/**
 * The labels or the attributes of a record, under their LogQL names. The twins are src/services/query/records/fields.ts,
 * and `levelOfFields` in src/lib/parsers/level.ts.
 */
import { Ascii, byteAt, Bytes, isAlphanumeric, isAscii, isDigit, newResult } from '../base/bytes';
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
const ofFields = changetype<StatedLevel>(memory.data(offsetof<StatedLevel>()));

@unmanaged
class Value {
  start: i32;
  end: i32;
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
  private values: Bytes;
  private oddFields: Bytes;
  private name: Bytes;
  private rewritten: Bytes;
  private decoded: Bytes;

  static create(): StoredFields {
    const fields = create<StoredFields>(Lifetime.Segment);
    fields.names = Dictionary.create(Lifetime.Segment);
    fields.values = Bytes.create();
    fields.oddFields = Bytes.create();
    fields.name = Bytes.create();
    fields.rewritten = Bytes.create();
    fields.decoded = Bytes.create();
    return fields;
  }

  /** @inline */
  value(index: i32): Value {
    return changetype<Value>(this.values.start + valueBytes * index);
  }

  clear(): void {
    if (this.names.size > 0) this.names.clear();
    this.values.clear();
    this.oddFields.clear();
  }

  /** Adds a field, unless there is one of this name. Returns the entry of the name. */
  add(nameStart: i32, nameEnd: i32, start: i32, end: i32): i32 {
    const count = this.names.size;
    const entry = this.names.add(nameStart, nameEnd);
    if (entry < count) return entry;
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
    if (this.statedLevel !== undecided) return;
    const levels = host.levelOfFields(changetype<i32>(this.write()));
    this.statedLevel = levels & 0xff;
    this.hintedLevel = levels >> 8;
  }

  /** Returns false at the first field that is no valid attribute in its usual encoding. */
  private readShortest(at: i32, end: i32, taken: Dictionary): boolean {
    while (at < end) {
      if (byteAt(at) !== attributeTag || (at = readDelimited(at, end)) === unreadable) return false;
      if (byteAt(contentStart) !== attributeKeyTag) return false;
      const keyEnd = readDelimited(contentStart, at);
      const keyStart = contentStart;
      if (keyEnd === unreadable || !isUtf8(keyStart, keyEnd)) return false;
      if (keyEnd === at) continue;
      if (byteAt(keyEnd) !== attributeValueTag || readDelimited(keyEnd, at) !== at || !isUtf8(contentStart, at))
        return false;
      if (contentStart === at) continue;
      const name = writeName(this.name.clear(), keyStart, keyEnd);
      this.addNamed(name, contentStart, at, taken);
    }
    return true;
  }

  /** @inline */
  private addNamed(name: Bytes, start: i32, end: i32, taken: Dictionary): void {
    const plainLength = name.length;
    let suffixes = 0;
    for (; taken.find(name.start, name.end) >= 0; suffixes++) name.ascii('_extracted');
    const count = this.names.size;
    const entry = this.add(name.start, name.end, start, end);
    const isArray = byteAt(start) === Ascii.OpenBracket && byteAt(end - 1) === Ascii.CloseBracket;
    const hasOddName = isArray || entry < count || suffixes > 1;
    const isOdd = hasOddName || suffixes > 0 || namesLine(name.start, name.end) || isInBase64(name.start, name.end);
    if (derivedVersion < 3 || !isOdd) return;
    const field = changetype<OddField>(this.oddFields.extend(oddFieldBytes));
    field.name = entry;
    field.plainLength = plainLength;
    field.hasOddName = hasOddName;
    field.start = start;
    field.end = end;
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
  }

  private write(): Bytes {
    const out = newResult();
    for (let index = 0; index < this.names.size; index++) {
      out.sized(this.names.start(index), this.names.end(index));
      out.sized(this.value(index).start, this.value(index).end);
    }
    return out;
  }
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
