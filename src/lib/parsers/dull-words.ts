/**
 * Skips text that says nothing about a line's level. The loop has no branch per word, because a CPU cannot predict word
 * ends.
 */
import { folded as importedFolded, levelSpellings } from './level.js';

// V8 folds a module's own constants into hot loops, but not imported ones.
const folded = importedFolded;

/** A letter's kind is its place in the alphabet, and that of any byte without a meaning is 0. */
const digit = 27;
/** These bytes end a key, or begin a string, a query, an object or an escape. */
const mark = 28;
const kinds = folded.map((letter, byte) =>
  '"\'=?\\{\x1b'.includes(String.fromCharCode(byte)) ? mark : letter > 0x39 ? letter & 31 : letter === 0 ? 0 : digit,
);

const trigramMask = 2 ** 15 - 1;
const withByte = (trigram: number, byte: number): number => ((trigram << 5) | (kinds[byte] as number)) & trigramMask;

const endsInMark = 1;
const beginsLevel = 2;
/** Maps the kinds of three consecutive bytes to the reason to stop there, or to 0. */
const stops = Uint8Array.from({ length: trigramMask + 1 }, (_, trigram) => ((trigram & 31) === mark ? endsInMark : 0));
// klog writes its level as in `E0314`.
for (const word of [...levelSpellings, ...Array.from('VTDIWECF', (letter) => `${letter}00`)])
  stops[Buffer.from(word.slice(0, 3)).reduce(withByte, 0)] = beginsLevel;

/** Checks only the first three bytes of the word. */
export function mayBeLevelWord(bytes: Buffer, start: number): boolean {
  const two = withByte(withByte(0, bytes[start] as number), bytes[start + 1] as number);
  return stops[withByte(two, bytes[start + 2] as number)] === beginsLevel;
}

/**
 * Returns the start of the next word that may be a level or precedes a mark, or else the next mark, or `end`.
 *
 * @param start must not be within a word
 */
export function endOfDullWords(bytes: Buffer, start: number, end: number): number {
  for (let at = start, trigram = 0; at < end; at += 1) {
    trigram = withByte(trigram, bytes[at] as number);
    const stop = stops[trigram];
    if (stop === 0) continue;
    if (stop === endsInMark) {
      while (at > start && folded[bytes[at - 1] as number] !== 0) at -= 1;
      return at;
    }
    if (at - 2 === start || folded[bytes[at - 3] as number] === 0) return at - 2;
  }
  return end;
}
