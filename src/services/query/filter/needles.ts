/** Converts the conditions of a query into what is looked up in the index. */
import type { IndexCondition, Literal } from '../common/records.js';
import { addGramKeys, keysOfField } from './keys.js';
import { endOfPlainDecimal, keyOfOtherValues, keyOfValue, seedOf } from './value-keys.js';
import { alphabets, hasLetters, wordsOf, type NeedleWord } from './words.js';

/** A block that has a literal has all of these. */
interface Needle {
  readonly grams: Int32Array;
  /** These take the place of `grams` in a block with folding letters. */
  readonly foldingGrams: Int32Array;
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
/** A word of this length has sampled grams, which rule out more than its letters do. */
const sampledBytesMin = 18;

export const needleOf: (literal: Literal) => Needle = remembered((literal) => ({
  grams: gramsOf(literal, false),
  foldingGrams: gramsOf(literal, true),
  words: wordsOf(literal).map((word) => {
    const isSampled = word.bytes.length >= sampledBytesMin && (word.alphabet & alphabets.beyondAscii) === 0;
    return { word, letters: word.grams.subarray(0, isSampled ? 0 : letterKeysMax) };
  }),
}));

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

/** Whether the condition can rule out a block by its text. A word of digits alone is in nearly every block. */
export function usesIndex(condition: IndexCondition, hasWordList: boolean): boolean {
  const uses = (part: IndexCondition): boolean => usesIndex(part, hasWordList);
  if (condition.type === 'all') return condition.parts.some(uses);
  if (condition.type === 'any') return condition.parts.every(uses);
  if (condition.type !== 'text') return hasWordList;
  const { grams, words } = needleOf(condition.literal);
  return grams.length > 0 || (hasWordList && words.some(({ word }) => hasLetters(word)));
}

const letterK = 0x6b;
const letterS = 0x73;

/** Where a `k` or an `s` may be another letter in the block, only the substrings between them are certain to be there. */
function gramsOf({ bytes, ignoresCase }: Literal, hasFoldingLetters: boolean): Int32Array {
  const keys = new Set<number>();
  let start = 0;
  if (ignoresCase && hasFoldingLetters) {
    for (const [at, byte] of bytes.entries()) {
      if (byte !== letterK && byte !== letterS) continue;
      addGramKeys(keys, bytes.subarray(start, at));
      start = at + 1;
    }
  }
  addGramKeys(keys, bytes.subarray(start));
  return Int32Array.from(keys);
}
