/**
 * The keys of a block's filter: 31-bit hashes of sampled 8-grams of values, and of labels and attributes. The hashes
 * are part of the file format (docs/formats/segments.md). These functions serve needles, and kernels/index/grams.ts
 * makes the same keys of a block.
 *
 * A gram is sampled when its hash is low, or the lowest of the nine grams of some 16 bytes. Both depend on those bytes
 * alone, so the keys of a part of a value are among the keys of the value. Needles of 8 to 15 bytes have only low ones.
 */
import { viewOf } from '../../../lib/base/byte-buffer.js';

export const gramBytes = 8;
const windowGrams = 9;
/** These bits make ASCII letters lower case. That other bytes fall together as well only costs a little precision. */
const caseBits = 0x20202020;
/** One hash in eight is below this. */
const lowHash = 2 ** 28;
const firstFactor = 0x9e3779b1 | 0;
const secondFactor = 0x85ebca6b | 0;

/** Takes the two halves of the gram. */
export function hashOfGram(first: number, second: number): number {
  const head = Math.imul(first | caseBits, firstFactor);
  return Math.imul(head ^ (head >>> 15) ^ (second | caseBits), secondFactor) >>> 1;
}

export function addGramKeys(keys: Set<number>, bytes: Uint8Array): void {
  const view = viewOf(bytes);
  const window: number[] = [];
  for (let at = 0; at + gramBytes <= bytes.length; at += 1) {
    const hash = hashOfGram(view.getInt32(at, true), view.getInt32(at + 4, true));
    window[at % windowGrams] = hash;
    if (hash < lowHash) keys.add(hash);
    else if (window.length === windowGrams) keys.add(Math.min(...window));
  }
}

/** A field gets two keys, because its lookup tests no others, and a single key has too many false positives. */
export function keysOfField(name: string, value: string): Int32Array {
  const text = name + value;
  let first = name.length;
  let second = value.length;
  for (let at = 0; at < text.length; at += 1) {
    const unit = text.charCodeAt(at);
    first = Math.imul(first ^ (first >>> 15) ^ unit, firstFactor);
    second = Math.imul(second ^ (second >>> 13) ^ unit, secondFactor);
  }
  return Int32Array.of(first >>> 1, second >>> 1);
}
