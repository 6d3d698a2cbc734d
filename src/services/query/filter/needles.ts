/** Converts the conditions of a query into what is looked up in the index. */
import type { IndexCondition, Literal } from '../common/records.js';
import { addGramKeysBetweenIds, addIdKeys } from './id-keys.js';
import { addGramKeys, keysOfField } from './keys.js';
import { addOperatorKeys } from './operator-keys.js';
import { endOfPlainDecimal, isHash, keyOfOtherValues, keyOfValue, seedOf } from './value-keys.js';
import { alphabets, hasLetters, wordsOf, type NeedleWord } from './words.js';

/** The keys of a literal in the filters of these names. */
interface TextKeys {
  readonly grams: Int32Array;
  readonly ids: Int32Array;
  /** These take the place of both before derived version 3. */
  readonly olderGrams: Int32Array;
}

/** A block that has a literal has all of these. */
interface Needle {
  readonly keys: TextKeys;
  /** These take the place of `keys` in a block with folding letters. */
  readonly foldingKeys: TextKeys;
  /** Each word comes with the keys to test in a filter of letters. */
  readonly words: readonly { readonly word: NeedleWord; readonly letters: Int32Array }[];
}

function remembered<Key extends object, Value>(make: (key: Key) => Value): (key: Key) => Value {
  const known = new WeakMap<Key, Value>();
  return (key) => {
    if (!known.has(key)) known.set(key, make(key));
    return known.get(key) as Value;
  };
}

/** Each key of a filter of letters costs a read. */
const letterKeysMax = 12;
/** A word of this length has sampled grams or those of ids, which rule out more than its letters do. */
const sampledBytesMin = 18;

export const needleOf: (literal: Literal) => Needle = remembered((literal) => {
  const isOfLine = literal.reach === 'decoded';
  const keys = textKeysOf([literal.bytes], isOfLine);
  const parts = partsWithoutFolding(literal);
  const words = wordsOf(literal).map((word) => {
    const isSampled = word.bytes.length >= sampledBytesMin && (word.alphabet & alphabets.beyondAscii) === 0;
    return { word, letters: word.grams.subarray(0, isSampled ? 0 : letterKeysMax) };
  });
  return { keys, foldingKeys: parts.length === 1 ? keys : textKeysOf(parts, isOfLine), words };
});

export const keysOfStored: (field: IndexCondition & { readonly type: 'stored' }) => Int32Array = remembered(
  ({ name, value }) => keysOfField(name, value),
);

/** A block that meets the condition has one of these in its filter of values. Undefined means that it need not. */
export const keysOfValue: (condition: IndexCondition & { readonly type: 'value' | 'number' }) => number[] | undefined =
  remembered(({ type, names, value }) => {
    const bytes = Buffer.from(value);
    const end = type === 'number' ? endOfPlainDecimal(bytes, 0, bytes.length) : bytes.length;
    if (end < 0) return undefined;
    const seeds = names.map(seedOf);
    const keys = seeds.map((seed) => keyOfValue(seed, bytes, 0, end));
    return keys.includes(-1) ? undefined : type === 'number' ? [...keys, ...seeds.map(keyOfOtherValues)] : keys;
  });

export const asksForHash: (condition: IndexCondition & { readonly type: 'value' }) => boolean = remembered(
  ({ value }) => isHash(value),
);

/** An id rules out more blocks than a word beside it, which then needs no look at the list of words. */
export const idsFirst: (parts: readonly IndexCondition[]) => readonly IndexCondition[] = remembered((parts) => [
  ...parts.filter(asksForId),
  ...parts.filter((part) => !asksForId(part)),
]);

function asksForId(condition: IndexCondition): boolean {
  if (condition.type === 'all') return condition.parts.some(asksForId);
  if (condition.type === 'any') return condition.parts.every(asksForId);
  if (condition.type === 'odd') return asksForId(condition.part);
  return 'literal' in condition && needleOf(condition.literal).keys.ids.length > 0;
}

/** Whether the condition can rule out a block by its text. A word of digits alone is in nearly every block. */
export function usesIndex(condition: IndexCondition, derivedVersion: number): boolean {
  const uses = (part: IndexCondition): boolean => usesIndex(part, derivedVersion);
  const hasWordList = derivedVersion >= 2;
  if (condition.type === 'all') return condition.parts.some(uses);
  if (condition.type === 'any') return condition.parts.every(uses);
  if (condition.type !== 'text') return hasWordList;
  const { keys, words } = needleOf(condition.literal);
  const keyCount = derivedVersion >= 3 ? keys.grams.length + keys.ids.length : keys.olderGrams.length;
  return keyCount > 0 || (hasWordList && words.some(({ word }) => hasLetters(word)));
}

const letterK = 0x6b;
const letterS = 0x73;

/** Where a `k` or an `s` may be another letter in the block, only the substrings between them are certain to be there. */
function partsWithoutFolding({ bytes, ignoresCase }: Literal): Uint8Array[] {
  const parts: Uint8Array[] = [];
  let start = 0;
  for (const [at, byte] of bytes.entries()) {
    if (!ignoresCase || (byte !== letterK && byte !== letterS)) continue;
    parts.push(bytes.subarray(start, at));
    start = at + 1;
  }
  return [...parts, bytes.subarray(start)];
}

function textKeysOf(parts: readonly Uint8Array[], isOfLine: boolean): TextKeys {
  const keysBy = (...adders: (typeof addGramKeys)[]): Int32Array => {
    const keys = new Set<number>();
    for (const add of adders) for (const part of parts) add(keys, part);
    return Int32Array.from(keys);
  };
  return {
    grams: keysBy((keys, part) => addOperatorKeys(keys, part, isOfLine), addGramKeysBetweenIds),
    ids: chosenIdKeys(keysBy(addIdKeys)),
    olderGrams: keysBy(addGramKeys),
  };
}

/** Each key costs a read, so only this many from the end of a needle are tested, and this many from the rest. */
const idKeysMax = { last: 4, others: 12 };

/** The last keys come first, because counters and addresses differ most at their ends. */
function chosenIdKeys(keys: Int32Array): Int32Array {
  const step = Math.ceil((keys.length - idKeysMax.last) / idKeysMax.others);
  return keys.toReversed().filter((_, at) => at < idKeysMax.last || at % step === 0);
}
