/** Decodes the fields that are stored in Base64. The twin is `sentBytesOf` in src/services/query/common/searched-text.ts. */
import { Ascii, byteAt, isDigit } from '../base/bytes';

/** Stops at the first byte that is no digit of Base64, and returns where the result ends. */
export function decodeBase64(at: i32, end: i32, out: i32): i32 {
  for (let bits = 0, bitCount = 0; at < end; at++) {
    const digit = digitOf(byteAt(at));
    if (digit < 0) break;
    bits = (bits << 6) | digit;
    bitCount += 6;
    if (bitCount < 8) continue;
    bitCount -= 8;
    store<u8>(out++, bits >> bitCount);
  }
  return out;
}

function digitOf(byte: i32): i32 {
  if (u32(byte - Ascii.UpperA) < 26) return byte - Ascii.UpperA;
  if (u32(byte - Ascii.LowerA) < 26) return 26 + byte - Ascii.LowerA;
  if (isDigit(byte)) return 52 + byte - Ascii.Zero;
  return byte === Ascii.Plus ? 62 : byte === Ascii.Slash ? 63 : -1;
}
