/** Makes the keys of a block's filter of grams. The twin, src/services/query/filter/keys.ts, defines them. */
import { byteAt } from '../base/bytes';
import { characterAt, characterBytes, utf16Length } from '../text/utf8';
import { type KeySet, waitingMax } from './key-set';

const gramBytes = 8;
const windowGrams = 9;
/** A window that contains a given byte extends at most this far to each side of it. */
export const windowReachBytes = 15;
const caseBits: u32 = 0x20202020;
const firstFactor: u32 = 0x9e3779b1;
const secondFactor: u32 = 0x85ebca6b;
const lowHash: u32 = 0x10000000;
/** V8 keeps a vector in a register only if it does not know it as a constant. */
const constants = i32(memory.data<u32>([caseBits, firstFactor, secondFactor, lowHash]));
const wordPlaces = i32(memory.data<u8>([0, 1, 2, 3, 1, 2, 3, 4, 2, 3, 4, 5, 3, 4, 5, 6], 16));

/** Each choice among four lanes has the swizzle that moves them to the front. */
const compactions = i32(memory.data(16 * 16, 16));
for (let choice = 0; choice < 16; choice++)
  for (let lanes = choice, out = compactions + 16 * choice; lanes !== 0; lanes &= lanes - 1, out += 4)
    store<i32>(out, 0x03020100 + 0x04040404 * ctz(lanes));

export function addGrams(keys: KeySet, start: i32, end: i32): void {
  const gramsEnd = end - gramBytes + 1;
  // Chunks overlap, so that every window lies whole in one of them.
  for (let at = start; at < gramsEnd; at += waitingMax - gramBytes) {
    const chunkEnd = min(at + waitingMax, gramsEnd);
    if (ASC_FEATURE_SIMD) keys.addUpTo(sampleByFours(at, chunkEnd, keys.waitingEnd));
    else keys.addUpTo(sample(at, chunkEnd, keys.waitingEnd));
  }
}

const window = i32(memory.data(4 * windowGrams));

/** Writes the keys of the grams that begin in the range, some more than once, and returns where they end. */
function sample(at: i32, end: i32, out: i32): i32 {
  // The window begins as zeros, which keeps incomplete windows out.
  memory.fill(window, 0, 4 * windowGrams);
  for (let least: u32 = 0; at < end; at++) {
    const head = (load<u32>(at) | caseBits) * firstFactor;
    const hash = ((head ^ (head >> 15) ^ (load<u32>(at, 4) | caseBits)) * secondFactor) >> 1;
    const slot = window + 4 * (at % windowGrams);
    const before = least;
    const isLeaving = load<u32>(slot) === before;
    store<u32>(slot, hash);
    least = isLeaving ? hash : min(before, hash);
    if (isLeaving) for (let other = 0; other < windowGrams; other++) least = min(least, load<u32>(window + 4 * other));
    if (hash >= lowHash && (least < lowHash || least === before)) continue;
    store<u32>(out, hash < lowHash ? hash : least);
    out += 4;
  }
  return out;
}

function sampleByFours(at: i32, end: i32, out: i32): i32 {
  const places = v128.load(wordPlaces);
  const cases = v128.load32_splat(constants);
  const firstFactors = v128.load32_splat(constants, 4);
  const secondFactors = v128.load32_splat(constants, 8);
  const lows = v128.load32_splat(constants, 12);
  let tails = v128.or(i8x16.swizzle(v128.load(at), places), cases);
  let lastHashes = i32x4.splat(0);
  let lastThrees = lastHashes;
  let earlierThrees = lastHashes;
  let lastNines = lastHashes;
  let chosen: i32;
  do {
    const heads = i32x4.mul(tails, firstFactors);
    tails = v128.or(i8x16.swizzle(v128.load(at, 4), places), cases);
    const hashes = i32x4.shr_u(i32x4.mul(v128.xor(v128.xor(heads, i32x4.shr_u(heads, 15)), tails), secondFactors), 1);
    // These are the least of the three, and of the nine, hashes that end with each gram.
    const threes = leastOf(
      hashes,
      v128.shuffle<i32>(lastHashes, hashes, 3, 4, 5, 6),
      v128.shuffle<i32>(lastHashes, hashes, 2, 3, 4, 5),
    );
    const nines = leastOf(
      threes,
      v128.shuffle<i32>(lastThrees, threes, 1, 2, 3, 4),
      v128.shuffle<i32>(earlierThrees, lastThrees, 2, 3, 4, 5),
    );
    // A low hash is a key. Otherwise the window's least is, unless it was taken for being low or in the window before.
    const areLow = i32x4.lt_s(hashes, lows);
    const areTaken = v128.or(i32x4.lt_s(nines, lows), i32x4.eq(nines, v128.shuffle<i32>(lastNines, nines, 3, 4, 5, 6)));
    chosen = i32x4.bitmask(v128.andnot(areTaken, areLow)) ^ 15;
    v128.store(out, i8x16.swizzle(i32x4.max_s(v128.and(hashes, areLow), nines), v128.load(compactions + 16 * chosen)));
    out += 4 * popcnt(chosen);
    lastHashes = hashes;
    earlierThrees = lastThrees;
    lastThrees = threes;
    lastNines = nines;
    at += 4;
  } while (at < end);
  // The keys of the lanes beyond the end are dropped.
  return out - 4 * popcnt(chosen >> (4 - (at - end)));
}

/** @inline */
function leastOf(a: v128, b: v128, c: v128): v128 {
  return i32x4.min_s(a, i32x4.min_s(b, c));
}

/** Adds the two keys of `name=value`, which are hashes of UTF-16. */
export function addFieldKeys(keys: KeySet, at: i32, equals: i32, end: i32): void {
  let first = u32(equals - at);
  let second = u32(utf16Length(equals + 1, end));
  for (; at < end; at++) {
    if (at === equals) continue;
    let units = u32(byteAt(at));
    if (units >= 0x80) {
      const code = characterAt(at, end);
      at += characterBytes(units) - 1;
      units = code <= 0xffff ? code : (0xd7c0 + (code >> 10)) | ((0xdc00 | (code & 0x3ff)) << 16);
    }
    do {
      first = (first ^ (first >> 15) ^ (units & 0xffff)) * firstFactor;
      second = (second ^ (second >> 13) ^ (units & 0xffff)) * secondFactor;
      units >>= 16;
    } while (units !== 0);
  }
  keys.add(first >> 1);
  keys.add(second >> 1);
}
