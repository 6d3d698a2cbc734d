/** The alphabets and the grams of letters of words. The twin, src/services/query/filter/words.ts, defines them. */
import { Ascii, byteAt, Bytes } from '../base/bytes';
import { allocateZeros, Lifetime, unset } from '../base/memory';

export const beyondAscii = 1 << 28;
/** This alphabet has the digit, `a` to `f`, and `x`. */
export const hexAlphabet = 0x7f | (1 << 24);

const alphabets = i32(memory.data(4 * 256));
for (let byte = 0; byte < 256; byte++)
  store<i32>(
    alphabets + 4 * byte,
    byte >= 0x80 ? beyondAscii : byte === Ascii.Zero ? 1 : byte === Ascii.Dot ? 1 << 27 : 1 << (byte & 31),
  );

export function alphabetOf(at: i32, end: i32): i32 {
  let alphabet = 0;
  for (; at < end; at++) alphabet |= load<i32>(alphabets + 4 * byteAt(at));
  return alphabet;
}

const threeLetterGrams = 1 << 20;
const gramsEnd = threeLetterGrams + (1 << 15);
let seenBits = 0;
let grams = unset<Bytes>();

export function beginLetters(): void {
  seenBits = allocateZeros(gramsEnd >> 3, Lifetime.Segment);
  grams = Bytes.create();
}

export function clearLetters(): void {
  for (let at = grams.start; at < grams.end; at += 4) store<u8>(seenBits + (load<i32>(at) >> 3), 0);
  grams.clear();
}

export function letterKeys(): Bytes {
  return grams;
}

export function addLetters(at: i32, end: i32): void {
  for (let gram = 0, letters = 0; at < end; at++) {
    const byte = byteAt(at);
    if (byte >= 0xc0) continue;
    // Hexadecimal ids switch between digits and letters at random, so a branch on that would be slow.
    letters = (letters + 1) & ((0x60 - byte) >> 31);
    gram = (gram << 5) | (byte & 31);
    if (letters < 3) continue;
    if (letters === 3 || addGram(gram & (threeLetterGrams - 1))) addGram(threeLetterGrams + (gram & 0x7fff));
  }
}

/** Returns whether the gram is new. @inline */
function addGram(gram: i32): boolean {
  const place = seenBits + (gram >> 3);
  if ((byteAt(place) & (1 << (gram & 7))) !== 0) return false;
  store<u8>(place, byteAt(place) | (1 << (gram & 7)));
  store<i32>(grams.extend(4), gram);
  return true;
}
