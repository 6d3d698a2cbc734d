/** Patterns such as `<ip> - <_> "<method> <path>"`: the `pattern` parser, and the line filter `|>`. */
import { invalidQuery } from '../common/errors.js';
import { isLokiMode } from '../common/modes.js';
import type { Literal } from '../common/records.js';
import { literalOf, Needle } from './needle.js';
import { setLineRange, type StageParser } from './parser.js';
import type { LineMatcher, StagePosition } from './stage.js';

const unnamed = '_';

interface Pattern {
  /** The texts before, between and after the captures. Only the first and the last can be empty. */
  readonly literals: readonly Literal[];
  readonly captures: readonly string[];
}

function invalidPattern({ text, position }: StagePosition, problem: string): Error {
  return invalidQuery(text, position, `The pattern ${problem}`);
}

function parsePattern(expression: string, place: StagePosition): Pattern {
  const parts = expression.split(/<([a-zA-Z_]\w*)>/);
  const literals = parts.filter((_, index) => index % 2 === 0);
  if (literals.slice(1, -1).includes(''))
    throw invalidPattern(place, 'has two captures in a row. Put the text that separates them in between.');
  return { literals: literals.map(literalOf), captures: parts.filter((_, index) => index % 2 === 1) };
}

/**
 * A capture ends where the next literal first occurs. If the literal is missing, the capture takes the rest of the line
 * and is the last.
 */
export function patternParser(expression: string, place: StagePosition): StageParser {
  const { literals, captures } = parsePattern(expression, place);
  const names = captures.filter((name) => name !== unnamed);
  if (names.length === 0) throw invalidPattern(place, 'has no named capture. Add one, such as <status>.');
  if (new Set(names).size < names.length) {
    const twice = names.find((name, index) => names.indexOf(name) < index);
    throw invalidPattern(place, `has the capture <${twice}> twice. Rename one, or make it <_>.`);
  }
  const [prefix, ...ends] = literals.map((literal) => new Needle(literal)) as [Needle, ...Needle[]];
  const isNamed = captures.map((name) => name !== unnamed);
  const places = new Int32Array(2 * names.length);
  let source: Buffer = Buffer.alloc(0);
  let count = 0;
  const [longest] = literals
    .slice(0, captures.indexOf(names[0] as string) + 1)
    .sort((a, b) => b.bytes.length - a.bytes.length);
  return {
    names,
    canFail: false,
    required: longest && longest.bytes.length > 0 ? [longest] : undefined,
    read({ bytes, start, end }) {
      source = bytes;
      count = 0;
      if (!prefix.isAt(bytes, start, end)) return undefined;
      let at = start + prefix.length;
      for (let index = 0; count < names.length; index += 1) {
        const needle = ends[index] as Needle;
        const found = needle.length === 0 ? -1 : needle.find(bytes, at, end);
        if (isNamed[index] === true) {
          places[2 * count] = at;
          places[2 * count + 1] = found < 0 ? end : found;
          count += 1;
        }
        if (found < 0) break;
        at = found + needle.length;
      }
      return undefined;
    },
    count: () => count,
    name: (index) => names[index] as string,
    hasName: (index, name) => names[index] === name,
    value: (index) => source.toString('utf8', places[2 * index], places[2 * index + 1]),
    showValue: (index, into) =>
      setLineRange(into, source, places[2 * index] as number, places[2 * index + 1] as number),
  };
}

/** The pattern must match the whole line. `<_>` matches any text, which in Loki mode must have at least one byte. */
export function compilePatternFilter(expression: string, place: StagePosition): LineMatcher {
  const { literals, captures } = parsePattern(expression, place);
  const named = captures.find((name) => name !== unnamed);
  if (named !== undefined)
    throw invalidPattern(place, `of a line filter cannot name a capture. Write <_> for <${named}>.`);
  const [prefix, ...inner] = literals.map((literal) => new Needle(literal)) as [Needle, ...Needle[]];
  const suffix = inner.pop();
  const gap = isLokiMode(place.text) ? 1 : 0;
  return {
    testLine({ bytes, start, end }) {
      if (!prefix.isAt(bytes, start, end)) return false;
      let at = start + prefix.length;
      if (suffix === undefined) return at === end;
      for (const needle of inner) {
        const found = at + gap > end ? -1 : needle.find(bytes, at + gap, end);
        if (found < 0) return false;
        at = found + needle.length;
      }
      return end - suffix.length >= at + gap && suffix.isAt(bytes, end - suffix.length, end);
    },
    required: literals
      .filter(({ bytes }) => bytes.length > 0)
      .sort((a, b) => b.bytes.length - a.bytes.length)
      .slice(0, 4)
      .map((literal) => [literal]),
    matchesEverything: expression === '<_>' && gap === 0,
  };
}
