/** Makes the keys of texts such as `ret:false`. The twin, src/services/query/filter/operator-keys.ts, defines them. */
import { Ascii, byteAt } from '../base/bytes';
import { hashOfGram } from './grams';
import { bytesInRange } from './ids';
import type { KeySet } from './key-set';

const nameByteMin = 0x41;

export function addOperatorKeys(keys: KeySet, start: i32, end: i32, isOfLine: boolean): void {
  for (let at = start + 1; at < end - 1; at += 64) {
    // A colon and a `>` differ only in the bit 4.
    let signs = bytesInRange(at, Ascii.Greater, 1, 4);
    if (isOfLine) signs |= bytesInRange(at, Ascii.Equals, 1, 0);
    if (signs === 0) continue;
    for (let left = signs & ~bytesInRange(at - 1, 0, nameByteMin, 0); left !== 0; left &= left - 1) {
      const sign = at + i32(ctz(left));
      if (sign >= end - 1 || byteAt(sign + 1) <= Ascii.Space) continue;
      keys.add(hashOfGram(load<u32>(sign - 1) & 0xffffff, 0));
      if (sign - 3 >= start) keys.add(hashOfGram(load<u32>(sign - 3), byteAt(sign + 1)));
    }
  }
}
