/** Looks for the words of needles within a segment's list of words. Its parts are read when they are first needed. */
import { mayHold } from '../filter/bloom.js';
import { wordBorder, type NeedleWord } from '../filter/words.js';
import type { WordListParts } from './directory.js';
import { PartReader } from './part.js';
import type { SegmentFile } from './segment-file.js';

export class WordList {
  readonly #file: SegmentFile;
  readonly #parts: WordListParts;
  readonly #blockCount: number;
  readonly #found = new Map<NeedleWord, Uint8Array>();
  #text: Buffer | undefined;
  #blocks: Buffer | undefined;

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
    let place = text.indexOf(word.bytes);
    if (place < 0) return found;
    const input = new PartReader((this.#blocks ??= this.#file.indexBytes(this.#parts.blocks)));
    // `at` is where the word begins whose blocks come next in the input.
    for (let at = 1; place >= 0; place = text.indexOf(word.bytes, at - 1)) {
      for (; at <= place; at += 1) if (text[at] === wordBorder) input.skip(input.number());
      this.#readBlocks(input, found);
      at = text.indexOf(wordBorder, at) + 1;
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
