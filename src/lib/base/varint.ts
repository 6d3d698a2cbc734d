/** Varints (unsigned LEB128) hold seven bits per byte, lowest first, with the top bit set in every byte but the last. */

/** The most bytes that a safe integer takes. */
export const varintBytesMax = 8;

/** Returns the encoded size of a safe non-negative integer. */
export function varintBytes(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x20_0000) return 3;
  if (value < 0x1000_0000) return 4;
  let length = 5;
  for (let rest = Math.floor(value / 0x8_0000_0000); rest > 0; rest = Math.floor(rest / 0x80)) length += 1;
  return length;
}

/** Writes a safe non-negative integer, and returns the position after it. */
export function writeVarint(target: Uint8Array, position: number, value: number): number {
  let rest = value;
  while (rest >= 0x1000_0000) {
    target[position++] = (rest % 0x80) | 0x80;
    rest = Math.floor(rest / 0x80);
  }
  while (rest >= 0x80) {
    target[position++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  target[position++] = rest;
  return position;
}

/**
 * Reads a safe integer in its shortest form, as Logboom's own formats require. It therefore took `varintBytes(value)` bytes.
 * Protobuf allows padding, and has its own readers in protobuf.ts.
 *
 * @param errorOf makes the error that is thrown for anything else
 */
export function readVarint(bytes: Uint8Array, position: number, errorOf: (problem: string) => Error): number {
  // Up to four bytes, integer arithmetic is enough, and the function stays small enough to be inlined.
  let value = 0;
  for (let at = position, shift = 0; shift < 28 && at < bytes.length; at += 1, shift += 7) {
    const byte = bytes[at] ?? 0;
    value |= (byte & 0x7f) << shift;
    if (byte >= 0x80) continue;
    if (byte > 0 || shift === 0) return value;
    break;
  }
  return readAnyVarint(bytes, position, errorOf);
}

function readAnyVarint(bytes: Uint8Array, position: number, errorOf: (problem: string) => Error): number {
  let value = 0;
  for (let at = position, scale = 1; at < position + varintBytesMax; at += 1, scale *= 0x80) {
    const byte = bytes[at];
    if (byte === undefined) throw errorOf(`the number at byte ${position} is cut short`);
    value += (byte & 0x7f) * scale;
    if (byte >= 0x80) continue;
    if (byte === 0 && at > position) throw errorOf(`the number at byte ${position} is padded`);
    if (value <= Number.MAX_SAFE_INTEGER) return value;
  }
  throw errorOf(`the number at byte ${position} is too large`);
}

/** Returns the encoded size of a signed 64-bit integer, which is ten bytes for a negative one. */
export function bigVarintBytes(value: bigint): number {
  let length = 1;
  for (let rest = BigInt.asUintN(64, value) >> 7n; rest > 0n; rest >>= 7n) length += 1;
  return length;
}

/** Writes a signed 64-bit integer, and returns the position after it. */
export function writeBigVarint(target: Uint8Array, position: number, value: bigint): number {
  let rest = BigInt.asUintN(64, value);
  while (rest >= 0x80n) {
    target[position++] = Number(rest & 0x7fn) | 0x80;
    rest >>= 7n;
  }
  target[position++] = Number(rest);
  return position;
}
