/**
 * The keys of a block's filter of values: 31-bit hashes of a field's name and value. The hashes are part of the file
 * format (docs/formats/segments.md).
 */

/** Only this many bytes at each end of a value are hashed. The sampled grams tell values apart that differ in between. */
const endBytes = 16;
const [zero, dot, minus] = [0x30, 0x2e, 0x2d];

const mix = (hash: number, byte: number): number => Math.imul(hash ^ (hash >>> 15) ^ byte, 0x9e3779b1 | 0);

/** The hash of a name, from which the keys of its values are made. */
export function seedOf(name: string): number {
  let hash = 1;
  for (let at = 0; at < name.length; at += 1) hash = mix(hash, name.charCodeAt(at));
  return hash;
}

/** Returns the seed of each beginning of the name that `_` follows. */
export function seedsBeforeUnderscores(name: string): number[] {
  const seeds: number[] = [];
  for (let at = 0, hash = seedOf(''); at < name.length; hash = mix(hash, name.charCodeAt(at++)))
    if (name[at] === '_') seeds.push(hash);
  return seeds;
}

/** Returns -1 for a value that has no key. */
export function keyOfValue(seed: number, bytes: Uint8Array, start: number, end: number): number {
  if (end - start >= 20 && (isTimestamp(bytes, start) || isRandomId(bytes, start, end))) return -1;
  let hash = mix(seed, (end - start) << 8);
  const headEnd = Math.min(end, start + endBytes);
  for (let at = start; at < headEnd; at += 1) hash = mix(hash, bytes[at] as number);
  for (let at = Math.max(headEnd, end - endBytes); at < end; at += 1) hash = mix(hash, bytes[at] as number);
  return hash >>> 1;
}

/** This key says that the field has a value which is no plain decimal, and so may pass any comparison with a number. */
export const keyOfOtherValues = (seed: number): number => mix(seed, 0) >>> 1;

/** Nearly every line has a time of its own, which nobody looks up. */
const isTimestamp = (bytes: Uint8Array, start: number): boolean =>
  bytes[start + 4] === minus && bytes[start + 7] === minus && bytes[start + 13] === 0x3a && bytes[start + 16] === 0x3a;

const hexBits = Int32Array.from({ length: 256 }, (_, byte) => {
  const digit = '0123456789abcdef'.indexOf(String.fromCharCode(byte).toLowerCase());
  return byte === minus ? 0 : digit < 0 ? -1 : 1 << digit;
});

/** A trace id or a UUID has enough sampled grams of its own, unless it is a padded counter. */
function isRandomId(bytes: Uint8Array, start: number, end: number): boolean {
  if (end - start < 32) return false;
  let digits = 0;
  for (let at = start; at < start + 32 && digits >= 0; at += 1) digits |= hexBits[bytes[at] as number] as number;
  let count = 0;
  for (; digits > 0; digits &= digits - 1) count += 1;
  return count >= 11;
}

/**
 * Returns where a plain decimal ends without the zeros that end its fraction, or -1 for any other text. What is left is
 * the only such spelling of its number.
 */
export function endOfPlainDecimal(bytes: Uint8Array, start: number, end: number): number {
  const first = bytes[start] === minus ? start + 1 : start;
  const wholeEnd = endOfDigits(bytes, first, end);
  if (wholeEnd === first || (bytes[first] === zero && wholeEnd > first + 1)) return -1;
  let last = end;
  if (wholeEnd < end) {
    if (bytes[wholeEnd] !== dot || endOfDigits(bytes, wholeEnd + 1, end) < end) return -1;
    while (bytes[last - 1] === zero) last -= 1;
    if (last === wholeEnd + 1) last = wholeEnd;
  }
  return first > start && last === first + 1 && bytes[first] === zero ? -1 : last;
}

function endOfDigits(bytes: Uint8Array, start: number, end: number): number {
  let at = start;
  while (at < end && ((bytes[at] as number) ^ zero) < 10) at += 1;
  return at;
}

/** The factor is random, so that senders cannot choose keys that crowd one place. The keys do not depend on it. */
const slotFactor = (Math.random() * 2 ** 32) | 1;
const keysMax = 2 ** 21;

/** The distinct keys of a block's values. */
export class ValueKeys {
  /** A slot holds a key with its highest bit set, or 0. */
  #slots = new Int32Array(2 ** 10);
  #shift = 22;
  #count = 0;

  add(seed: number, bytes: Uint8Array, start: number, end: number): void {
    if (start === end) return;
    this.#insert(keyOfValue(seed, bytes, start, end));
    const plainEnd = endOfPlainDecimal(bytes, start, end);
    if (plainEnd !== end)
      this.#insert(plainEnd < 0 ? keyOfOtherValues(seed) : keyOfValue(seed, bytes, start, plainEnd));
  }

  /** Notes that the field is an array or an object. */
  addCompound(seed: number): void {
    this.#insert(keyOfOtherValues(seed));
  }

  /** Returns the keys in any order, or undefined if there were too many. */
  keys(): Int32Array | undefined {
    if (this.#count === keysMax) return undefined;
    const [slots, keys] = [this.#slots, new Int32Array(this.#count)];
    for (let slot = 0, at = 0; at < keys.length; slot += 1) {
      keys[at] = (slots[slot] as number) & 0x7fffffff;
      at += (slots[slot] as number) >>> 31;
    }
    return keys;
  }

  #insert(key: number): void {
    if (key < 0 || this.#count === keysMax) return;
    const slots = this.#slots;
    const marked = key | (1 << 31);
    let slot = Math.imul(key, slotFactor) >>> this.#shift;
    for (; slots[slot] !== 0; slot = (slot + 1) & (slots.length - 1)) if (slots[slot] === marked) return;
    slots[slot] = marked;
    if (2 * ++this.#count > slots.length) this.#grow();
  }

  #grow(): void {
    const keys = this.keys() ?? [];
    this.#slots = new Int32Array(4 * this.#slots.length);
    this.#shift -= 2;
    this.#count = 0;
    for (let at = 0; at < keys.length; at += 1) this.#insert(keys[at] as number);
  }
}
