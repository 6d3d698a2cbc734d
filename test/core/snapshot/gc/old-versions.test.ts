/** The old versions that a bucket keeps of swept objects. */
import { expect, test } from 'vitest';
import { ObjectStoreError, type ObjectStore, type OldVersion } from '../../../../src/core/object-store/types.js';
import { removeOldVersions, sweep, takeInventory } from '../../../../src/core/snapshot/index.js';
import { History } from '../history.js';
import { reasonOf } from '../support.js';

const { signal } = new AbortController();

/** Every object of the first snapshot has an old version. The second snapshot is kept. */
async function versioned(isDeleted: boolean, how: Partial<OldVersion> = {}) {
  const history = await History.of(2);
  const archive = await history.repository.archive();
  await history.write(archive);
  const old = new Set([...history.objects, ...history.store.names('/chunks/')]);
  const store: ObjectStore = history.store;
  store.oldVersions = async (folder) =>
    [...old].flatMap((name) =>
      name.startsWith(folder) ? { name, discard: async () => void old.delete(name), ...how } : [],
    );
  await (isDeleted ? history.deleteStream() : history.seal(1));
  const inventory = await takeInventory(archive, {});
  const { manifest } = await history.write(archive);
  const rule = { keptLsn: manifest.lsn, signal };
  await sweep(archive, inventory, rule, manifest);
  const segments = (): string[] => [...old].filter((name) => name.includes('/segments/'));
  return { history, store, segments, remove: () => removeOldVersions(archive, rule, manifest) };
}

const refusing = (code: 'DENIED' | 'UNAVAILABLE') => (): Promise<never> =>
  Promise.reject(new ObjectStoreError(code, 'so says the store'));

test('the versions of swept objects go', async () => {
  const { segments, remove } = await versioned(true);
  expect([await remove(), segments()]).toEqual(['', []]);
});

test('the version of a needed segment stays, though somebody has deleted its object', async () => {
  const { history, segments, remove } = await versioned(false);
  await history.store.delete(history.objects);
  expect([await remove(), segments().length]).toEqual(['', 2]);
});

test('what the bucket keeps or does not show is named, and an outage is an error', async () => {
  const locked = await versioned(true, { discard: refusing('DENIED') });
  expect(await locked.remove()).toMatch(
    /^The bucket keeps \d+ old versions in memory:.*\/\d+\/\. .*so says the store$/,
  );
  const soft = await versioned(true, { keptUntilUnixMs: 86_400_000, discard: async () => {} });
  expect(await soft.remove()).toMatch(/^Soft delete keeps \d+ deleted objects in .* until 1970-01-02T00:00:00.000Z\.$/);
  soft.store.oldVersions = refusing('DENIED');
  expect(await soft.remove()).toMatch(/may have the records. They cannot be checked: .*so says the store$/);
  const away = await versioned(true, { discard: refusing('UNAVAILABLE') });
  expect(await reasonOf(away.remove())).toBe('REPOSITORY_UNAVAILABLE');
});

test('a delete marker goes, or is named, because it may have the bytes', async () => {
  const { segments, remove } = await versioned(true, { isMarker: true });
  expect([await remove(), segments()]).toEqual(['', []]);
  const denied = await versioned(true, { isMarker: true, discard: refusing('DENIED') });
  expect(await denied.remove()).toMatch(/^The bucket keeps delete markers in memory:.*so says the store$/);
});
