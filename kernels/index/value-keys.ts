/** Makes the keys of a block's filter of values. The twin, src/services/query/filter/value-keys.ts, defines them. */
import { Ascii, byteAt, endOfDigits } from '../base/bytes';
import { derivedVersion } from '../base/version';
import { hexDigitOf } from '../text/escapes';
import type { KeySet } from './key-set';

const endBytes = 16;

const hexBits = i32(memory.data(4 * 256));
for (let byte = 0; byte < 256; byte++)
  store<i32>(hexBits + 4 * byte, byte === Ascii.Minus ? 0 : hexDigitOf(byte) < 0 ? -1 : 1 << hexDigitOf(byte));

/** @inline */
function mix(hash: u32, byte: u32): u32 {
  return (hash ^ (hash >> 15) ^ byte) * 0x9e3779b1;
}

/** @inline */
function mixAll(hash: u32, at: i32, end: i32): u32 {
  for (; at < end; at++) hash = mix(hash, byteAt(at));
  return hash;
}

export function seedOf(start: i32, end: i32): u32 {
  return mixAll(1, start, end);
}

/** The value must not be empty. */
export function addValueKeys(keys: KeySet, seed: u32, start: i32, end: i32): void {
  addKeyOfValue(keys, seed, start, end);
  const plainEnd = endOfPlainDecimal(start, end);
  if (plainEnd < 0) addKeyOfOtherValues(keys, seed);
  else if (plainEnd < end) addKeyOfValue(keys, seed, start, plainEnd);
}

/** @inline */
export function addKeyOfOtherValues(keys: KeySet, seed: u32): void {
  keys.add(mix(seed, 0) >> 1);
}

export function addKeyOfOddName(keys: KeySet, seed: u32): void {
  keys.add(mix(seed, 1) >> 1);
}

function addKeyOfValue(keys: KeySet, seed: u32, start: i32, end: i32): void {
  if (end - start >= 20 && (isTimestamp(start) || isRandomId(start, end))) return;
  if (derivedVersion >= 3 && isHash(start, end)) return;
  const headEnd = min(end, start + endBytes);
  keys.add(mixAll(mixAll(mix(seed, (end - start) << 8), start, headEnd), max(headEnd, end - endBytes), end) >> 1);
}

function isTimestamp(at: i32): boolean {
  return (
    byteAt(at + 4) === Ascii.Minus &&
    byteAt(at + 7) === Ascii.Minus &&
    byteAt(at + 13) === Ascii.Colon &&
    byteAt(at + 16) === Ascii.Colon
  );
}

function isRandomId(start: i32, end: i32): boolean {
  if (end - start < 32) return false;
  let digits = 0;
  for (let at = start; at < start + 32 && digits >= 0; at++) digits |= load<i32>(hexBits + 4 * byteAt(at));
  return digits > 0 && popcnt(digits) >= 11;
}

export function isHash(start: i32, end: i32): boolean {
  if (end - start < 12) return false;
  let digits = 0;
  for (let at = start; at < end && digits >= 0; at++)
    digits |= byteAt(at) === Ascii.Minus ? -1 : load<i32>(hexBits + 4 * byteAt(at));
  return digits >= 1 << 10 && popcnt(digits) >= 7;
}

function endOfPlainDecimal(start: i32, end: i32): i32 {
  const first = byteAt(start) === Ascii.Minus ? start + 1 : start;
  const wholeEnd = endOfDigits(first, end);
  if (wholeEnd === first || (byteAt(first) === Ascii.Zero && wholeEnd > first + 1)) return -1;
  let last = end;
  if (wholeEnd < end) {
    if (byteAt(wholeEnd) !== Ascii.Dot || endOfDigits(wholeEnd + 1, end) < end) return -1;
    while (byteAt(last - 1) === Ascii.Zero) last--;
    if (last === wholeEnd + 1) last = wholeEnd;
  }
  return first > start && last === first + 1 && byteAt(first) === Ascii.Zero ? -1 : last;
}
