/**
 * The keys of a block's filter of values: 31-bit hashes of a field's name and value. The hashes are part of the file
 * format (docs/formats/segments.md). kernels/index/value-keys.ts makes the same keys of a block.
 */

/** Only this many bytes at each end of a value are hashed. The sampled grams tell values apart that differ in between. */
const endBytes = 16;
const zero = 0x30;
const dot = 0x2e;
const minus = 0x2d;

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

/** This key says that a record has an array, or more than one field, under the name. */
export const keyOfOddName = (name: string): number => mix(seedOf(name), 1) >>> 1;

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

/** From derived version 3 on, such a value has no key, because it has eight or more in the filter of ids. */
export const isHash = (value: string): boolean =>
  /^(?=\d*[a-f])[\da-f]{12,}$/i.test(value) && new Set(value.toLowerCase()).size >= 7;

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
