/** Sets the bits that `mayHold` in src/services/query/filter/bloom.ts tests. */
import { byteAt, type Bytes, newResult } from '../base/bytes';

export function filterBits(keys: Bytes, stripes: i32, stripeBytes: i32, probes: i32): Bytes {
  const result = newResult();
  const bits = result.extend(stripes * stripeBytes);
  memory.fill(bits, 0, stripes * stripeBytes);
  for (let at = keys.start, end = keys.end; at < end; at += 4) {
    let state = load<u32>(at);
    const stripe = bits + (i32(((state ^ (state >> 16)) * 0x27d4eb2f) >> 26) & (stripes - 1)) * stripeBytes;
    for (let probe = 0; probe < probes; probe++) {
      state = (state ^ (state >> 15)) * 0x2c1b3c6d + 1;
      const bit = i32((u64(state >> 1) * u64(stripeBytes)) >> 28);
      store<u8>(stripe + (bit >> 3), byteAt(stripe + (bit >> 3)) | (1 << (bit & 7)));
    }
  }
  return result;
}
