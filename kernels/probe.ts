/** The module behind src/services/query/filter/byte-probe.ts. It has no data of its own, so the text begins at address 0. */

/**
 * Returns the first place from `at` on that has the byte `a`, with `b` and `c` at their distances, or a place at or
 * beyond `end`. The bits of `fold` are set in each byte before it is compared.
 */
export function probe(at: i32, end: i32, fold: u8, a: u8, b: u8, c: u8, toB: i32, toC: i32): i32 {
  if (ASC_FEATURE_SIMD) {
    const folds = i8x16.splat(fold);
    const allA = i8x16.splat(a);
    const allB = i8x16.splat(b);
    const allC = i8x16.splat(c);
    do {
      const isA = i8x16.eq(v128.or(v128.load(at), folds), allA);
      const isB = i8x16.eq(v128.or(v128.load(at + toB), folds), allB);
      const isC = i8x16.eq(v128.or(v128.load(at + toC), folds), allC);
      const places = i8x16.bitmask(v128.and(v128.and(isA, isB), isC));
      if (places !== 0) return at + ctz(places);
      at += 16;
    } while (at < end);
  } else {
    for (; at < end; at++)
      if ((load<u8>(at) | fold) === a && (load<u8>(at + toB) | fold) === b && (load<u8>(at + toC) | fold) === c) break;
  }
  return at;
}
