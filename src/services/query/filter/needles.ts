/** Converts the requirements of a query into keys for the Bloom filters. */
import { topicLabel, type Literal, type Requirements } from '../common/records.js';
import { KeySet } from './keys.js';

/** A filter must contain all keys of at least one member of each group. */
export type Needles = readonly (readonly Int32Array[])[];

const known = new WeakMap<Requirements, readonly [plain: Needles, folding: Needles]>();

export function needlesOf(requirements: Requirements, hasFoldingLetters: boolean): Needles {
  let both = known.get(requirements);
  if (both === undefined) {
    both = [makeNeedles(requirements, false), makeNeedles(requirements, true)];
    known.set(requirements, both);
  }
  return both[hasFoldingLetters ? 1 : 0];
}

function makeNeedles({ literals, fields }: Requirements, hasFoldingLetters: boolean): Needles {
  return [
    ...literals.map((group) => group.map((literal) => keysOf((keys) => addLiteral(keys, literal, hasFoldingLetters)))),
    // Every block of a shard has the same topic, so asking for it would read a stripe of each file in vain.
    ...fields
      .filter(({ name }) => name !== topicLabel)
      .map(({ name, value }) => [keysOf((keys) => keys.addField(name, value))]),
  ];
}

function keysOf(add: (keys: KeySet) => void): Int32Array {
  const keys = new KeySet();
  add(keys);
  return keys.keys()?.slice() ?? new Int32Array(0);
}

const letterK = 0x6b;
const letterS = 0x73;

/** Where a `k` or an `s` may be another letter in the block, only the substrings between them are certain to be there. */
function addLiteral(keys: KeySet, { bytes, ignoresCase }: Literal, hasFoldingLetters: boolean): void {
  let start = 0;
  if (ignoresCase && hasFoldingLetters) {
    for (const [at, byte] of bytes.entries()) {
      if (byte !== letterK && byte !== letterS) continue;
      keys.addGrams(bytes, start, at);
      start = at + 1;
    }
  }
  keys.addGrams(bytes, start, bytes.length);
}
