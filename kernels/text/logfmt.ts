/** Reads a scanned line as `| logfmt` does. The twin is `logfmtPairsParser` in src/services/query/pipeline/logfmt.ts. */
import { Ascii, byteAt, findByte, isAscii } from '../base/bytes';
import * as host from '../base/host';
import { shortEscapeOf } from './escapes';
import { addField, clearFields, textStart, ValueKind } from './fields';
import { next, pairStops, stringStops } from './scan';

/** Adds the pairs that have a value, and skips malformed ones. */
export function readLogfmt(start: i32, end: i32): void {
  // A byte that is not UTF-8 becomes three in a value with escapes.
  let copiesEnd = clearFields(3 * (end - start));
  for (let at = textStart(start, end); at < end;) {
    let keyStart = byteAt(at) <= Ascii.Space ? at + 1 : at;
    let equals = next(pairStops, keyStart, end);
    if (byteAt(equals) !== Ascii.Equals) {
      // In prose, one search for `=` costs less than reading each word.
      keyStart = equals = findByte(Ascii.Equals, equals, end);
      if (equals === end) return;
      while (keyStart > at && byteAt(keyStart - 1) > Ascii.Space) keyStart--;
    }
    const value = equals + 1;
    if (value >= end) return;
    if (keyStart === equals || next(pairStops, keyStart, end) < equals) at = endOfWord(value, end);
    else if (byteAt(value) !== Ascii.Quote) {
      at = next(pairStops, value, end);
      if (at < end && byteAt(at) > Ascii.Space) at = endOfWord(at, end);
      else if (at > value) addField(keyStart, equals, value, at, ValueKind.Verbatim, 0);
    } else {
      let hasEscapes = false;
      for (at = value + 1; (at = next(stringStops, at, end)) < end && byteAt(at) !== Ascii.Quote; at++) {
        if (byteAt(at) !== Ascii.Backslash) continue;
        hasEscapes = true;
        at++;
      }
      if (at === end) return;
      if (hasEscapes) {
        const copyStart = copiesEnd;
        copiesEnd = unescape(value + 1, at, copyStart);
        addField(keyStart, equals, copyStart, copiesEnd, ValueKind.Unescaped, 0);
      } else if (at > value + 1) addField(keyStart, equals, value + 1, at, ValueKind.Verbatim, 0);
      at++;
    }
  }
}

/** The twin is `withoutEndPunctuation` in src/lib/parsers/common/logfmt.ts. */
export function endBeforePunctuation(start: i32, end: i32): i32 {
  while (end > start + 1 && isEndPunctuation(byteAt(end - 1))) end--;
  return end;
}

/** @inline */
function isEndPunctuation(byte: i32): boolean {
  const closes = byte === Ascii.CloseParenthesis || byte === Ascii.CloseBracket || byte === Ascii.CloseBrace;
  return closes || byte === Ascii.Comma || byte === Ascii.Semicolon || byte === Ascii.Colon || byte === Ascii.Dot;
}

function endOfWord(at: i32, end: i32): i32 {
  while ((at = next(pairStops, at, end)) < end && byteAt(at) > Ascii.Space) at++;
  return at;
}

/** Returns the end of the result. */
function unescape(start: i32, end: i32, outStart: i32): i32 {
  if (!isAscii(start, end)) return host.unescapeLogfmt(start, end, outStart);
  let out = outStart;
  for (let at = start; at < end; at++) {
    let byte = byteAt(at);
    if (byte === Ascii.Backslash && (byte = shortEscapeOf(byteAt(++at))) === 0)
      return host.unescapeLogfmt(start, end, outStart);
    store<u8>(out++, byte);
  }
  return out;
}
