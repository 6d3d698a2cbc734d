/**
 * Keeps integers in V8's small-integer representation. In unoptimized code, arithmetic with an operand above 2^31
 * yields a double, however small the result. That representation spreads to derived values and to every field that held
 * one, and changes the hidden class of those objects. An LSN that is decoded this way slows the process down for the
 * rest of its life.
 */

/** Returns the same value, as a small integer if it fits. */
export function whole(value: number): number {
  const small = value | 0;
  return small === value ? small : value;
}

/** Returns `high` * 2^32 + `low`, where `high` may be negative. Callers must check that the result is a safe integer. */
export const joinWords = (high: number, low: number): number => (high === 0 ? low : high * 0x1_0000_0000 + low);
