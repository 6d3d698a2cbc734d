/** Reads the usual forms of a time. The twin is `TimeParser` in src/lib/parsers/time/time.ts, which knows more forms. */
import { Ascii, byteAt, endOfDigits, isDigit } from '../base/bytes';

const noTime: i64 = -1;
const textBytesMax = 40;
/** This number makes the sum of the parts of a time negative. */
const invalid = -100_000;
const daysInMonths = i32(memory.data<u8>([0, 31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]));

/** Returns nanoseconds since the Unix epoch, or a negative number. The caller must not trust a time before September 2001. */
export function nanosOf(at: i32, end: i32): i64 {
  if (end - at > textBytesMax) return noTime;
  return end - at >= 19 && byteAt(at + 4) === Ascii.Minus ? nanosOfDate(at, end) : nanosOfCount(at, end);
}

/** Seconds, milliseconds, microseconds and nanoseconds differ only in the place of their point. */
function nanosOfCount(at: i32, end: i32): i64 {
  const point = endOfDigits(at, end);
  const digits = point - at;
  if (digits < 10 || digits > 19 || digits % 3 !== 1) return noTime;
  if (point < end && (byteAt(point) !== Ascii.Dot || endOfDigits(point + 1, end) < end)) return noTime;
  return withDigits(withDigits(0, at, point, digits), point + 1, end, 19 - digits);
}

function nanosOfDate(at: i32, end: i32): i64 {
  const separator = byteAt(at + 10);
  if (byteAt(at + 7) !== Ascii.Minus || (separator !== Ascii.UpperT && separator !== Ascii.Space)) return noTime;
  if (byteAt(at + 13) !== Ascii.Colon || byteAt(at + 16) !== Ascii.Colon) return noTime;
  const year = twoDigits(at + 2, 99);
  const month = twoDigits(at + 5, 12);
  if (twoDigits(at, 20) !== 20 || year < 0 || month < 1) return noTime;
  const day = twoDigits(at + 8, byteAt(daysInMonths + month) + i32(month === 2 && year % 4 === 0));
  const clock = 3600 * twoDigits(at + 11, 23) + 60 * twoDigits(at + 14, 59) + twoDigits(at + 17, 59);
  const zone = byteAt(at + 19) === Ascii.Dot ? endOfDigits(at + 20, end) : at + 19;
  const offset = offsetSeconds(zone, end);
  if (day < 1 || clock < 0 || zone === at + 20 || offset === invalid) return noTime;
  // Years count from March 1996 on, so that a leap day is the last day of its year.
  const years = month > 2 ? year + 4 : year + 3;
  const days = 9555 + 365 * years + years / 4 + (153 * ((month + 9) % 12) + 2) / 5 + day;
  return withDigits(i64(days) * 86_400 + clock - offset, at + 20, zone, 9);
}

function offsetSeconds(at: i32, end: i32): i32 {
  const sign = byteAt(at);
  if (at === end || (at + 1 === end && sign === Ascii.UpperZ)) return 0;
  const hasMinutes = end - at === 5 || (end - at === 6 && byteAt(at + 3) === Ascii.Colon);
  const minutes = 60 * twoDigits(at + 1, 23) + twoDigits(end - 2, 59);
  if (!hasMinutes || minutes < 0 || (sign !== Ascii.Plus && sign !== Ascii.Minus)) return invalid;
  return (sign === Ascii.Minus ? -60 : 60) * minutes;
}

/** Returns `invalid` for other text and for a larger number. @inline */
function twoDigits(at: i32, most: i32): i32 {
  const value = 10 * (byteAt(at) - Ascii.Zero) + byteAt(at + 1) - Ascii.Zero;
  return isDigit(byteAt(at)) && isDigit(byteAt(at + 1)) && value <= most ? value : invalid;
}

/** Appends `count` digits to the number: those from `at` on, and zeros after `end`. @inline */
function withDigits(value: i64, at: i32, end: i32, count: i32): i64 {
  for (; count > 0; count--, at++) value = 10 * value + (at < end ? byteAt(at) - Ascii.Zero : 0);
  return value;
}
