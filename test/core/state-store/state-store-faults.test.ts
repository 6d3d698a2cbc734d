/** What a state store does when its databases fail, or are damaged. */
import { appendFile, open, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';

import { expect, test } from 'vitest';

import { InvariantViolation } from '../../../src/lib/base/assert.js';
import { asLsn } from '../../../src/lib/base/ids.js';
import { nodeDisk } from '../../../src/lib/platform/node-disk.js';
import { apply, onLevelDb, opened, reasonOf, simulated } from './opened-stores.js';
import { bytes, expectExactState, groupOf, recordsOf } from './support.js';
import { eventually } from '../../support/patience.js';

test.each(['records', 'index'])(
  'a failed write of the %s ends the instance; readers have what was applied until it is closed, then it is at its persisted LSN',
  async (database) => {
    const fixture = await simulated();
    const failures: Error[] = [];
    const store = await opened(fixture, { onFailed: (error) => failures.push(error) });
    await apply(store, 50);
    await store.flush();
    await apply(store, 62);
    const snapshot = await store.snapshot();
    await snapshot.close();
    fixture.provider.faults.writeFailuresPerMille = 1000;
    // Entries 64 and 65 have records; entry 63 has none, so its write goes to the index alone.
    await apply(store, database === 'index' ? 63 : 65);
    const applied = store.appliedLsn;
    await eventually(() => expect(failures).toMatchObject([{ reason: 'STATE_STORE_FAILED' }]));
    fixture.provider.faults.writeFailuresPerMille = 0;
    expect(await reasonOf(apply(store, 70))).toBe('STATE_STORE_FAILED');
    expect(await reasonOf(store.flush())).toBe('STATE_STORE_FAILED');
    expect(await reasonOf(store.snapshot())).toBe('STATE_STORE_FAILED');
    expect([store.appliedLsn, store.persistedLsn]).toEqual([applied, 50]);
    await expectExactState(store);
    await store.close();
    expect(failures).toHaveLength(1);
    const reopened = await opened(fixture);
    expect(reopened.appliedLsn).toBe(50);
    await apply(reopened, 70);
    await expectExactState(reopened);
  },
);

test('a failed flush ends the instance, and wakes writes that wait for it', async () => {
  const fixture = await simulated();
  const unit = { writeBufferBytes: 1 << 17, tableBytes: 1 << 20, blockCacheBytes: 1 << 16 };
  const store = await opened(fixture, {
    sizes: { records: unit, index: unit, indexMemtableBytesMax: 100_000, heldBytesMax: 500, sweepDeletionsMin: 100 },
  });
  await apply(store, 50);
  fixture.provider.faults.flushFailuresPerMille = 1000;
  const flush = reasonOf(store.flush());
  const writes = reasonOf(apply(store, 1000));
  expect(await flush).toBe('STATE_STORE_FAILED');
  expect(await writes).toBe('STATE_STORE_FAILED');
  expect(store.persistedLsn).toBe(0);
});

test('a flush that failed did not count as under way for ever, so that nobody found out', async () => {
  const fixture = await simulated();
  const store = await opened(fixture);
  await apply(store, 50);
  fixture.provider.faults.flushFailuresPerMille = 1000;
  expect(await reasonOf(store.flush())).toBe('STATE_STORE_FAILED');
  expect(store.stats.flushingBytes).toBe(0);
  expect(store.stats.dirtyBytes).toBeGreaterThan(0);
});

test('a broken invariant was hidden by a failure before it, and by the opening', async () => {
  const fixture = await simulated();
  const broken = new InvariantViolation('out of order');
  const opening = { provider: { open: () => Promise.reject(broken) } };
  await expect(opened(fixture, opening)).rejects.toBe(broken);
  const store = await opened(fixture, {
    onPersisted: () => {
      throw broken;
    },
  });
  await apply(store, 50);
  await expect(store.flush()).rejects.toBe(broken);
  expect(() => store.write(groupOf(50, 51))).toThrow(broken);
});

test.each(['records', 'index'] as const)(
  'rot in the %s is found by point reads, scans and verify, and never served',
  async (database) => {
    const fixture = await simulated();
    const store = await opened(fixture);
    await apply(store, 60);
    const whole = await store.verify();
    const key = fixture.provider.rot(`/p1/${database}`);
    const keyHex = Buffer.from(key ?? []).toString('hex');
    const { damaged, digest } = await store.verify();
    expect(digest === whole.digest && damaged.length === 0).toBe(keyHex === Buffer.from('\x01applied').toString('hex'));
    if (damaged.length > 0) expect(damaged).toEqual([{ database, keyHex, problem: 'the value fails its checksum' }]);
    if (database === 'records') {
      const lsn = asLsn(Number(`0x${keyHex.slice(2)}`));
      await expect(store.getRecords([lsn])).rejects.toMatchObject({
        reason: 'DATA_CORRUPT',
        facts: { database, key: keyHex },
      });
      const snapshot = await store.snapshot();
      const scan = snapshot.scanRecords({ from: asLsn(0), to: asLsn(99), limit: 99, maxBytes: 1 << 20 });
      expect(await reasonOf(scan)).toBe('DATA_CORRUPT');
    } else {
      const logical = Buffer.from(keyHex.slice(2), 'hex');
      expect(() => store.getIndex(logical)).toThrow(expect.objectContaining({ reason: 'DATA_CORRUPT' }) as Error);
      expect(await reasonOf(store.scanIndex({ from: bytes('a'), to: bytes('z'), limit: 999 }))).toBe('DATA_CORRUPT');
    }
  },
);

test('a read that fails during a verification is a failure of the store, and no damage', async () => {
  const fixture = await simulated();
  const store = await opened(fixture);
  await apply(store, 50);
  await store.flush();
  fixture.provider.faults.readFailuresPerMille = 1000;
  expect(await reasonOf(store.verify())).toBe('STATE_STORE_FAILED');
  fixture.provider.faults.readFailuresPerMille = 0;
  expect((await store.verify()).damaged).toEqual([]);
});

test('rot in a table file of LevelDB is found', async () => {
  const fixture = await onLevelDb();
  const store = await opened(fixture);
  await apply(store, 200, 500);
  await store.close();
  const directory = join(fixture.directory, 'records');
  const table = (await readdir(directory)).find((name) => name.endsWith('.ldb')) ?? '';
  const content = await readFile(join(directory, table));
  const at = content.indexOf(recordsOf(100, 500));
  const file = await open(join(directory, table), 'r+');
  await file.write(Uint8Array.of((content[at + 250] ?? 0) ^ 4), 0, 1, at + 250);
  await file.close();
  const reopened = await opened(fixture);
  expect(await reasonOf(reopened.getRecords([asLsn(100)]))).toBe('DATA_CORRUPT');
  expect((await reopened.getRecords([asLsn(101)]))[0]).toEqual(recordsOf(101, 500));
  expect((await reopened.verify()).damaged).toMatchObject([{ database: 'records', keyHex: '010000000000000064' }]);
});

test('an index without its records is refused with advice, not opened', async () => {
  const fixture = await onLevelDb();
  const store = await opened(fixture);
  await apply(store, 100);
  await store.close();
  await rm(join(fixture.directory, 'records'), { recursive: true });
  await expect(opened(fixture)).rejects.toMatchObject({
    reason: 'STATE_STORE_CORRUPT',
    message: expect.stringContaining('how to rebuild this replica') as string,
    facts: { appliedLsn: 100, missingRecordsLsn: 100 },
  });
});

test('a damaged manifest is reported as such, not as a passing failure', async () => {
  const fixture = await onLevelDb();
  const store = await opened(fixture);
  await apply(store, 100);
  await store.close();
  const directory = join(fixture.directory, 'index');
  const table = (await readdir(directory)).find((name) => name.endsWith('.ldb')) ?? '';
  await rm(join(directory, table));
  await expect(opened(fixture)).rejects.toMatchObject({ reason: 'STATE_STORE_CORRUPT' });
});

test('what a crash left of making a database is cleared away', async () => {
  const fixture = await onLevelDb();
  const directory = join(fixture.directory, 'records.creating');
  await nodeDisk.makeDirectory(directory);
  await appendFile(join(directory, 'CURRENT'), 'half');
  const store = await opened(fixture);
  expect(await readdir(fixture.directory)).toEqual(['index', 'records']);
  await apply(store, 10);
  await expectExactState(store);
});
