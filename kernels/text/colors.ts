/** Removes a terminal's control sequences. The twin is src/lib/parsers/common/colors.ts. */
import { Ascii, byteAt } from '../base/bytes';
import { endOfControlSequence } from './level';

/** Writes the text without them to `out`, and returns where it ends. */
export function removeColors(at: i32, end: i32, out: i32): i32 {
  while (at < end) {
    const byte = byteAt(at);
    const after = byte === Ascii.Escape ? endOfColor(at, end) : at;
    if (after === at) store<u8>(out++, byte);
    at = max(after, at + 1);
  }
  return out;
}

function endOfColor(at: i32, end: i32): i32 {
  if (at + 2 >= end) return at;
  if (byteAt(at + 1) === 0x28 && byteAt(at + 2) === 0x42) return at + 3;
  if (byteAt(at + 1) !== 0x5d || byteAt(at + 2) !== 0x38) return endOfControlSequence(at, end);
  for (let last = at + 3; last < end; last++) {
    if (byteAt(last) === 0x07) return last + 1;
    if (byteAt(last) === Ascii.Escape) return last + 1 < end && byteAt(last + 1) === Ascii.Backslash ? last + 2 : at;
  }
  return at;
}
