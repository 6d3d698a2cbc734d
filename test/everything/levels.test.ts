import { describe, expect, test } from 'vitest';
import { SeededRandom, testSeed } from '../integration/support/random.js';
import { DiskFloor } from './disks.js';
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

describe('the disk of a node that gets killed', () => {
  /** Gives MiB by file. */
  type Disk = (minutes: number) => Record<string, number>;

  const isWholeLevel = (disk: Disk): boolean =>
    isLevel(bounds.disk, (minutes) => Object.values(disk(minutes)).reduce((sum, size) => sum + size));

  function isFloorLevel(disk: Disk): boolean {
    const floor = new DiskFloor(30 * 60_000);
    return isLevel(bounds.disk, (minutes) => {
      const listing = new Map(Object.entries(disk(minutes)).map(([name, size]) => [name, size * 2 ** 20]));
      return floor.measure(minutes * 60_000, listing) / 2 ** 20;
    });
  }

  const sawtooth =
    (resets: readonly number[]): Disk =>
    (minutes) => ({
      'partitions/1.segments/a.seg': 1.5,
      'partitions/1/records/000007.ldb': 1 + minutes - resets.findLast((at) => at <= minutes)!,
    });
  const random = new SeededRandom(testSeed());
  function randomSawtooth(): Disk {
    const resets = [0];
    while (resets.at(-1)! < 30) resets.push(resets.at(-1)! + random.between(10, 120) / 10);
    return sawtooth(resets);
  }

  test('is level wherever its resets fall', () => {
    const unlucky = sawtooth([0, 5, 10, 12, 14, 16, 18, 20]);
    expect([isWholeLevel(unlucky), isFloorLevel(unlucky)]).toEqual([false, true]);
    for (let round = 0; round < 30; round++) expect(isFloorLevel(randomSawtooth())).toBe(true);
  });

  test('is level if its cache fills late', () => {
    const disk = sawtooth([0, 5, 10, 15, 20, 25]);
    expect(
      isFloorLevel((minutes) => ({ ...disk(minutes), 'cold-cache/a': minutes < 20 ? 0 : 2, other: minutes / 10 })),
    ).toBe(true);
  });

  const leaks = {
    evenly: (minutes: number) => minutes,
    'at each restart': (minutes: number) => 2 * Math.floor(minutes / 2),
    'since a replacement': (minutes: number) => (minutes < 12 ? minutes : minutes - 12),
    'once, and late': (minutes: number) => (minutes < 24 ? 0 : 10),
  };
  const inDatabases = ['partitions/2/records/000003.ldb', 'partitions/2/index/LOG'];
  const elsewhere = [
    'partitions/1.segments/b.seg',
    'partitions/1/records/0000000000000001.blob',
    'partitions/1.old/records/000003.ldb',
    'search-index/a.seg',
    'cold-cache/b',
  ];

  // In a database, a late rise cannot be told from a tooth.
  test.each([
    ...elsewhere.flatMap((file) => Object.keys(leaks).map((when) => [file, when])),
    ...inDatabases.flatMap((file) => ['evenly', 'at each restart'].map((when) => [file, when])),
  ] as [string, keyof typeof leaks][])(
    'is not if %s leaks %s, at the least rate that a steady disk shows',
    (file, when) => {
      const leaking =
        (disk: Disk, rate: number): Disk =>
        (minutes) => ({ ...disk(minutes), 'cold-cache/a': 2, [file]: rate * leaks[when](minutes) });
      const steady: Disk = () => sawtooth([0])(0);
      let rate = 0.2;
      while (isWholeLevel(leaking(steady, rate))) rate += 0.02;
      for (const disk of [steady, sawtooth([0, 3, 10, 19, 21, 22, 26])])
        expect(isFloorLevel(leaking(disk, rate))).toBe(false);
    },
  );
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
