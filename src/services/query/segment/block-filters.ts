/** Tests the blocks of a segment against a query's condition. A part of the index is read when it is first needed. */
import type { IndexCondition, Literal } from '../common/records.js';
import { mayHold, stripeOf, type FilterKind, type FilterShape } from '../filter/bloom.js';
import { asksForHash, idsFirst, keysOfStored, keysOfValue, needleOf } from '../filter/needles.js';
import { blockTraits } from '../filter/traits.js';
import { keyOfOddName } from '../filter/value-keys.js';
import type { Block, Directory } from './directory.js';
import { GroupOddNames } from './odd-names.js';
import { unreadable, type Part } from './part.js';
import type { SegmentFile } from './segment-file.js';
import { nextWindows } from './stripe-choice.js';
import { WordList } from './word-list.js';

/** The trait `oddEscapes` misses a colour code whose first byte is written in these ways, in some form of the line. */
const escapedColors: readonly Literal[] = ['\\u001b', '\\x1b'].map((text) => ({
  bytes: Buffer.from(text),
  ignoresCase: true,
}));

/** A record has its fields in its labels and attributes, and in its line. */
export type FieldPlace = 'fields' | 'lines';

/** A search for a field also looks for its value in the text, and those stripes then serve the field too. */
const textsFirst = (parts: readonly IndexCondition[]): IndexCondition[] =>
  parts.toSorted((a, b) => Number(isOfText(b)) - Number(isOfText(a)));

const isOfText = (condition: IndexCondition): boolean =>
  'parts' in condition ? condition.parts.every(isOfText) : condition.type === 'text';

export class BlockFilters {
  readonly #file: SegmentFile;
  readonly #blocks: readonly Block[];
  readonly #filters: Partial<Record<FilterKind, StripedFilters>> = {};
  readonly #hasIds: boolean;
  readonly #words: WordList | undefined;
  #oddNames: readonly GroupOddNames[] | undefined;
  readonly #mayHaveAttribute: (block: number, name: string) => boolean;

  /** @param blocks all those of the file. A block's number is its index there. */
  constructor(file: SegmentFile, blocks: readonly Block[], mayHaveAttribute: (block: number, name: string) => boolean) {
    const { words, derivedVersion } = file.directory;
    this.#file = file;
    this.#blocks = blocks;
    this.#hasIds = derivedVersion >= 3;
    this.#words = words && new WordList(file, words, blocks.length);
    this.#mayHaveAttribute = mayHaveAttribute;
  }

  /**
   * Returns false only if no record of the block meets the condition.
   *
   * @throws SegmentUnreadable
   */
  mayMeet(block: number, condition: IndexCondition): boolean {
    if (condition.type === 'text' && condition.literal.isPlain && this.#mayHideBehindColors(block)) return true;
    switch (condition.type) {
      case 'all':
        return idsFirst(condition.parts).every((part) => this.mayMeet(block, part));
      case 'any': {
        const parts = this.#file.isLocal ? condition.parts : textsFirst(condition.parts);
        return parts.some((part) => this.mayMeet(block, part));
      }
      case 'text': {
        const { literal } = condition;
        if (this.#mayHaveGrams(block, literal) && this.#mayHaveWords(block, literal)) return true;
        const looksAtFields = literal.reach === 'values' || literal.reach === 'pairs';
        return looksAtFields && !this.#hasIds && this.#oddNamesOf(block).mayHideText(literal.isPlain === true);
      }
      case 'odd': {
        if (condition.part.type === 'text' && this.#failsByFetchedIds(block, condition.part.literal)) return false;
        if (!this.#mayListOdd(block, condition.names)) return false;
        return this.#oddNamesOf(block).mayHaveUnkeyed(condition.names) && this.mayMeet(block, condition.part);
      }
      case 'stored':
        // The runs tell which labels a block has, so stripes are not worth a request once the runs are fetched.
        if (this.#file.hasFetchedRuns && !this.#mayHaveAttribute(block, condition.name)) return true;
        return this.#filtersOf('grams').mayHoldAll(block, keysOfStored(condition));
      case 'attribute':
        return this.#mayHaveAttribute(block, condition.name);
      case 'value': {
        if (this.#failsByFetchedIds(block, condition.literal)) return false;
        const keys = this.#hasIds && asksForHash(condition) ? undefined : keysOfValue(condition);
        const mayHaveValue = this.#mayHaveValue(block, keys);
        // The words of a value tell less than its key, and take longer to read.
        return (
          mayHaveValue !== false &&
          this.#mayHaveGrams(block, condition.literal) &&
          (mayHaveValue ?? this.#mayHaveWords(block, condition.literal))
        );
      }
      case 'number':
        return this.#mayHaveValue(block, keysOfValue(condition)) ?? true;
      case 'trait':
        return this.#has(block, condition.trait);
    }
  }

  /**
   * Returns whether the block's columns may lack a value of a field: one that is hidden, or in an array.
   *
   * @param names the field's LogQL name, and then those of its parents
   */
  mayLackValues(block: number, place: FieldPlace, names: readonly string[]): boolean {
    // The group's lists cost no request once they are fetched, and mostly make the filter's stripes needless.
    if (this.#file.hasFetchedRuns && this.#has(block, 'oddNames') && !this.#mayBeOdd(block, place, names)) return false;
    return this.#mayListOdd(block, names) && this.#mayBeOdd(block, place, names);
  }

  #mayBeOdd(block: number, place: FieldPlace, names: readonly string[]): boolean {
    const group = this.#oddNamesOf(block);
    return place === 'fields' ? group.mayBeOddInFields(names) : group.mayBeOddInLines(names);
  }

  #oddNamesOf(block: number): GroupOddNames {
    const file = this.#file;
    this.#oddNames ??= file.directory.groups.flatMap((group) => group.blocks.map(() => new GroupOddNames(file, group)));
    return this.#oddNames[block] as GroupOddNames;
  }

  /** Returns false if the index rules out that one of the names is odd, which saves reading the group's parts. */
  #mayListOdd(block: number, names: readonly string[]): boolean {
    if (!this.#hasIds) return true;
    return this.#has(block, 'oddNames') && this.#filtersOf('values').mayHoldAny(block, names.map(keyOfOddName));
  }

  /** Before derived version 3, the index lacks the text that colour codes interrupt. */
  #mayHideBehindColors(block: number): boolean {
    if (this.#hasIds) return false;
    return this.#has(block, 'oddEscapes') || escapedColors.some((literal) => this.#mayHaveWords(block, literal));
  }

  #has(block: number, trait: keyof typeof blockTraits): boolean {
    return ((this.#blocks[block] as Block).traits & blockTraits[trait]) !== 0;
  }

  #keysOf(block: number, literal: Literal): ReturnType<typeof needleOf>['keys'] {
    const { keys, foldingKeys } = needleOf(literal);
    return this.#has(block, 'foldingLetters') ? foldingKeys : keys;
  }

  /** A block that the fetched stripes of ids rule out needs no request for a stripe of values. */
  #failsByFetchedIds(block: number, literal: Literal): boolean {
    return !this.#file.isLocal && !this.#filtersOf('ids').passes(block, this.#keysOf(block, literal).ids);
  }

  #mayHaveGrams(block: number, literal: Literal): boolean {
    const { grams, ids, olderGrams } = this.#keysOf(block, literal);
    if (!this.#hasIds) return this.#filtersOf('grams').mayHoldAll(block, olderGrams);
    return this.#filtersOf('ids').mayHoldAll(block, ids) && this.#filtersOf('grams').mayHoldAll(block, grams);
  }

  #mayHaveWords(block: number, literal: Literal): boolean {
    const list = this.#words;
    if (list === undefined) return true;
    const { unlistedAlphabet } = this.#blocks[block] as Block;
    for (const { word, letters } of needleOf(literal).words) {
      if (list.has(block, word)) continue;
      if ((word.alphabet & ~unlistedAlphabet) !== 0) return false;
      if (!this.#filtersOf('letters').mayHoldAll(block, letters)) return false;
    }
    return true;
  }

  /** Returns undefined if the filter of values cannot tell. */
  #mayHaveValue(block: number, keys: readonly number[] | undefined): boolean | undefined {
    if (keys === undefined || this.#has(block, 'unkeyedValues')) return undefined;
    return this.#filtersOf('values').mayHoldAny(block, keys);
  }

  #filtersOf(kind: FilterKind): StripedFilters {
    return (this.#filters[kind] ??= new StripedFilters(this.#file, this.#blocks, kind));
  }
}

/** One key seldom rules out all blocks of a segment, so the stripes of this many are fetched together. */
const keysPerRound: Readonly<Record<FilterKind, number>> = { grams: 2, ids: 4, values: Infinity, letters: Infinity };

/** The filters of one kind, of all blocks. */
class StripedFilters {
  readonly #file: SegmentFile;
  readonly #shapes: readonly FilterShape[];
  readonly #keysPerRound: number;
  readonly #parts: Directory['stripes'][FilterKind];
  readonly #stripes: (Buffer | undefined)[] = [];
  /** The offset of each block within a stripe, followed by the size of a stripe. */
  readonly #starts = [0];
  /** The stripes to fetch for the keys of a needle, which are the same for all blocks. */
  readonly #nextStripes = new Map<Int32Array, Part[]>();

  constructor(file: SegmentFile, blocks: readonly Block[], kind: FilterKind) {
    this.#file = file;
    this.#shapes = blocks.map((block) => block[kind]);
    this.#keysPerRound = keysPerRound[kind];
    this.#parts = file.directory.stripes[kind];
    let start = 0;
    for (const { stripeBytes } of this.#shapes) this.#starts.push((start += stripeBytes));
  }

  mayHoldAll(block: number, keys: Int32Array): boolean {
    if (!this.passes(block, keys)) return false;
    if (this.#file.isLocal || !this.#hasFilter(block)) return true;
    const stripes = this.#nextStripes.get(keys) ?? this.#chooseStripes(keys);
    this.#nextStripes.set(keys, stripes);
    this.#file.require(stripes);
    return true;
  }

  mayHoldAny(block: number, keys: readonly number[]): boolean {
    if (!this.#file.isLocal && this.#hasFilter(block)) this.#file.require(keys.map((key) => this.#partOf(key)));
    for (const key of keys) if (this.#mayHold(block, key)) return true;
    return false;
  }

  /** Works like `mayHoldAll`, but asks for no stripe that is yet to be fetched. */
  passes(block: number, keys: Int32Array): boolean {
    for (let at = 0; at < keys.length; at += 1) if (!this.#mayHold(block, keys[at] as number)) return false;
    return true;
  }

  #hasFilter(block: number): boolean {
    return (this.#shapes[block] as FilterShape).stripeBytes > 0;
  }

  /** A stripe that is yet to be fetched rules nothing out. */
  #mayHold(block: number, key: number): boolean {
    const shape = this.#shapes[block] as FilterShape;
    if (shape.stripeBytes === 0) return true;
    const stripe = (this.#stripes[stripeOf(key, this.#parts.length)] ??= this.#readStripe(this.#partOf(key)));
    return stripe === undefined || mayHold(shape, stripe, this.#starts[block] as number, key);
  }

  #readStripe(part: Part): Buffer | undefined {
    return this.#file.has(part) ? this.#file.indexBytes(part) : undefined;
  }

  #chooseStripes(keys: Int32Array): Part[] {
    const parts = this.#parts;
    const needle = Array.from(keys, (key) => ({
      stripe: stripeOf(key, parts.length),
      isFetched: this.#file.has(this.#partOf(key)),
    }));
    if (needle.every(({ isFetched }) => isFetched)) return [];
    const left = this.#shapes.filter((_, block) => this.#hasFilter(block) && this.passes(block, keys));
    // The stripes lie next to each other, and so they take one request.
    return nextWindows(needle, this.#keysPerRound, left.length).flatMap(([first, last]) =>
      parts.slice(first, last + 1),
    );
  }

  #partOf(key: number): Part {
    const part = this.#parts[stripeOf(key, this.#parts.length)];
    if (part === undefined || part.size !== this.#starts.at(-1)) throw unreadable('a stripe does not fit the blocks');
    return part;
  }
}
