/** Makes the keys of a block's filter of grams. The twin, src/services/query/filter/keys.ts, defines them. */
import { byteAt } from '../base/bytes';
import { characterAt, characterBytes, utf16Length } from '../text/utf8';
import { type KeySet, waitingMax } from './key-set';

export const gramBytes = 8;
const windowGrams = 9;
/** A window that contains a given byte extends at most this far to each side of it. */
export const windowReachBytes = 15;
const caseBits: u32 = 0x20202020;
const firstFactor: u32 = 0x9e3779b1;
const secondFactor: u32 = 0x85ebca6b;
const lowHash: u32 = 0x10000000;
/** V8 builds a constant vector anew at each use, which costs more than loading it. */
const constants = i32(memory.data<u32>([caseBits, firstFactor, secondFactor, lowHash]));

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
    if (ASC_FEATURE_SIMD) keys.addUpTo(sampleBySixteens(at, chunkEnd, keys.waitingEnd));
    else keys.addUpTo(sample(at, chunkEnd, keys.waitingEnd));
  }
}

/** Takes the two halves of the gram. @inline */
export function hashOfGram(first: u32, second: u32): u32 {
  const head = (first | caseBits) * firstFactor;
  return ((head ^ (head >> 15) ^ (second | caseBits)) * secondFactor) >> 1;
}

const window = i32(memory.data(4 * windowGrams));

/** Writes the keys of the grams that begin in the range, some more than once, and returns where they end. */
function sample(at: i32, end: i32, out: i32): i32 {
  // The window begins as zeros, which keeps incomplete windows out.
  memory.fill(window, 0, 4 * windowGrams);
  for (let least: u32 = 0; at < end; at++) {
    const hash = hashOfGram(load<u32>(at), load<u32>(at, 4));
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

/** Takes the grams in four groups of four. Each lane has a group, and the vectors `a` to `d` have its grams in their order. */
function sampleBySixteens(at: i32, end: i32, out: i32): i32 {
  // These are the least hashes from each gram to the end of its group, in the round before.
  let lastFromA = i32x4.splat(0);
  let lastFromB = lastFromA;
  let lastFromC = lastFromA;
  let lastFromD = lastFromA;
  let lastWindowD = lastFromA;
  do {
    const a = hashesAt(at);
    const b = hashesAt(at + 1);
    const c = hashesAt(at + 2);
    const d = hashesAt(at + 3);
    const fromC = i32x4.min_s(c, d);
    const fromB = i32x4.min_s(b, fromC);
    const fromA = i32x4.min_s(a, fromB);
    // The window that ends with a gram has the start of its group, the group before, and the rest of the one before that.
    let recent = i32x4.min_s(a, oneGroupAgo(lastFromA, fromA));
    const windowA = i32x4.min_s(recent, twoGroupsAgo(lastFromA, fromA));
    const windowB = i32x4.min_s((recent = i32x4.min_s(recent, b)), twoGroupsAgo(lastFromB, fromB));
    const windowC = i32x4.min_s((recent = i32x4.min_s(recent, c)), twoGroupsAgo(lastFromC, fromC));
    const windowD = i32x4.min_s(i32x4.min_s(recent, d), twoGroupsAgo(lastFromD, d));
    const valid = validLanes + 16 - min(end - at, 16);
    out = writeKeys(out, a, windowA, oneGroupAgo(lastWindowD, windowD), byteAt(valid));
    out = writeKeys(out, b, windowB, windowA, byteAt(valid + 1));
    out = writeKeys(out, c, windowC, windowB, byteAt(valid + 2));
    out = writeKeys(out, d, windowD, windowC, byteAt(valid + 3));
    lastFromA = fromA;
    lastFromB = fromB;
    lastFromC = fromC;
    lastFromD = d;
    lastWindowD = windowD;
    at += 16;
  } while (at < end);
  return out;
}

/** This table has the lanes of a vector that lie before the end, by how many of its 16 bytes do not. */
const validLanes = i32(memory.data<u8>([15, 15, 15, 15, 7, 7, 7, 7, 3, 3, 3, 3, 1, 1, 1, 1, 0, 0, 0]));

/** Returns the hashes of every fourth gram. @inline */
function hashesAt(at: i32): v128 {
  const cases = v128.load32_splat(constants);
  const heads = i32x4.mul(v128.or(v128.load(at), cases), v128.load32_splat(constants, 4));
  const mixed = v128.xor(v128.xor(heads, i32x4.shr_u(heads, 15)), v128.or(v128.load(at, 4), cases));
  return i32x4.shr_u(i32x4.mul(mixed, v128.load32_splat(constants, 8)), 1);
}

/** A low hash is a key. Otherwise the window's least is, unless it was taken for being low or in the window before. @inline */
function writeKeys(out: i32, hashes: v128, leasts: v128, leastsBefore: v128, lanes: i32): i32 {
  const lows = v128.load32_splat(constants, 12);
  const areLow = i32x4.lt_s(hashes, lows);
  const areTaken = v128.or(i32x4.lt_s(leasts, lows), i32x4.eq(leasts, leastsBefore));
  const chosen = ~i32x4.bitmask(v128.andnot(areTaken, areLow)) & lanes;
  v128.store(out, i8x16.swizzle(i32x4.max_s(v128.and(hashes, areLow), leasts), v128.load(16 * chosen, compactions)));
  return out + 4 * popcnt(chosen);
}

/** @inline */
function oneGroupAgo(last: v128, current: v128): v128 {
  return v128.shuffle<i32>(last, current, 3, 4, 5, 6);
}

/** @inline */
function twoGroupsAgo(last: v128, current: v128): v128 {
  return v128.shuffle<i32>(last, current, 2, 3, 4, 5);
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
