/** The module behind src/services/query/filter/byte-probe.ts. It has no data of its own, so its caller lays out the memory. */

/** @inline */
function isAt(at: i32, needle: i32, length: i32, fold: u8): boolean {
  if (ASC_FEATURE_SIMD) {
    for (let done = 0; done < length; done += 16) {
      const bytes = v128.load(at + done);
      const isCapital = i8x16.lt_u(i8x16.sub(bytes, i8x16.splat(0x41)), i8x16.splat(26));
      const folded = v128.or(bytes, v128.and(isCapital, i8x16.splat(fold)));
      const differences = i8x16.bitmask(i8x16.ne(folded, v128.load(needle + done)));
      if (differences !== 0) return done + ctz(differences) >= length;
    }
  } else {
    for (let done = 0; done < length; done++) {
      const byte = load<u8>(at + done);
      if ((byte >= 0x41 && byte <= 0x5a ? byte | fold : byte) !== load<u8>(needle + done)) return false;
    }
  }
  return true;
}

/**
 * Returns the first place from `at` on where the needle begins, or a place at or beyond `end`. The bits of `fold` are set in each
 * capital letter of the text. Only places with the needle's first, middle and last byte are compared in full.
 */
export function probe(at: i32, end: i32, needle: i32, length: i32, fold: u8): i32 {
  if (ASC_FEATURE_SIMD) {
    const last = length - 1;
    const middle = last >> 1;
    const folds = i8x16.splat(fold);
    const firsts = v128.or(v128.load8_splat(needle), folds);
    const middles = v128.or(v128.load8_splat(needle + middle), folds);
    const lasts = v128.or(v128.load8_splat(needle + last), folds);
    for (; at < end; at += 16) {
      const hasFirst = i8x16.eq(v128.or(v128.load(at), folds), firsts);
      const hasMiddle = i8x16.eq(v128.or(v128.load(at + middle), folds), middles);
      const hasLast = i8x16.eq(v128.or(v128.load(at + last), folds), lasts);
      let places = i8x16.bitmask(v128.and(v128.and(hasFirst, hasMiddle), hasLast));
      for (; places !== 0; places &= places - 1)
        if (isAt(at + ctz(places), needle, length, fold)) return at + ctz(places);
    }
  } else while (at < end && !isAt(at, needle, length, fold)) at++;
  return at;
}
