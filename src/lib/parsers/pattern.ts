/**
 * A user's regular expression, in the RE2 syntax of queries. re2js matches in linear time, but is twenty times slower
 * than V8. V8 backtracks, so it gets only work that cannot stall it:
 * - patterns for which it can fall back to its own linear engine after too many backtracks;
 * - short texts, because it does not count the steps back within a simple loop: `a*b` is still quadratic;
 * - and nothing for a while after a match that was slow all the same.
 * The other texts reach re2js only if the queries' DFA cannot rule them out.
 */
import { setFlagsFromString } from 'node:v8';
import { RE2JS } from 're2js';
import { isUtf8 } from '../base/protobuf.js';
import { fieldKey, FormatError, notUtf8, type FieldParser } from './common/fields.js';
import { Dfa } from './regexp-dfa.js';
import { programOf, type Program } from './regexp-program.js';
import { parseRegexp } from './regexp-tree.js';
import { isRuntimeTuned } from '../platform/runtime-tuning.js';

const groupsMax = 200;
const unicodeClassesMax = 100;
const nativeLengthMax = 2048;
/** A state of the DFA takes 512 bytes. */
const statesMax = 256;
const slowMatchMs = 2;
/** After a slow match, this many texts go to re2js for each millisecond that it took. */
const textsPerSlowMs = 50;

/** A range of indexes in a text. */
export type MatchSpan = readonly [start: number, end: number];

/** `.` also matches a line feed, so that `(?<message>.*)` takes the rest of a record of several lines. */
export class UserRegexp {
  /** The numbers of the named groups, from the left. */
  readonly groups: ReadonlyMap<string, number>;
  readonly source: string;
  readonly #linear: RE2JS;
  /**
   * This is compiled on first use, so that validating a pattern sets no V8 flags. Null means that V8 cannot run the
   * pattern.
   */
  #native: RegExp | null | undefined;
  #nativeOfAll: RegExp | undefined;
  #dfa: Dfa | undefined;
  #linearTexts = 0;

  /** @throws FormatError */
  constructor(source: string) {
    const invalid = (problem: string): Error => new FormatError(`the regular expression ${problem}`);
    const onUnicodeClasses = (count: number): void => {
      if (count > unicodeClassesMax) throw invalid(`has more than ${unicodeClassesMax} classes such as \\pL.`);
    };
    parseRegexp(source, {
      invalid,
      insteadOfLookAround: 'Say what must be there: ^\\S for ^(?!\\s).',
      onUnicodeClasses,
    });
    this.source = source;
    this.#linear = RE2JS.compile(source, RE2JS.DOTALL);
    if (this.#linear.groupCount() > groupsMax)
      throw invalid(`has more than ${groupsMax} groups. Write (?:...) for those that only group.`);
    this.groups = new Map(Object.entries(this.#linear.namedGroups()).sort(([, a], [, b]) => a - b));
  }

  get program(): Program {
    return programOf(this.#linear);
  }

  test(text: string): boolean {
    const match = this.#natively(text, (native) => native.exec(text));
    return match === undefined ? (this.#testByDfa(text) ?? this.#linear.test(text)) : match !== null;
  }

  /** Returns the groups of the first match by number, or null without a match. A group that took no part is undefined. */
  exec(text: string): readonly (string | undefined)[] | null {
    const match = this.#natively(text, (native) => native.exec(text));
    if (match !== undefined) return match;
    if (this.#testByDfa(text) === false) return null;
    const matcher = this.#linear.matcher(text);
    if (!matcher.find()) return null;
    return Array.from({ length: matcher.groupCount() + 1 }, (_, group) => matcher.group(group) ?? undefined);
  }

  /**
   * Returns the ranges of each match's groups by number. A group that took no part is undefined.
   *
   * @param onMatch may throw to end the search in a long text, where finding each match may read all the rest
   */
  spans(text: string, onMatch?: () => void): (readonly (MatchSpan | undefined)[])[] {
    const found = this.#natively(text, (native) => {
      if (!native.test(text)) return [];
      this.#nativeOfAll ??= new RegExp(native, 'dgs');
      return Array.from(text.matchAll(this.#nativeOfAll), ({ indices }) => indices ?? []);
    });
    if (found !== undefined) return found;
    if (this.#testByDfa(text) === false) return [];
    const matcher = this.#linear.matcher(text);
    const spanOf = (_: unknown, group: number): MatchSpan | undefined =>
      matcher.start(group) < 0 ? undefined : [matcher.start(group), matcher.end(group)];
    const matches = [];
    while (matcher.find()) {
      matches.push(Array.from({ length: matcher.groupCount() + 1 }, spanOf));
      onMatch?.();
    }
    return matches;
  }

  #testByDfa(text: string): boolean | undefined {
    this.#dfa ??= new Dfa(this.program, false, statesMax);
    return this.#dfa.test(text);
  }

  /**
   * Returns undefined if re2js must be used instead. That includes surrogate pairs, which V8 would treat as two
   * characters.
   */
  #natively<Found>(text: string, find: (native: RegExp) => Found): Found | undefined {
    if (this.#native === undefined) this.#native = isRuntimeTuned ? nativeOf(this.source) : null;
    if (this.#native === null || text.length > nativeLengthMax || /[\ud800-\udbff]/.test(text)) return undefined;
    if (this.#linearTexts > 0) {
      this.#linearTexts -= 1;
      return undefined;
    }
    const startMs = performance.now();
    const match = find(this.#native);
    const tookMs = performance.now() - startMs;
    if (tookMs > slowMatchMs) this.#linearTexts = Math.ceil(tookMs * textsPerSlowMs);
    return match;
  }
}

/** Returns null unless the source means the same in both syntaxes, and V8's linear engine supports it. */
function nativeOf(source: string): RegExp | null {
  if (/\[:|\[\^?\]|[\ud800-\udbff]/.test(source)) return null;
  let isInClass = false;
  let translated = '';
  for (const [token] of source.matchAll(/\\.|\(\?P?<\w+>|\(\?:?|./gs)) {
    if (token === '(?' || /^\\[^\WdDwWsSbBtnrf]/.test(token) || (isInClass && token.startsWith('(?'))) return null;
    if (token === '[' || token === ']') isInClass = token === '[';
    // JavaScript's white space also has that of Unicode. Groups are taken by number, which spares an object for each match.
    if (token === '\\s') translated += isInClass ? '\\t\\n\\f\\r ' : '[\\t\\n\\f\\r ]';
    else if (token === '\\S') translated += isInClass ? '\\0-\\x08\\v\\x0e-\\x1f!-\\uffff' : '[^\\t\\n\\f\\r ]';
    else translated += token.endsWith('>') && token.startsWith('(') ? '(' : token;
  }
  // In a class, a dash beside `\s` or `\S` would make a range with the replacement.
  if (/\[[^\]]*(-\\[sS]|\\s-[^\]])/.test(source)) return null;
  setFlagsFromString('--enable-experimental-regexp-engine');
  setFlagsFromString('--enable-experimental-regexp-engine-on-excessive-backtracks');
  try {
    // The flag `l` asks for the linear engine, and is refused for a pattern that it does not support.
    // oxlint-disable-next-line no-invalid-regexp -- only V8 knows this flag
    return new RegExp(new RegExp(translated, 'sl'), 's');
  } catch {
    return null;
  }
}

/** Returns a parser whose fields are the named groups of the first match. */
export function patternFields(pattern: UserRegexp): FieldParser {
  const groups = [...pattern.groups].map(([name, number]) => ({ key: fieldKey(name), number }));
  return (bytes, start, end, fields) => {
    const text = bytes.toString('utf8', start, end);
    const match = pattern.exec(text);
    if (match === null) return 'the line does not match the regular expression';
    for (const { key, number } of groups) {
      const value = match[number];
      if (value !== undefined) fields.addText(key, value);
    }
    return text.includes('\ufffd') && !isUtf8(bytes, start, end) ? notUtf8 : undefined;
  };
}
