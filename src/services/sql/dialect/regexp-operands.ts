/** The patterns and flags in calls of the functions on regular expressions. */
import { converted, integer, knownText, macro, unsupported, warned } from './nodes.js';
import { re2PatternOf } from './patterns.js';
import type { SqlNode } from '../syntax/tree.js';
import { findsMatch } from './regexp-automaton.js';
import {
  isLazy,
  lengthOf,
  parsePostgresRegexp,
  regexpNodesOf,
  regexpText,
  type Branch,
  type PostgresRegexp,
} from './regexp-tree.js';

const asciiBoundaries =
  'Unlike in PostgreSQL, \\y and \\Y take a letter beyond ASCII for no part of a word. For such text, write (^|\\W) and (\\W|$).';
const ambiguousGroups =
  'The groups of the pattern may divide a match in another way than in PostgreSQL. Avoid a group within a repetition or an alternative, and alternatives that overlap.';

export function convertedPattern(pattern: SqlNode, convert: (text: string) => string): SqlNode {
  const hasBoundary = /\\y/i.test((knownText(pattern) ?? '').replaceAll('\\\\', ''));
  return warned(converted(pattern, 'A pattern', convert), hasBoundary && asciiBoundaries);
}

export const regexp = (pattern: SqlNode): SqlNode =>
  knownText(pattern) === undefined ? macro('dot_matches_all', pattern) : convertedPattern(pattern, re2PatternOf);

export function requireFlags(flags: SqlNode | undefined, known: RegExp): void {
  const text = flags === undefined ? '' : knownText(flags);
  if (text === undefined || !known.test(text ?? ''))
    throw unsupported('This option of a regular expression', 'Leave it out.');
}

/** Returns the pattern with its flags embedded. */
export function flagged(pattern: SqlNode, flags: SqlNode | undefined): SqlNode {
  requireFlags(flags, /^i?$/);
  return convertedPattern(pattern, (text) => withCase(text, flags));
}

const ignoresCase = (flags: SqlNode | undefined): boolean => /i[^c]*$/.test(knownText(flags) ?? '');
const withCase = (pattern: string, flags: SqlNode | undefined): string =>
  (ignoresCase(flags) ? '(?i)' : '') + re2PatternOf(pattern);

/**
 * Converts a pattern for a function that uses the matched text. `isRepeated` means that each empty match affects the
 * function's result.
 */
export function extracting(
  pattern: SqlNode,
  flags: SqlNode | undefined,
  uses: { isRepeated: boolean; hasGroups?: boolean },
): SqlNode {
  if (knownText(pattern) === undefined) return regexp(pattern);
  const text = knownText(pattern) ?? '';
  if (uses.isRepeated) requireNoEmptyMatch(text);
  const matching = matchingOf(text, ignoresCase(flags));
  if (uses.hasGroups === true && matching.ofGroups !== undefined) throw ambiguous(text);
  const result = convertedPattern(pattern, () => withCase(matching.pattern, flags));
  return warned(result, uses.hasGroups === true && mayDivideOtherwise(matching.pattern, flags) && ambiguousGroups);
}

/** Returns the text from which to take groups, and the pattern that captures them. */
export function captureOperands(text: SqlNode, pattern: SqlNode, flags?: SqlNode): [SqlNode, SqlNode] {
  requireFlags(flags, /^i?$/);
  const { pattern: whole, ofGroups } = matchingOf(knownText(pattern) ?? '', ignoresCase(flags));
  const inPlace = (other: string): SqlNode => convertedPattern(pattern, () => withCase(other, flags));
  const source = ofGroups === undefined ? text : macro('regexp_group', text, inPlace(whole), integer(0));
  const capturing = ofGroups ?? whole;
  return [source, warned(inPlace(capturing), mayDivideOtherwise(capturing, flags) && ambiguousGroups)];
}

export function separator(pattern: SqlNode, flags: SqlNode | undefined): SqlNode {
  requireFlags(flags, knownText(pattern) === undefined ? /^$/ : /^i?$/);
  return extracting(pattern, flags, { isRepeated: true });
}

function preferenceOf(node: PostgresRegexp): 'longest' | 'shortest' | undefined {
  if (node.type === 'repeat')
    return /^\{\d+\}/.test(node.text) ? preferenceOf(node.inner) : isLazy(node) ? 'shortest' : 'longest';
  if (node.type !== 'group') return undefined;
  return node.branches.length > 1 ? 'longest' : node.branches[0]?.map(preferenceOf).find(Boolean);
}

/** Whether a branch's position matters: groups are numbered by position, and options apply from their position on. */
const mustStay = (branch: Branch): boolean =>
  branch.flatMap(regexpNodesOf).some(({ type, text }) => type === 'options' || (type === 'group' && text === '('));

function longestFirst(node: PostgresRegexp, first: 'min' | 'max', second: 'min' | 'max'): PostgresRegexp {
  if (node.type === 'repeat') return { ...node, inner: longestFirst(node.inner, first, second) };
  if (node.type !== 'group') return node;
  const branches = node.branches.map((branch) => branch.map((each) => longestFirst(each, first, second)));
  const by = (bound: 'min' | 'max', one: Branch, other: Branch): number =>
    lengthOf(other, bound) - lengthOf(one, bound) || 0;
  if (branches.filter(mustStay).length < 2)
    branches.sort((one, other) => by(first, one, other) || by(second, one, other));
  return { ...node, branches };
}

function withGreed(node: PostgresRegexp, wanted: 'longest' | 'shortest'): PostgresRegexp {
  if (node.type === 'group')
    return { ...node, branches: node.branches.map((branch) => branch.map((each) => withGreed(each, wanted))) };
  if (node.type !== 'repeat') return node;
  const text = (isLazy(node) ? node.text.slice(0, -1) : node.text) + (wanted === 'shortest' ? '?' : '');
  return { ...node, text, inner: withGreed(node.inner, wanted) };
}

const ambiguous = (pattern: string): Error =>
  unsupported(
    `The pattern ${JSON.stringify(pattern.slice(0, 100))}, of whose matches PostgreSQL takes the longest or the shortest,`,
    'Write a class such as [^ ]* in place of .*?, or alternatives that do not overlap.',
  );

interface Matching {
  /** The pattern with which RE2 finds PostgreSQL's match. */
  readonly pattern: string;
  /**
   * This is set if `pattern` may capture different groups. It finds the groups in the matched text, as PostgreSQL does
   * in a second step.
   */
  readonly ofGroups?: string;
}

/**
 * Of the matches that begin at one place, PostgreSQL takes the longest, or the shortest if the first quantifier is
 * lazy. RE2 takes the first that it finds. That matters to the functions that extract, replace, split or count.
 *
 * @throws LogboomError if no order of the alternatives, and no greed of the quantifiers, gives PostgreSQL's match
 */
function matchingOf(pattern: string, ignoresCase: boolean): Matching {
  const [options = ''] = /^\(\?[a-z]+\)/.exec(pattern) ?? [];
  const root = parsePostgresRegexp(pattern.slice(options.length));
  if (root === undefined) return { pattern };
  const wanted = preferenceOf(root) ?? 'longest';
  const fits = (each: PostgresRegexp): boolean => findsMatch(each, wanted, ignoresCase || options.includes('i'));
  const sorted = longestFirst(root, 'min', 'max');
  const orders = [sorted, longestFirst(root, 'max', 'min'), root];
  const ordered = orders.find(fits);
  if (ordered !== undefined) return { pattern: options + regexpText(ordered) };
  const uniform = orders.map((each) => withGreed(each, wanted)).find(fits);
  if (uniform === undefined) throw ambiguous(pattern);
  return { pattern: options + regexpText(uniform), ofGroups: `${options}^(?:${regexpText(sorted)})$` };
}

const hasCapture = (node: PostgresRegexp): boolean =>
  regexpNodesOf(node).some(({ type, text }) => type === 'group' && text === '(');

/** PostgreSQL gives each group its longest or shortest match too, and has its own rules for a group in a repetition or an alternative. */
function mayDivideOtherwise(pattern: string, flags: SqlNode | undefined): boolean {
  const root = parsePostgresRegexp(pattern);
  if (root === undefined || !hasCapture(root)) return false;
  const isCaseless = ignoresCase(flags) || /^\(\?[a-z]*i/.test(pattern);
  const missesOwnMatch = (node: PostgresRegexp): boolean =>
    !findsMatch(node, preferenceOf(node) ?? 'longest', isCaseless);
  return regexpNodesOf(root).some((node) => {
    if (node.type === 'repeat') return (node.max > 1 && hasCapture(node)) || missesOwnMatch(node);
    if (node.type !== 'group') return false;
    return (
      (node.branches.length > 1 && node.branches.flat().some(hasCapture)) || (node !== root && missesOwnMatch(node))
    );
  });
}

/** Where all matches are used, RE2 and PostgreSQL disagree about an empty match that follows another match. */
function requireNoEmptyMatch(pattern: string): void {
  const root = parsePostgresRegexp(pattern);
  if (root !== undefined && lengthOf([root], 'min') === 0 && lengthOf([root], 'max') > 0)
    throw unsupported('A repeated search for a pattern that also matches the empty text', 'Write + in place of *.');
}
