/** Splits text into words, as src/services/query/filter/words.ts defines them, and drops most that the block has had. */
import { areEqual, Bytes, copy, loadFirst } from '../base/bytes';
import { hashOf } from '../base/dictionary';
import { unset } from '../base/memory';
import { bitsAt, foldText, next } from '../text/scan';
import { addWord } from './word-list';

// Two caches remember the block's words, padded with zeros. A word replaces whichever had its slot.
const shortBytes = 16;
const shortSlotBits = 12;
const shortWords = i32(memory.data(shortBytes << shortSlotBits, 16));
const longBytes = 96;
const longSlots = 512;
const longWords = i32(memory.data(longBytes * longSlots, 16));

/** The starts of words are found among this many bytes at a time, which leaves the bits of the two bytes after them. */
const stepBytes = 55;
let folded = unset<Bytes>();

export function beginWords(): void {
  folded = Bytes.create();
}

export function forgetWords(): void {
  memory.fill(shortWords, 0, shortBytes << shortSlotBits);
  memory.fill(longWords, 0, longBytes * longSlots);
}

/** Takes a text that begins at a multiple of 16, with a zero on each side. */
export function addUnscannedWords(start: i32, end: i32): void {
  const length = (end - start + 15) & ~15;
  const out = folded.reserve(length + (length >> 3));
  const gaps = out + length - (start >> 3);
  foldText(start, end, out - start, gaps);
  addWords(start, end, out - start, gaps);
}

export function addWords(at: i32, end: i32, toFolded: i32, gaps: i32): void {
  for (let isAfterGap: u64 = 1; at + 2 < end; at += stepBytes) {
    const bits = bitsAt(gaps, at);
    // A word begins after a gap, and has no other within three bytes.
    let starts = ((bits << 1) | isAfterGap) & ~(bits | (bits >> 1) | (bits >> 2));
    starts &= (u64(1) << u64(min(stepBytes, end - at - 2))) - 1;
    isAfterGap = (bits >> u64(stepBytes - 1)) & 1;
    for (; starts !== 0; starts &= starts - 1) {
      const start = at + i32(ctz(starts));
      const length = min(i32(ctz(bitsAt(gaps, start))), end - start);
      if (length <= shortBytes) addShortWord(start + toFolded, length);
      else addLongWord(start + toFolded, next(gaps, start, end) + toFolded);
    }
  }
}

/** @inline */
function addShortWord(start: i32, length: i32): void {
  const head = loadFirst(start, length);
  const tail = loadFirst(start + 8, length - 8);
  const slot =
    shortWords + shortBytes * i32(((head + rotl<u64>(tail, 5)) * 0x9e3779b97f4a7c15) >> u64(64 - shortSlotBits));
  if (load<u64>(slot) === head && load<u64>(slot, 8) === tail) return;
  store<u64>(slot, head);
  store<u64>(slot, tail, 8);
  addWord(start, start + length);
}

function addLongWord(start: i32, end: i32): void {
  const length = end - start;
  // A slot has a multiple of 32 bytes, so `copy` stays within it.
  if (length < longBytes) {
    const slot = longWords + longBytes * (hashOf(start, end) & (longSlots - 1));
    if (areEqual(slot, start, length) && load<u8>(slot + length) === 0) return;
    store<u8>(copy(slot, start, end), 0);
  }
  addWord(start, end);
}
