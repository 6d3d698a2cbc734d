/** Helpers for a value that is split across several buffers. */
import type { Crc32 } from '../../../lib/base/ports/environment.js';

export function crc32OfAll(crc32: Crc32, buffers: readonly Uint8Array[]): number {
  let sum = 0;
  for (const buffer of buffers) sum = crc32(buffer, sum);
  return sum;
}

/** Returns the value as one buffer. A single buffer is not copied. */
export function joined(buffers: readonly Uint8Array[]): Uint8Array {
  const [first] = buffers;
  return buffers.length === 1 && first !== undefined ? first : Buffer.concat(buffers);
}
