/**
 * The words of a text and of a needle. These rules are part of the file format (docs/formats/segments.md).
 *
 * A word is a run of letters, digits, dots between digits and bytes beyond ASCII, with case folded and each digit
 * written as `0`. A byte's place in the text does not change what it becomes, but for a dot at the edge of a needle. So
 * each word of a needle is part of a word of any text that contains the needle.
 */
import type { Literal } from '../common/records.js';

const wordBytesMin = 3;
/** This byte stands before and after each word of a list. */
export const wordBorder = 0x0a;

/**
 * The letters beyond ASCII whose case is folded: Latin, Greek, Cyrillic and Armenian. Unicode has settled these ranges,
 * so every version of Node.js folds them alike.
 */
const foldedRanges = [
  [0xb5, 0x586],
  [0x1c80, 0x1c88],
  [0x1e00, 0x1fff],
  [0x2126, 0x212b],
] as const;

/** A letter that ignores case can be looked up if all its other cases are folded to the same letter. */
export const unfoldedLetters =
  /(?![a-zA-Z\xb5-\u019a\u019c-\u0233\u0386-\u038f\u0391-\u03af\u03b1-\u03ce\u0400-\u052f\u0531-\u0586\u1e00-\u1eff])[\p{Cased}\p{Cn}\ufffd]/u;

let folds: (Buffer | undefined)[] | undefined;

function makeFolds(): (Buffer | undefined)[] {
  const made = new Array<Buffer | undefined>(0x212c).fill(undefined);
  for (const [first, last] of foldedRanges) {
    for (let code = first as number; code <= last; code += 1) {
      const letter = String.fromCharCode(code);
      const upper = letter.toUpperCase();
      const lower = (upper.length === 1 ? upper : letter).toLowerCase();
      const isNoLonger = Buffer.byteLength(lower) <= Buffer.byteLength(letter);
      if (lower !== letter && lower.length === 1 && isNoLonger) made[code] = Buffer.from(lower);
    }
  }
  return made;
}

/** Folds the letters beyond ASCII in place, and returns the new end. Bytes that are not UTF-8 stay. */
export function foldBeyondAscii(bytes: Uint8Array, start: number, end: number): number {
  const table = (folds ??= makeFolds());
  let out = start;
  for (let at = start; at < end;) {
    const first = bytes[at] as number;
    const second = (bytes[at + 1] as number) ^ 0x80;
    let length = 0;
    let code = 0;
    if (first >= 0xc2 && first < 0xe0 && at + 1 < end && second < 0x40) {
      length = 2;
      code = ((first & 0x1f) << 6) | second;
    } else if (
      (first === 0xe1 || first === 0xe2) &&
      at + 2 < end &&
      (second | ((bytes[at + 2] as number) ^ 0x80)) < 0x40
    ) {
      length = 3;
      code = ((first & 0xf) << 12) | (second << 6) | ((bytes[at + 2] as number) & 0x3f);
    }
    const folded = code < table.length ? table[code] : undefined;
    if (folded === undefined) bytes[out++] = bytes[at++] as number;
    else {
      for (let index = 0; index < folded.length; index += 1) bytes[out++] = folded[index] as number;
      at += length;
    }
  }
  return out;
}

/** An alphabet says which bytes some words have. It has a bit for each letter, and one each for the rest. */
export const alphabets = { digit: 1, letters: 2 ** 27 - 2, dot: 2 ** 27, beyondAscii: 2 ** 28, all: 2 ** 29 - 1 };

/** The alphabet of each byte of a word. */
export const alphabetOfByte = Int32Array.from({ length: 256 }, (_, byte) => {
  if (byte >= 0x80) return alphabets.beyondAscii;
  return byte === 0x30 ? alphabets.digit : byte === 0x2e ? alphabets.dot : 1 << (byte & 31);
});

export function alphabetOf(bytes: Uint8Array, start = 0, end = bytes.length): number {
  let alphabet = 0;
  for (let at = start; at < end; at += 1) alphabet |= alphabetOfByte[bytes[at] as number] as number;
  return alphabet;
}

/** A gram of four letters is their five low bits each. Those of three letters follow. */
const threeLetterGrams = 2 ** 20;
const gramsEnd = threeLetterGrams + 2 ** 15;

/** The distinct grams of three and four letters of some words. A byte that continues a character counts as a letter. */
export class LetterGrams {
  readonly #isSeen = new Uint8Array(gramsEnd / 8);
  #grams = new Int32Array(1024);
  #count = 0;

  /** The array is valid until the next change. */
  get grams(): Int32Array {
    return this.#grams.subarray(0, this.#count);
  }

  addWord(bytes: Uint8Array, start: number, end: number): void {
    for (let at = start, gram = 0, letters = 0; at < end; at += 1) {
      const byte = bytes[at] as number;
      if (byte >= 0xc0) continue;
      // Hexadecimal ids switch between digits and letters at random, so a branch on that would be slow.
      letters = (letters + 1) & ((0x60 - byte) >> 31);
      gram = ((gram << 5) | (byte & 31)) & (threeLetterGrams - 1);
      if (letters < 3) continue;
      if (letters === 3 || this.#add(gram)) this.#add(threeLetterGrams + (gram & 0x7fff));
    }
  }

  clear(): void {
    for (let at = 0; at < this.#count; at += 1) this.#isSeen[(this.#grams[at] as number) >> 3] = 0;
    this.#count = 0;
  }

  /** Returns whether the gram is new. */
  #add(gram: number): boolean {
    const seen = this.#isSeen[gram >> 3] as number;
    if ((seen & (1 << (gram & 7))) !== 0) return false;
    this.#isSeen[gram >> 3] = seen | (1 << (gram & 7));
    if (this.#count === this.#grams.length) {
      const larger = new Int32Array(2 * this.#count);
      larger.set(this.#grams);
      this.#grams = larger;
    }
    this.#grams[this.#count++] = gram;
    return true;
  }
}

export interface NeedleWord {
  /** The word, with `wordBorder` at each side where the needle shows that the text's word ends too. */
  readonly bytes: Buffer;
  /** Whether a byte beyond ASCII follows these in the text's word. */
  readonly goesBeyondAscii: boolean;
  readonly alphabet: number;
  /** The longer grams come first, since they rule out more. */
  readonly grams: Int32Array;
}

/** This many words of a needle are looked up, longest first. */
const wordsMax = 6;
let needleGrams: LetterGrams | undefined;

export function wordsOf(literal: Literal): NeedleWord[] {
  const { bytes, phrases = [Buffer.from(bytes).toString()] } = literal;
  // Other literals may be sought in a parsed value, which can have U+FFFD where the index has an escape.
  const endsBeyondAscii = literal.goesBeyondAscii === true && literal.reach === 'decoded';
  // A character that is cut or invalid may be any in the text.
  return phrases
    .flatMap((phrase) => phrase.split('\ufffd'))
    .flatMap((phrase) => wordsOfPhrase(phrase, endsBeyondAscii))
    .sort((a, b) => Number(hasLetters(b)) - Number(hasLetters(a)) || b.bytes.length - a.bytes.length)
    .slice(0, wordsMax);
}

export const hasLetters = ({ alphabet }: NeedleWord): boolean =>
  (alphabet & (alphabets.letters | alphabets.beyondAscii)) !== 0;

function wordsOfPhrase(phrase: string, endsBeyondAscii: boolean): NeedleWord[] {
  // A dot at the edge may have a digit beyond it, and then ends no word.
  const text = phrase.replaceAll(/^\.|\.$/g, '').replaceAll(/\d/g, '0');
  const border = Buffer.of(wordBorder);
  return [...text.matchAll(/(?:[a-zA-Z0\x80-\uffff]|(?<=0)\.(?=0))+/g)].flatMap(({ 0: match, index }) => {
    const lower = Buffer.from(match.replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase()));
    const word = lower.subarray(0, foldBeyondAscii(lower, 0, lower.length));
    if (word.length < wordBytesMin) return [];
    const grams = (needleGrams ??= new LetterGrams());
    grams.clear();
    grams.addWord(word, 0, word.length);
    const before = index > 0 ? [border] : [];
    const after = index + match.length < text.length ? [border] : [];
    const goesBeyondAscii = endsBeyondAscii && after.length === 0 && !phrase.endsWith('.');
    return {
      bytes: Buffer.concat([...before, word, ...after]),
      goesBeyondAscii,
      alphabet: alphabetOf(word) | (goesBeyondAscii ? alphabets.beyondAscii : 0),
      grams: grams.grams.toSorted((a, b) => Number(a >= threeLetterGrams) - Number(b >= threeLetterGrams)),
    };
  });
}
