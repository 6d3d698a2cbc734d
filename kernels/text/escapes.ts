/** Decodes escapes in text. The twin is src/lib/parsers/common/escapes.ts. */
import { Ascii, byteAt, copy, findByte, isDigit } from '../base/bytes';

const shortEscapes = i32(memory.data(256));
const escapeLetters = '"\'\\/bfnrt';
for (let index = 0; index < escapeLetters.length; index++)
  store<u8>(shortEscapes + escapeLetters.charCodeAt(index), '"\'\\/\b\f\n\r\t'.charCodeAt(index));

/** Returns what the letter means after a backslash, or 0. @inline */
export function shortEscapeOf(letter: i32): i32 {
  return byteAt(shortEscapes + letter);
}

/** Returns -1 for a byte that is no hexadecimal digit. */
export function hexDigitOf(byte: i32): i32 {
  if (isDigit(byte)) return byte - Ascii.Zero;
  const letter = (byte | 0x20) - Ascii.LowerA;
  return u32(letter) < 6 ? 10 + letter : -1;
}

function hexAt(at: i32, digits: i32, end: i32): i32 {
  if (at + digits > end) return -1;
  let value = 0;
  for (; digits > 0; digits--) value = (value << 4) | hexDigitOf(byteAt(at++));
  return value;
}

/** Reads `\u` and four digits. The result is negative for other text. */
export function unitAt(at: i32, end: i32): i32 {
  return byteAt(at) === Ascii.Backslash && byteAt(at + 1) === Ascii.LowerU ? hexAt(at + 2, 4, end) : -1;
}

/** Reads one such escape or a surrogate pair. The result is negative for other text and for a lone surrogate. */
export function codePointAt(at: i32, end: i32): i32 {
  const high = unitAt(at, end);
  if (high < 0xd800 || high > 0xdfff) return high;
  const low = unitAt(at + 6, end);
  return high < 0xdc00 && low >= 0xdc00 && low <= 0xdfff ? 0x10000 + ((high - 0xd800) << 10) + low - 0xdc00 : -1;
}

/** Returns the end of the character. */
export function writeUtf8(out: i32, code: i32): i32 {
  let following = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  store<u8>(out++, following === 0 ? code : (0xff80 >> following) | (code >> (6 * following)));
  while (following-- > 0) store<u8>(out++, 0x80 | ((code >> (6 * following)) & 0x3f));
  return out;
}

/** The bytes of the last result outside this range are unchanged. */
export let changedStart = 0;
export let changedEnd = 0;
/** Whether decoding the last result again would change nothing. */
export let isFinal = true;

/** Returns the end of the result, which is shorter than the text if there was anything to decode. */
export function decodeEscapes(at: i32, end: i32, out: i32): i32 {
  const firstQuote = findByte(Ascii.Quote, at, end);
  changedStart = 0;
  isFinal = true;
  while (at < end) {
    const backslash = findByte(Ascii.Backslash, at, end);
    out = copy(out, at, backslash);
    if (backslash === end) break;
    if (changedStart === 0) changedStart = out;
    at = backslash + 1;
    const letter = at < end ? byteAt(at) : 0;
    const code = letter === Ascii.LowerX ? hexAt(at + 1, 2, end) : codePointAt(backslash, end);
    if (code >= 0) {
      if (letter === Ascii.LowerX) store<u8>(out++, code);
      else out = writeUtf8(out, code);
      at = backslash + (letter === Ascii.LowerX ? 4 : code > 0xffff ? 12 : 6);
    } else if (firstQuote < backslash && shortEscapeOf(letter) !== 0) {
      store<u8>(out++, shortEscapeOf(letter));
      at++;
    } else store<u8>(out++, Ascii.Backslash);
    changedEnd = out;
    if (byteAt(out - 1) === Ascii.Backslash) isFinal = false;
  }
  return out;
}
