/** Removes what a terminal does not show. The search index is built from the result, so any change needs a new index version. */
import { endOfControlSequence, type Text } from './escapes.js';

export const escapeByte = 0x1b;

/** A sequence is a control sequence, the reset that `tput sgr0` prints before one, or an end of a link. */
export const colorStarts: readonly string[] = ['\u001b[', '\u001b(B', '\u001b]8'];

/**
 * Returns undefined if the text has no sequence.
 *
 * @param allocate returns the buffer for the result, which is shorter than the text
 */
export function withoutColors({ bytes, start, end }: Text, allocate: (bytes: number) => Buffer): Text | undefined {
  let at = start;
  while (at < end && bytes[at] !== escapeByte) at += 1;
  if (at === end) return undefined;
  const out = allocate(end - start);
  let length = bytes.copy(out, 0, start, at);
  while (at < end) {
    const after = bytes[at] === escapeByte ? endOfColor(bytes, at, end) : at;
    if (after > at) at = after;
    else out[length++] = bytes[at++] as number;
  }
  return length === end - start ? undefined : { bytes: out, start: 0, end: length };
}

// oxlint-disable-next-line no-control-regex -- colour codes begin with ESC
const colorCodes = /\x1b(?:\[[\d;:]*[mK]|\(B|\]8[^\x07\x1b]*(?:\x07|\x1b\\))/g;

/** Returns a line to show. Sequences that move the cursor or clear the screen stay, so that the reader sees them as escapes. */
export const withoutColorCodes = (line: string): string => line.replaceAll(colorCodes, '');

function endOfColor(bytes: Buffer, at: number, end: number): number {
  if (at + 2 >= end) return at;
  if (bytes[at + 1] === 0x28 && bytes[at + 2] === 0x42) return at + 3;
  if (bytes[at + 1] !== 0x5d || bytes[at + 2] !== 0x38) return endOfControlSequence(bytes, at, end);
  // A link's address ends in BEL, or in ESC and a backslash.
  for (let last = at + 3; last < end; last += 1) {
    if (bytes[last] === 0x07) return last + 1;
    if (bytes[last] === escapeByte) return last + 1 < end && bytes[last + 1] === 0x5c ? last + 2 : at;
  }
  return at;
}
