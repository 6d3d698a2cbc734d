/**
 * Passes over the parts of values that an earlier value of the block had too: their keys are there already. In logs that is about
 * half of the text, and finding it costs less than sampling it. The keys are the same as without.
 */
import type { KeySet } from './keys.js';

/** All that decides whether a gram is sampled. */
const windowBytes = 16;
/** A window that has a given byte reaches so far to each side of it. */
export const windowReachBytes = windowBytes - 1;
/** A shorter repeat saves less than it costs to begin sampling anew. */
const repeatBytesMin = 28;
const stepBytes = 8;
const slotBits = 15;

/** By a hash of 16 bytes: where they were seen last, and where that value ends. Both count from `blockStart`. */
const seen = new Int32Array(2 << slotBits);
/** Every block has positions of its own, so that the table need not be cleared for it. */
let blockStart = 1;
let blockEnd = 1;

/** Forgets the values so far. */
export function beginBlock(blockBytes: number): void {
  if (blockEnd + blockBytes > 2 ** 30) {
    seen.fill(0);
    blockEnd = 1;
  }
  blockStart = blockEnd;
  blockEnd += blockBytes;
}

/** As `keys.addGrams`, for the values of one block, all into the same set. */
export function addNewGrams(keys: KeySet, view: DataView, start: number, end: number): void {
  const base = blockStart;
  let from = start;
  for (let at = start; at + repeatBytesMin <= end;) {
    let hash = Math.imul(view.getInt32(at, true), 0x9e3779b1 | 0);
    hash = Math.imul((hash + view.getInt32(at + 4, true)) | 0, 0x85ebca6b | 0);
    hash = Math.imul((hash + view.getInt32(at + 8, true)) | 0, 0x2c1b3c6d);
    hash = Math.imul((hash + view.getInt32(at + 12, true)) | 0, 0x27d4eb2f);
    const slot = (hash >>> (32 - slotBits)) << 1;
    const earlier = (seen[slot] as number) - base;
    const lengthMax = earlier < 0 ? 0 : Math.min(end - at, (seen[slot + 1] as number) - base - earlier);
    seen[slot] = base + at;
    seen[slot + 1] = base + end;
    let length = 0;
    while (length + 4 <= lengthMax && view.getInt32(at + length, true) === view.getInt32(earlier + length, true)) {
      length += 4;
    }
    if (length < repeatBytesMin) {
      at += stepBytes;
      continue;
    }
    while (length < lengthMax && view.getUint8(at + length) === view.getUint8(earlier + length)) length += 1;
    // Only windows that lie whole in the repeat are left out.
    if (at > from) keys.addGrams(view, from, at + windowBytes - 1);
    at += length;
    if (at === end) return;
    from = at - windowBytes + 1;
    at += 1;
  }
  keys.addGrams(view, from, end);
}
