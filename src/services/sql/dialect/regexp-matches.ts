/**
 * Of the matches that begin at one place, PostgreSQL takes the longest, or the shortest if the first quantifier is lazy. RE2 takes
 * the first that it finds. That matters to the functions that extract, replace, split or count.
 */
import { unsupported } from './nodes.js';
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

export const ambiguous = (pattern: string): Error =>
  unsupported(
    `The pattern ${JSON.stringify(pattern.slice(0, 100))}, of whose matches PostgreSQL takes the longest or the shortest,`,
    'Write a class such as [^ ]* in place of .*?, or alternatives that do not overlap.',
  );

export interface Matching {
  /** The pattern with which RE2 finds PostgreSQL's match. */
  readonly pattern: string;
  /**
   * This is set if `pattern` may capture different groups. It finds the groups in the matched text, as PostgreSQL does
   * in a second step.
   */
  readonly ofGroups?: string;
}

/** @throws LogboomError if no order of the alternatives, and no greed of the quantifiers, gives PostgreSQL's match */
export function matchingOf(pattern: string, ignoresCase: boolean): Matching {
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

/** Where all matches are used, RE2 and PostgreSQL disagree about an empty match that follows another match. */
export function requireNoEmptyMatch(pattern: string): void {
  const root = parsePostgresRegexp(pattern);
  if (root !== undefined && lengthOf([root], 'min') === 0 && lengthOf([root], 'max') > 0)
    throw unsupported('A repeated search for a pattern that also matches the empty text', 'Write + in place of *.');
}
