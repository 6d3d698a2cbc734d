/**
 * Partial matching, as PCRE has it: finds a match that has begun at the end of a text, and that more text may complete.
 * RE2 lacks it, so the pattern is rewritten to accept the end of the text in the place of each of its steps.
 */
import { FormatError } from '../../lib/parsers/common/fields.js';
import { UserRegexp } from '../../lib/parsers/pattern.js';

const tokenPattern = new RegExp(
  [
    String.raw`\\Q.*?(?:\\E|$)`,
    String.raw`\\(?:[xpP]\{[^}]*\}|x..|[pP].|[0-7]{1,3}|.)`,
    String.raw`\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]`,
    String.raw`\(\?P?<\w+>`,
    String.raw`\(\?[\w-]*[:)]`,
    String.raw`\{\d+(?:,\d*)?\}`,
    '.',
  ].join('|'),
  'gsu',
);
const isOperator = (token: string): boolean => /^(?:[()|*+?]|\{\d)/.test(token);
const isNamedGroup = (token: string): boolean => /^\(\?P?</.test(token);

/**
 * Returns a pattern whose matches that reach the end of a text are the partial matches of `source`.
 *
 * @param from with `secret`, a match counts only once it has reached its first named group, if it has one
 */
export function partialPattern(source: string, from: 'start' | 'secret'): UserRegexp {
  const alternatives = alternativesOf(source).map((tokens) => {
    const first = from === 'secret' ? tokens.findIndex(isNamedGroup) : -1;
    return tokens.map((token, index) => (index < first || isOperator(token) ? token : `(?:${token}|\\z)`)).join('');
  });
  try {
    return new UserRegexp(alternatives.join('|'));
  } catch (error) {
    if (!(error instanceof FormatError)) throw error;
    // The rewritten pattern is too large, so any text may be a partial match.
    return new UserRegexp('.+');
  }
}

/** Whether every match of `source` begins where the text does. */
export function isAnchored(source: string): boolean {
  if (/\(\?[a-zA-Z]*m/.test(source)) return false;
  return alternativesOf(source).every((tokens) => {
    const first = tokens.find((token) => !/^\(\?[\w-]*\)$/.test(token));
    return first === '^' || first === '\\A';
  });
}

/** Returns the tokens of each top-level alternative. */
export function alternativesOf(source: string): string[][] {
  const alternatives: string[][] = [[]];
  let depth = 0;
  for (const [token] of source.matchAll(tokenPattern)) {
    if (token.startsWith('(')) depth += 1;
    if (token.startsWith(')') || (token.startsWith('(') && token.endsWith(')'))) depth -= 1;
    if (token === '|' && depth === 0) alternatives.push([]);
    else alternatives.at(-1)?.push(...(token.startsWith('\\Q') ? quotedTokens(token) : [token]));
  }
  return alternatives;
}

function quotedTokens(quoted: string): string[] {
  const text = quoted.slice(2).replace(/\\E$/, '');
  return Array.from(text, (character) => `\\x{${character.codePointAt(0)?.toString(16)}}`);
}
