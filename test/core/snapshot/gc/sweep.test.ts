/** Snapshots without dead records, and the deletion of all others without a grace period. */
import { expect, test } from 'vitest';
import {
  CollectionMemory,
  needsSweep,
  sweep,
  takeInventory,
  type PartitionArchive,
  type WrittenSnapshot,
} from '../../../../src/core/snapshot/index.js';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { TestPartition } from '../../streams/support/partition.js';
import { testCompressor } from '../../streams/support/records.js';
import { append, filled, graceMs, restored, StoredPartition, TestRepository, withSnapshot } from '../support.js';

const marker = 'hunter2';

async function marked({ store }: TestRepository): Promise<string[]> {
  const found: string[] = [];
  for (const name of store.names('/chunks/')) {
    const content = await testCompressor.decompress(Codec.zstd, store.bytesOf(name), 1 << 20);
    if (Buffer.from(content).includes(marker)) found.push(name);
  }
  return found;
}

async function purge(archive: PartitionArchive, write: () => Promise<WrittenSnapshot>): Promise<WrittenSnapshot> {
  const inventory = await takeInventory(archive, {});
  const written = await write();
  await sweep(archive, inventory, { keptLsn: written.manifest.lsn }, written.manifest);
  return written;
}

test('a chunk with one dead record is written again, and whole ones are reused', async () => {
  const repository = new TestRepository();
  const archive = await repository.archive(1, { sizes: { recordsChunkBytes: 2000 } });
  const log = new TestPartition();
  log.create('a');
  const { id: streamId } = log.create('leaky');
  const stored = await StoredPartition.create();
  await log.mustAppend('leaky', [marker]);
  await append(log, stored, 40);
  await stored.write(archive);
  log.run({ type: 'delete-stream', streamId } as never);
  await stored.apply(log.log);
  await purge(archive, () => stored.write(archive));
  expect(await marked(repository)).toHaveLength(1);

  await append(log, stored, 1);
  const { name, manifest, reusedBytes } = await purge(archive, () => stored.write(archive, { isOnlyLive: true }));
  expect(await marked(repository)).toEqual([]);
  expect(reusedBytes).toBeGreaterThan(0);
  expect((await archive.manifests()).map((entry) => entry.name)).toEqual([name]);
  expect(await needsSweep(archive, await takeInventory(archive, {}), { keptLsn: manifest.lsn })).toBe(false);
  expect(await (await restored(archive, manifest)).digest()).toBe(await stored.digest());
});

test('takes damaged and unconfirmed snapshots too', async () => {
  const repository = new TestRepository();
  const archive = await repository.archive();
  const { log, stored } = await filled(5);
  const damaged = `${archive.prefixes.manifests}${(await stored.write(archive)).name}`;
  repository.store.objects.set(damaged, { bytes: Buffer.from('{'), modifiedUnixMs: 0 });
  await append(log, stored, 5);
  await stored.writeUnconfirmed(archive);
  await append(log, stored, 5);
  const { name, manifest } = await purge(archive, () => stored.write(archive, { mayReuse: () => false }));
  expect(repository.store.names('/manifests/')).toEqual([`${archive.prefixes.manifests}${name}`]);
  expect(await archive.confirmations()).toEqual(new Set([name]));
  expect(repository.store.names('/chunks/')).toEqual(manifest.chunks.map((chunk) => archive.objectOf(chunk)).sort());
});

test('a leader that returns does not take up the chunks which another is deleting', async () => {
  const repository = new TestRepository();
  const [returning, other] = [await repository.archive(1), await repository.archive(2)];
  const { stored } = await filled(10);
  repository.store.intercept = ({ kind, name }) =>
    kind === 'put' && name.includes('/manifests/') ? 'fail' : undefined;
  await expect(stored.write(returning)).rejects.toThrow();
  repository.store.intercept = undefined;
  const inventory = await takeInventory(other, {});
  const { manifest } = await stored.write(other);

  const parts = { facts: stored.facts(7), mayReuse: () => false };
  const later = await withSnapshot(stored, (state, view) => returning.write({ state, view, ...parts }));
  expect(inventory.chunks.length).toBeGreaterThan(manifest.chunks.length / 2);
  expect(later.manifest.chunks.filter(({ name }) => inventory.chunks.includes(name))).toEqual([]);
});

test('a collector that is overtaken by a sweep counts no chunk as unreferenced', async () => {
  const repository = new TestRepository();
  const [leader, collector] = [await repository.archive(1), await repository.archive(2)];
  const { log, stored } = await filled(10);
  await stored.write(leader);
  await append(log, stored, 1);
  repository.store.intercept = async ({ kind, name }) => {
    if (kind !== 'get' || !name.includes('/manifests/')) return undefined;
    const { intercept } = repository.store;
    repository.store.intercept = undefined;
    await append(log, stored, 1);
    await purge(leader, () => stored.write(leader));
    repository.store.intercept = intercept;
    return undefined;
  };
  const report = await collector.collect(new CollectionMemory(), { keep: 1, graceMs });
  expect(report.unreferencedChunks).toBe(0);
});
