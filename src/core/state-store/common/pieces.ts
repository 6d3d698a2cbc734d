/** Helpers for a value that is split across several buffers. */
import type { Crc32 } from '../../../lib/base/ports/environment.js';

export function bytesOfAll(pieces: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const piece of pieces) bytes += piece.length;
  return bytes;
}

export function crc32OfAll(crc32: Crc32, pieces: readonly Uint8Array[]): number {
  let sum = 0;
  for (const piece of pieces) sum = crc32(piece, sum);
  return sum;
}

/** Returns the value as one buffer. A single buffer is not copied. */
export function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const [first] = pieces;
  return pieces.length === 1 && first !== undefined ? first : Buffer.concat(pieces);
}
