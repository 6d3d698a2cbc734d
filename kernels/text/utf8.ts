import { byteAt, isAscii } from '../base/bytes';

/** Returns the size of the character that begins with this byte. @inline */
export function characterBytes(first: i32): i32 {
  return max(1, clz(~(first << 24)));
}

/** Reads a character of two bytes or more. Returns -1 if the bytes are not UTF-8. */
export function characterAt(at: i32, end: i32): i32 {
  const length = characterBytes(byteAt(at));
  if (length < 2 || length > 4 || at + length > end) return -1;
  let code = byteAt(at) & (0x7f >> length);
  for (let index = 1; index < length; index++) {
    if ((byteAt(at + index) & 0xc0) !== 0x80) return -1;
    code = (code << 6) | (byteAt(at + index) & 0x3f);
  }
  const least = length === 2 ? 0x80 : length === 3 ? 0x800 : 0x10000;
  return code < least || code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff) ? -1 : code;
}

export function isUtf8(at: i32, end: i32): boolean {
  if (isAscii(at, end)) return true;
  while (at < end) {
    if (byteAt(at) < 0x80) at += i32(ctz(load<u64>(at) & 0x8080808080808080) >> 3);
    else if (characterAt(at, end) < 0) return false;
    else at += characterBytes(byteAt(at));
  }
  return true;
}

export function utf16Length(at: i32, end: i32): i32 {
  if (isAscii(at, end)) return end - at;
  let units = 0;
  for (; at < end; at += characterBytes(byteAt(at))) units += byteAt(at) >= 0xf0 ? 2 : 1;
  return units;
}
