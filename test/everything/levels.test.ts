import { expect, test } from 'vitest';
import { bounds, Level, type Bound } from './levels.js';

/** Half an hour, with a sample every five seconds. */
function isLevel(bound: Bound, valueAt: (minutes: number) => number | undefined): boolean {
  const level = new Level(bound, 30 * 60_000);
  for (let atMs = 0; atMs < 30 * 60_000; atMs += 5000) {
    const value = valueAt(atMs / 60_000);
    if (value !== undefined) level.add(atMs, value);
  }
  return level.verdict.isLevel;
}

test('a warm-up, a sawtooth and a peak are level', () => {
  expect(isLevel(bounds.memory, (minutes) => Math.min(200, 50 + 20 * minutes))).toBe(true);
  expect(isLevel(bounds.memory, (minutes) => 200 + 80 * (minutes % 1))).toBe(true);
  expect(isLevel(bounds.disk, (minutes) => (minutes > 28 ? 500 : 20))).toBe(true);
});

test('a leak is not, also under a sawtooth', () => {
  expect(isLevel(bounds.memory, (minutes) => 150 + 3 * minutes)).toBe(false);
  expect(isLevel(bounds.memory, (minutes) => 150 + 4 * minutes + 80 * (minutes % 1))).toBe(false);
  expect(isLevel(bounds.files, (minutes) => 100 + 3 * minutes)).toBe(false);
});

test.each(Object.entries(bounds))('%s that grows with the history is not', (_, bound) => {
  expect(isLevel(bound, (minutes) => bound.amount * minutes)).toBe(false);
});

test('nor is a series that ends early', () => {
  expect(isLevel(bounds.snapshotTime, (minutes) => (minutes < 20 ? 100 : undefined))).toBe(false);
});
