/** The fields that a parser has found in one line. */
import { Bytes } from '../base/bytes';
import { unset } from '../base/memory';

export const enum ValueKind {
  /** The value is a range of the line. */
  Verbatim,
  Unescaped,
  Null,
  /** The value is an array or an empty object. */
  Compound,
}

@unmanaged
export class Field {
  keyStart: i32;
  keyEnd: i32;
  start: i32;
  end: i32;
  kind: ValueKind;
  /** The number of objects between the line's own and the field. */
  depth: i32;
}

const fieldBytes = i32(offsetof<Field>());
let fields = unset<Bytes>();
let copies = unset<Bytes>();
export let fieldCount = 0;

export function beginFields(): void {
  fields = Bytes.create();
  copies = Bytes.create();
}

/** Returns room for the keys and values that are not in the line as they are. @inline */
export function clearFields(copyBytesMax: i32): i32 {
  fields.clear();
  fieldCount = 0;
  return copies.reserve(copyBytesMax);
}

/** @inline */
export function addField(keyStart: i32, keyEnd: i32, start: i32, end: i32, kind: ValueKind, depth: i32): void {
  const field = changetype<Field>(fields.extend(fieldBytes));
  field.keyStart = keyStart;
  field.keyEnd = keyEnd;
  field.start = start;
  field.end = end;
  field.kind = kind;
  field.depth = depth;
  fieldCount++;
}

export function dropLastField(): void {
  fields.length -= fieldBytes;
  fieldCount--;
}

/** @inline */
export function fieldAt(index: i32): Field {
  return changetype<Field>(fields.start + fieldBytes * index);
}

/** Skips the byte order mark that the first line of a file may have. @inline */
export function textStart(start: i32, end: i32): i32 {
  return (load<i32>(start) & 0xffffff) === 0xbfbbef && end - start >= 3 ? start + 3 : start;
}
