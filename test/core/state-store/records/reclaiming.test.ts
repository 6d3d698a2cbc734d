/** Physical deletion gives disk space back, on the real LevelDB, also when nothing else is written afterwards. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';

import { asLsn, type Lsn } from '../../../../src/lib/base/ids.js';
import { initialStateHash, type StateStore } from '../../../../src/core/state-store/index.js';
import { RecordsStore } from '../../../../src/core/state-store/records/records-store.js';
import { eventually } from '../../../support/patience.js';
import { onLevelDb, opened, type Fixture } from '../opened-stores.js';
import { smallSizes } from '../small-sizes.js';

const keyOf = (lsn: number): Uint8Array => Buffer.from(`batch ${String(lsn).padStart(8, '0')}`);
const lsnsUpTo = (count: number): Lsn[] => Array.from({ length: count }, (_, at) => asLsn(at + 1));

async function filled(count: number, valueBytes: number, sizes?: typeof smallSizes) {
  const fixture = await onLevelDb();
  const store = await opened(fixture, sizes && { sizes });
  const [value, entry] = [Buffer.alloc(valueBytes, 1), Buffer.alloc(60, 2)];
  const all = lsnsUpTo(count);
  for (let at = 0; at < count; at += 100) {
    const lsns = all.slice(at, at + 100);
    await store.write({
      records: lsns.map((lsn) => ({ lsn, buffers: [value] })),
      index: lsns.map((lsn) => ({ key: keyOf(lsn), value: entry })),
      appliedLsn: lsns.at(-1) as Lsn,
      stateHash: initialStateHash,
    });
  }
  await store.flush();
  return { fixture, store };
}

const remove = (store: StateStore, recordLsns: Lsn[]): Promise<void> =>
  store.deletePhysically({ recordLsns, index: recordLsns.map((lsn) => ({ key: keyOf(lsn), value: undefined })) });

function bytesIn({ directory }: Fixture, database: string): number {
  const folder = join(directory, database);
  return readdirSync(folder)
    .filter((name) => /\.(ldb|blob)$/.test(name))
    .reduce((sum, name) => sum + (statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0), 0);
}

test('one flush is enough for more deletions than a sweep takes, and the index loses their tombstones', async () => {
  const { fixture, store } = await filled(40_000, 100);
  await remove(store, lsnsUpTo(39_990));
  await store.flush();
  await eventually(() => expect(bytesIn(fixture, 'records')).toBeLessThan(1_100_000));
  // A sweep removes its requests from the index with a write, which a node's scheduler would flush.
  await eventually(async () => {
    await store.flush();
    expect(bytesIn(fixture, 'index')).toBeLessThan(200_000);
  });
  await store.close();
  const again = await opened(fixture);
  expect(await again.scanIndex({ from: keyOf(0), to: keyOf(50_000), limit: 100 })).toHaveLength(10);
  expect(await again.getRecords([asLsn(39_990), asLsn(39_991)])).toEqual([undefined, Buffer.alloc(100, 1)]);
});

test('the index loses the requests of a last, small sweep that follows its compaction', async () => {
  const { fixture, store } = await filled(20_000, 1);
  const sweep = Reflect.get(RecordsStore.prototype, 'delete');
  // Like a busy machine, this lets the index be compacted before the second sweep.
  const slowed = vi.spyOn(RecordsStore.prototype, 'delete').mockImplementation(async function (
    this: RecordsStore,
    lsns,
  ) {
    if (lsns.length < 16_384) await shrinksBelow(100_000);
    return sweep.call(this, lsns);
  });
  onTestFinished(() => slowed.mockRestore());
  const shrinksBelow = (bytes: number): Promise<void> =>
    eventually(async () => {
      await store.flush();
      expect(bytesIn(fixture, 'index')).toBeLessThan(bytes);
    });
  await remove(store, lsnsUpTo(19_990));
  await shrinksBelow(10_000);
});

test('what a snapshot could still see is given back when it is closed, from an index of many steps too', async () => {
  const sizes = { ...smallSizes, index: { ...smallSizes.index, tableBytes: 1 << 15 } };
  const { fixture, store } = await filled(8000, 400, sizes);
  const snapshot = await store.snapshot();
  await remove(store, lsnsUpTo(7900));
  await store.flush();
  await eventually(() => expect(store.stats.dirtyBytes).toBeGreaterThan(0));
  await store.flush();
  expect(await snapshot.scanIndex({ from: keyOf(0), to: keyOf(9000), limit: 9000 })).toHaveLength(8000);
  await snapshot.close();
  await eventually(async () => {
    await store.flush();
    expect(bytesIn(fixture, 'records')).toBeLessThan(1_100_000);
    expect(bytesIn(fixture, 'index')).toBeLessThan(50_000);
  });
});

test.each([
  { kind: 'small values', valueBytes: 500, every: 1, below: 150 },
  { kind: 'blobs', valueBytes: 2000, every: 2, below: 200 },
])('for a short disk, $kind are given back although they are few', async ({ valueBytes, every, below }) => {
  const { fixture, store } = await filled(1000, valueBytes, smallSizes);
  const before = bytesIn(fixture, 'records');
  const lsns = lsnsUpTo(below).filter((lsn) => lsn % every === 0);
  await remove(store, lsns);
  await store.reclaim();
  expect(before - bytesIn(fixture, 'records')).toBeGreaterThan(0.45 * lsns.length * valueBytes);
});
