/** A purge leaves no deleted value in any file of the real LevelDB, or in a blob file. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';

import { asLsn, type Lsn } from '../../../src/lib/base/ids.js';
import { nodeDisk } from '../../../src/lib/platform/node-disk.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { DiskSpace } from '../../../src/core/disk-space/disk-space.js';
import { initialStateHash, type StateStore } from '../../../src/core/state-store/index.js';
import { RecordsStore } from '../../../src/core/state-store/records/records-store.js';
import { eventually } from '../../support/patience.js';
import { filesHolding } from '../../support/purge/files-holding.js';
import { onLevelDb, opened, simulated, swept, type Fixture } from './opened-stores.js';
import { smallSizes as sizes } from './small-sizes.js';
import { crc32 } from './support.js';

const secret = 'hunter2-secret';
const range = (from: number, to: number): Lsn[] => Array.from({ length: to + 1 - from }, (_, at) => asLsn(from + at));
const keyOf = (lsn: number): Uint8Array => Buffer.from(`batch ${String(lsn).padStart(8, '0')}`);
/** A small value in the first table, and a blob whose pointer is in the second. */
const secrets = [11, 42].map(asLsn);
const textOf = (lsn: Lsn): string => (secrets.includes(lsn) ? secret : `value ${lsn} `);
const valueOf = (lsn: Lsn): Buffer => Buffer.alloc(lsn % 2 === 0 ? 1500 : 200, textOf(lsn));
const recordsOf = (lsns: readonly Lsn[]) => lsns.map((lsn) => ({ lsn, buffers: [valueOf(lsn)] }));

async function write(store: StateStore, to: number): Promise<void> {
  const lsns = range(store.appliedLsn + 1, to);
  const index = lsns.map((lsn) => ({ key: keyOf(lsn), value: Buffer.from(textOf(lsn)) }));
  await store.write({ records: recordsOf(lsns), index, appliedLsn: asLsn(to), stateHash: initialStateHash });
}

/** Three tables of records. */
async function filled(make: () => Promise<Fixture> = onLevelDb) {
  const fixture = await make();
  const store = await opened(fixture, { sizes, space: new DiskSpace(nodeEnvironmentParts, '.') });
  for (const to of [30, 60, 90]) {
    await write(store, to);
    await store.flush();
  }
  return { fixture, store };
}

const removeSecrets = (store: StateStore, recordLsns = secrets): Promise<void> =>
  store.deletePhysically({ recordLsns, index: secrets.map((lsn) => ({ key: keyOf(lsn), value: undefined })) });

const kindsHolding = async ({ directory }: Fixture): Promise<string[]> =>
  [...new Set((await filesHolding(directory, secret)).map((path) => path.replace(/\d+/, '')))].sort();

async function expectPurged(fixture: Fixture, store: StateStore): Promise<void> {
  expect(await kindsHolding(fixture)).toEqual([]);
  const lsns = range(1, store.appliedLsn);
  const values = await store.getRecords(lsns);
  expect(lsns.filter((lsn, at) => !valueOf(lsn).equals(values[at] ?? Buffer.of()))).toEqual(secrets);
  expect(await store.scanIndex({ from: keyOf(0), to: keyOf(1e6), limit: 1e6 })).toHaveLength(lsns.length - 2);
}

const tablesOf = ({ directory }: Fixture): string[] =>
  readdirSync(join(directory, 'records')).filter((name) => name.endsWith('.ldb'));

test('a few deleted values leave every file, and only the tables that had them are rewritten', async () => {
  const { fixture, store } = await filled();
  const before = tablesOf(fixture);
  await removeSecrets(store);
  await store.flush();
  await swept(store, secrets);
  expect(await kindsHolding(fixture)).toEqual(['index/.ldb', 'records/.blob', 'records/.ldb']);
  await store.purge();
  await expectPurged(fixture, store);
  expect(tablesOf(fixture).filter((name) => before.includes(name))).toEqual([before[2]]);

  const after = tablesOf(fixture);
  await store.purge();
  expect(tablesOf(fixture)).toEqual(after);
});

test('values that were never flushed leave the logs too, while writes go on', async () => {
  const fixture = await onLevelDb();
  const store = await opened(fixture, { sizes });
  await write(store, 60);
  await removeSecrets(store);
  let isDone = false;
  const purge = store.purge().finally(() => (isDone = true));
  while (!isDone && store.appliedLsn < 600) {
    await write(store, store.appliedLsn + 4);
    await store.flush();
  }
  await purge;
  await expectPurged(fixture, store);
});

test('it waits for a snapshot, which reads all that it had', async () => {
  const { fixture, store } = await filled();
  const snapshot = await store.snapshot();
  await removeSecrets(store);
  const stages: string[] = [];
  const purge = store.purge((stage) => stages.push(stage));
  await eventually(() => expect(stages.at(-1)).toBe('readers'));
  const seen = await snapshot.scanRecords({ from: asLsn(1), to: asLsn(91), limit: 99, maxBytes: 1e6 });
  expect(seen.map(({ value }) => Buffer.from(value))).toEqual(range(1, 90).map(valueOf));
  await snapshot.close();
  await purge;
  await expectPurged(fixture, store);
});

test('after a restart it finds what a snapshot has kept in the last level', async () => {
  const { fixture, store } = await filled();
  await store.close();
  const database = await fixture.provider.open(join(fixture.directory, 'records'), sizes.records);
  const key = Buffer.from('01000000000000000b', 'hex');
  const snapshot = database.snapshot();
  await database.write([{ type: 'del', key }]);
  await database.compactRange(key, key);
  await snapshot.close();
  await database.compactRange(key, key);
  await database.close();
  expect(await kindsHolding(fixture)).toContain('records/.ldb');

  const second = await opened(fixture, { sizes });
  await removeSecrets(second, [asLsn(42)]);
  await second.flush();
  await swept(second, secrets);
  await second.close();
  const third = await opened(fixture, { sizes });
  await third.purge();
  await expectPurged(fixture, third);
});

test('a blob that a crash has left twice goes from both files', async () => {
  const fixture = await onLevelDb();
  const records = await RecordsStore.open({ ...fixture, crc32, sizes });
  onTestFinished(() => records.close());
  await records.put(recordsOf(range(1, 42)));
  await records.flush();
  await records.close();
  // The index has got as far as LSN 40.
  const index = await opened({ ...fixture, directory: `${fixture.directory}-other` }, { sizes });
  await write(index, 40);
  await index.close();
  await nodeDisk.rename(`${fixture.directory}-other/index`, `${fixture.directory}/index`);

  const store = await opened(fixture, { sizes });
  await store.purge();
  await write(store, 90);
  await store.flush();
  expect((await filesHolding(fixture.directory, secret)).filter((path) => path.endsWith('.blob'))).toHaveLength(2);
  await removeSecrets(store);
  await store.purge();
  await expectPurged(fixture, store);
});

test('without room to rewrite, the store goes on, and a later purge does all of it', async () => {
  const { fixture, store } = await filled();
  await removeSecrets(store);
  const freeBytes = vi.spyOn(nodeDisk, 'freeBytes').mockResolvedValue(100);
  onTestFinished(() => freeBytes.mockRestore());
  await expect(store.purge()).rejects.toMatchObject({ reason: 'DISK_FULL' });
  await write(store, 100);
  freeBytes.mockRestore();
  await store.purge();
  await expectPurged(fixture, store);
});

test('a close ends it', async () => {
  const { store } = await filled();
  await removeSecrets(store);
  const purge = store.purge().catch((error: unknown) => error);
  await store.close({ flush: false });
  expect(await purge).toMatchObject({ reason: 'STATE_STORE_FAILED' });
});

test('a simulated store has lost the values for good when it is done', async () => {
  const { fixture, store } = await filled(simulated);
  await removeSecrets(store);
  await store.purge();
  await store.close({ flush: false });
  const records = await RecordsStore.open({ ...fixture, crc32, sizes });
  onTestFinished(() => records.close());
  expect(await records.getMany(secrets)).toEqual([undefined, undefined]);
});
