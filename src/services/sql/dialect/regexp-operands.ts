/** The patterns and flags in calls of the functions on regular expressions. */
import { converted, integer, knownText, macro, unsupported } from './nodes.js';
import { regexpOf } from './patterns.js';
import { ambiguous, matchingOf, requireNoEmptyMatch } from './regexp-matches.js';
import type { Node } from '../syntax/tree.js';

export const regexp = (pattern: Node): Node =>
  knownText(pattern) === undefined ? macro('dot_matches_all', pattern) : converted(pattern, 'A pattern', regexpOf);

export function requireFlags(flags: Node | undefined, known: RegExp): void {
  const text = flags === undefined ? '' : knownText(flags);
  if (text === undefined || !known.test(text ?? ''))
    throw unsupported('This option of a regular expression', 'Leave it out.');
}

/** Returns the pattern with its flags embedded. */
export function flagged(pattern: Node, flags: Node | undefined): Node {
  requireFlags(flags, /^i?$/);
  return converted(pattern, 'A pattern', (text) => withCase(text, flags));
}

const ignoresCase = (flags: Node | undefined): boolean => /i[^c]*$/.test(knownText(flags) ?? '');
const withCase = (pattern: string, flags: Node | undefined): string =>
  (ignoresCase(flags) ? '(?i)' : '') + regexpOf(pattern);

/**
 * Converts a pattern for a function that uses the matched text. `isRepeated` means that each empty match affects the
 * function's result.
 */
export function extracting(
  pattern: Node,
  flags: Node | undefined,
  uses: { isRepeated: boolean; hasGroups?: boolean },
): Node {
  if (knownText(pattern) === undefined) return regexp(pattern);
  return converted(pattern, 'A pattern', (text) => {
    if (uses.isRepeated) requireNoEmptyMatch(text);
    const matching = matchingOf(text, ignoresCase(flags));
    if (uses.hasGroups === true && matching.ofGroups !== undefined) throw ambiguous(text);
    return withCase(matching.pattern, flags);
  });
}

/** Returns the text from which to take groups, and the pattern that captures them. */
export function grouped(text: Node, pattern: Node, flags?: Node): [Node, Node] {
  requireFlags(flags, /^i?$/);
  const { pattern: whole, ofGroups } = matchingOf(knownText(pattern) ?? '', ignoresCase(flags));
  const inPlace = (other: string): Node => converted(pattern, 'A pattern', () => withCase(other, flags));
  return ofGroups === undefined
    ? [text, inPlace(whole)]
    : [macro('regexp_group', text, inPlace(whole), integer(0)), inPlace(ofGroups)];
}

export function separator(pattern: Node, flags: Node | undefined): Node {
  requireFlags(flags, knownText(pattern) === undefined ? /^$/ : /^i?$/);
  return extracting(pattern, flags, { isRepeated: true });
}
