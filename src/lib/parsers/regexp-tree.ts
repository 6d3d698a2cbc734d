/** The syntax tree of a regular expression, as re2js parses it. Counted repetitions are written out. */
import { RE2JSSyntaxException, RE2Set } from 're2js';
import { assert } from '../base/assert.js';

/** The time for one character can grow with the program's size. */
const instructionsMax = 10_000;
/** re2js folds a range of a class one character at a time, some ten million per second. */
const foldedCharactersMax = 1_000_000;

/** The operators are in the order of their numbers in re2js, whose version is pinned. */
const operators = [
  'nothing',
  'empty',
  'literal',
  'class',
  'any-but-newline',
  'any',
  'line-start',
  'line-end',
  'text-start',
  'text-end',
  'word-boundary',
  'no-word-boundary',
  'capture',
  'star',
  'plus',
  'optional',
  undefined,
  'sequence',
  'alternatives',
] as const;

export interface RegexpNode {
  readonly op: number;
  readonly flags: number;
  readonly subs: readonly RegexpNode[];
  /** The code points of a literal; the first and last of each range of a class. */
  readonly runes: ArrayLike<number>;
}

export interface RegexpChecks {
  /** Makes the error that is thrown; `problem` is the rest of a sentence that begins with the expression. */
  readonly invalid: (problem: string) => Error;
  readonly insteadOfLookAround: string;
  /** Receives the number of classes such as `\pL` before their tables are made, and may throw. */
  readonly onUnicodeClasses: (count: number) => void;
}

/** Refuses patterns that are not RE2 syntax or would compile slowly. `size` estimates the number of instructions. */
export function parseRegexp(source: string, checks: RegexpChecks): { tree: RegexpNode; size: number } {
  const { invalid, insteadOfLookAround, onUnicodeClasses } = checks;
  const tooLarge = `is too large: it has more than ${instructionsMax} steps with its repetitions written out. Shorten it, or repeat less.`;
  if (foldedCharacters(source) > foldedCharactersMax)
    throw invalid('has too many wide ranges of characters that ignore case. Use a class such as \\pL instead.');
  const { repetitions, unicodeClasses } = costOfParsing(source);
  if (repetitions > instructionsMax) throw invalid(tooLarge);
  onUnicodeClasses(unicodeClasses);
  // A set gives the tree without compiling it, which for a short text can take hundreds of megabytes.
  const set = new RE2Set();
  try {
    set.add(source);
  } catch (error) {
    if (!(error instanceof RE2JSSyntaxException)) throw error;
    throw invalid(problemOf(error, insteadOfLookAround));
  }
  const tree = set.regexps[0] as RegexpNode;
  const size = sizeOf(tree, instructionsMax);
  if (size > instructionsMax) throw invalid(tooLarge);
  return { tree, size };
}

/**
 * Counts the constructs that the parser expands before a size is known. A few kilobytes of either would take hundreds
 * of megabytes.
 */
function costOfParsing(source: string): { repetitions: number; unicodeClasses: number } {
  const cost = { repetitions: 0, unicodeClasses: 0 };
  for (const [token, least, most] of source.matchAll(/\\x\{|\\[^]|\{(\d{1,4})(?:,(\d{0,4}))?\}/g)) {
    if (least !== undefined) cost.repetitions += Math.min(Number(most || least), 1000);
    else if (token === '\\p' || token === '\\P') cost.unicodeClasses += 1;
  }
  return cost;
}

/** Returns an upper bound, by treating every `-` as a range that begins at 0. No character above U+1FFFF has a case. */
function foldedCharacters(source: string): number {
  if (!/\(\?[msU]*i/.test(source)) return 0;
  let count = 0;
  for (const [, hex, last] of source.matchAll(/-(?=\\x\{([\da-f]+)\}|([^]))/giu)) {
    const code = hex === undefined ? (last?.codePointAt(0) ?? 0) : Number.parseInt(hex, 16);
    count += Math.min(code, 0x1ffff);
  }
  return count;
}

function problemOf(error: RE2JSSyntaxException, insteadOfLookAround: string): string {
  const part = error.getPattern() ?? '';
  if (/^\(\?<?[=!]/.test(part)) return `has a look-around, which RE2 syntax does not have. ${insteadOfLookAround}`;
  if (/^\\[1-9kg]/.test(part)) return 'has a back-reference, which RE2 syntax does not have.';
  return `is invalid: ${error.getDescription()}${part === '' ? '' : ` in \`${part.slice(0, 60)}\``}.`;
}

export function operatorOf(node: RegexpNode): NonNullable<(typeof operators)[number]> {
  const operator = operators[node.op];
  assert(operator !== undefined, () => `re2js has an unknown operator ${node.op}`);
  return operator;
}

/** `node` must be a literal. */
export function ignoresCase(node: RegexpNode): boolean {
  return (node.flags & 1) !== 0;
}

/** Counting stops above `max`. */
function sizeOf(tree: RegexpNode, max: number): number {
  const pending = [tree];
  let size = 0;
  for (let node = pending.pop(); node !== undefined && size <= max; node = pending.pop()) {
    size += operatorOf(node) === 'literal' ? node.runes.length : 1;
    for (const sub of node.subs) pending.push(sub);
  }
  return size;
}
