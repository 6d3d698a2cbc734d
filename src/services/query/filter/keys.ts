/**
 * The keys of a block's filter: 31-bit hashes of sampled 8-grams of values, and of labels and attributes. They are part of the
 * file format (docs/formats/segments.md).
 *
 * A gram is sampled when its hash is low, or the lowest of the nine grams of some 16 bytes. Both depend on those bytes alone, so
 * the keys of a part of a value are among the keys of the value.
 */

const gramBytes = 8;
/** One gram in 8 is below it. Needles of 8 to 15 bytes have only these. */
const lowHash = 1 << 28;
/** Makes ASCII letters lower case, four at a time. That other bytes fall together as well only costs a little precision. */
const caseBits = 0x20202020;
/** Grams that are sampled in one go. */
const chunkGrams = 4096;
const sampled = new Int32Array(2 * chunkGrams + 1);

/** Without a branch, which hashes would mispredict half of the time. Both have 31 bits. */
function least(a: number, b: number): number {
  const difference = (a - b) | 0;
  return (b + (difference & (difference >> 31))) | 0;
}

/** Puts the keys of the grams that begin in `[from, to)` into `sampled`, some more than once, and answers their number. */
function sample(view: DataView, from: number, to: number): number {
  const out = sampled;
  const low = lowHash;
  let count = 0;
  // `hashN` is the hash N grams ago, `threeN` the least of the three that ended there. Zeros keep incomplete windows out.
  let hash1 = 0;
  let hash2 = 0;
  let three1 = 0;
  let three2 = 0;
  let three3 = 0;
  let three4 = 0;
  let three5 = 0;
  let three6 = 0;
  let nine1 = 0;
  for (let at = from; at < to; at += 1) {
    const head = Math.imul(view.getInt32(at, true) | caseBits, 0x9e3779b1 | 0);
    const hash = Math.imul(head ^ (head >>> 15) ^ (view.getInt32(at + 4, true) | caseBits), 0x85ebca6b | 0) >>> 1;
    const three = least(hash, least(hash1, hash2));
    const nine = least(three, least(three3, three6));
    // A low hash is the key here. Otherwise the window's least is, if it is new and was not taken for being low.
    const isLow = (hash - low) >> 31;
    const isNew = (-(nine ^ nine1) & ~(nine - low)) >> 31;
    out[count] = nine ^ ((nine ^ hash) & isLow);
    count = (count - (isLow | isNew)) | 0;
    hash2 = hash1;
    hash1 = hash;
    three6 = three5;
    three5 = three4;
    three4 = three3;
    three3 = three2;
    three2 = three1;
    three1 = three;
    nine1 = nine;
  }
  return count;
}

const free = -1;
const slotsMax = 2 ** 23;

/** Distinct keys. */
export class KeySet {
  #slots: Int32Array;
  #keys: Int32Array;
  #size = 0;
  #isOverfull = false;

  /** @param slots a power of two; it grows as needed */
  constructor(slots: number) {
    this.#slots = new Int32Array(slots).fill(free);
    this.#keys = new Int32Array(slots / 2);
  }

  /** In the order in which they came; undefined when there were too many to hold. */
  keys(): Int32Array | undefined {
    return this.#isOverfull ? undefined : this.#keys.subarray(0, this.#size);
  }

  addGrams(view: DataView, start: number, end: number): void {
    const gramsEnd = end - gramBytes + 1;
    // Chunks overlap, so that every window lies whole in one of them.
    for (let from = start; from < gramsEnd; from += chunkGrams - gramBytes) {
      const count = sample(view, from, Math.min(from + chunkGrams, gramsEnd));
      for (let index = 0; index < count; index += 1) this.#add(sampled[index] as number);
    }
  }

  /** Two keys, because a look-up has no others to ask for, and a filter errs on one too often. */
  addField(name: string, value: string): void {
    let first = name.length;
    let second = value.length;
    for (const text of [name, value]) {
      for (let at = 0; at < text.length; at += 1) {
        const unit = text.charCodeAt(at);
        first = Math.imul(first ^ (first >>> 15) ^ unit, 0x9e3779b1 | 0);
        second = Math.imul(second ^ (second >>> 13) ^ unit, 0x85ebca6b | 0);
      }
    }
    this.#add(first >>> 1);
    this.#add(second >>> 1);
  }

  #add(key: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = (key ^ (key >>> 14)) & mask;
    for (let found = slots[slot]; found !== free; found = slots[slot]) {
      if (found === key) return;
      slot = (slot + 1) & mask;
    }
    if (this.#size === this.#keys.length) return this.#growFor(key);
    slots[slot] = key;
    this.#keys[this.#size++] = key;
  }

  #growFor(key: number): void {
    const slots = 4 * this.#slots.length;
    this.#isOverfull = slots > slotsMax;
    if (this.#isOverfull) return;
    const keys = this.#keys;
    this.#slots = new Int32Array(slots).fill(free);
    this.#keys = new Int32Array(slots / 2);
    this.#size = 0;
    for (const known of keys) this.#add(known);
    this.#add(key);
  }
}

export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
