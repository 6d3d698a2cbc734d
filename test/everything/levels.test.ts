import { expect, test } from 'vitest';
import { SeededRandom, testSeed } from '../integration/support/random.js';
import { bounds, Level, type Bound } from './levels.js';
import { optionVariables, planOf } from './plan.js';

/** It takes a sample every five seconds. */
function isLevel(bound: Bound, valueAt: (minutes: number) => number | undefined, lengthMs = 30 * 60_000): boolean {
  const level = new Level(bound, lengthMs);
  for (let atMs = 0; atMs < lengthMs; atMs += 5000) {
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

test('noise is level, and hides no leak', () => {
  const random = new SeededRandom(testSeed());
  expect(isLevel(bounds.memory, () => 300 + random.below(60))).toBe(true);
  expect(isLevel(bounds.memory, (minutes) => 200 + 6 * minutes + random.below(60))).toBe(false);
});

test('a disk that is replaced and fills again is level, unless it goes on filling', () => {
  const refilling = (most: number) => (minutes: number) => Math.min(most, 10 * (minutes < 12 ? minutes : minutes - 12));
  expect(isLevel(bounds.disk, refilling(20))).toBe(true);
  expect(isLevel(bounds.disk, refilling(Infinity))).toBe(false);
});

test('a WAL that moves by files is level, and one that is never trimmed is not', () => {
  const inFiles = (mebibytes: number): number => 4 * Math.ceil(mebibytes / 4);
  expect(isLevel(bounds.wal, (minutes) => inFiles(Math.min(12, 4 + 2 * minutes) + 6 * (minutes % 1.2)))).toBe(true);
  expect(isLevel(bounds.wal, (minutes) => inFiles(8 + 1.5 * minutes))).toBe(false);
});

test('in every run that is judged, the repository is level despite the erasure, unless its garbage stays', () => {
  const plans = Array.from({ length: 59 }, (_, at) => planOf({ [optionVariables.minutes]: String(at + 2) }));
  const judged = plans.filter(({ judgesLevels }) => judgesLevels);
  expect(judged).toContainEqual(planOf({}));
  for (const { lengthMs, retentionMs, eraseAtMs } of judged) {
    const [retention, erasedAt] = [retentionMs / 60_000, eraseAtMs / 60_000];
    // What retention deletes stays for some minutes more, except that the erasure sweeps it away.
    const keeping = (garbageMinutes: number) => (minutes: number) => {
      const sweptTo = minutes < erasedAt ? 0 : erasedAt - retention;
      return 5 * (minutes - Math.max(0, sweptTo, minutes - retention - garbageMinutes));
    };
    expect(isLevel(bounds.repository, keeping(5), lengthMs), `${lengthMs} ms`).toBe(true);
    expect(isLevel(bounds.repository, keeping(Infinity), lengthMs), `${lengthMs} ms`).toBe(false);
  }
});
