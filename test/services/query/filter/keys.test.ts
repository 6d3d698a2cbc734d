import fc from 'fast-check';
import { expect, it } from 'vitest';
import { addGramKeys } from '../../../../src/services/query/filter/keys.js';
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

it('gives a needle the defined keys', () => {
  const phrases = fc.array(fc.uint8Array({ minLength: 1, maxLength: 30, size: 'max' }), { minLength: 1, maxLength: 6 });
  const property = fc.property(phrases, fc.array(fc.nat(5)), (parts, picks) => {
    const bytes = Buffer.concat(picks.map((pick) => parts[pick % parts.length]!));
    const keys = new Set<number>();
    addGramKeys(keys, bytes);
    expect(sorted(keys)).toBe(sorted(new Set(definedKeys(bytes))));
  });
  fc.assert(property, { numRuns: rounds(200, 2000) });
});
