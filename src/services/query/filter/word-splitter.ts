/** Finds the words of a block, as words.ts defines them. */
import { assert } from '../../../lib/base/assert.js';
import { wordsWasm } from './compiled.js';
import { WasmInstance } from './wasm.js';
import { wordsWithoutSimd } from './without-simd.js';

// The memory holds two masks, the words that were seen, the text, the folded bytes that wait, and the places of their words.
const seenAt = 64;
const seenEnd = seenAt + 8192 * 32;
/** The functions read and write a little beyond the valid bytes. */
const slackBytes = 128;
const textAt = seenEnd + slackBytes;
/** This many folded bytes are split at a time, so that they stay in the processor's cache. */
const waitingBytesMax = 2 ** 14;

const wasm = new WasmInstance(wordsWasm, wordsWithoutSimd);
const { fold, split } = wasm.functions;
wasm.heap.fill(0xff, 0, 32);

let splittersMade = 0;

/** All splitters of a thread share one memory, so creating one invalidates the previous one. */
export class WordSplitter {
  readonly #number = ++splittersMade;
  readonly #text: Uint8Array;
  readonly #onWord: (bytes: Buffer, start: number) => void;
  readonly #waitingAt: number;
  #waitingEnd: number;

  /**
   * @param text bytes of which `add` will be given many ranges; they are copied once
   * @param onWord gets each word once at least, with ASCII folded and a zero at its end. It may change the word's bytes.
   */
  constructor(text: Uint8Array, onWord: (bytes: Buffer, start: number) => void) {
    this.#text = text;
    this.#onWord = onWord;
    this.#waitingAt = this.#waitingEnd = textAt + text.length + slackBytes;
    wasm.reserve(this.#waitingAt);
    wasm.heap.fill(0, seenAt, textAt);
    wasm.heap.set(text, textAt);
    wasm.heap.fill(0, textAt + text.length, this.#waitingAt);
  }

  add(bytes: Uint8Array, start: number, end: number): void {
    const out = this.#waitingEnd;
    const length = end - start;
    // A word and its gap take four bytes at least, and so does its place.
    wasm.reserve(out + 2 * (length + slackBytes) + waitingBytesMax);
    if (bytes === this.#text) this.#waitingEnd = fold(textAt + start, textAt + end, out);
    else {
      const { heap } = wasm;
      if (length > 64) heap.set(bytes.subarray(start, end), out);
      else for (let at = 0; at < length; at += 1) heap[out + at] = bytes[start + at] as number;
      heap[out + length] = 0;
      this.#waitingEnd = fold(out, out + length, out);
    }
    if (this.#waitingEnd - this.#waitingAt >= waitingBytesMax) this.flush();
  }

  /** Reports the words that still wait. */
  flush(): void {
    assert(this.#number === splittersMade, () => 'a word splitter is used after a later one was made');
    const [{ heap }, start, end] = [wasm, this.#waitingAt, this.#waitingEnd];
    if (start === end) return;
    this.#waitingEnd = start;
    const placesAt = (end + slackBytes) & ~3;
    heap.fill(0, end, placesAt);
    const places = new Uint32Array(heap.buffer, placesAt, (split(start, end, placesAt) - placesAt) / 4);
    for (let at = 0; at < places.length; at += 1) this.#onWord(heap, places[at] as number);
  }
}
