import { expect, test } from 'vitest';
import { backoffMs, jitteredBackoffMs } from '../../../src/lib/async/backoff.js';

const limits = { minMs: 50, maxMs: 2000 };

test('the delay doubles up to its limit', () => {
  expect([0, 1, 2, 3, 6, 7, 5000].map((failures) => backoffMs(limits, failures))).toEqual([
    50, 50, 100, 200, 1600, 2000, 2000,
  ]);
  expect(backoffMs({ minMs: 0, maxMs: 10 }, 5000)).toBe(0);
});

test('jitter scatters over the upper half', () => {
  const at = (failures: number, random: number): number =>
    jitteredBackoffMs(limits, failures, { nextUint32: () => random });
  expect([1, 2, 3, 6, 7, 1000].map((failures) => at(failures, 0))).toEqual([25, 50, 100, 800, 1000, 1000]);
  expect(at(1, 2 ** 31)).toBe(37.5);
  expect(at(1000, 2 ** 32 - 1)).toBeLessThan(2000);
});
