/** `| logfmt`: `key=value key="quoted value" key`. */
import { labelName } from '../common/records.js';
import type { Stage } from '../common/syntax.js';
import type { Line } from './needle.js';
import type { Parser } from './parser.js';
import { isKeyOf, nameOfKey } from './parser.js';
import type { Failure } from './stage.js';

const quote = 0x22;
const equals = 0x3d;
const backslash = 0x5c;
const space = 0x20;
const escapes: ReadonlyMap<string, string> = new Map(
  Object.entries({ '"': '"', '\\': '\\', '/': '/', "'": "'", b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' }),
);

/**
 * A malformed pair is skipped; with `--strict` it ends the line with a failure. `--keep-empty` changes nothing, because an empty
 * value is the same as none.
 */
export function logfmtParser({ extractions, isStrict }: Stage & { readonly type: 'logfmt' }): Parser {
  const pairs = new Pairs(isStrict);
  const common = { canFail: isStrict, read: (line: Line) => pairs.read(line) };
  if (extractions.length === 0) {
    return {
      ...common,
      count: () => pairs.count,
      name: (index) => pairs.name(index),
      hasName: (index, name) => pairs.hasName(index, name),
      value: (index) => pairs.value(index),
    };
  }
  const names = extractions.map(({ name }) => name);
  const keys = extractions.map(({ expression }) => labelName(expression));
  return {
    ...common,
    names,
    count: () => names.length,
    name: (index) => names[index] as string,
    hasName: (index, name) => names[index] === name,
    value(index) {
      for (let pair = 0; pair < pairs.count; pair += 1)
        if (pairs.hasName(pair, keys[index] as string)) return pairs.value(pair);
      return '';
    },
  };
}

/** The pairs of a line that have a value. */
class Pairs {
  count = 0;
  readonly #isStrict: boolean;
  #bytes: Buffer = Buffer.alloc(0);
  /** For each pair: the start of the key, the place of `=`, and the end of the value with its quote. */
  readonly #places: number[] = [];

  constructor(isStrict: boolean) {
    this.#isStrict = isStrict;
  }

  read({ bytes, start, end }: Line): Failure | undefined {
    this.#bytes = bytes;
    this.count = 0;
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
        if (at < 0) return this.#failure('a quoted value has no end');
      }
      if (isQuoted || at === end || (bytes[at] as number) <= space) {
        if (at - keyEnd > (isQuoted ? 3 : 1)) this.#add(keyStart, keyEnd, at);
        continue;
      }
      if (this.#isStrict) return this.#failure(`unexpected ${bytes[at] === quote ? 'quote' : "'='"}`);
      while (at < end && (bytes[at] as number) > space) at += 1;
    }
    return undefined;
  }

  name(index: number): string {
    return nameOfKey(this.#bytes, this.#places[3 * index] as number, this.#places[3 * index + 1] as number);
  }

  hasName(index: number, name: string): boolean {
    return isKeyOf(name, this.#bytes, this.#places[3 * index] as number, this.#places[3 * index + 1] as number);
  }

  value(index: number): string {
    const start = (this.#places[3 * index + 1] as number) + 1;
    const end = this.#places[3 * index + 2] as number;
    if (this.#bytes[start] !== quote) return this.#bytes.toString('utf8', start, end);
    const text = this.#bytes.toString('utf8', start + 1, end - 1);
    return text.includes('\\') ? unescape(text) : text;
  }

  #add(keyStart: number, keyEnd: number, valueEnd: number): void {
    const at = 3 * this.count++;
    this.#places[at] = keyStart;
    this.#places[at + 1] = keyEnd;
    this.#places[at + 2] = valueEnd;
  }

  #failure(details: string): Failure | undefined {
    return this.#isStrict ? { error: 'LogfmtParserErr', details } : undefined;
  }
}

function endOfWord(bytes: Buffer, start: number, end: number): number {
  for (let at = start; at < end; at += 1) {
    const byte = bytes[at] as number;
    if (byte <= space || byte === equals || byte === quote) return at;
  }
  return end;
}

/** Behind the closing quote; -1 when there is none. */
function endOfQuoted(bytes: Buffer, start: number, end: number): number {
  for (let at = start; at < end; at += bytes[at] === backslash ? 2 : 1) if (bytes[at] === quote) return at + 1;
  return -1;
}

/** An unknown escape stays as it is. */
function unescape(text: string): string {
  const plain = text.replaceAll(/\\(?:u([\da-fA-F]{4})|(.))/gs, (whole, hex?: string, letter?: string) =>
    hex === undefined ? (escapes.get(letter ?? '') ?? whole) : String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return plain.replaceAll(/\p{Surrogate}/gu, '\ufffd');
}
