/**
 * Rules out the texts and fields in which no pattern matches. All patterns run as one DFA, so a byte costs one look-up whatever
 * their number, and whether or not they have literals. It must try every form of a text that the `Redactor` does.
 */
import { scratchAllocator } from '../../lib/base/byte-buffer.js';
import { decodeEscapes } from '../../lib/parsers/common/escapes.js';
import { indexOfByte } from '../../lib/parsers/common/fields.js';
import { UserRegexp } from '../../lib/parsers/pattern.js';
import { Dfa } from '../../lib/parsers/regexp-dfa.js';
import { ops, takes, unionOf, type Program } from '../../lib/parsers/regexp-program.js';
import type { PairTest } from './json-pairs.js';

/** JSON within JSON within JSON is as deep as collectors wrap a line. */
export const escapeDepth = 3;
/** A state takes 512 bytes. */
const statesMax = 4096;
const space = 0x20;
const quote = 0x22;
const dot = 0x2e;
const colon = 0x3a;
const equals = 0x3d;
const backslash = 0x5c;
/** This ASCII character stands in for all others, where no pattern tells them apart. */
const standIn = 0x1a;
/** These two letters are the only ones beyond ASCII that fold to ASCII. */
const foldedToAscii = [0x17f, 0x212a];
/** Patterns see a text without its NULs, so a text with one is never ruled out. */
const nul = new UserRegexp('\\x00').program;
const escapeOrPair = new UserRegexp(String.raw`\\|"[\x00- ]*:`).program;
const scratches = Array.from({ length: escapeDepth }, () => scratchAllocator());

const withStandIns = (text: string): string => text.replace(/[^\p{ASCII}\u017f\u212a]/gu, String.fromCharCode(standIn));

export class Prefilter {
  readonly #programs: readonly Program[];
  readonly #dfa: Dfa;
  readonly #takesStandIn: boolean;
  #plainDfa: Dfa | undefined;
  #halves: readonly Prefilter[] | undefined;

  constructor(programs: readonly Program[]) {
    const union = unionOf([...programs, nul]);
    this.#programs = programs;
    this.#dfa = new Dfa(union, false, statesMax);
    this.#takesStandIn = union.inst.every(
      (each) =>
        each.op < ops.rune ||
        (takes(each, standIn) === takes(each, 0x80) &&
          takes(each, standIn) === takes(each, 0x10ffff) &&
          Array.from(each.runes).every((rune) => rune < 0x80 || rune === 0x10ffff || foldedToAscii.includes(rune))),
    );
  }

  /** Whether a text surely has no match, no escape and no pair of JSON. This spares most lines all further passes. */
  isPlain(bytes: Buffer, start: number, end: number): boolean {
    const dfa = (this.#plainDfa ??= new Dfa(unionOf([...this.#programs, nul, escapeOrPair]), false, statesMax));
    return dfa.verdictOf(dfa.advance(dfa.start, bytes, start, end)) === false;
  }

  /** Tests a text as it is written. */
  mayMatchText(text: string): boolean {
    if (this.#dfa.isTooLarge) return this.#split()?.some((half) => half.mayMatchText(text)) ?? true;
    const verdict = this.#dfa.test(text);
    if (verdict !== undefined || !this.#takesStandIn) return verdict ?? true;
    return this.#dfa.test(withStandIns(text)) ?? true;
  }

  /** Tests a text as it is written, and with its escapes decoded. */
  mayMatch(bytes: Buffer, start: number, end: number, depth = 0): boolean {
    const dfa = this.#dfa;
    if (dfa.isTooLarge) return this.#split()?.some((half) => half.mayMatch(bytes, start, end, depth)) ?? true;
    const verdict = dfa.verdictOf(dfa.advance(dfa.start, bytes, start, end));
    if (verdict ?? this.mayMatchText(bytes.toString('utf8', start, end))) return true;
    const allocate = scratches[depth];
    if (allocate === undefined || indexOfByte(bytes, backslash, start, end) < 0) return false;
    const decoded = decodeEscapes({ bytes, start, end }, allocate);
    return decoded !== undefined && this.mayMatch(decoded.bytes, 0, decoded.end, depth + 1);
  }

  /** Tests a field's name, and the field in each of its spellings, also with its escapes decoded. */
  mayMatchField(bytes: Buffer, nameStart: number, nameEnd: number, start: number, end: number, depth = 0): boolean {
    if (this.#dfa.isTooLarge)
      return this.#split()?.some((half) => half.mayMatchField(bytes, nameStart, nameEnd, start, end, depth)) ?? true;
    if (start === end) return this.mayMatch(bytes, nameStart, nameEnd);
    let verdict = this.#testSpellings(bytes, nameStart, nameEnd, start, end);
    if (verdict === undefined && this.#takesStandIn) {
      const name = withStandIns(bytes.toString('utf8', nameStart, nameEnd));
      const field = Buffer.from(name + withStandIns(bytes.toString('utf8', start, end)));
      verdict = this.#testSpellings(field, 0, name.length, name.length, field.length);
    }
    if (verdict !== false) return true;
    if (indexOfByte(bytes, backslash, nameStart, nameEnd) >= 0 || bytes[end - 1] === backslash) return true;
    if (depth === escapeDepth || indexOfByte(bytes, backslash, start, end) < 0) return false;
    const length = nameEnd - nameStart;
    // Escapes such as `\n` count only after a quote, which some spellings have.
    return [space, quote].some((before) => {
      const value = Buffer.concat([Buffer.of(before), bytes.subarray(start, end)]);
      const decoded = decodeEscapes({ bytes: value, start: 0, end: value.length }, (size) => Buffer.allocUnsafe(size));
      if (decoded === undefined) return false;
      const field = Buffer.concat([bytes.subarray(nameStart, nameEnd), decoded.bytes.subarray(1, decoded.end)]);
      return this.mayMatchField(field, 0, length, length, field.length, depth + 1);
    });
  }

  readonly mayMatchPair: PairTest = (bytes, nameStart, nameEnd, start, end) =>
    this.mayMatchField(bytes, nameStart, nameEnd, start, end);

  /** The spellings mostly lead to one state after the value's first byte, so the value is read once. */
  #testSpellings(bytes: Buffer, nameStart: number, nameEnd: number, start: number, end: number): boolean | undefined {
    const dfa = this.#dfa;
    const first = bytes[start] as number;
    let lastPart = nameEnd;
    while (lastPart > nameStart && bytes[lastPart - 1] !== dot) lastPart -= 1;
    for (let from = nameStart, last = -1; ; from = lastPart) {
      const named = dfa.advance(dfa.start, bytes, from, nameEnd);
      const assigned = dfa.step(named, equals);
      const key = dfa.step(dfa.step(dfa.advance(dfa.step(dfa.start, quote), bytes, from, nameEnd), quote), colon);
      const spaced = dfa.step(key, space);
      let verdict = dfa.verdictOf(named);
      // The value stands alone, and then with and without quotes after `name=`, `"name":` and `"name": `.
      for (let spelling = 0; spelling < 7 && verdict === false; spelling += 1) {
        const before = spelling === 0 ? dfa.start : spelling < 3 ? assigned : spelling < 5 ? key : spaced;
        const state = dfa.step(spelling % 2 === 0 ? before : dfa.step(before, quote), first);
        if (state === last) continue;
        last = state;
        const ended = dfa.advance(state, bytes, start + 1, end);
        verdict = dfa.verdictOf(ended) || dfa.verdictOf(dfa.step(ended, quote));
      }
      if (verdict !== false || from === lastPart) return verdict;
    }
  }

  /** The states of patterns multiply in one DFA, so two smaller ones may fit where it does not. */
  #split(): readonly Prefilter[] | undefined {
    const middle = this.#programs.length >> 1;
    if (middle === 0) return undefined;
    return (this.#halves ??= [this.#programs.slice(0, middle), this.#programs.slice(middle)].map(
      (half) => new Prefilter(half),
    ));
  }
}
