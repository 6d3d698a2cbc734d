/** Gathers the keys of a block's filters, and its words, from its values, labels and attributes. */
import { escapeFinder, type UnescapedText } from '../../../lib/parsers/common/escapes.js';
import type { Labels } from '../common/records.js';
import { someDecoded, textOfField, type Text } from '../common/searched-text.js';
import { buildFilter, sizings, type BloomFilter } from './bloom.js';
import { KeySet, windowReachBytes } from './keys.js';
import { looksRandom } from './looks-random.js';
import { blockTraits } from './traits.js';
import { seedOf, ValueKeys } from './value-keys.js';
import type { WordSplitter } from './word-splitter.js';

const foldingLetters = [Buffer.from('\u212a'), Buffer.from('\u017f')];
const lastValuesMax = 256;

export class BlockKeys {
  traits = 0;
  /**
   * Whether the text looks random. Such a block gets no filter: every gram is new, so it would be the largest and
   * slowest to build.
   */
  readonly isRandom: boolean;
  /** The keys of fields' values, to which the parsers add. Derived version 1 and a random block have none. */
  readonly values: ValueKeys | undefined;
  readonly #words: WordSplitter | undefined;
  readonly #keys: KeySet;
  readonly #text: Buffer;
  readonly #mayHaveEscapes: (start: number, end: number) => boolean;
  /** The value that each field had last, whose keys are there already. */
  readonly #lastValues = new Map<string, string>();

  /**
   * @param text the values of the block. A thread gathers the keys of one block at a time.
   * @param words is undefined for derived version 1
   */
  constructor(text: Buffer, words: WordSplitter | undefined) {
    this.#text = text;
    this.isRandom = looksRandom(text);
    this.#keys = new KeySet(this.isRandom ? undefined : text);
    this.#words = this.isRandom ? undefined : words;
    this.values = this.#words && new ValueKeys();
    this.#mayHaveEscapes = escapeFinder(text);
    if (foldingLetters.some((letter) => text.includes(letter))) this.traits |= blockTraits.foldingLetters;
    if (text.includes(0x1b) || text.includes('\\x')) this.traits |= blockTraits.oddEscapes;
  }

  /** Values must be added in their order in the text. */
  addValue(start: number, end: number): void {
    if (this.isRandom) return;
    this.#keys.addGrams(this.#text, start, end);
    this.#words?.add(this.#text, start, end);
    if (this.#mayHaveEscapes(start, end)) someDecoded({ bytes: this.#text, start, end }, this.#addDecoded);
  }

  addFields(fields: Labels): void {
    for (const [name, value] of fields) {
      if (this.#lastValues.get(name) === value) continue;
      if (this.#lastValues.size > lastValuesMax) this.#lastValues.clear();
      this.#lastValues.set(name, value);
      this.#keys.addField(name, value);
      const text = textOfField(value, name);
      this.#keys.addGrams(text.bytes, text.start, text.end);
      this.#words?.add(text.bytes, text.start, text.end);
      this.values?.add(seedOf(name), text.bytes, text.start + name.length + 1, text.end);
      if (text.end > name.length + 1 + value.length) this.#noteFoldingLetters(text);
      if (!value.includes('\\')) continue;
      someDecoded(text, this.#addDecoded);
      // `line_format` can hand a field to a parser.
      if (value.includes('\\x')) this.traits |= blockTraits.oddEscapes;
    }
  }

  /** Nothing may be added afterwards. @param storedBytes the size of the block in the file */
  finish(storedBytes: number): { readonly grams: BloomFilter; readonly values: BloomFilter } {
    this.#words?.flush();
    const sizing = this.#words === undefined ? sizings.gramsOfVersion1 : sizings.grams;
    const grams = buildFilter(this.isRandom ? undefined : this.#keys.keys(), storedBytes, sizing);
    const values = buildFilter(this.values?.keys(), storedBytes, sizings.values);
    if (values.stripeBytes === 0) this.traits |= blockTraits.unkeyedValues;
    return { grams, values };
  }

  /** Only windows that touch a change have new keys. The callback returns false to receive the next form too. */
  readonly #addDecoded = (form: UnescapedText): boolean => {
    const start = Math.max(form.start, form.changedStart - windowReachBytes);
    const end = Math.min(form.end, form.changedEnd + windowReachBytes);
    this.#keys.addGrams(form.bytes, start, end);
    this.#words?.add(form.bytes, form.start, form.end);
    this.#noteFoldingLetters({ bytes: form.bytes, start, end });
    return false;
  };

  #noteFoldingLetters({ bytes, start, end }: Text): void {
    for (let at = start + 1; at < end; at += 1) {
      // These are the last two bytes of each of the `foldingLetters`.
      if ((bytes[at] === 0xaa && bytes[at - 1] === 0x84) || (bytes[at] === 0xbf && bytes[at - 1] === 0xc5))
        this.traits |= blockTraits.foldingLetters;
    }
  }
}
