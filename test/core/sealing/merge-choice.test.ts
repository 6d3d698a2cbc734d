/** The rule of merging, and its bounds. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  candidatesMax,
  chooseMerge,
  mergeLimitsOf,
  type MergeCandidate,
} from '../../../src/core/sealing/merge-choice.js';
import { rounds } from '../../support/rounds.js';

const unlimited = { storedBytes: Infinity, spanMs: Infinity };
const candidate = (size: number, at: number): MergeCandidate => ({ size, storedBytes: size, firstMs: at, lastMs: at });
const times = (count: number, size: number): number[] => Array.from({ length: count }, () => size);

test.each([
  ['seven equal segments wait', times(7, 1), {}, 0, undefined],
  ['eight are merged', times(8, 1), {}, 0, [0, 8]],
  ['a larger neighbour is left out', [8, ...times(9, 1)], {}, 0, [1, 10]],
  ['a run above half a segment waits until it is complete', times(10, 10), {}, 0, undefined],
  ['a complete run is merged', times(11, 10), {}, 0, [0, 10]],
  ['more than half a segment is never rewritten', [51, 1, 51, 1], {}, 3, undefined],
  ['a segment that must stay completes a run', [60, 1, 2, Infinity], {}, 1, [1, 3]],
  ['so does the span', times(5, 1), { spanMs: 2 }, 0, [0, 3]],
  ['and so do the stored bytes', times(5, 1), { storedBytes: 2 }, 0, [0, 2]],
])('%s', (_, sizes, limits, settled, run) => {
  const choice = chooseMerge(sizes.map(candidate), { size: 100, ...unlimited, ...limits });
  expect(choice).toEqual({ settled, run: run && { from: run[0], to: run[1] } });
});

test('local limits bound only the segments within them', () => {
  const config = { retentionAgeMs: 400, retentionBytes: 0, localAgeMs: 40, localBytes: 80 };
  expect(mergeLimitsOf(config, 9, false)).toEqual({ size: 9, spanMs: 10, storedBytes: 20 });
  expect(mergeLimitsOf(config, 9, true)).toEqual({ size: 9, spanMs: 100, storedBytes: Infinity });
});

test('no byte is rewritten more than six times, and the count follows the bytes, even if each pass has a new leader', () => {
  const limits = { size: 2 ** 25, ...unlimited };
  const burst = fc.tuple(fc.integer({ min: 1, max: 80 }), fc.integer({ min: 16, max: 48 }));
  const property = fc.property(fc.array(burst, { maxLength: 30, size: 'max' }), (bursts) => {
    const sizes = bursts.flatMap(([count, power]) => times(count, Math.round(2 ** (power / 2))));
    const segments: (MergeCandidate & { rewrites: number })[] = [];
    for (const size of sizes) {
      segments.push({ ...candidate(size, 0), rewrites: 0 });
      for (let start = 0; ;) {
        const seen = segments.slice(start, start + candidatesMax);
        const { settled, run } = chooseMerge(seen, limits);
        if (run !== undefined) {
          const parts = seen.slice(run.from, run.to);
          const rewrites = 1 + Math.max(...parts.map((part) => part.rewrites));
          const sum = parts.reduce((total, part) => total + part.size, 0);
          segments.splice(start + run.from, parts.length, { ...candidate(sum, 0), rewrites });
        } else if (seen.length < candidatesMax) break;
        start += settled;
      }
    }
    expect(segments.filter(({ size, rewrites }) => rewrites > 6 || size > limits.size)).toEqual([]);
    const full = sizes.reduce((sum, size) => sum + size, 0) / limits.size;
    expect(segments.length).toBeLessThanOrEqual(4 * full + 64);
  });
  fc.assert(property, { numRuns: rounds(30, 300) });
});
