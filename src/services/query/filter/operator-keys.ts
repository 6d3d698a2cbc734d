/**
 * The filter of grams has keys for a `:`, `>` or `=` between a name and a value. A search for `status:502` also looks for that
 * text, whose words are in most blocks. These keys show that the text is not, so the columns can answer alone.
 *
 * The rules are part of the file format (docs/formats/segments.md). kernels/index/operators.ts makes the same keys of a block.
 */
import { hashOfGram } from './keys.js';

const signs = [0x3a, 0x3e];
const equals = 0x3d;
/** Letters of any script begin here. The digits of times and the quotes of JSON are below. */
const nameByteMin = 0x41;
const space = 0x20;

/**
 * A sign gets two keys: one with the byte before it and one with three, each with the byte after it.
 *
 * @param isOfLine whether the bytes are from a line. Only there has `=` keys, which so tell the text `app=shop` from that label.
 */
export function addOperatorKeys(keys: Set<number>, bytes: Uint8Array, isOfLine = false): void {
  for (let at = 1; at < bytes.length - 1; at += 1) {
    const [before = 0, sign = 0, after = 0] = bytes.subarray(at - 1, at + 2);
    const isSign = signs.includes(sign) || (isOfLine && sign === equals);
    if (!isSign || before < nameByteMin || after <= space) continue;
    keys.add(hashOfGram(before | (sign << 8) | (after << 16), 0));
    if (at >= 3) keys.add(hashOfGram(Buffer.from(bytes.subarray(at - 3, at + 1)).readInt32LE(), after));
  }
}
