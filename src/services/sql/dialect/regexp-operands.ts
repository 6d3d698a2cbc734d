/** The patterns and flags in calls of the functions on regular expressions. */
import { converted, integer, knownText, macro, unsupported } from './nodes.js';
import { re2PatternOf } from './patterns.js';
import { ambiguous, matchingOf, requireNoEmptyMatch } from './regexp-matches.js';
import type { SqlNode } from '../syntax/tree.js';

export const regexp = (pattern: SqlNode): SqlNode =>
  knownText(pattern) === undefined ? macro('dot_matches_all', pattern) : converted(pattern, 'A pattern', re2PatternOf);

export function requireFlags(flags: SqlNode | undefined, known: RegExp): void {
  const text = flags === undefined ? '' : knownText(flags);
  if (text === undefined || !known.test(text ?? ''))
    throw unsupported('This option of a regular expression', 'Leave it out.');
}

/** Returns the pattern with its flags embedded. */
export function flagged(pattern: SqlNode, flags: SqlNode | undefined): SqlNode {
  requireFlags(flags, /^i?$/);
  return converted(pattern, 'A pattern', (text) => withCase(text, flags));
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
  return converted(pattern, 'A pattern', (text) => {
    if (uses.isRepeated) requireNoEmptyMatch(text);
    const matching = matchingOf(text, ignoresCase(flags));
    if (uses.hasGroups === true && matching.ofGroups !== undefined) throw ambiguous(text);
    return withCase(matching.pattern, flags);
  });
}

/** Returns the text from which to take groups, and the pattern that captures them. */
export function captureOperands(text: SqlNode, pattern: SqlNode, flags?: SqlNode): [SqlNode, SqlNode] {
  requireFlags(flags, /^i?$/);
  const { pattern: whole, ofGroups } = matchingOf(knownText(pattern) ?? '', ignoresCase(flags));
  const inPlace = (other: string): SqlNode => converted(pattern, 'A pattern', () => withCase(other, flags));
  return ofGroups === undefined
    ? [text, inPlace(whole)]
    : [macro('regexp_group', text, inPlace(whole), integer(0)), inPlace(ofGroups)];
}

export function separator(pattern: SqlNode, flags: SqlNode | undefined): SqlNode {
  requireFlags(flags, knownText(pattern) === undefined ? /^$/ : /^i?$/);
  return extracting(pattern, flags, { isRepeated: true });
}
