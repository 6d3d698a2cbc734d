/**
 * Finds candidate positions of any of several literals. The finder never misses a match. Unless it `isExact`, the
 * pipeline verifies each candidate.
 */
import { colorStarts, escapeByte } from '../../../lib/parsers/common/colors.js';
import { escapesHiding } from '../../../lib/parsers/common/escapes.js';
import type { Literal } from '../common/records.js';
import { Probe, probeBytesMax } from './byte-probe.js';

export const backslash = 0x5c;
/** The letters that `k` and `s` also match when case is ignored. */
const otherCases = [Buffer.from('\u212a'), Buffer.from('\u017f')];

/** A line with colour codes that are not escaped has one of these. */
export const colorLiterals: readonly Literal[] = colorStarts.map((start) => ({
  bytes: Buffer.from(start),
  ignoresCase: false,
}));

/** A record with a field in Base64 has this in the field's name. */
const base64Name: Literal = { bytes: Buffer.from('base64'), ignoresCase: false };
const mayBeInBase64 = ({ isPlain, reach }: Literal): boolean => isPlain === true && reach !== 'decoded';

interface Needle {
  readonly probe: Probe;
  /**
   * The position of the last match: -1 before the first search, and the length of the bytes if there is no further
   * match.
   */
  place: number;
}

export class LiteralFinder {
  /** The length of the shortest prefix that is searched for. */
  readonly length: number;
  /** Whether labels are searched too. A match in a label set applies to all records with that set. */
  readonly looksAtLabels: boolean;
  /** Whether a literal is at each candidate position. */
  readonly isExact: boolean;
  readonly #own: readonly Needle[];
  /** These find what may hide a literal. One search for their first byte saves most texts a pass for each. */
  readonly #escapes: readonly Needle[];
  readonly #colors: readonly Needle[];
  #needles: readonly Needle[] = [];
  readonly #hasOtherCases: boolean;
  #bytes: Buffer = Buffer.alloc(0);

  constructor(literals: readonly Literal[]) {
    const searched = literals.map((literal) => (literal.reach === 'pairs' ? withoutName(literal) : literal));
    const own = searched.map(needleOf);
    this.#own = literals.some(mayBeInBase64) ? [...own, needleOf(base64Name)] : own;
    this.#escapes = escapesOf(literals.filter(({ reach }) => reach !== undefined)).map(needleOf);
    this.#colors = literals.some(({ isPlain }) => isPlain) ? colorLiterals.map(needleOf) : [];
    this.isExact = literals.every(({ bytes, reach }) => reach === undefined && bytes.length <= probeBytesMax);
    this.looksAtLabels = literals.some(({ reach }) => reach === 'values' || reach === 'pairs');
    this.length = own.reduce((least, { probe }) => Math.min(least, probe.length), probeBytesMax);
    this.#hasOtherCases = searched.some(
      ({ bytes, ignoresCase }) => ignoresCase && /[ks]/.test(Buffer.from(bytes).toString('latin1')),
    );
  }

  /** Returns false if `find` could miss a match in these bytes. */
  open(bytes: Buffer): boolean {
    this.#bytes = bytes;
    this.#needles = this.#own;
    if (this.#escapes.length > 0 && bytes.includes(backslash)) this.#needles = [...this.#needles, ...this.#escapes];
    if (this.#colors.length > 0 && bytes.includes(escapeByte)) this.#needles = [...this.#needles, ...this.#colors];
    for (const needle of this.#needles) needle.place = -1;
    return this.length > 0 && !(this.#hasOtherCases && otherCases.some((letter) => bytes.includes(letter)));
  }

  /** Returns the first candidate at or after `from`, or -1. `from` must not decrease between calls. */
  find(from: number): number {
    const bytes = this.#bytes;
    let first = bytes.length;
    for (const needle of this.#needles) {
      if (needle.place < from) needle.place = placeOf(needle, bytes, from);
      if (needle.place < first) first = needle.place;
    }
    return first < bytes.length ? first : -1;
  }

  /** Whether a candidate lies wholly in `[start, end)`. `start` must not decrease between calls. */
  isWithin(start: number, end: number): boolean {
    const needles = this.#needles;
    for (let at = 0; at < needles.length; at += 1) {
      const needle = needles[at] as Needle;
      if (needle.place < start) needle.place = placeOf(needle, this.#bytes, start);
      if (needle.place + needle.probe.length <= end) return true;
    }
    return false;
  }
}

/**
 * Returns a function that tests whether a literal may begin in a range of the bytes. Ranges must be tested in ascending
 * order.
 */
export function rangeFinder(finder: LiteralFinder, bytes: Buffer): (start: number, end: number) => boolean {
  if (!finder.open(bytes)) return () => true;
  let place = -1;
  return (start, end) => {
    if (place < start) {
      place = finder.find(start);
      if (place < 0) place = bytes.length;
    }
    return place < end;
  };
}

/** Returns escapes of which a text has one, if one of the literals is only in its decoded forms. */
export function escapesOf(literals: readonly Literal[]): Literal[] {
  const escapes = new Set(literals.flatMap(({ bytes }) => escapesHiding(bytes)));
  return Array.from(escapes, (escape) => ({ bytes: Buffer.from(escape), ignoresCase: false }));
}

const needleOf = (literal: Literal): Needle => ({ probe: new Probe(literal), place: -1 });

/** A batch has the name of a field apart from its value, and in another spelling. */
function withoutName(literal: Literal): Literal {
  const [name = ''] = /^\w*(?:=|$)/.exec(Buffer.from(literal.bytes).toString('latin1')) ?? [];
  return { ...literal, bytes: literal.bytes.subarray(name.length) };
}

function placeOf({ probe }: Needle, bytes: Buffer, from: number): number {
  const place = probe.find(bytes, from, bytes.length);
  return place < 0 ? bytes.length : place;
}
