/** Parses log timestamps from bytes, with nanosecond precision. */
import { parseCalendarTime, type LocalZone } from '../../base/calendar-time.js';
import { skipDigits } from '../common/fields.js';
import type { LogClock } from '../common/log-clock.js';

export const utc: LocalZone = { offsetMs: () => 0, initials: () => 'utc' };
/** A signed 64-bit count of nanoseconds reaches from 1677 to 2262. */
export const secondsMax = 9_223_372_035;
/** Longer text is not tried as a time. */
const textBytesMax = 80;
/** Matches the abbreviation of a zone right after the time of day. */
const zoneName = /(?<=(?<![+-]\d\d|:\d\d[+-]\d\d?):\d\d(?:[.,]\d+)?(?: ?[ap]m)?) (?![ap]m)([a-z]{3,5})(?= \d{4}$|$)/i;
const powersOfTen = [1, 10, 100, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9];

/**
 * Reads
 * - RFC 3339, also with a space for the `T`, a comma before the fraction, or an offset without colon or minutes;
 * - numbers since the Unix epoch, also with a fraction or an exponent. The digits before the point give the unit: up to 10 are
 *   seconds, up to 13 milliseconds, up to 16 microseconds, more are nanoseconds;
 * - more slowly, the other forms of base/calendar-time.ts, such as those of access logs and of HTTP.
 *
 * The result stays in this object, so that the first two forms allocate nothing.
 */
export class TimeParser {
  /** Nanoseconds since the Unix epoch as the two words of a signed 64-bit integer, each unsigned. */
  low = 0;
  high = 0;
  get nanos(): bigint {
    return BigInt.asIntN(64, (BigInt(this.high) << 32n) | BigInt(this.low));
  }

  /** Whether `[start, end)` of `bytes` is a time. Without a clock, one that names no zone is in UTC. */
  parse(bytes: Buffer, start = 0, end: number = bytes.length, clock?: LogClock): boolean {
    if (end === start || end - start > textBytesMax) return false;
    return (
      (end - start === 19 && this.#parseNanos(bytes, start)) ||
      this.#parseRfc3339(bytes, start, end, clock) ||
      this.#parseEpoch(bytes, start, end) ||
      this.#parseOther(bytes.toString('latin1', start, end), clock)
    );
  }

  /** Reads exactly 19 digits. This is the most common case of `#parseEpoch`, and needs only small integers. */
  #parseNanos(bytes: Buffer, start: number): boolean {
    const first = (bytes[start] as number) - 0x30;
    const seconds = nineDigits(bytes, start + 1);
    const nanos = nineDigits(bytes, start + 10);
    return first >= 1 && first <= 9 && seconds >= 0 && nanos >= 0 && this.set(first * 1e9 + seconds, nanos);
  }

  #parseRfc3339(bytes: Buffer, start: number, end: number, clock: LogClock | undefined): boolean {
    if (end - start < 19 || bytes[start + 4] !== 0x2d || bytes[start + 7] !== 0x2d) return false;
    const separator = bytes[start + 10];
    if (separator !== 0x54 && separator !== 0x20 && separator !== 0x74) return false;
    if (bytes[start + 13] !== 0x3a || bytes[start + 16] !== 0x3a) return false;
    const year = twoDigits(bytes, start) * 100 + twoDigits(bytes, start + 2);
    const month = twoDigits(bytes, start + 5);
    const day = twoDigits(bytes, start + 8);
    const hour = twoDigits(bytes, start + 11);
    const minute = twoDigits(bytes, start + 14);
    const second = twoDigits(bytes, start + 17);
    if (year > 9999 || month < 1 || month > 12 || day < 1 || day > daysIn(year, month)) return false;
    // A leap second becomes the first second of the next minute.
    if (hour > 23 || minute > 59 || second > 60) return false;
    let at = start + 19;
    let nanos = 0;
    if (at < end && (bytes[at] === 0x2e || bytes[at] === 0x2c)) {
      const first = at + 1;
      at = skipDigits(bytes, first, end);
      if (at === first) return false;
      const digits = Math.min(at - first, 9);
      for (let digit = first; digit < first + digits; digit += 1) nanos = nanos * 10 + (bytes[digit] as number) - 0x30;
      nanos *= powersOfTen[9 - digits] as number;
    }
    const offset = offsetSeconds(bytes, at, end);
    if (offset === undefined) return false;
    const wall = daysSinceEpoch(year, month, day) * 86_400 + hour * 3600 + minute * 60 + second;
    return this.set(at === end && clock !== undefined ? clock.local(wall * 1000) / 1000 : wall - offset, nanos);
  }

  #parseEpoch(bytes: Buffer, start: number, end: number): boolean {
    const isNegative = bytes[start] === 0x2d;
    let first = isNegative ? start + 1 : start;
    const point = skipDigits(bytes, first, end);
    if (point === first) return false;
    const last = point < end && bytes[point] === 0x2e ? skipDigits(bytes, point + 1, end) : point;
    let exponent = 0;
    if (last < end) {
      if (((bytes[last] as number) | 0x20) !== 0x65) return false;
      const text = bytes.toString('latin1', last + 1, end);
      if (!/^[+-]?\d\d?$/.test(text)) return false;
      exponent = Number(text);
    }
    while (first < point && bytes[first] === 0x30) first += 1;
    const wholeDigits = point - first + exponent;
    if (wholeDigits > 19) return false;
    const secondsDigits = wholeDigits - (wholeDigits > 16 ? 9 : wholeDigits > 13 ? 6 : wholeDigits > 10 ? 3 : 0);
    let seconds = 0;
    let nanos = 0;
    for (let index = 0, at = first; index < secondsDigits + 9; index += 1, at += 1) {
      if (at === point) at += 1;
      const digit = at < last ? (bytes[at] as number) - 0x30 : 0;
      if (index < secondsDigits) seconds = seconds * 10 + digit;
      else nanos = nanos * 10 + digit;
    }
    return isNegative ? this.set(-seconds, -nanos) : this.set(seconds, nanos);
  }

  #parseOther(text: string, clock: LogClock | undefined): boolean {
    // Go appends its monotonic clock.
    const plain = text.replace(/ m=[+-][\d.]+$/, '');
    const name = clock && zoneName.exec(plain)?.[1];
    let atMs = parseCalendarTime(name === undefined ? plain : plain.replace(zoneName, ''), utc);
    if (typeof atMs !== 'number') return false;
    if (clock && name !== undefined) atMs = clock.named(atMs, name);
    // Only a time that names its zone can be read without a local one.
    else if (clock && parseCalendarTime(plain) === undefined) atMs = clock.local(atMs);
    if (Number.isNaN(atMs)) return false;
    const belowMs = /:\d\d[.,]\d{3}(\d{1,6})/.exec(text)?.[1] ?? '';
    const seconds = Math.floor(atMs / 1000);
    return this.set(seconds, (atMs - seconds * 1000) * 1e6 + Number(belowMs.padEnd(6, '0')));
  }

  /** Multiplies in parts of 16 bits, each of which is exact in a double. */
  set(seconds: number, nanos: number): boolean {
    if (Math.abs(seconds) > secondsMax) return false;
    const upperSeconds = Math.floor(seconds / 0x10000);
    const upper = upperSeconds * 1e9;
    const high = Math.floor(upper / 0x10000);
    const low = (upper - high * 0x10000) * 0x10000 + (seconds - upperSeconds * 0x10000) * 1e9 + nanos;
    const carry = Math.floor(low / 2 ** 32);
    this.low = (low - carry * 2 ** 32) >>> 0;
    this.high = (high + carry) >>> 0;
    return true;
  }
}

/** Returns -1 if the bytes are not digits. */
function nineDigits(bytes: Buffer, start: number): number {
  let value = 0;
  for (let at = start; at < start + 9; at += 1) {
    const digit = (bytes[at] as number) ^ 0x30;
    if (digit > 9) return -1;
    value = value * 10 + digit;
  }
  return value;
}

/** Returns 10,000 if the bytes are not digits, which is out of range for every field of a time. */
function twoDigits(bytes: Buffer, at: number): number {
  const tens = (bytes[at] as number) - 0x30;
  const ones = (bytes[at + 1] as number) - 0x30;
  return tens >= 0 && tens <= 9 && ones >= 0 && ones <= 9 ? tens * 10 + ones : 10_000;
}

/** Parses an empty range, `Z`, `+02`, `+0200` or `+02:00`. */
export function offsetSeconds(bytes: Buffer, start: number, end: number): number | undefined {
  const length = end - start;
  const sign = bytes[start];
  if (length === 0 || (length === 1 && (sign === 0x5a || sign === 0x7a))) return 0;
  if (sign !== 0x2b && sign !== 0x2d) return undefined;
  if (length !== 3 && length !== 5 && (length !== 6 || bytes[start + 3] !== 0x3a)) return undefined;
  const hours = twoDigits(bytes, start + 1);
  const minutes = length === 3 ? 0 : twoDigits(bytes, end - 2);
  if (hours > 23 || minutes > 59) return undefined;
  return (sign === 0x2d ? -60 : 60) * (hours * 60 + minutes);
}

export function daysIn(year: number, month: number): number {
  if (month === 2) return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0) ? 29 : 28;
  return month === 4 || month === 6 || month === 9 || month === 11 ? 30 : 31;
}

/** Counts years from March on, so that a leap day is the last day of its year. */
export function daysSinceEpoch(year: number, month: number, day: number): number {
  const years = month > 2 ? year : year - 1;
  const daysBeforeMonth = Math.floor((153 * ((month + 9) % 12) + 2) / 5);
  const leapDays = Math.floor(years / 4) - Math.floor(years / 100) + Math.floor(years / 400);
  return years * 365 + leapDays + daysBeforeMonth + day - 719_469;
}
