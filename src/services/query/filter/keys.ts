/**
 * The keys of a block's filter: 31-bit hashes of sampled 8-grams of values, and of labels and attributes. The hashes
 * are part of the file format (docs/formats/segments.md).
 *
 * A gram is sampled when its hash is low, or the lowest of the nine grams of some 16 bytes. Both depend on those bytes
 * alone, so the keys of a part of a value are among the keys of the value. Needles of 8 to 15 bytes have only low ones.
 */
import { assert } from '../../../lib/base/assert.js';
import { keysWasm } from './compiled.js';
import { WasmInstance } from './wasm.js';
import { keysWithoutSimd } from './without-simd.js';

const gramBytes = 8;
/** A window that contains a given byte extends at most this far to each side of it. */
export const windowReachBytes = 15;
/** The number of grams that are sampled in one call. */
const chunkGrams = 1024;
const keyBytes = 4;
const keysMax = 2 ** 21;
/** `sample` reads and writes a little beyond the valid bytes. */
const slackBytes = 32;

// The memory holds the swizzles, the keys that wait for the table, a chunk of other bytes, the text, the distinct keys and the table.
const waitingAt = 256;
const waitingFullAt = waitingAt + chunkGrams * keyBytes;
const chunkAt = waitingFullAt + chunkGrams * keyBytes + slackBytes;
const textAt = chunkAt + chunkGrams + slackBytes;

/** The table is at most half full before the waiting keys come in, and they must not fill it. */
const tableBytes = { small: 8 * chunkGrams * keyBytes, large: 2 ** 19 };

const wasm = new WasmInstance(keysWasm, keysWithoutSimd);
const { sample, insert } = wasm.functions;
for (let choice = 0; choice < 16; choice += 1) {
  const lanes = [0, 1, 2, 3].filter((lane) => (choice >> lane) & 1);
  wasm.heap.set(
    lanes.flatMap((lane) => [0, 1, 2, 3].map((byte) => 4 * lane + byte)),
    16 * choice,
  );
}

let setsMade = 0;

/** A set of distinct keys. All sets of a thread share one memory, so creating a set invalidates the previous one. */
export class KeySet {
  readonly #number = ++setsMade;
  readonly #text: Uint8Array;
  readonly #keysAt: number;
  #keysEnd: number;
  #waitingEnd = waitingAt;
  #tableBytes = 0;
  #isOverfull = false;

  /** @param text bytes of which `addGrams` will be given many ranges; they are copied once */
  constructor(text: Uint8Array = new Uint8Array(0)) {
    this.#text = text;
    this.#keysAt = this.#keysEnd = textAt + keyBytes * Math.ceil(text.length / keyBytes);
    this.#makeTable(text.length < 2 ** 17 ? tableBytes.small : tableBytes.large);
    wasm.heap.set(text, textAt);
  }

  /** Returns the keys in insertion order, or undefined if there were too many. The array is valid as long as the set is. */
  keys(): Int32Array | undefined {
    this.#insertWaiting();
    const count = (this.#keysEnd - this.#keysAt) / keyBytes;
    return this.#isOverfull ? undefined : new Int32Array(wasm.heap.buffer, this.#keysAt, count);
  }

  addGrams(bytes: Uint8Array, start: number, end: number): void {
    const gramsEnd = end - gramBytes + 1;
    // Chunks overlap, so that every window lies whole in one of them.
    for (let from = start; from < gramsEnd; from += chunkGrams - gramBytes) {
      const grams = Math.min(chunkGrams, gramsEnd - from);
      const at = bytes === this.#text ? textAt + from : copyChunk(bytes, from, from + grams + gramBytes - 1);
      this.#waitingEnd = sample(at, at + grams, this.#waitingEnd);
      if (this.#waitingEnd >= waitingFullAt) this.#insertWaiting();
    }
  }

  /** A field gets two keys, because its lookup tests no others, and a single key has too many false positives. */
  addField(name: string, value: string): void {
    let first = name.length;
    let second = value.length;
    for (const text of [name, value]) {
      for (let at = 0; at < text.length; at += 1) {
        const unit = text.charCodeAt(at);
        first = Math.imul(first ^ (first >>> 15) ^ unit, 0x9e3779b1 | 0);
        second = Math.imul(second ^ (second >>> 13) ^ unit, 0x85ebca6b | 0);
      }
    }
    const { heap } = wasm;
    this.#waitingEnd = heap.writeInt32LE(second >>> 1, heap.writeInt32LE(first >>> 1, this.#waitingEnd));
    if (this.#waitingEnd >= waitingFullAt) this.#insertWaiting();
  }

  #insertWaiting(): void {
    assert(this.#number === setsMade, () => 'a key set is used after a later one was made');
    const waitingEnd = this.#waitingEnd;
    this.#waitingEnd = waitingAt;
    if (this.#isOverfull) return;
    this.#insert(waitingAt, waitingEnd);
    const bytes = this.#keysEnd - this.#keysAt;
    this.#isOverfull = bytes > keysMax * keyBytes;
    if (!this.#isOverfull && 2 * bytes > this.#tableBytes) this.#makeTable(2 * this.#tableBytes);
  }

  /** The table follows an area of the same size that holds the distinct keys. */
  #makeTable(bytes: number): void {
    const [keysAt, keysEnd] = [this.#keysAt, this.#keysEnd];
    this.#tableBytes = bytes;
    wasm.reserve(keysAt + 2 * bytes);
    wasm.heap.fill(0xff, keysAt + bytes, keysAt + 2 * bytes);
    this.#keysEnd = keysAt;
    this.#insert(keysAt, keysEnd);
  }

  #insert(at: number, end: number): void {
    const bytes = this.#tableBytes;
    if (at < end) this.#keysEnd = insert(at, end, this.#keysAt + bytes, bytes - keyBytes, this.#keysEnd);
  }
}

/** Returns the address of the copy. For a label or an attribute, a loop costs less than the view that `set` needs. */
function copyChunk(bytes: Uint8Array, start: number, end: number): number {
  const { heap } = wasm;
  if (end - start > 64) heap.set(bytes.subarray(start, end), chunkAt);
  else for (let at = start; at < end; at += 1) heap[chunkAt + at - start] = bytes[at] as number;
  return chunkAt;
}
