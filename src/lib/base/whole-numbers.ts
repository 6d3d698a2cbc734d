/**
 * Whole numbers as V8 keeps small ones. What code that is not compiled yet computes with an operand beyond 2^31 is a floating-point
 * number to V8, however small it comes out; it spreads to whatever is computed with it or read from a field that had
 * one, and objects that hold it have another shape than their like. LSNs that were read so once made everything slower for
 * as long as the process lived.
 */

/** The same value, as a small integer where it is one. */
export function whole(value: number): number {
  const small = value | 0;
  return small === value ? small : value;
}

/** `high` * 2^32 + `low`; `high` may be negative. Beyond 2^53 - 1 it is not exact: callers check. */
export const joinWords = (high: number, low: number): number => (high === 0 ? low : high * 0x1_0000_0000 + low);
