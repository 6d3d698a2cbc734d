/**
 * The patterns of stream names in grants. `*` matches zero or more characters, including `/`. Any other character
 * matches itself.
 */

const charactersMax = 255;
/** A pattern may contain the characters of a name (streams/common/stream-name.ts), and `*`. */
const allowedPattern = /^[\p{L}\p{M}\p{Nd}._\-/:*]+$/u;

/** Returns the reason why a pattern is invalid, or undefined if it is valid. */
export function patternFault(pattern: string): string | undefined {
  if (pattern.length < 1 || pattern.length > charactersMax) return `must have 1 to ${charactersMax} characters`;
  if (allowedPattern.test(pattern)) return undefined;
  return 'may consist of letters, digits, . _ - / : and *, which stands for any characters';
}

/** Backtracks only to the last `*`, so the time is bounded by the product of the two lengths. */
export function matchesStreamPattern(pattern: string, name: string): boolean {
  let inPattern = 0;
  let inName = 0;
  let lastStar = -1;
  let afterStar = 0;
  while (inName < name.length) {
    if (pattern[inPattern] === '*') {
      lastStar = inPattern++;
      afterStar = inName;
    } else if (pattern[inPattern] === name[inName]) {
      inPattern++;
      inName++;
    } else if (lastStar >= 0) {
      inPattern = lastStar + 1;
      inName = ++afterStar;
    } else {
      return false;
    }
  }
  while (pattern[inPattern] === '*') inPattern++;
  return inPattern === pattern.length;
}
