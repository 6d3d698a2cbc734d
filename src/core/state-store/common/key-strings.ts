/** Scratch space for converting short keys that are not Buffers. */
const scratch = Buffer.allocUnsafeSlow(256);

/**
 * Converts a key to a string for maps and comparisons. Each byte becomes one UTF-16 unit, so the strings sort like the
 * bytes.
 */
export function keyString(key: Uint8Array): string {
  if (key instanceof Buffer) return key.toString('latin1');
  // A view would give the key a buffer outside of V8's heap, which costs more than all the rest.
  if (key.length <= scratch.length) {
    scratch.set(key);
    return scratch.toString('latin1', 0, key.length);
  }
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1');
}
