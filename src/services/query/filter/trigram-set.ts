/** A Bloom filter with one hash, of each three bytes in a row of a text. It ignores the case of ASCII letters, and is never stored. */

const hashBits = 13;
export const trigramSetBytes = 2 ** hashBits / 8;

/** @param recent the last bytes, the latest in the lowest bits */
const hashOf = (recent: number): number => Math.imul((recent & 0xff_ffff) | 0x20_2020, 0x9e3779b1) >>> (32 - hashBits);

export class TrigramSet {
  readonly #bits = new Uint8Array(trigramSetBytes);

  constructor(text: Uint8Array) {
    const bits = this.#bits;
    for (let at = 0, recent = 0; at < text.length; at += 1) {
      recent = (recent << 8) | (text[at] as number);
      const hash = hashOf(recent);
      (bits[hash >> 3] as number) |= 1 << (hash & 7);
    }
  }

  /** Returns false only if the text does not contain the needle. */
  mayContain(needle: Uint8Array): boolean {
    for (let at = 0, recent = 0; at < needle.length; at += 1) {
      recent = (recent << 8) | (needle[at] as number);
      const hash = hashOf(recent);
      if (at >= 2 && ((this.#bits[hash >> 3] as number) & (1 << (hash & 7))) === 0) return false;
    }
    return true;
  }
}
