/** A regular expression of PostgreSQL as a tree, as far as the choice among its matches depends on it. */

/** Matches an escape, a bracket expression, a quantifier, the start of a group, or another character. */
const piecePattern =
  /\\[^]|\[\^?\]?(?:\[:\w+:\]|\\[^]|[^\]])*\]|(?:[*+?]|\{\d+(?:,\d*)?\})\??|\((?:\?:|\?[a-z]+\))?|[^]/gu;

export type PostgresRegexp =
  | { readonly type: 'character' | 'assertion' | 'options'; readonly text: string }
  | {
      readonly type: 'repeat';
      readonly text: string;
      readonly inner: PostgresRegexp;
      readonly min: number;
      readonly max: number;
    }
  /** `text` opens the group, and is empty for the whole expression. */
  | { readonly type: 'group'; readonly text: string; readonly branches: readonly Branch[] };

export type Branch = readonly PostgresRegexp[];

export const isLazy = ({ text }: PostgresRegexp): boolean => text.length > 1 && text.endsWith('?');

function boundsOf(quantifier: string): { min: number; max: number } | undefined {
  if (/^[*+?]/.test(quantifier))
    return { min: Number(quantifier[0] === '+'), max: quantifier[0] === '?' ? 1 : Infinity };
  const [, min, max = min] = /^\{(\d+)(?:,(\d*))?\}/.exec(quantifier) ?? [];
  return min === undefined ? undefined : { min: Number(min), max: max === '' ? Infinity : Number(max) };
}

function leafOf(text: string): PostgresRegexp {
  if (text.startsWith('(')) return { type: 'options', text };
  return { type: /^(\^|\$|\\[AZyY])$/.test(text) ? 'assertion' : 'character', text };
}

/** Returns undefined for a pattern that is invalid or has lookahead, which RE2 then reports. */
export function parsePostgresRegexp(pattern: string): PostgresRegexp | undefined {
  const open = [{ type: 'group' as const, text: '', branches: [[]] as PostgresRegexp[][] }];
  for (const text of pattern.match(piecePattern) ?? []) {
    const group = open.at(-1);
    const branch = group?.branches.at(-1);
    const bounds = boundsOf(text);
    if (group === undefined || branch === undefined) return undefined;
    if (text === '(' || text === '(?:') open.push({ type: 'group', text, branches: [[]] });
    else if (text === ')') open.slice(0, -1).at(-1)?.branches.at(-1)?.push(group);
    else if (text === '|') group.branches.push([]);
    else if (bounds === undefined) branch.push(leafOf(text));
    else {
      const inner = branch.pop();
      if (inner === undefined) return undefined;
      branch.push({ type: 'repeat', text, inner, ...bounds });
    }
    if (text === ')') open.pop();
  }
  return open.length === 1 ? open[0] : undefined;
}

export function regexpText(node: PostgresRegexp): string {
  if (node.type === 'repeat') return regexpText(node.inner) + node.text;
  if (node.type !== 'group') return node.text;
  const branches = node.branches.map((branch) => branch.map(regexpText).join(''));
  return node.text + branches.join('|') + (node.text === '' ? '' : ')');
}

/** Returns the node and all its descendants. */
export function regexpNodesOf(node: PostgresRegexp): PostgresRegexp[] {
  const children = node.type === 'group' ? node.branches.flat() : node.type === 'repeat' ? [node.inner] : [];
  return [node, ...children.flatMap(regexpNodesOf)];
}

/** Returns the length in characters of the branch's shortest or longest match. */
export function lengthOf(branch: Branch, bound: 'min' | 'max'): number {
  const one = (node: PostgresRegexp): number => {
    // An unbounded repetition of an empty match gives Infinity * 0, which is NaN.
    if (node.type === 'repeat') return node[bound] * one(node.inner) || 0;
    if (node.type === 'group') return Math[bound](...node.branches.map((each) => lengthOf(each, bound)));
    return Number(node.type === 'character');
  };
  return branch.reduce((sum, node) => sum + one(node), 0);
}
