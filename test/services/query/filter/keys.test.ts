import { createCipheriv } from 'node:crypto';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { KeySet } from '../../../../src/services/query/filter/keys.js';
import { rounds } from '../../../support/rounds.js';

/** The keys as docs/formats/segments.md defines them. Sealed files hold them, so they must never change. */
function definedKeys(value: Buffer): number[] {
  const word = (at: number) => value.readInt32LE(at) | 0x20202020;
  const hashes = Array.from({ length: Math.max(0, value.length - 7) }, (_, at) => {
    const head = Math.imul(word(at), 0x9e3779b1);
    return Math.imul(head ^ (head >>> 15) ^ word(at + 4), 0x85ebca6b) >>> 1;
  });
  const leasts = hashes.slice(8).map((_, at) => Math.min(...hashes.slice(at, at + 9)));
  return [...hashes.filter((hash) => hash < 2 ** 28), ...leasts];
}

const sorted = (keys: Iterable<number>) => Int32Array.from(keys).sort().join();
const noise = (bytes: number) =>
  createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16)).update(Buffer.alloc(bytes));

it('has the defined keys of each value, once, and none that reach into its neighbours', () => {
  const phrases = fc.array(fc.uint8Array({ minLength: 1, maxLength: 90, size: 'max' }), { minLength: 1, maxLength: 6 });
  const order = fc.array(fc.nat(5), { maxLength: 90, size: 'max' });
  const cuts = fc.array(fc.tuple(fc.oneof(fc.nat(40), fc.nat(2100)), fc.nat(20)), { maxLength: 12, size: 'max' });
  const property = fc.property(phrases, order, cuts, fc.boolean(), (parts, picks, values, isCopiedOnce) => {
    const bytes = Buffer.concat(picks.map((pick) => parts[pick % parts.length]!));
    const keys = new KeySet(isCopiedOnce ? bytes : undefined);
    const defined = new Set<number>();
    let start = 0;
    for (const [length, gap] of values) {
      const end = Math.min(start + length, bytes.length);
      keys.addGrams(bytes, start, end);
      for (const key of definedKeys(bytes.subarray(start, end))) defined.add(key);
      start = Math.min(end + gap, bytes.length);
    }
    expect(sorted(keys.keys()!)).toBe(sorted(defined));
  });
  fc.assert(property, { numRuns: rounds(200, 20_000) });
});

it('keeps its keys and its text while the table grows', () => {
  const bytes = noise(100_000);
  const keys = new KeySet(bytes);
  for (let pass = 0; pass < 2; pass += 1) keys.addGrams(bytes, 0, bytes.length);
  expect(sorted(keys.keys()!)).toBe(sorted(new Set(definedKeys(bytes))));
});

it('gives up above two million keys, and the next set works', () => {
  const bytes = noise(12_000_000);
  const keys = new KeySet(bytes);
  keys.addGrams(bytes, 0, bytes.length);
  expect(keys.keys()).toBeUndefined();
  const next = new KeySet();
  next.addGrams(bytes, 0, 100);
  expect(sorted(next.keys()!)).toBe(sorted(new Set(definedKeys(bytes.subarray(0, 100)))));
});

it('refuses to answer once a later set has taken its memory', () => {
  const earlier = new KeySet();
  new KeySet().addField('a', 'b');
  expect(() => earlier.keys()).toThrow('after a later one');
});
