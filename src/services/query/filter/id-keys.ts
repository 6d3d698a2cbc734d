/**
 * The keys of a block's filter of ids: 31-bit hashes of every five to seven bytes that look like a part of an id. These
 * rules are part of the file format (docs/formats/segments.md). kernels/index/ids.ts makes the same keys of a block.
 *
 * Each rule looks only at the bytes of its gram, so the keys of a part of a text are among the keys of the text.
 */
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import { addGramKeys, gramBytes, hashOfGram } from './keys.js';

/** This leaves out the fractions of times and of other numbers. */
const partOfAddress = /^(?!.*:\d\d\.|.*\..*\d{4}$)(?=.*[.:])[\da-f.:]+[\da-f]$/i;

/** A gram has a digit, and matches one of these. The index of its kind goes into its key. */
const kinds: readonly { readonly length: number; readonly form: RegExp }[] = [
  // These are parts of numbers, hashes and base-62 ids.
  { length: 5, form: /^[a-z\d]+$/i },
  // An id as short as `u4711` gets a second key, because one has too many false positives.
  { length: 5, form: /^[a-z]\d+$/i },
  // Five digits occur in a block by chance too often. This kind also serves `INC-4711`, and leaves most of a UUID out.
  { length: 6, form: /^(?=..[^a-z]+$|(?=.*[g-z]).*[-_/])[-\w/]+$/i },
  // Addresses of one network differ in few grams, so each gets two keys.
  { length: 7, form: partOfAddress },
  { length: 7, form: partOfAddress },
];

/** Nearly every line has its own fraction of a second, and the whole seconds are enough to find a time. */
const edgeOfFraction = /\d:\d\d\.|\d{3}z/i;

interface IdGram {
  readonly start: number;
  readonly end: number;
  readonly kind: number;
}

/** Returns the grams in the order of their ends. */
function idGramsOf(text: string): IdGram[] {
  const grams: IdGram[] = [];
  for (const { 0: run, index } of text.matchAll(/[-\w/.:]{5,}/g)) {
    for (let end = 1; end <= run.length; end += 1) {
      for (const [kind, { length, form }] of kinds.entries()) {
        const gram = end < length ? '' : run.slice(end - length, end);
        if (/\d/.test(gram) && form.test(gram)) grams.push({ start: index + end - length, end: index + end, kind });
      }
    }
  }
  return grams;
}

const padded = Buffer.alloc(gramBytes);

export function addIdKeys(keys: Set<number>, bytes: Uint8Array): void {
  for (const { start, end, kind } of idGramsOf(asBuffer(bytes).toString('latin1'))) {
    padded.fill(0).set(bytes.subarray(start, end));
    padded[gramBytes - 1] = kind;
    keys.add(hashOfGram(padded.readInt32LE(0), padded.readInt32LE(4)));
  }
}

/** Leaves out the 8-grams that contain the gram of an id or the edge of a fraction, and samples each run of the others. */
export function addGramKeysBetweenIds(keys: Set<number>, bytes: Uint8Array): void {
  const text = asBuffer(bytes).toString('latin1');
  const containsId = new Uint8Array(text.length);
  for (const { start, end } of idGramsOf(text)) containsId.fill(1, Math.max(0, end - gramBytes), start + 1);
  let sampledFrom = 0;
  for (let at = 0; at + gramBytes <= text.length; at += 1) {
    if (containsId[at] === 0 && !edgeOfFraction.test(text.slice(at, at + gramBytes))) continue;
    if (at > sampledFrom) addGramKeys(keys, bytes.subarray(sampledFrom, at + gramBytes - 1));
    sampledFrom = at + 1;
  }
  addGramKeys(keys, bytes.subarray(sampledFrom));
}
