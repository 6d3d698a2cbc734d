/**
 * The one pass over a block's text. It makes bitmaps with a bit for each byte, by which the parsers of words, levels,
 * JSON and logfmt jump to the next byte that matters to them. It covers a few lines at a time, so that its results
 * stay in the processor's cache.
 */
import { Ascii, byteAt, Bytes, isAlphanumeric, isDigit, isLetter } from '../base/bytes';
import { unset } from '../base/memory';
import { prefixBuckets } from './level-tables';

// The bit of the byte at the address `at` is bit `at & 7` of the byte at `bitmap + (at >> 3)`.

/** These bytes are in no word of the index. */
export let wordGaps = 0;
/** These bytes are neither ASCII letters nor digits. */
export let separators = 0;
/** These bytes are marks, or the first letter after a separator. */
export let wordStops = 0;
/** These bytes are marks, or begin a word that may be a level. */
export let levelStops = 0;
/** These bytes are quotes, backslashes and control characters. */
export let stringStops = 0;
/** These bytes end a key or a bare value of logfmt. */
export let pairStops = 0;
const bitmapCount = 6;

/** The byte at `at + toFolded` is the one at `at` as a word has it: letters in lower case, and digits as `0`. */
export let toFolded = 0;

const windowBytes = 4096;
let results = unset<Bytes>();
let textEnd = 0;
let scannedEnd = 0;

/** V8 builds a constant vector anew at each use, which costs more than loading it from this table. */
const splats = i32(memory.data(16 * 256, 16));
for (let byte = 0; byte < 256; byte++) memory.fill(splats + 16 * byte, u8(byte), 16);

/** A mark ends a key, or begins a string, a query, an object or an escape. A byte is one if both its halves share a bit here. */
const marksByLow = i32(memory.data<u8>([0, 0, 2, 0, 0, 0, 0, 2, 0, 0, 0, 1, 8, 4, 0, 4], 16));
const marksByHigh = i32(memory.data<u8>([0, 1, 2, 4, 0, 8, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0], 16));

/** The marks are `"`, `'`, `=`, `?`, `\`, `{` and ESC. @inline */
export function isMark(byte: i32): boolean {
  return (byteAt(marksByLow + (byte & 15)) & byteAt(marksByHigh + (byte >> 4))) !== 0;
}

export function beginScans(): void {
  results = Bytes.create();
}

/** Zeros must stand before and after the text. */
export function beginText(end: i32): void {
  textEnd = end;
  scannedEnd = 0;
}

/** Makes the results cover the line. Lines must come in their order. @inline */
export function scanLine(start: i32, end: i32): void {
  if (end > scannedEnd) scanWindow(start & ~15, min(textEnd, end + windowBytes));
}

/** Returns the bits of the 57 bytes or more from `at` on. @inline */
export function bitsAt(bitmap: i32, at: i32): u64 {
  return load<u64>(bitmap + (at >> 3)) >> u64(at & 7);
}

/** Returns the first place from `at` on whose bit is set, or `end`. @inline */
export function next(bitmap: i32, at: i32, end: i32): i32 {
  let bits = bitsAt(bitmap, at);
  while (bits === 0 && at < end) bits = bitsAt(bitmap, (at += 56));
  return min(at + i32(ctz(bits)), end);
}

function scanWindow(start: i32, end: i32): void {
  const length = (end - start + 15) & ~15;
  const bitmapBytes = length >> 3;
  const folded = results.reserve(length + bitmapCount * bitmapBytes);
  toFolded = folded - start;
  wordGaps = folded + length - (start >> 3);
  separators = wordGaps + bitmapBytes;
  wordStops = separators + bitmapBytes;
  levelStops = wordStops + bitmapBytes;
  stringStops = levelStops + bitmapBytes;
  pairStops = stringStops + bitmapBytes;
  scannedEnd = end;
  if (ASC_FEATURE_SIMD) scanVectors(start, end);
  else scanBytes(start, end);
}

/** Makes only the folded bytes and the gaps between words, of any text that begins at a multiple of 16. */
export function foldText(at: i32, end: i32, distance: i32, gaps: i32): void {
  if (ASC_FEATURE_SIMD) {
    for (; at < end; at += 16) {
      const bytes = v128.load(at);
      const inWords = foldVector(at, distance, bytes, areLetters(bytes), areDigits(bytes), areDigits(v128.load(at, 1)));
      store<u16>(gaps + (at >> 3), ~inWords);
    }
  } else {
    for (; at < end; at++) {
      const byte = byteAt(at);
      const isPoint = byte === Ascii.Dot && isDigit(byteAt(at - 1)) && isDigit(byteAt(at + 1));
      store<u8>(at + distance, isDigit(byte) ? Ascii.Zero : isLetter(byte) ? byte | 0x20 : byte);
      setBit(gaps, at, !(isAlphanumeric(byte) || isPoint || byte >= 0x80));
    }
  }
}

/** Makes only `stringStops`, in the given room, of any text that begins at a multiple of 16. */
export function scanStrings(at: i32, end: i32, room: i32): void {
  stringStops = room - (at >> 3);
  if (ASC_FEATURE_SIMD) {
    for (; at < end; at += 16) {
      const bytes = v128.load(at);
      store<u16>(
        stringStops + (at >> 3),
        i8x16.bitmask(v128.or(areQuotesOrControls(bytes), are(bytes, Ascii.Backslash))),
      );
    }
  } else for (; at < end; at++) setBit(stringStops, at, isStringStop(byteAt(at)));
}

/** @inline */
function isStringStop(byte: i32): boolean {
  return byte === Ascii.Quote || byte === Ascii.Backslash || byte < Ascii.Space;
}

function scanBytes(at: i32, end: i32): void {
  foldText(at, end, toFolded, wordGaps);
  for (; at < end; at++) {
    const byte = byteAt(at);
    const isStop = isMark(byte) || (isLetter(byte) && !isAlphanumeric(byteAt(at - 1)));
    setBit(separators, at, !isAlphanumeric(byte));
    setBit(wordStops, at, isStop);
    setBit(levelStops, at, isStop);
    setBit(stringStops, at, isStringStop(byte));
    setBit(pairStops, at, byte === Ascii.Quote || byte === Ascii.Equals || byte <= Ascii.Space);
  }
}

/** @inline */
function setBit(bitmap: i32, at: i32, isSet: boolean): void {
  const place = bitmap + (at >> 3);
  store<u8>(place, (byteAt(place) & ~(1 << (at & 7))) | (i32(isSet) << (at & 7)));
}

function scanVectors(at: i32, end: i32): void {
  for (let lastAlphanumerics = 0; at < end; at += 16) {
    const place = at >> 3;
    const bytes = v128.load(at);
    const second = v128.load(at, 1);
    const letters = areLetters(bytes);
    const digits = areDigits(bytes);
    const digitsAfter = areDigits(second);
    store<u16>(wordGaps + place, ~foldVector(at, toFolded, bytes, letters, digits, digitsAfter));

    const alphanumerics = i8x16.bitmask(v128.or(letters, digits));
    const initials = i8x16.bitmask(letters) & ~((alphanumerics << 1) | (lastAlphanumerics >> 15));
    lastAlphanumerics = alphanumerics;
    const marks = bitsOfNonZero(v128.and(lookUp(marksByLow, bytes), lookUp(marksByHigh, i16x8.shr_u(bytes, 4))));
    const ofTwo = v128.and(lookUp(prefixBuckets, bytes), lookUp(prefixBuckets + 16, second));
    // klog writes its level as in `E0314`.
    const prefixes = v128.or(v128.and(ofTwo, lookUp(prefixBuckets + 32, v128.load(at, 2))), digitsAfter);
    store<u16>(separators + place, ~alphanumerics);
    store<u16>(wordStops + place, marks | initials);
    store<u16>(levelStops + place, marks | (initials & bitsOfNonZero(prefixes)));

    const ofBoth = areQuotesOrControls(bytes);
    store<u16>(stringStops + place, i8x16.bitmask(v128.or(ofBoth, are(bytes, Ascii.Backslash))));
    store<u16>(
      pairStops + place,
      i8x16.bitmask(v128.or(ofBoth, v128.or(are(bytes, Ascii.Space), are(bytes, Ascii.Equals)))),
    );
  }
}

/** Stores the folded bytes, and returns the bits of those that are in words. @inline */
function foldVector(at: i32, distance: i32, bytes: v128, letters: v128, digits: v128, digitsAfter: v128): i32 {
  const lower = v128.or(bytes, v128.and(letters, splat(0x20)));
  v128.store(at + distance, v128.andnot(lower, v128.and(digits, splat(0x0f))));
  const points = v128.and(are(bytes, Ascii.Dot), v128.and(areDigits(v128.load(at - 1)), digitsAfter));
  return i8x16.bitmask(v128.or(v128.or(letters, digits), v128.or(points, bytes)));
}

/** @inline */
export function splat(byte: i32): v128 {
  return v128.load(splats + 16 * byte);
}

/** @inline */
function are(bytes: v128, byte: i32): v128 {
  return i8x16.eq(bytes, splat(byte));
}

/** @inline */
function areQuotesOrControls(bytes: v128): v128 {
  return v128.or(are(bytes, Ascii.Quote), i8x16.le_u(bytes, splat(Ascii.Space - 1)));
}

/** The addition moves the range to the lowest signed values, so that one comparison is enough. @inline */
export function areInRange(bytes: v128, first: i32, count: i32): v128 {
  return i8x16.lt_s(i8x16.add(bytes, splat(0x80 - first)), splat(0x80 + count));
}

/** @inline */
function areLetters(bytes: v128): v128 {
  return areInRange(v128.or(bytes, splat(0x20)), Ascii.LowerA, 26);
}

/** @inline */
function areDigits(bytes: v128): v128 {
  return areInRange(bytes, Ascii.Zero, 10);
}

/** Maps the low four bits of each byte by a table. @inline */
function lookUp(table: i32, bytes: v128): v128 {
  return i8x16.swizzle(v128.load(table), v128.and(bytes, splat(0x0f)));
}

/** @inline */
function bitsOfNonZero(bytes: v128): i32 {
  return i8x16.bitmask(i8x16.add_sat_u(bytes, splat(0x7f)));
}
