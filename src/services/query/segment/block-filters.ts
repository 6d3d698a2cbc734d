/** Tests the blocks of a segment against a query's condition. A part of the index is read when it is first needed. */
import type { IndexCondition, Literal } from '../common/records.js';
import { mayHold, stripeOf, type FilterKind } from '../filter/bloom.js';
import { keysOfStored, keysOfValue, needleOf } from '../filter/needles.js';
import { blockTraits } from '../filter/traits.js';
import type { Block, Directory } from './directory.js';
import { unreadable, type Part } from './part.js';
import type { SegmentFile } from './segment-file.js';
import { WordList } from './word-list.js';

export class BlockFilters {
  readonly #file: SegmentFile;
  readonly #blocks: readonly Block[];
  readonly #filters: Partial<Record<FilterKind, StripedFilters>> = {};
  readonly #words: WordList | undefined;
  readonly #mayHaveAttribute: (block: number, name: string) => boolean;

  /** @param blocks all those of the file. A block's number is its index there. */
  constructor(file: SegmentFile, blocks: readonly Block[], mayHaveAttribute: (block: number, name: string) => boolean) {
    const { words } = file.directory;
    this.#file = file;
    this.#blocks = blocks;
    this.#words = words && new WordList(file, words, blocks.length);
    this.#mayHaveAttribute = mayHaveAttribute;
  }

  /**
   * Returns false only if no record of the block meets the condition.
   *
   * @throws SegmentUnreadable
   */
  mayMeet(block: number, condition: IndexCondition): boolean {
    switch (condition.type) {
      case 'all':
        return condition.parts.every((part) => this.mayMeet(block, part));
      case 'any':
        return condition.parts.some((part) => this.mayMeet(block, part));
      case 'text':
        return this.#mayHaveGrams(block, condition.literal) && this.#mayHaveWords(block, condition.literal);
      case 'stored':
        return this.#filtersOf('grams').mayHoldAll(block, keysOfStored(condition));
      case 'attribute':
        return this.#mayHaveAttribute(block, condition.name);
      case 'value':
        // The words of a value tell less than its key, and take longer to read.
        return (
          this.#mayHaveValue(block, keysOfValue(condition)) !== false &&
          this.#mayHaveGrams(block, condition.literal) &&
          (this.#mayHaveValue(block, keysOfValue(condition)) ?? this.#mayHaveWords(block, condition.literal))
        );
      case 'number':
        return this.#mayHaveValue(block, keysOfValue(condition)) ?? true;
      case 'trait':
        return this.#has(block, condition.trait);
    }
  }

  #has(block: number, trait: keyof typeof blockTraits): boolean {
    return ((this.#blocks[block] as Block).traits & blockTraits[trait]) !== 0;
  }

  #mayHaveGrams(block: number, literal: Literal): boolean {
    const { grams, foldingGrams } = needleOf(literal);
    return this.#filtersOf('grams').mayHoldAll(block, this.#has(block, 'foldingLetters') ? foldingGrams : grams);
  }

  #mayHaveWords(block: number, literal: Literal): boolean {
    const list = this.#words;
    if (list === undefined) return true;
    const { unlistedAlphabet } = this.#blocks[block] as Block;
    for (const { word, letters } of needleOf(literal).words) {
      if (list.has(block, word)) continue;
      if ((word.alphabet & ~unlistedAlphabet) !== 0) return false;
      const filters = this.#filtersOf('letters');
      // One key rules out few blocks, so the others will be needed too.
      filters.require(block, letters);
      if (!filters.mayHoldAll(block, letters)) return false;
    }
    return true;
  }

  /** Returns undefined if the filter of values cannot tell. */
  #mayHaveValue(block: number, keys: readonly number[] | undefined): boolean | undefined {
    if (keys === undefined || this.#has(block, 'unkeyedValues')) return undefined;
    const filters = this.#filtersOf('values');
    filters.require(block, keys);
    return keys.some((key) => filters.mayHold(block, key));
  }

  #filtersOf(kind: FilterKind): StripedFilters {
    return (this.#filters[kind] ??= new StripedFilters(this.#file, this.#blocks, kind));
  }
}

/** One key seldom rules out all blocks of a segment, so this many are fetched in the first round. */
const firstKeys = 2;

/** The filters of one kind, of all blocks. */
class StripedFilters {
  readonly #file: SegmentFile;
  readonly #blocks: readonly Block[];
  readonly #kind: FilterKind;
  readonly #parts: Directory['stripes'][FilterKind];
  readonly #stripes: (Buffer | undefined)[] = [];
  /** The offset of each block within a stripe, followed by the size of a stripe. */
  readonly #starts = [0];
  readonly #required = new Set<object>();

  constructor(file: SegmentFile, blocks: readonly Block[], kind: FilterKind) {
    this.#file = file;
    this.#blocks = blocks;
    this.#kind = kind;
    this.#parts = file.directory.stripes[kind];
    let start = 0;
    for (const block of blocks) this.#starts.push((start += block[kind].stripeBytes));
  }

  /** Announces that the first `count` keys are about to be tested, so that their stripes are fetched together. */
  require(block: number, keys: ArrayLike<number> & object, count = keys.length): void {
    if (this.#required.has(keys) || (this.#blocks[block] as Block)[this.#kind].stripeBytes === 0) return;
    const first = Array.from(keys).slice(0, count);
    this.#file.require(first.map((key) => this.#partAt(stripeOf(key, this.#parts.length))));
    this.#required.add(keys);
  }

  mayHoldAll(block: number, keys: Int32Array): boolean {
    this.require(block, keys, firstKeys);
    for (let at = 0; at < keys.length; at += 1) if (!this.mayHold(block, keys[at] as number)) return false;
    return true;
  }

  mayHold(block: number, key: number): boolean {
    const shape = (this.#blocks[block] as Block)[this.#kind];
    if (shape.stripeBytes === 0) return true;
    const index = stripeOf(key, this.#parts.length);
    const stripe = (this.#stripes[index] ??= this.#file.indexBytes(this.#partAt(index)));
    return mayHold(shape, stripe, this.#starts[block] as number, key);
  }

  #partAt(index: number): Part {
    const part = this.#parts[index];
    if (part === undefined || part.size !== this.#starts.at(-1)) throw unreadable('a stripe does not fit the blocks');
    return part;
  }
}
