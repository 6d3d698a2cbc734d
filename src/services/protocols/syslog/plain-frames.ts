/** The fast path for frames whose end is unambiguous, which needs no regular expressions. Text is Latin-1. */

/** Returns the index of the line feed if this line and the next both begin with a priority, and otherwise -1. */
export function endOfPlainLine(text: string, at: number): number {
  const end = hasPriority(text, at) ? text.indexOf('\n', at) : -1;
  return end >= 0 && hasPriority(text, end + 1) ? end : -1;
}

/** Returns the start of the message if the frame has a count and then a priority, and otherwise -1. */
export function startOfCounted(text: string, at: number): number {
  const end = endOfDigits(text, at, 9);
  const isCount = end > at && text.charCodeAt(at) !== 0x30 && text.charCodeAt(end) === 0x20;
  return isCount && hasPriority(text, end + 1) ? end + 1 : -1;
}

/** Parses the digits in `[start, end)`. */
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
