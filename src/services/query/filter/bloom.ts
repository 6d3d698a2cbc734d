/**
 * The Bloom filter of a block. A filter has stripes of equal size, and all bits of a key are in one of them: a file
 * keeps the same stripe of all its blocks together, so that a look-up reads a small part of it.
 */

export const stripeCount = 64;

export interface FilterShape {
  /** The value 0 means that the block has no filter, and may hold anything. */
  readonly stripeBytes: number;
  /** The number of bits that a key sets. */
  readonly probes: number;
}

export interface BloomFilter extends FilterShape {
  /** The stripes, one after another. */
  readonly bits: Uint8Array;
}

export const noFilter: BloomFilter = { stripeBytes: 0, probes: 0, bits: new Uint8Array(0) };

/** A filter takes the usual share of the block's stored bytes, if that gives each key between `enough` and `most` bits. */
const share = { usual: 0.22, most: 0.35 };
const bitsPerKey = { enough: 8, most: 16 };
/** With fewer bits per key, a filter rules out too little to be worth its bytes. */
const bitsPerKeyMin = 1.5;
/** The few keys of a small block are spread unevenly over the stripes. */
const stripeBytesMin = 4;
const probesMax = 8;

/** The filter takes at most 35 % of `storedBytes`, or 256 bytes if that is more. */
export function buildFilter(keys: Int32Array, storedBytes: number): BloomFilter {
  const bytesAt = (bits: number): number => (keys.length * bits) / 8;
  const usual = Math.max(bytesAt(bitsPerKey.enough), share.usual * storedBytes);
  const wanted = Math.min(usual, bytesAt(bitsPerKey.most), share.most * storedBytes);
  const stripeBytes = Math.max(stripeBytesMin, Math.floor(wanted / stripeCount));
  const bitsEach = (8 * stripeBytes * stripeCount) / keys.length;
  if (bitsEach < bitsPerKeyMin) return noFilter;
  const probes = Math.min(probesMax, Math.floor(bitsEach * Math.LN2));
  const bits = new Uint8Array(stripeBytes * stripeCount);
  for (let index = 0; index < keys.length; index += 1) {
    let state = keys[index] as number;
    const start = stripeOf(state) * stripeBytes;
    for (let probe = 0; probe < probes; probe += 1) {
      state = nextState(state);
      const bit = bitOf(state, stripeBytes);
      (bits[start + (bit >>> 3)] as number) |= 1 << (bit & 7);
    }
  }
  return { stripeBytes, probes, bits };
}

export function stripeOf(key: number): number {
  return Math.imul(key ^ (key >>> 16), 0x27d4eb2f) >>> 26;
}

/** @param start where the filter's stripe `stripeOf(key)` begins in `bytes` */
export function mayHold({ stripeBytes, probes }: FilterShape, bytes: Uint8Array, start: number, key: number): boolean {
  let state = key;
  for (let probe = 0; probe < probes; probe += 1) {
    state = nextState(state);
    const bit = bitOf(state, stripeBytes);
    if (((bytes[start + (bit >>> 3)] as number) & (1 << (bit & 7))) === 0) return false;
  }
  return true;
}

function nextState(state: number): number {
  return (Math.imul(state ^ (state >>> 15), 0x2c1b3c6d) + 1) | 0;
}

function bitOf(state: number, stripeBytes: number): number {
  return ((state >>> 1) * stripeBytes * 2 ** -28) | 0;
}
