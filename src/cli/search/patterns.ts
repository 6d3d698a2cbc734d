/** Combines the patterns of `search` into one regular expression in RE2's syntax, with the meaning that grep gives them. */
import type { FilterScope } from '../../services/query/for-any-thread.js';
import { UsageError } from '../common/failure.js';

export interface Patterns {
  /** A line matches if it contains any of these. */
  readonly texts: readonly string[];
  readonly isRegexp?: boolean | undefined;
  readonly ignoresCase?: boolean | undefined;
  readonly isWholeWord?: boolean | undefined;
  readonly isWholeLine?: boolean | undefined;
  readonly isInverted?: boolean | undefined;
  /** Without a scope, only the bytes of the line are searched. */
  readonly scope?: FilterScope | undefined;
  /** With a scope, the line is also searched without its colour codes. */
  readonly isPlain?: boolean | undefined;
}

/**
 * Writes the group that stands for the edge of a word. RE2 cannot look around, and its `\b` knows ASCII only, so the group consumes
 * the character beside the word.
 */
type EdgeGroup = (alternatives: string) => string;

const notInWord = String.raw`[^\pL\pM\p{Nd}_]`;
const wordStart = `^|${notInWord}`;
const wordEnd = `${notInWord}|$`;

/** The regular expression that matches exactly this text. */
export const quoteRegexp = (text: string): string => text.replaceAll(/[\\.+*?()|[\]{}^$]/g, '\\$&');

/** Whether the patterns are plain substrings, which need no regular expression. */
export function areSubstrings({ texts, isRegexp, ignoresCase, isWholeWord, isWholeLine }: Patterns): boolean {
  return !isRegexp && !ignoresCase && !isWholeWord && !isWholeLine && !texts.includes('');
}

/** Returns the expression that a line must match. `isInverted` is left to the caller. @throws UsageError */
export function regexpOfPatterns(
  patterns: Patterns,
  edge: EdgeGroup = (alternatives) => `(?:${alternatives})`,
): string {
  const { texts, isRegexp, ignoresCase, isWholeWord, isWholeLine } = patterns;
  // -w and -x have the edges already, and the character beside a word can be consumed only once.
  const ownEdge = isWholeWord || isWholeLine ? (): string => '' : edge;
  const sources = texts.map((text) => (isRegexp ? translate(text, ownEdge) : quoteRegexp(text)));
  // A flag such as (?i) holds to the end of its group, and must not reach the next pattern.
  const isolated = sources.map((source) => (sources.length > 1 && isRegexp ? `(?:${source})` : source));
  const any = isolated.join('|') || '^';
  const group = ignoresCase ? `(?i:${any})` : `(?:${any})`;
  const nonEmpty = texts.join('') === '' ? '' : group;
  if (isWholeLine) return `^${nonEmpty}$`;
  if (isWholeWord) return `${edge(wordStart)}${nonEmpty}${edge(wordEnd)}`;
  return ignoresCase ? `(?i)${any}` : any;
}

const tokenPattern = new RegExp(
  [
    String.raw`\\Q.*?(?:\\E|$)`,
    String.raw`\\[pPx]\{[^}]*\}`,
    String.raw`\\.`,
    String.raw`\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]\\])*\]`,
    String.raw`\(\?[a-zA-Z-]*\)`,
    String.raw`\((?:\?(?:P?<\w+>|[a-zA-Z-]*:))?`,
    String.raw`\{\d*(?:,\d*)?\}`,
    '.',
  ].join('|'),
  'gsu',
);

/** A pattern that is anchored to the beginning or the end of the line is not meant for labels and attributes. */
export function widestScopeOf({ texts, isRegexp, isWholeLine }: Patterns): FilterScope {
  const tokens = isRegexp ? texts.flatMap((text) => text.match(tokenPattern) ?? []) : [];
  return isWholeLine || tokens.some((token) => ['^', '$', '\\A', '\\z'].includes(token)) ? 'decoded' : 'anywhere';
}

const isFlags = (token: string): boolean => token.startsWith('(') && token.endsWith(')');
const opens = (token: string): boolean => token.startsWith('(') && !isFlags(token);
const closes = (token: string): boolean => token === ')';
const repeats = (token = ''): boolean => /^[*+?{]/.test(token);

/** Translates grep's extensions into RE2: `\<`, `\>` and `{,n}`. */
function translate(pattern: string, edge: EdgeGroup): string {
  const tokens = pattern.match(tokenPattern) ?? [];
  check(pattern, tokens);
  const translated = tokens.map((token, index) => {
    if (token === '\\<') return isOutermost(tokens, index, -1) ? edge(wordStart) : '\\b';
    if (token === '\\>') return isOutermost(tokens, index, 1) ? edge(wordEnd) : '\\b';
    // Without its \E the quote would swallow any text appended to the pattern.
    if (token.startsWith('\\Q')) return quoteRegexp(token.slice(2).replace(/\\E$/, ''));
    return token.startsWith('{,') ? `{0${token.slice(1)}` : token;
  });
  return translated.join('');
}

/** Refuses a pattern that would mean something else once it is put into a group, or beside another one. */
function check(pattern: string, tokens: readonly string[]): void {
  const refuse = (problem: string): never => {
    const hint = 'Put a backslash before a special character to match it literally, or leave -E out.';
    throw new UsageError(`the pattern ${JSON.stringify(pattern)} ${problem}`, hint);
  };
  let depth = 0;
  for (const token of tokens) {
    if (token === '\\') refuse('ends with a backslash');
    if (token === '[') refuse('has a [ that is not closed');
    if (/^\[:[a-z]+:\]$/.test(token))
      throw new UsageError(`a character class needs two pairs of brackets: [${token}], not ${token}`);
    depth += Number(opens(token)) - Number(closes(token));
    if (depth < 0) refuse('has a ) without a (');
  }
  if (depth > 0) refuse('has a ( that is not closed');
}

/** Whether no part of the pattern can match before (`step` -1) or after (1) the token, so that it may consume a character. */
function isOutermost(tokens: readonly string[], index: number, step: -1 | 1): boolean {
  const [leaves, enters] = step < 0 ? [opens, closes] : [closes, opens];
  // In a repeated group, the other repetitions can match next to the token.
  if (tokens.some((token, at) => at > index && closes(token) && repeats(tokens[at + 1]) && encloses(tokens, at, index)))
    return false;
  let inOtherAlternative = false;
  let depth = 0;
  for (let at = index + step; at >= 0 && at < tokens.length; at += step) {
    const token = tokens[at] ?? '';
    if (depth === 0 && leaves(token)) inOtherAlternative = false;
    else if (inOtherAlternative) depth += Number(enters(token)) - Number(leaves(token));
    else if (token === '|') inOtherAlternative = true;
    else if (!isFlags(token)) return false;
  }
  return true;
}

/** Whether the group that ends at `end` holds the token at `index`. */
function encloses(tokens: readonly string[], end: number, index: number): boolean {
  let depth = 0;
  for (const token of tokens.slice(index, end + 1).reverse()) {
    depth += Number(closes(token)) - Number(opens(token));
    if (depth === 0) return false;
  }
  return true;
}
