/** Recognises lines that are not UTF-8. A search for their words finds nothing, so every way in marks them. */
import { isUtf8 } from '../../base/protobuf.js';

const notUtf8 = 'the line is not valid UTF-8';
const seemsUtf16 = 'the line seems to be UTF-16, not UTF-8';
const senderHint = "set the sender's encoding to UTF-8";
export const replacedTextMark = `a label or a field is not valid UTF-8, and has U+FFFD for such bytes; ${senderHint}`;

/** Returns the mark for a protocol that has no setting for the encoding. */
export function senderTextMarkOf(bytes: Uint8Array, start = 0, end: number = bytes.length): string | undefined {
  const problem = textProblemOf(bytes, start, end);
  return problem && `${problem}; ${senderHint}`;
}

/** Returns the beginning of a mark, to which the caller adds the name of its setting. Valid text costs no allocation. */
export function textProblemOf(bytes: Uint8Array, start: number, end: number): string | undefined {
  let at = start;
  // Most lines have only the bytes from 1 to 127, for which neither the byte nor the one below it has its top bit.
  for (; at + 4 <= end; at += 4) {
    const first = bytes[at] as number;
    const second = bytes[at + 1] as number;
    const third = bytes[at + 2] as number;
    const fourth = bytes[at + 3] as number;
    // UTF-16 has a NUL in every other byte, so two neighbours are enough to show it.
    if ((first | second | third | fourth | (first - 1) | (second - 1)) & 0x80) break;
  }
  if (hasUtf16(bytes, Math.max(start, at - 4), end)) return seemsUtf16;
  return isUtf8(bytes, at, end) ? undefined : notUtf8;
}

/** ASCII in UTF-16 is valid UTF-8 too. Four characters in a row that each have a NUL beside them give it away. */
function hasUtf16(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start + 1, run = 0; at < end; at += 1) {
    run = (bytes[at] === 0) === (bytes[at - 1] === 0) ? 0 : run + 1;
    if (run === 7) return true;
  }
  return false;
}
