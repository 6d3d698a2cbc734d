/**
 * Makes the keys of a block's filter of ids, and samples the 8-grams between the ids. The twin,
 * src/services/query/filter/id-keys.ts, defines both. Each `u64` here has a bit for each of 64 bytes of the text.
 */
import { Ascii, byteAt } from '../base/bytes';
import { areInRange, splat } from '../text/scan';
import { addGrams, gramBytes, hashOfGram } from './grams';
import type { KeySet } from './key-set';

/** This many 8-grams lie whole within 64 bytes. */
const stepBytes = 57;
const stepBits: u64 = (1 << 57) - 1;

export function addIdsAndGrams(ids: KeySet, grams: KeySet, start: i32, end: i32): void {
  // No 8-gram from here up to the current place is left out.
  let sampledFrom = start;
  for (let at = start; at < end; at += stepBytes) {
    let leftOut = addIds(ids, at, end) & stepBits;
    while (leftOut !== 0) {
      // The addition clears the lowest run of ones, and sets the bit after it.
      const carried = leftOut + (leftOut & -leftOut);
      addGrams(grams, sampledFrom, min(end, at + i32(ctz(leftOut)) + gramBytes - 1));
      sampledFrom = at + i32(ctz(carried));
      leftOut &= carried;
    }
  }
  addGrams(grams, sampledFrom, end);
}

/** Adds the keys that begin within one step, and returns the starts of the 8-grams that are left out. */
function addIds(ids: KeySet, at: i32, end: i32): u64 {
  const inText = u64.MAX_VALUE >> u64(max(0, at + 64 - end));
  const digits = bytesInRange(at, Ascii.Zero, 10, 0) & inText;
  if (digits === 0) return 0;
  const letters = bytesInRange(at, Ascii.LowerA, 26, 0x20) & inText;
  const hexLetters = bytesInRange(at, Ascii.LowerA, 6, 0x20) & inText;
  const dots = bytesInRange(at, Ascii.Dot, 1, 0) & inText;
  const colons = bytesInRange(at, Ascii.Colon, 1, 0) & inText;
  // A hyphen and a slash differ only in the bit 2.
  const joiners = (bytesInRange(at, Ascii.Slash, 1, 2) | bytesInRange(at, Ascii.Underscore, 1, 0)) & inText;
  const twoDigits = digits & (digits >> 1);
  const fourDigits = allOf(digits, 4);
  const seconds = colons & (twoDigits >> 1) & (dots >> 3);

  const alphanumeric = allOf(digits | letters, 5) & anyOf(digits, 5);
  const lettered = letters & (fourDigits >> 1);
  const joined =
    allOf(digits | letters | joiners, 6) &
    anyOf(digits, 6) &
    ((allOf(digits | joiners, 4) >> 2) | (anyOf(joiners, 6) & anyOf(letters & ~hexLetters, 6)));
  const fractions = anyOf(seconds, 4) | (anyOf(dots, 4) & (fourDigits >> 3));
  const hexDigits = digits | hexLetters;
  const punctuated = allOf(hexDigits | dots | colons, 6) & anyOf(dots | colons, 6) & (hexDigits >> 6);
  const address = punctuated & anyOf(digits, 7) & ~fractions;

  let out = writeKeys(ids.waitingEnd, at, alphanumeric, 5, 0);
  out = writeKeys(out, at, lettered, 5, 1);
  out = writeKeys(out, at, joined, 6, 2);
  out = writeKeys(out, at, address, 7, 3);
  ids.addUpTo(writeKeys(out, at, address, 7, 4));

  const endsOfTimes = twoDigits & (digits >> 2) & ((bytesInRange(at, Ascii.LowerZ, 1, 0x20) & inText) >> 3);
  const ofFive = alphanumeric | (digits & (seconds >> 1));
  return anyOf(endsOfTimes, 5) | anyOf(ofFive, 4) | joined | (joined >> 1) | (joined >> 2) | address | (address >> 1);
}

/** Returns the places from which `count` bits in a row are set. The count is from 4 to 8. @inline */
function allOf(bits: u64, count: i32): u64 {
  const twos = bits & (bits >> 1);
  const fours = twos & (twos >> 2);
  return fours & (fours >> u64(count - 4));
}

/** Returns the places from which one of `count` bits is set. The count is from 4 to 8. @inline */
function anyOf(bits: u64, count: i32): u64 {
  const twos = bits | (bits >> 1);
  const fours = twos | (twos >> 2);
  return fours | (fours >> u64(count - 4));
}

/** Returns the end of the keys. @inline */
function writeKeys(out: i32, at: i32, starts: u64, length: i32, kind: u32): i32 {
  const tailBits = (u32(1) << u32(8 * (length - 4))) - 1;
  for (let left = starts & stepBits; left !== 0; left &= left - 1, out += 4) {
    const start = at + i32(ctz(left));
    store<u32>(out, hashOfGram(load<u32>(start), (load<u32>(start, 4) & tailBits) | (kind << 24)));
  }
  return out;
}

/** Returns the bytes that are among `count` values from `first` on, once the bits of `fold` are set in them. @inline */
export function bytesInRange(at: i32, first: i32, count: i32, fold: i32): u64 {
  if (ASC_FEATURE_SIMD) {
    const low = sixteenInRange(at, first, count, fold) | (sixteenInRange(at + 16, first, count, fold) << 16);
    const high = sixteenInRange(at + 32, first, count, fold) | (sixteenInRange(at + 48, first, count, fold) << 16);
    return u64(low) | (u64(high) << 32);
  } else {
    let bits: u64 = 0;
    for (let index = 0; index < 64; index++)
      bits |= u64(u32((byteAt(at + index) | fold) - first) < u32(count)) << u64(index);
    return bits;
  }
}

/** @inline */
function sixteenInRange(at: i32, first: i32, count: i32, fold: i32): u32 {
  const bytes = fold === 0 ? v128.load(at) : v128.or(v128.load(at), splat(fold));
  return i8x16.bitmask(count === 1 ? i8x16.eq(bytes, splat(first)) : areInRange(bytes, first, count));
}
