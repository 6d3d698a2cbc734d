import { expect, it } from 'vitest';
import { duringSearch, ScanCache } from '../../../../src/services/query/segment/scan-cache.js';

/** Other tests may have run searches in this thread, and these must count as later ones. */
let searchCount = 2 ** 29;

/** Visits the keys `[from, to)` as one search, and returns how many were cached. */
function hitsOfScan(cache: ScanCache<number, number>, from: number, to: number): number {
  return duringSearch(++searchCount, () => {
    let hits = 0;
    for (let key = from; key < to; key += 1) {
      if (cache.get(key) === key) hits += 1;
      else cache.offer(key, key, 1);
    }
    return hits;
  });
}

it('keeps as much as fits of a scan that is too long, also when new keys come first', () => {
  const cache = new ScanCache<number, number>(1000);
  expect(hitsOfScan(cache, 0, 3000)).toBe(0);
  expect(hitsOfScan(cache, 0, 3000)).toBe(1000);
  expect(hitsOfScan(cache, -1, 3000)).toBeGreaterThan(900);
});

it('makes room for the keys of a later search, and of work outside of any', () => {
  const cache = new ScanCache<number, number>(1000);
  hitsOfScan(cache, 0, 3000);
  cache.offer(-1, -1, 1);
  expect(cache.get(-1)).toBe(-1);
  hitsOfScan(cache, 5000, 5200);
  expect(hitsOfScan(cache, 5000, 5200)).toBeGreaterThan(180);
});

it('refuses a value above its limit, and reuses the room of deleted ones', () => {
  const cache = new ScanCache<number, number>(10);
  hitsOfScan(cache, 0, 10);
  expect([cache.offer(99, 99, 11), cache.get(99)]).toEqual([99, undefined]);
  cache.deleteWhere((value) => value % 2 === 0);
  expect([hitsOfScan(cache, 0, 10), hitsOfScan(cache, 0, 10)]).toEqual([5, 10]);
});
