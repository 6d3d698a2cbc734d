import fc from 'fast-check';
import { expect, it } from 'vitest';
import { KeySet, viewOf } from '../../../../src/services/query/filter/keys.js';
import { addNewGrams, beginBlock } from '../../../../src/services/query/filter/repeats.js';
import { rounds } from '../../../support/rounds.js';

it('finds the same keys when it passes over repeats, also those that run across the ends of values', () => {
  const phrases = fc.array(fc.uint8Array({ minLength: 1, maxLength: 60, size: 'max' }), { minLength: 1, maxLength: 4 });
  const order = fc.array(fc.nat(3), { maxLength: 60, size: 'max' });
  const cuts = fc.array(fc.tuple(fc.nat(200), fc.nat(20)), { maxLength: 30, size: 'max' });
  const property = fc.property(phrases, order, cuts, (parts, picks, values) => {
    const bytes = Buffer.concat(picks.map((pick) => parts[pick % parts.length] ?? new Uint8Array(0)));
    const view = viewOf(bytes);
    const [plain, quick] = [new KeySet(16), new KeySet(16)];
    beginBlock(bytes.length);
    let start = 0;
    for (const [length, gap] of values) {
      const end = Math.min(start + length, bytes.length);
      plain.addGrams(view, start, end);
      addNewGrams(quick, view, start, end);
      start = Math.min(end + gap, bytes.length);
    }
    expect(quick.keys()?.toSorted().join()).toBe(plain.keys()?.toSorted().join());
  });
  fc.assert(property, { numRuns: rounds(300, 20_000) });
});
