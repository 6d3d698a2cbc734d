import { describe, expect, test } from 'vitest';

import { InvariantViolation } from '../../../src/lib/base/assert.js';
import { asLsn, type Lsn } from '../../../src/lib/base/ids.js';
import {
  defaultStateStoreSizes,
  type OrderedStoreProvider,
  StateImport,
  type StateStore,
} from '../../../src/core/state-store/index.js';
import { apply, type Fixture, flushBegan, onLevelDb, opened, reasonOf, simulated, swept } from './opened-stores.js';
import {
  bytes,
  crc32,
  expectExactState,
  groupOf,
  pointedAt,
  pointerKey,
  realClock,
  recordsOf,
  text,
} from './support.js';
import { eventually } from '../../support/patience.js';

describe.each([
  ['LevelDB', onLevelDb],
  ['simulated', simulated],
])('state store on %s', (_name, makeFixture: () => Promise<Fixture>) => {
  test('a new store is empty, at LSN 0', async () => {
    const store = await opened(await makeFixture());
    expect([store.appliedLsn, store.persistedLsn]).toEqual([0, 0]);
    expect(store.stats).toEqual({ dirtyBytes: 0, flushingBytes: 0, dirtySinceMs: undefined, heldBytes: 0 });
    await expectExactState(store);
    expect(await store.flush()).toBe(0);
  });

  test('a clean stop loses nothing; a stop without flush loses what was not flushed', async () => {
    const fixture = await makeFixture();
    const first = await opened(fixture);
    await apply(first, 100);
    await first.close();
    const second = await opened(fixture);
    expect([second.appliedLsn, second.persistedLsn]).toEqual([100, 100]);
    await expectExactState(second);
    await apply(second, 150);
    await second.close({ flush: false });
    const third = await opened(fixture);
    expect(third.appliedLsn).toBe(100);
    await apply(third, 150);
    await expectExactState(third);
  });

  test('calls of flush made while one runs share the next, which covers them', async () => {
    const reported: Lsn[] = [];
    const store = await opened(await makeFixture(), { onPersisted: (lsn) => reported.push(lsn) });
    await apply(store, 50);
    const first = store.flush();
    await flushBegan(store);
    await apply(store, 60);
    const others = [store.flush(), store.flush(), store.flush()];
    expect(await first).toBeGreaterThanOrEqual(50);
    for (const other of others) expect(await other).toBeGreaterThanOrEqual(60);
    expect(reported).toHaveLength(2);
    expect(store.persistedLsn).toBe(60);
  });

  test('a flush that was joined counted as asked for, for ever, so that no other was started', async () => {
    const store = await opened(await makeFixture());
    await apply(store, 50);
    const first = store.flush();
    await flushBegan(store);
    expect(await store.flush()).toBe(await first);
    expect(store.stats).toMatchObject({ dirtyBytes: 0, flushingBytes: 0 });
  });

  test('records that came while others were written, during a flush, kept the index from its turn', async () => {
    const feedUntil = 3000;
    const fixture = await makeFixture();
    let feeds = false;
    let next = (): void => {};
    const provider: OrderedStoreProvider = {
      open: async (path, options) => {
        const inner = await fixture.provider.open(path, options);
        if (!path.endsWith('records')) return inner;
        const write = inner.write.bind(inner);
        inner.write = async (operations) => {
          await write(operations);
          if (feeds) next();
        };
        return inner;
      },
    };
    const store = await opened(fixture, { provider });
    next = () => {
      const lsn = store.appliedLsn;
      if (lsn < feedUntil) void store.write(groupOf(lsn, lsn + 5));
    };
    await apply(store, 50);
    const flush = store.flush();
    await flushBegan(store);
    feeds = true;
    // So much that it does not wait for more.
    void store.write(groupOf(50, 55, 1 << 20));
    const snapshot = await store.snapshot();
    expect(store.appliedLsn).toBeLessThan(feedUntil);
    feeds = false;
    await snapshot.close();
    await flush;
  });

  test('a clean store does not flush again', async () => {
    const reported: Lsn[] = [];
    const store = await opened(await makeFixture(), { onPersisted: (lsn) => reported.push(lsn) });
    await apply(store, 10);
    await store.flush();
    while (store.stats.dirtyBytes > 0) await store.flush();
    const flushes = reported.length;
    expect(await store.flush()).toBe(10);
    expect(reported).toHaveLength(flushes);
  });

  test('applies go on during a flush, and all reads see them', async () => {
    const store = await opened(await makeFixture());
    await apply(store, 700, 2000);
    const flush = store.flush();
    let held = 0;
    for (let lsn = 700; lsn < 900; lsn += 10) {
      await store.write(groupOf(lsn, lsn + 10, 2000));
      held = Math.max(held, store.stats.heldBytes);
      await expectExactState(store, 2000);
    }
    expect(held).toBeGreaterThan(0);
    expect(await flush).toBeGreaterThanOrEqual(700);
    await store.flush();
    await expectExactState(store, 2000);
  });

  test('more index writes than a memtable takes flush by themselves, and those that may not wait in memory wait', async () => {
    const reported: Lsn[] = [];
    const unit = { writeBufferBytes: 1 << 17, tableBytes: 1 << 20, blockCacheBytes: 1 << 16 };
    const sizes = {
      records: unit,
      index: unit,
      indexMemtableBytesMax: 100_000,
      heldBytesMax: 20_000,
      sweepDeletionsMin: 100,
    };
    const fixture = await makeFixture();
    const store = await opened(fixture, { sizes, onPersisted: (lsn) => reported.push(lsn) });
    await apply(store, 6000);
    expect(reported.length).toBeGreaterThan(3);
    await expectExactState(store);
    await store.close({ flush: false });
    const reopened = await opened(fixture, { sizes });
    // A flush that was under way at the close may have come to its end.
    expect(reopened.appliedLsn).toBeGreaterThanOrEqual(reported.at(-1) ?? 0);
    await expectExactState(reopened);
  });

  test('stats tell what is dirty, since when, and what a flush is writing', async () => {
    const store = await opened(await makeFixture());
    const beforeMs = realClock.monotonicMs();
    await apply(store, 20);
    const dirty = store.stats;
    expect(dirty.dirtyBytes).toBeGreaterThan(20 * 40 * 0.6);
    expect(dirty.dirtySinceMs).toBeGreaterThanOrEqual(beforeMs);
    const flush = store.flush();
    expect(store.stats.flushingBytes).toBe(dirty.dirtyBytes);
    await flush;
    expect(store.stats).toMatchObject({ dirtyBytes: 0, flushingBytes: 0, dirtySinceMs: undefined });
  });

  test('scans go both ways, by their limit, and end at their bounds', async () => {
    const store = await opened(await makeFixture());
    await apply(store, 100);
    await store.flush();
    await apply(store, 110);
    const pointed = pointedAt(110);
    const scan = async (range: Parameters<StateStore['scanIndex']>[0]): Promise<number[]> =>
      (await store.scanIndex(range)).map(({ value }) => Number(text(value)));
    const all = { from: bytes('pointer/'), to: bytes('pointer0') };
    expect(await scan({ ...all, limit: 3 })).toEqual(pointed.slice(0, 3));
    expect(await scan({ ...all, limit: 3, reverse: true })).toEqual(pointed.toReversed().slice(0, 3));
    expect(await scan({ from: pointerKey(100), to: pointerKey(104), limit: 9 })).toEqual([100, 101, 103]);
    const [entry] = await store.scanIndex({ ...all, limit: 1 });
    expect(text(entry?.key)).toBe(text(pointerKey(pointed[0] ?? 0)));
  });

  test('a snapshot is one LSN, whatever is written and deleted after it', async () => {
    const store = await opened(await makeFixture());
    await apply(store, 100);
    const flush = store.flush();
    await apply(store, 120);
    const snapshot = await store.snapshot();
    await flush;
    await apply(store, 200);
    await store.flush();
    expect(snapshot.appliedLsn).toBe(120);
    const entries = await snapshot.scanIndex({ from: bytes('pointer/'), to: bytes('pointer0'), limit: 1000 });
    expect(entries.map(({ value }) => Number(text(value)))).toEqual(pointedAt(120));
    const records = await snapshot.scanRecords({ from: asLsn(110), to: asLsn(1000), limit: 1000, maxBytes: 1 << 20 });
    expect(records.map(({ lsn }) => lsn)).toEqual([110, 112, 113, 115, 116, 118, 119]);
    expect(Buffer.from(records[0]?.value ?? [])).toEqual(recordsOf(110));
    expect(await snapshot.scanRecords({ from: asLsn(1), to: asLsn(99), limit: 1000, maxBytes: 1 })).toHaveLength(1);
    await snapshot.close();
  });

  test('physically deleted records are gone for readers at once, and the state and its hash are not touched', async () => {
    const fixture = await makeFixture();
    const store = await opened(fixture);
    await apply(store, 100);
    const hash = store.stateHash;
    const index = [{ key: bytes('leftover'), value: undefined }];
    await store.deletePhysically({ recordLsns: [asLsn(1), asLsn(2)], index });
    expect(await store.getRecords([asLsn(1), asLsn(2)])).toEqual([undefined, undefined]);
    expect(store.stateHash).toEqual(hash);
    await expectExactState(store);
    await store.flush();
    await swept(store, [1, 2]);
    await store.close();
    const reopened = await opened(fixture);
    expect(reopened.stateHash).toEqual(hash);
    expect(await reopened.getRecords([asLsn(1), asLsn(2)])).toEqual([undefined, undefined]);
    await expectExactState(reopened);
  });

  test('a request of a deletion survives a stop before it was carried out', async () => {
    const fixture = await makeFixture();
    const store = await opened(fixture);
    await apply(store, 100);
    await store.deletePhysically({ recordLsns: [asLsn(1), asLsn(2)], index: [] });
    const flush = store.flush();
    await apply(store, 110);
    await flush;
    await store.close({ flush: false });
    const reopened = await opened(fixture);
    expect(await reopened.getRecords([asLsn(1), asLsn(2)])).toEqual([undefined, undefined]);
    await apply(reopened, 120);
    await reopened.flush();
    await swept(reopened, [1, 2]);
    await expectExactState(reopened);
  });

  test('many deletions do not wait for an idle moment, and their space is given back', async () => {
    const records = { ...defaultStateStoreSizes.records, tableBytes: 1 << 18 };
    const store = await opened(await makeFixture(), { sizes: { ...defaultStateStoreSizes, records } });
    await apply(store, 3000, 500);
    await store.flush();
    const before = await store.sizeBytes();
    const lsns = Array.from({ length: 2500 }, (_, at) => asLsn(at + 1)).filter((lsn) => lsn % 3 !== 0);
    await store.deletePhysically({ recordLsns: lsns, index: [] });
    const flush = store.flush();
    await apply(store, 3010, 500);
    await flush;
    await swept(store, lsns);
    await eventually(async () => expect(await store.sizeBytes()).toBeLessThan(before / 2));
    await expectExactState(store, 500);
  });

  test('the newest records may be deleted as well', async () => {
    const fixture = await makeFixture();
    const store = await opened(fixture);
    await apply(store, 100);
    await store.deletePhysically({ recordLsns: [asLsn(98), asLsn(100)], index: [] });
    await store.flush();
    await swept(store, [98, 100]);
    await store.close({ flush: false });
    const reopened = await opened(fixture);
    expect(reopened.appliedLsn).toBe(100);
    expect(await reopened.getRecords([asLsn(100)])).toEqual([undefined]);
  });

  test('verify reads everything of one moment; equal stores have equal digests', async () => {
    const digests = [];
    for (const grouping of [1, 9]) {
      const store = await opened(await makeFixture());
      while (store.appliedLsn < 300)
        await store.write(groupOf(store.appliedLsn, Math.min(300, store.appliedLsn + grouping)));
      const progress: number[] = [];
      const result = await store.verify(({ values }) => progress.push(values));
      expect(result).toMatchObject({
        appliedLsn: 300,
        stateHash: store.stateHash,
        values: 201 + pointedAt(300).length,
        damaged: [],
      });
      expect(progress.at(-1)).toBe(result.values);
      digests.push(result.digest);
      const abort = new AbortController();
      abort.abort();
      await expect(store.verify(undefined, abort.signal)).rejects.toThrow();
    }
    expect(digests[0]).toMatch(/^[0-9a-f]{16}$/);
    expect(digests[1]).toBe(digests[0]);
  });

  test('with a view, the digest does not depend on what has been deleted physically, and misses nothing that is pointed to', async () => {
    const store = await opened(await makeFixture());
    await apply(store, 100);
    const view = {
      isLive: () => true,
      recordsLsn: (key: Uint8Array, value: Uint8Array) =>
        text(key)?.startsWith('pointer/') === true ? asLsn(Number(text(value))) : undefined,
      recordsBytes: () => 40,
      ownerOf: (lsn: number) => new TextEncoder().encode(`pointer/${lsn}`),
    };
    const before = await store.verify(undefined, undefined, async () => view);
    await store.deletePhysically({ recordLsns: [asLsn(1), asLsn(2), asLsn(4)], index: [] });
    await store.flush();
    await swept(store, [1, 2, 4]);
    const after = await store.verify(undefined, undefined, async () => view);
    expect(after.digest).toBe(before.digest);
    expect(after.damaged).toEqual([]);
    // The end of a sweep is written down. During the next flush that would make the next sweep wait for yet another one.
    await eventually(() => expect(store.stats.dirtyBytes).toBeGreaterThan(0));
    await store.deletePhysically({ recordLsns: [asLsn(98)], index: [] });
    await store.flush();
    await swept(store, [98]);
    const { damaged } = await store.verify(undefined, undefined, async () => view);
    expect(damaged).toEqual([
      { database: 'records', keyHex: '010000000000000062', problem: expect.stringContaining('not there') as string },
    ]);
  });

  test('an import of a snapshot is the store it was taken from; unfinished, it is refused', async () => {
    const source = await opened(await makeFixture());
    await apply(source, 200);
    const snapshot = await source.snapshot();
    const records = await snapshot.scanRecords({ from: asLsn(0), to: asLsn(999), limit: 999, maxBytes: 1 << 20 });
    const entries = await snapshot.scanIndex({ from: new Uint8Array(0), to: Uint8Array.of(0xff), limit: 999 });
    const fixture = await makeFixture();
    const half = await makeFixture();
    const abandoned = await fixture.provider.open(`${half.directory}/index`, defaultStateStoreSizes.index);
    await abandoned.write([{ type: 'put', key: bytes('x'), value: bytes('y') }]);
    await abandoned.flush();
    await abandoned.close();
    expect(await reasonOf(opened({ ...half, provider: fixture.provider }))).toBe('STATE_STORE_CORRUPT');

    const whole = await makeFixture();
    const imported = await StateImport.begin({ ...whole, crc32 });
    await imported.putRecords(records.slice(0, 50));
    await imported.putIndex(entries);
    await imported.putRecords(records.slice(50));
    await imported.finish(snapshot);
    const store = await opened(whole);
    expect([store.appliedLsn, store.persistedLsn]).toEqual([200, 200]);
    await expectExactState(store);
    expect((await store.verify()).digest).toBe((await source.verify()).digest);
    await snapshot.close();
    await apply(store, 220);
    await expectExactState(store);
  });

  test('a snapshot answers single keys as of its moment, also those that wait for a flush', async () => {
    const store = await opened(await makeFixture());
    await apply(store, 700, 2000);
    const flush = store.flush();
    await store.write(groupOf(700, 720, 2000));
    const snapshot = await store.snapshot();
    const counter = bytes('counter');
    expect(text(snapshot.getIndex(counter))).toBe('720');
    expect(snapshot.getIndex(bytes('nothing'))).toBeUndefined();
    await store.write(groupOf(720, 730, 2000));
    await flush;
    await store.flush();
    expect(text(snapshot.getIndex(counter))).toBe('720');
    for (const { key, value } of await snapshot.scanIndex({ from: counter, to: Uint8Array.of(0xff), limit: 9999 })) {
      expect(text(snapshot.getIndex(key))).toBe(text(value));
    }
    // Taken away by the retention of entry 714, of which the flush under way knows nothing.
    expect(snapshot.getIndex(pointerKey(680))).toBeUndefined();
    expect(text(store.getIndex(counter))).toBe('730');
    await snapshot.close();
  });

  test('an import that was flushed goes on where it was left off', async () => {
    const source = await opened(await makeFixture());
    await apply(source, 200);
    const snapshot = await source.snapshot();
    const records = await snapshot.scanRecords({ from: asLsn(0), to: asLsn(999), limit: 999, maxBytes: 1 << 20 });
    const entries = await snapshot.scanIndex({ from: new Uint8Array(0), to: Uint8Array.of(0xff), limit: 999 });
    await snapshot.close();
    const fixture = await makeFixture();
    const first = await StateImport.begin({ ...fixture, crc32 });
    await first.putIndex(entries);
    await first.putRecords(records.slice(0, 50));
    const { lastRecordsLsn } = first;
    await first.flush();
    await first.putRecords(records.slice(50, 60));
    await first.close();
    const second = await StateImport.begin({ ...fixture, crc32, lastRecordsLsn });
    await expect(second.putRecords(records.slice(0, 1))).rejects.toThrow(InvariantViolation);
    expect(text(second.getIndex(bytes('counter')))).toBe('200');
    expect(second.getIndex(bytes('nothing'))).toBeUndefined();
    expect(await second.scanIndex({ from: new Uint8Array(0), to: Uint8Array.of(0xff), limit: 999 })).toHaveLength(
      entries.length,
    );
    await second.putRecords(records.slice(50));
    await second.finish(source);
    const store = await opened(fixture);
    await expectExactState(store);
    expect((await store.verify()).digest).toBe((await source.verify()).digest);
  });

  test('a batch that goes back, or records out of order, is a bug of the caller', async () => {
    const store = await opened(await makeFixture());
    await apply(store, 10);
    expect(() => store.write(groupOf(5, 8))).toThrow(InvariantViolation);
    const batch = groupOf(10, 12);
    expect(() => store.write({ ...batch, records: [{ lsn: asLsn(13), buffers: [bytes('x')] }] })).toThrow(
      InvariantViolation,
    );
    await apply(store, 20);
    await expectExactState(store);
  });

  test('a closed store refuses everything', async () => {
    const store = await opened(await makeFixture());
    await apply(store, 10);
    await store.close();
    await store.close();
    expect(await reasonOf(apply(store, 11))).toBe('STATE_STORE_FAILED');
    expect(await reasonOf(store.flush())).toBe('STATE_STORE_FAILED');
    expect(await reasonOf(store.getRecords([asLsn(1)]))).toBe('STATE_STORE_FAILED');
    expect(() => store.getIndex(bytes('counter'))).toThrow(/STATE_STORE|state store/);
  });
});

test('the index is flushed before LevelDB would do it by itself', () => {
  const { index, indexMemtableBytesMax } = defaultStateStoreSizes;
  expect(indexMemtableBytesMax).toBeLessThan(index.writeBufferBytes);
});
