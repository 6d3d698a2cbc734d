/**
 * The Bloom filters of a block. A filter has stripes of equal size, and all bits of a key are in one of them: a file
 * keeps the same stripe of all its blocks together, so that a look-up reads a small part of it.
 */

/** A block has filters of its sampled 8-grams, of its ids, of its fields' values, and of the letters of its unlisted words. */
export type FilterKind = 'grams' | 'ids' | 'values' | 'letters';

export const stripeCounts: Readonly<Record<FilterKind, number>> = { grams: 64, ids: 64, values: 16, letters: 64 };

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

/**
 * A filter takes the usual share of the block's stored bytes, if that gives each key between `enough` and `most` bits,
 * and never more than the share `most`.
 */
export interface FilterSizing {
  readonly stripes: number;
  readonly share: { readonly usual: number; readonly most: number };
  /** With fewer bits per key than `least`, a filter rules out too little to be worth its bytes. */
  readonly bitsPerKey: { readonly least: number; readonly enough: number; readonly most: number };
  /** The few keys of a small block are spread unevenly over the stripes. */
  readonly stripeBytesMin: number;
}

export const sizings: Readonly<Record<FilterKind | 'gramsOfVersion1' | 'gramsOfVersion2' | 'sketch', FilterSizing>> = {
  gramsOfVersion1: {
    stripes: stripeCounts.grams,
    share: { usual: 0.22, most: 0.35 },
    bitsPerKey: { least: 1.5, enough: 8, most: 16 },
    stripeBytesMin: 4,
  },
  gramsOfVersion2: {
    stripes: stripeCounts.grams,
    share: { usual: 0.15, most: 0.3 },
    bitsPerKey: { least: 1.5, enough: 7, most: 16 },
    stripeBytesMin: 4,
  },
  grams: {
    stripes: stripeCounts.grams,
    share: { usual: 0.05, most: 0.3 },
    bitsPerKey: { least: 1.5, enough: 7, most: 16 },
    stripeBytesMin: 4,
  },
  // An id of six characters has two keys or more, whose false positives multiply.
  ids: {
    stripes: stripeCounts.ids,
    share: { usual: 0.12, most: 0.4 },
    bitsPerKey: { least: 0.5, enough: 4, most: 12 },
    stripeBytesMin: 4,
  },
  // A look-up has one key to test, and many for letters.
  values: {
    stripes: stripeCounts.values,
    share: { usual: 0.02, most: 0.2 },
    bitsPerKey: { least: 1.5, enough: 12, most: 20 },
    stripeBytesMin: 4,
  },
  letters: {
    stripes: stripeCounts.letters,
    share: { usual: 0.01, most: 0.12 },
    bitsPerKey: { least: 0.5, enough: 4, most: 8 },
    stripeBytesMin: 1,
  },
  sketch: {
    stripes: 1,
    share: { usual: 1, most: 1 },
    bitsPerKey: { least: 0.5, enough: 4, most: 4 },
    stripeBytesMin: 4,
  },
};

const probesMax = 8;

export function shapeOfFilter(keyCount: number, storedBytes: number, sizing: FilterSizing): FilterShape {
  const { stripes, share, bitsPerKey, stripeBytesMin } = sizing;
  const bytesAt = (bits: number): number => (keyCount * bits) / 8;
  const usual = Math.max(bytesAt(bitsPerKey.enough), share.usual * storedBytes);
  const wanted = Math.min(usual, bytesAt(bitsPerKey.most), share.most * storedBytes);
  const stripeBytes = Math.max(stripeBytesMin, Math.floor(wanted / stripes));
  const bitsEach = (8 * stripeBytes * stripes) / keyCount;
  if (bitsEach < bitsPerKey.least) return noFilter;
  const probes = Math.max(1, Math.min(probesMax, Math.floor(bitsEach * Math.LN2)));
  return { stripeBytes, probes };
}

/** @param stripes a power of two, up to 64 */
export function stripeOf(key: number, stripes: number): number {
  return (Math.imul(key ^ (key >>> 16), 0x27d4eb2f) >>> 26) & (stripes - 1);
}

/** @param start where the filter's stripe of the key begins in `bytes` */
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
