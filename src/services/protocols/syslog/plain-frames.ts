/** Finds the ends of frames that leave no doubt, without the patterns that the others need. Text is Latin-1. */

/** The line feed of a line from a priority to the next one; -1 for any other frame. */
export function endOfPlainLine(text: string, at: number): number {
  const end = hasPriority(text, at) ? text.indexOf('\n', at) : -1;
  return end >= 0 && hasPriority(text, end + 1) ? end : -1;
}

/** The start of the message behind a count, if it has a priority; otherwise -1. */
export function startOfCounted(text: string, at: number): number {
  const end = endOfDigits(text, at, 9);
  const isCount = end > at && text.charCodeAt(at) !== 0x30 && text.charCodeAt(end) === 0x20;
  return isCount && hasPriority(text, end + 1) ? end + 1 : -1;
}

/** The number whose digits are `[start, end)`. */
export function countAt(text: string, start: number, end: number): number {
  let count = 0;
  for (let at = start; at < end; at += 1) count = 10 * count + text.charCodeAt(at) - 0x30;
  return count;
}

function hasPriority(text: string, at: number): boolean {
  if (at >= text.length || text.charCodeAt(at) !== 0x3c) return false;
  const end = endOfDigits(text, at + 1, 3);
  return end > at + 1 && end < text.length && text.charCodeAt(end) === 0x3e;
}

function endOfDigits(text: string, start: number, digitsMax: number): number {
  const last = Math.min(text.length, start + digitsMax);
  let at = start;
  while (at < last && text.charCodeAt(at) >= 0x30 && text.charCodeAt(at) <= 0x39) at += 1;
  return at;
}
