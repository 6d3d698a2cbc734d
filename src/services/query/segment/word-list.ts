/** Looks for the words of needles within a segment's list of words. Its parts are read when they are first needed. */
import { mayHold } from '../filter/bloom.js';
import { wordBorder, type NeedleWord } from '../filter/words.js';
import type { WordListParts } from './directory.js';
import { PartReader } from './part.js';
import { withOwnMemory, type SegmentFile } from './segment-file.js';

const strideBytes = 256;

interface WordBlocks {
  readonly bytes: Buffer;
  /** Where the blocks begin of the word at each multiple of `strideBytes` in the list. */
  readonly positions: Uint32Array;
}

/** Skips the blocks of the words that end in `text[from, to)`. */
function skipWords(input: PartReader, text: Buffer, from: number, to: number): void {
  for (let at = from; at < to; at += 1) if (text[at] === wordBorder) input.skip(input.number());
}

function withPositions(input: PartReader, text: Buffer): WordBlocks {
  const positions = new Uint32Array(Math.ceil(text.length / strideBytes));
  for (let stride = 1; stride < positions.length; stride += 1) {
    skipWords(input, text, Math.max(1, (stride - 1) * strideBytes), stride * strideBytes);
    positions[stride] = input.position;
  }
  return { bytes: withOwnMemory(input), positions };
}

/** Returns where the list next has the word, or -1. */
function placeOf({ bytes, goesBeyondAscii }: NeedleWord, text: Buffer, from: number): number {
  let place = text.indexOf(bytes, from);
  while (goesBeyondAscii && place >= 0 && (text[place + bytes.length] as number) < 0x80)
    place = text.indexOf(bytes, place + 1);
  return place;
}

export class WordList {
  readonly #file: SegmentFile;
  readonly #parts: WordListParts;
  readonly #blockCount: number;
  readonly #found = new Map<NeedleWord, Uint8Array>();
  #text: Buffer | undefined;

  constructor(file: SegmentFile, parts: WordListParts, blockCount: number) {
    this.#file = file;
    this.#parts = parts;
    this.#blockCount = blockCount;
  }

  /** Whether a word that the block lists contains this one. @throws SegmentUnreadable */
  has(block: number, word: NeedleWord): boolean {
    let found = this.#found.get(word);
    if (found === undefined) this.#found.set(word, (found = this.#blocksWith(word)));
    return found[block] === 1;
  }

  /** Returns false if the directory alone shows that no block lists the word. */
  #mayHave({ grams }: NeedleWord): boolean {
    const { sketch } = this.#parts;
    return sketch.stripeBytes === 0 || grams.every((gram) => mayHold(sketch, sketch.bits, 0, gram));
  }

  #blocksWith(word: NeedleWord): Uint8Array {
    const found = new Uint8Array(this.#blockCount);
    if (!this.#mayHave(word)) return found;
    this.#file.require([this.#parts.text, this.#parts.blocks]);
    const text = (this.#text ??= this.#file.indexBytes(this.#parts.text));
    let place = placeOf(word, text, 0);
    if (place < 0) return found;
    const { bytes, positions } = this.#file.decoded(this.#parts.blocks, 1.2, (all) => withPositions(all, text));
    const input = new PartReader(bytes);
    // `at` is where the word begins whose blocks come next in the input.
    for (let at = 1; place >= 0; place = placeOf(word, text, at - 1)) {
      const stride = Math.floor(place / strideBytes);
      if (stride * strideBytes > at) {
        at = stride * strideBytes;
        input.position = positions[stride] as number;
      }
      skipWords(input, text, at, place + 1);
      this.#readBlocks(input, found);
      at = text.indexOf(wordBorder, Math.max(at, place + 1)) + 1;
      if (at === 0) break;
    }
    return found;
  }

  #readBlocks(input: PartReader, found: Uint8Array): void {
    const size = input.count();
    for (let end = input.position + size, block = 0; input.position < end;) {
      const first = block + input.atMost(found.length - block);
      block = first + input.atMost(found.length - first);
      found.fill(1, first, block);
    }
  }
}
