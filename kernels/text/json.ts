/**
 * Reads a scanned line as `| json` does. The twin is `jsonParser` in src/services/query/pipeline/json.ts.
 *
 * A function that reads returns the place after what it has read, or a negative `JsonResult`.
 */
import { areEqual, Ascii, byteAt, copy, endOfDigits, isDigit, startsWith } from '../base/bytes';
import { codePointAt, shortEscapeOf, unitAt, writeUtf8 } from './escapes';
import { addField, clearFields, dropLastField, fieldAt, fieldCount, textStart, ValueKind } from './fields';
import { next, stringStops } from './scan';

export const enum JsonResult {
  Valid = 0,
  NotAnObject = -1,
  /** The fields before the mistake have been read. */
  Invalid = -2,
  BeyondLimits = -3,
}

let nestingMax = 200;
const fieldsMax = 10_000;
const flattenedKeyBytesMax = 1024 * 1024;
/** Beyond this many earlier fields, a key is not compared with them, and may be a repeated one. */
const comparedFieldsMax = 256;

/** The last line has a byte order mark, half of a surrogate pair, or an object under a key that has come before. */
export let isAmbiguous = false;
let lineEnd = 0;
let copiesEnd = 0;
let flattenedKeyBytes = 0;
// These describe the string or the other value that was read last.
let valueStart = 0;
let valueEnd = 0;
let valueKind = ValueKind.Verbatim;

export function limitNesting(levels: i32): void {
  nestingMax = levels;
}

export function readJson(start: i32, end: i32): JsonResult {
  lineEnd = end;
  let at = skipSpace(textStart(start, end));
  if (!has(at, Ascii.OpenBrace)) return JsonResult.NotAnObject;
  // A key may be copied twice: without its escapes, and after its parent's.
  copiesEnd = clearFields(flattenedKeyBytesMax + max(2 * (end - start), 1 << 16));
  flattenedKeyBytes = 0;
  isAmbiguous = textStart(start, end) > start;
  at = readObject(at, 0, 0, 0);
  if (at === JsonResult.BeyondLimits) return at;
  if (at > 0 && skipSpace(at) === end) return JsonResult.Valid;
  // A number at the very end may have lost digits.
  if (fieldCount > 0 && fieldAt(fieldCount - 1).end === end) dropLastField();
  return JsonResult.Invalid;
}

/** Adds the object's fields, with the parent's key and a dot before their own. */
function readObject(at: i32, parentStart: i32, parentEnd: i32, depth: i32): i32 {
  if (depth >= nestingMax) return JsonResult.BeyondLimits;
  at = skipSpace(at + 1);
  if (has(at, Ascii.CloseBrace)) return at + 1;
  const firstField = fieldCount;
  while ((at = readKey(at)) > 0) {
    let keyStart = valueStart;
    let keyEnd = valueEnd;
    if (depth > 0) {
      flattenedKeyBytes += parentEnd - parentStart;
      if (flattenedKeyBytes > flattenedKeyBytesMax) return JsonResult.BeyondLimits;
      keyStart = copiesEnd;
      const dot = copy(keyStart, parentStart, parentEnd);
      store<u8>(dot, Ascii.Dot);
      keyEnd = copiesEnd = copy(dot + 1, valueStart, valueEnd);
    }
    const countBefore = fieldCount;
    if (has(at, Ascii.Quote)) at = readString(at + 1);
    else if (has(at, Ascii.OpenBrace)) {
      if (!isAmbiguous) isAmbiguous = mayRepeat(firstField, keyStart, keyEnd - keyStart, depth);
      at = setValue(at, readObject(at, keyStart, keyEnd, depth + 1), ValueKind.Compound);
    } else at = readValue(at, depth + 1);
    if (at < 0) break;
    if (fieldCount === countBefore) {
      if (fieldCount === fieldsMax) return JsonResult.BeyondLimits;
      addField(keyStart, keyEnd, valueStart, valueEnd, valueKind, depth);
    }
    at = skipSpace(at);
    if (!has(at, Ascii.Comma)) return has(at, Ascii.CloseBrace) ? at + 1 : JsonResult.Invalid;
    at = skipSpace(at + 1);
  }
  return at;
}

/** Whether a field from `firstField` on has the flattened key, or lies in an object under it. */
function mayRepeat(firstField: i32, keyStart: i32, length: i32, depth: i32): boolean {
  if (fieldCount - firstField > comparedFieldsMax) return true;
  for (let index = firstField; index < fieldCount; index++) {
    const field = fieldAt(index);
    const end = field.keyStart + length;
    const fits = field.depth === depth ? end === field.keyEnd : end < field.keyEnd && byteAt(end) === Ascii.Dot;
    if (fits && areEqual(field.keyStart, keyStart, length)) return true;
  }
  return false;
}

/** Reads up to the key's value. @inline */
function readKey(at: i32): i32 {
  if (!has(at, Ascii.Quote) || (at = readString(at + 1)) < 0) return JsonResult.Invalid;
  at = skipSpace(at);
  return has(at, Ascii.Colon) ? skipSpace(at + 1) : JsonResult.Invalid;
}

function readValue(at: i32, depth: i32): i32 {
  if (at >= lineEnd) return JsonResult.Invalid;
  const first = byteAt(at);
  if (!isDigit(first)) {
    if (first === Ascii.Quote) return readString(at + 1);
    if (first === Ascii.OpenBrace || first === Ascii.OpenBracket)
      return setValue(at, skipCompound(at, depth), ValueKind.Compound);
    if (startsWith(at, lineEnd, 'null')) return setValue(at, at + 4, ValueKind.Null);
    if (startsWith(at, lineEnd, 'true')) return setValue(at, at + 4, ValueKind.Verbatim);
    if (startsWith(at, lineEnd, 'false')) return setValue(at, at + 5, ValueKind.Verbatim);
  }
  return setValue(at, skipNumber(first === Ascii.Minus ? at + 1 : at), ValueKind.Verbatim);
}

function skipCompound(at: i32, depth: i32): i32 {
  if (depth >= nestingMax) return JsonResult.BeyondLimits;
  const isObject = byteAt(at) === Ascii.OpenBrace;
  const closing = isObject ? Ascii.CloseBrace : Ascii.CloseBracket;
  at = skipSpace(at + 1);
  if (has(at, closing)) return at + 1;
  while ((!isObject || (at = readKey(at)) > 0) && (at = readValue(at, depth + 1)) > 0) {
    at = skipSpace(at);
    if (!has(at, Ascii.Comma)) return has(at, closing) ? at + 1 : JsonResult.Invalid;
    at = skipSpace(at + 1);
  }
  return at;
}

function skipNumber(at: i32): i32 {
  if (!isDigit(byteAt(at))) {
    if (startsWith(at, lineEnd, 'NaN')) return at + 3;
    return startsWith(at, lineEnd, 'Infinity') ? at + 8 : JsonResult.Invalid;
  }
  at = has(at, Ascii.Zero) ? at + 1 : skipDigits(at);
  if (at > 0 && has(at, Ascii.Dot)) at = skipDigits(at + 1);
  if (at < 0 || at === lineEnd || (byteAt(at) | 0x20) !== Ascii.LowerE) return at;
  return skipDigits(has(at + 1, Ascii.Plus) || has(at + 1, Ascii.Minus) ? at + 2 : at + 1);
}

/** @inline */
function skipDigits(at: i32): i32 {
  const end = endOfDigits(at, lineEnd);
  return end > at ? end : JsonResult.Invalid;
}

/** Begins after the opening quote. @inline */
function readString(at: i32): i32 {
  const stop = next(stringStops, at, lineEnd);
  return has(stop, Ascii.Quote) ? setValue(at, stop, ValueKind.Verbatim) + 1 : readEscapedString(at, stop);
}

function readEscapedString(at: i32, stop: i32): i32 {
  let out = copy(copiesEnd, at, stop);
  while (!has(stop, Ascii.Quote)) {
    if (stop + 1 >= lineEnd || byteAt(stop) !== Ascii.Backslash) return JsonResult.Invalid;
    const letter = byteAt(stop + 1);
    if (shortEscapeOf(letter) !== 0 && letter !== Ascii.Apostrophe) {
      store<u8>(out++, shortEscapeOf(letter));
      at = stop + 2;
    } else {
      const code = codePointAt(stop, lineEnd);
      if (code < 0 && unitAt(stop, lineEnd) < 0) return JsonResult.Invalid;
      if (code < 0) isAmbiguous = true;
      out = writeUtf8(out, code < 0 ? 0xfffd : code);
      at = stop + (code > 0xffff ? 12 : 6);
    }
    stop = next(stringStops, at, lineEnd);
    out = copy(out, at, stop);
  }
  copiesEnd = setValue(copiesEnd, out, ValueKind.Unescaped);
  return stop + 1;
}

/** Returns `end`. @inline */
function setValue(start: i32, end: i32, kind: ValueKind): i32 {
  valueStart = start;
  valueKind = kind;
  return (valueEnd = end);
}

/** @inline */
function has(at: i32, byte: i32): boolean {
  return byteAt(at) === byte && at < lineEnd;
}

/** @inline */
function skipSpace(at: i32): i32 {
  return byteAt(at) > Ascii.Space ? at : skipSomeSpace(at);
}

function skipSomeSpace(at: i32): i32 {
  while (has(at, Ascii.Space) || has(at, Ascii.LineFeed) || has(at, Ascii.Return) || has(at, Ascii.Tab)) at++;
  return at;
}
