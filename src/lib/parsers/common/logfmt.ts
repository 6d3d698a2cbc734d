/** Parses logfmt: `key=value key="quoted value" key`. */
import { indexOfByte, KnownKeys, type FieldParser } from './fields.js';

const quote = 0x22;
const equals = 0x3d;
const backslash = 0x5c;
const space = 0x20;
const escapes: ReadonlyMap<string, string> = new Map(
  Object.entries({ '"': '"', '\\': '\\', '/': '/', "'": "'", b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' }),
);

/**
 * `strict` stops at a malformed pair and `skipping` continues after it. So does `lenient`, which also accepts
 * `url=/a?b=c`.
 */
type Mode = 'strict' | 'skipping' | 'lenient';

/** The pairs of a line that have a value, or with `keepsEmpty` an `=`. */
export class LogfmtPairs {
  count = 0;
  bytes: Buffer = Buffer.alloc(0);
  readonly #mode: Mode;
  readonly #keepsEmpty: boolean;
  /** Each pair has three offsets: the start of the key, the place of `=`, and the end of the value with its quote. */
  readonly #places: number[] = [];

  constructor(mode: Mode, keepsEmpty = false) {
    this.#mode = mode;
    this.#keepsEmpty = keepsEmpty;
  }

  /** Returns the problem of the first malformed pair. The mode `skipping` may overlook one. */
  read(bytes: Buffer, start: number, end: number): string | undefined {
    this.bytes = bytes;
    this.count = 0;
    let problem: string | undefined;
    for (let at = start; at < end;) {
      if ((bytes[at] as number) <= space) {
        at += 1;
        continue;
      }
      const keyStart = at;
      const keyEnd = (at = endOfWord(bytes, at, end));
      let isQuoted = false;
      if (at > keyStart && at < end && bytes[at] === equals) {
        isQuoted = at + 1 < end && bytes[at + 1] === quote;
        at = isQuoted ? endOfQuoted(bytes, at + 2, end) : endOfWord(bytes, at + 1, end);
        if (at < 0) return problem ?? 'a quoted value has no end';
        if (!isQuoted && this.#mode === 'lenient')
          while (at < end && bytes[at] === equals) at = endOfWord(bytes, at + 1, end);
      }
      if (isQuoted || at === end || (bytes[at] as number) <= space) {
        if (at - keyEnd > (this.#keepsEmpty ? 0 : isQuoted ? 3 : 1)) this.#add(keyStart, keyEnd, at);
        // A word without a value is a sign of prose, in which one search for `=` costs less than reading each word.
        else if (at === keyEnd && this.#mode === 'skipping') at = startOfNextPair(bytes, at, end);
        continue;
      }
      problem ??= bytes[at] === quote ? 'unexpected quote' : "unexpected '='";
      if (this.#mode === 'strict') break;
      while (at < end && (bytes[at] as number) > space) at += 1;
    }
    return problem;
  }

  keyStart(index: number): number {
    return this.#places[3 * index] as number;
  }

  keyEnd(index: number): number {
    return this.#places[3 * index + 1] as number;
  }

  /** The value, with its quotes, is between the `=` at `keyEnd` and this. */
  valueEnd(index: number): number {
    return this.#places[3 * index + 2] as number;
  }

  value(index: number): string {
    const start = this.keyEnd(index) + 1;
    const end = this.valueEnd(index);
    if (this.bytes[start] !== quote) return this.bytes.toString('utf8', start, end);
    const text = this.bytes.toString('utf8', start + 1, end - 1);
    return text.includes('\\') ? unescapeLogfmt(text) : text;
  }

  #add(keyStart: number, keyEnd: number, valueEnd: number): void {
    const at = 3 * this.count++;
    this.#places[at] = keyStart;
    this.#places[at + 1] = keyEnd;
    this.#places[at + 2] = valueEnd;
  }
}

export function logfmtFields(): FieldParser {
  const pairs = new LogfmtPairs('lenient');
  const keys = new KnownKeys();
  return (bytes, start, end, fields) => {
    const problem = pairs.read(bytes, start, end);
    for (let index = 0; index < pairs.count; index += 1) {
      const key = keys.of(bytes, pairs.keyStart(index), pairs.keyEnd(index));
      const valueStart = pairs.keyEnd(index) + 1;
      const valueEnd = pairs.valueEnd(index);
      if (bytes[valueStart] !== quote) fields.add(key, bytes, valueStart, valueEnd);
      else if (indexOfByte(bytes, backslash, valueStart, valueEnd) < 0)
        fields.add(key, bytes, valueStart + 1, valueEnd - 1);
      else fields.addText(key, pairs.value(index));
    }
    if (problem !== undefined) return `not logfmt: ${problem}`;
    return pairs.count === 0 ? 'not logfmt: there is no key=value' : undefined;
  };
}

function endOfWord(bytes: Buffer, start: number, end: number): number {
  for (let at = start; at < end; at += 1) {
    const byte = bytes[at] as number;
    if (byte <= space || byte === equals || byte === quote) return at;
  }
  return end;
}

/** Returns where the next word with `=` in it begins, or `end`. */
function startOfNextPair(bytes: Buffer, start: number, end: number): number {
  let at = indexOfByte(bytes, equals, start, end);
  if (at < 0) return end;
  while (at > start && (bytes[at - 1] as number) > space) at -= 1;
  return at;
}

/** Returns the offset after the closing quote, or -1 if there is none. */
function endOfQuoted(bytes: Buffer, start: number, end: number): number {
  for (let at = start; at < end; at += bytes[at] === backslash ? 2 : 1) if (bytes[at] === quote) return at + 1;
  return -1;
}

/** An unknown escape stays as it is. */
export function unescapeLogfmt(text: string): string {
  const plain = text.replaceAll(/\\(?:u([\da-fA-F]{4})|(.))/gs, (whole, hex?: string, letter?: string) =>
    hex === undefined ? (escapes.get(letter ?? '') ?? whole) : String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return plain.replaceAll(/\p{Surrogate}/gu, '\ufffd');
}

/** These characters may end a value of logfmt without belonging to it, as in `(slow: status=504, took=900ms)`. */
export const endPunctuation = ',;:.)]}';

/** Leaves at least one character. The search index is built from the result, so any change needs a new index version. */
export function withoutEndPunctuation(value: string): string {
  let end = value.length;
  while (end > 1 && endPunctuation.includes(value.charAt(end - 1))) end -= 1;
  return value.slice(0, end);
}

/** The punctuation belongs to a value with several words or with brackets of its own, and to an address such as `fe80::`. */
const ownsItsPunctuation = /[\s([{]|::$/;

/** Returns a value with and without its end punctuation. The likelier one comes first, because counts and routes take only that. */
export function valuesOfPair(value: string): string[] {
  const bare = withoutEndPunctuation(value);
  if (bare === value) return [value];
  return ownsItsPunctuation.test(value) ? [value, bare] : [bare, value];
}
