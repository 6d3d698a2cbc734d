import { describe, expect, test } from 'vitest';
import { segmentTarget, SegmentFiles } from '../../../src/core/partition/index.js';
import { verifyReplica } from '../../../src/core/partition/repair/replica-repair.js';
import {
  CollectionMemory,
  removeDamaged,
  restoreSnapshot,
  verifyArchive,
  type Manifest,
  type PartitionArchive,
} from '../../../src/core/snapshot/index.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import type { SegmentRef } from '../../../src/lib/base/ports/segment-codec.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { fileBytes, fileOf, flip, History } from './history.js';
import { graceMs, partitionId, reasonOf, restoreParts, StoredPartition, TestHost } from './support.js';

const filesOn = ({ disk }: TestHost): Promise<SegmentFiles> =>
  SegmentFiles.open({ disk, sha256: nodeEnvironmentParts.sha256, logger: noLogger }, '/data/target.segments');

async function restore(archive: PartitionArchive, manifest: Manifest, host = new TestHost(2), reserveBytes = 0) {
  const files = await filesOn(host);
  if (!(await host.disk.exists('/data'))) await host.disk.makeDirectory('/data');
  await host.disk.syncDirectory('/');
  const segments = segmentTarget(files, (segment, signal) => archive.readSegment(segment, signal));
  await restoreSnapshot({
    ...restoreParts(host, archive, manifest, '/data/target'),
    segments,
    ...host.leaving(reserveBytes),
  });
  for (const segment of manifest.segments) expect(await files.readChecked(segment)).toEqual(fileOf(segment.id));
  return StoredPartition.on(await host.openState('/data/target'));
}

describe('a snapshot of sealed history', () => {
  test('uploads each segment once and reads it back, and then takes no request for it', async () => {
    const history = await History.of(4);
    const first = await history.write(await history.repository.archive());
    expect(first.manifest.segments).toHaveLength(4);
    expect([history.requests('put'), history.requests('get')]).toEqual([4, 4]);
    await history.seal(1);
    const second = await history.write(await history.repository.archive(2));
    expect(second.manifest.segments.slice(0, 4)).toEqual(first.manifest.segments);
    expect([history.requests('put'), history.requests('get')]).toEqual([5, 5]);
  });

  test('uploads no segment again when the confirmation of the newest snapshot is lost', async () => {
    const history = await History.of(1);
    const { repository, store } = history;
    await history.write(await repository.archive());
    await history.seal(1);
    const archive = await repository.archive(2);
    const { name } = await history.write(archive);
    expect(store.objects.delete(`${archive.prefixes.confirmations}${name}`)).toBe(true);
    await history.seal(0);
    await history.write(await repository.archive(3));
    expect(history.objects).toHaveLength(2);
  });

  test('takes as many requests after a long history as after a short one', async () => {
    const requestsAfter = async (segments: number): Promise<number> => {
      const history = await History.of(segments);
      const archive = await history.repository.archive(1, { sizes: {} });
      await history.write(archive);
      await history.seal(0);
      const before = history.store.operations.length;
      await archive.readBack((await history.write(archive)).name);
      return history.store.operations.length - before;
    };
    expect(await requestsAfter(60)).toBe(await requestsAfter(2));
  });

  test('has no manifest while the repository gives a segment back damaged, and the next one does not trust that object', async () => {
    const history = await History.of(1);
    const { store } = history;
    store.intercept = ({ kind, name }) => {
      if (kind === 'get' && name.includes('/segments/')) store.tamper(name, () => new Uint8Array(fileBytes));
      return undefined;
    };
    expect(await reasonOf(history.write(await history.repository.archive()))).toBe('SNAPSHOT_CORRUPT');
    expect(store.names('/manifests/')).toEqual([]);
    store.intercept = undefined;
    const archive = await history.repository.archive();
    const { segments } = await archive.readBack((await history.write(archive)).name);
    expect(await archive.isSound(segments[0]!, new AbortController().signal)).toBe(true);
  });

  test('takes up what an interrupted attempt has left, however long ago, and replaces what is damaged of it', async () => {
    const history = await History.of(1);
    const { repository } = history;
    await history.write(await repository.archive());
    await history.seal(3);
    const before = history.objects;
    await history.interrupted(await repository.archive(2));
    const left = history.objects;
    history.store.tamper(
      left.find((name) => !before.includes(name))!,
      flip,
    );
    await repository.collectAll(await repository.archive(3), 1);
    const archive = await repository.archive(4);
    const loaded: SegmentRef[] = [];
    const { manifest } = await history.write(archive, {
      loadSegment: async (one) => (loaded.push(one), fileOf(one.id)),
    });
    expect(loaded).toHaveLength(1);
    expect(history.objects).toEqual(left);
    await restore(archive, manifest);
  });

  test('does not take up an object that a collector may have condemned', async () => {
    const history = await History.of(1);
    const { repository, store } = history;
    await history.interrupted(await repository.archive());
    const [orphan] = history.objects as [string];
    const late = store.objects.get(orphan)!;
    store.objects.delete(orphan);
    const archive = await repository.archive(2);
    const { name } = await history.write(archive);
    store.objects.set(orphan, late);
    // Nothing names the successor's object any more, so the writer has only the two objects' names to go by.
    store.objects.delete(`${archive.prefixes.manifests}${name}`);
    await history.seal(0);
    const { manifest } = await history.write(await repository.archive(3));
    expect(`${archive.prefixes.segments}${manifest.segments[0]!.name}`).not.toBe(orphan);
    expect(history.objects).toHaveLength(3);
  });

  test('that takes longer than a writer may, gets further with each attempt', async () => {
    const history = await History.of(12);
    history.store.intercept = ({ name, kind }) => {
      if (kind !== 'list' && name.includes('/segments/')) history.repository.clock.aheadMs += graceMs / 12;
      return undefined;
    };
    const archive = await history.repository.archive();
    const outcomes: unknown[] = [];
    while (outcomes.length < 8 && !outcomes.includes(undefined)) outcomes.push(await reasonOf(history.write(archive)));
    expect(new Set(outcomes)).toEqual(new Set(['SNAPSHOT_EXPIRED', undefined]));
    expect([history.requests('put'), history.requests('get')]).toEqual([12, 12]);
  });

  test('counts segments in its progress', async () => {
    const history = await History.of(3);
    const done: number[] = [];
    await history.write(await history.repository.archive(), { onProgress: ({ bytesDone }) => done.push(bytesDone) });
    expect(done.filter((bytes, at) => bytes - (done[at - 1] ?? 0) === fileBytes)).toHaveLength(3);
  });

  test('is not usable while a segment is missing, as in a repository that is being copied', async () => {
    const history = await History.of(2);
    const archive = await history.repository.archive();
    const { name, manifest } = await history.write(archive);
    history.store.objects.delete(history.objects[0]!);
    expect(await archive.hasSnapshotOf(manifest.lsn)).toBe(false);
    expect(await reasonOf(archive.readBack(name))).toBe('SNAPSHOT_CORRUPT');
    expect(await reasonOf(restore(archive, manifest))).toBe('SNAPSHOT_CORRUPT');
  });

  test('is verified with its segments, and the next one mends those that were damaged or missing', async () => {
    const history = await History.of(3);
    const archive = await history.repository.archive();
    await history.write(archive);
    const [damaged, missing] = history.objects as [string, string];
    history.store.tamper(damaged, flip);
    history.store.objects.delete(missing);
    let progress = { bytesDone: 0, bytesTotal: 0 };
    const found = await verifyArchive(archive, { onProgress: (now) => (progress = now) });
    expect(found).toMatchObject({ segments: 3, unreferencedSegments: 0, damaged: [{ object: damaged }] });
    expect(found.snapshots[0]!.problems.join()).toContain(`${missing} of the snapshot repository is missing`);
    expect(progress).toEqual({ bytesDone: found.snapshots[0]!.bytes, bytesTotal: found.snapshots[0]!.bytes });
    await removeDamaged(archive, found.damaged);
    await history.seal(0);
    await history.write(archive);
    expect((await verifyArchive(archive)).snapshots.map(({ problems }) => problems)).toEqual([[], []]);
  });

  test.each([
    ['a flipped bit', flip],
    ['a cut', (bytes: Uint8Array) => bytes.slice(0, 10)],
    ['a cut to nothing', () => new Uint8Array()],
    ['added bytes', (bytes: Uint8Array) => Buffer.concat([bytes, bytes])],
  ])('keeps a segment that was repaired after the verification had found %s', async (_, harm) => {
    const history = await History.of(2);
    const archive = await history.repository.archive();
    await history.write(archive);
    const [repaired, left] = history.objects as [string, string];
    const sound = history.store.bytesOf(repaired);
    for (const object of [repaired, left]) history.store.tamper(object, harm);
    const { damaged } = await verifyArchive(archive);
    expect(damaged).toHaveLength(2);
    await history.store.putIfAbsent(repaired, [sound], { isRepair: true });
    expect([await removeDamaged(archive, damaged), history.objects]).toEqual([[left], [repaired]]);
  });
});

describe('a restore of sealed history', () => {
  test('needs nothing but the repository, and the stream begins and weighs as it did', async () => {
    const history = await History.of(3);
    await history.stored.clear();
    await history.write(await history.repository.archive());
    const archive = await history.repository.archive(2);
    const [newest] = await archive.candidates(0 as never);
    const copy = await restore(archive, await archive.readConfirmed(newest!.name));
    expect([...copy.machine.streams()]).toEqual([history.log.view('a')]);
    expect(history.log.view('a')).toMatchObject({ firstSeq: 0, nextSeq: 10 });
  });

  test('is verified with the digest of replicas that have released their batches, or still wait for the files', async () => {
    const history = await History.of(3);
    const archive = await history.repository.archive();
    const host = new TestHost(2);
    const copy = await restore(archive, (await history.write(archive)).manifest, host);
    const [files, none] = [await filesOn(host), await filesOn(new TestHost(3))];
    const { digest } = await verifyReplica({ ...copy, files, isRemote: () => false });
    const sound = { digest, segments: 3, damaged: [] };
    const waiting = await verifyReplica({ ...history.stored, files: none, isRemote: () => false });
    expect(waiting).toMatchObject(sound);
    await history.stored.clear();
    const released = await verifyReplica({ ...history.stored, files, isRemote: () => false });
    expect(released).toMatchObject(sound);
    expect(released.values).toBeLessThan(waiting.values);
    for (const replica of [copy, history.stored])
      expect((await verifyReplica({ ...replica, files: none, isRemote: () => false })).damaged).toHaveLength(3);
  });

  test('leaves the reserve free although it has older files, but finishes what it was allowed to begin', async () => {
    const history = await History.of(1);
    const archive = await history.repository.archive();
    const host = new TestHost(2);
    const reserveBytes = 1_000_000;
    const leave = (bytes: number): void =>
      void (host.simulatedDisk.capacityBytes = host.simulatedDisk.usedBytes + bytes);
    await (await restore(archive, (await history.write(archive)).manifest, host)).store.close();
    await history.seal(2);
    const { manifest } = await history.write(archive);
    leave(reserveBytes);
    expect(await reasonOf(restore(archive, manifest, host, reserveBytes))).toBe('DISK_FULL');
    leave(2 * reserveBytes);
    history.store.intercept = ({ name }) => (name.endsWith(manifest.segments[2]!.name) ? 'fail' : undefined);
    expect(await reasonOf(restore(archive, manifest, host, reserveBytes))).toBe('REPOSITORY_UNAVAILABLE');
    history.store.intercept = undefined;
    leave(reserveBytes / 2);
    const copy = await restore(archive, manifest, host, reserveBytes);
    expect(await copy.digest()).toBe(await history.stored.digest());
  });

  test('fetches after a power loss only the files that it lacks', async () => {
    const history = await History.of(6);
    const archive = await history.repository.archive();
    const { manifest } = await history.write(archive);
    const host = new TestHost(2);
    history.store.intercept = ({ name }) => (name.endsWith(manifest.segments[4]!.name) ? 'fail' : undefined);
    expect(await reasonOf(restore(archive, manifest, host))).toBe('REPOSITORY_UNAVAILABLE');
    history.store.intercept = undefined;
    host.restart();
    const before = history.requests('get');
    await restore(archive, manifest, host);
    expect(history.requests('get') - before).toBe(2);
  });

  test('refuses a manifest that lacks a segment of its index', async () => {
    const history = await History.of(2);
    const archive = await history.repository.archive();
    const { manifest } = await history.write(archive);
    await expect(restore(archive, { ...manifest, segments: manifest.segments.slice(1) })).rejects.toThrow(
      /lacks segment/,
    );
  });
});

describe('the collection of segments', () => {
  test('keeps one whose upload was repeated because its answer was lost', async () => {
    const history = await History.of(1);
    const archive = await history.repository.archive();
    history.store.intercept = ({ kind, name }) => (kind === 'put' && name.includes('/segments/') ? 'lose' : undefined);
    expect(await reasonOf(history.write(archive))).toBe('REPOSITORY_UNAVAILABLE');
    history.store.intercept = undefined;
    await history.write(archive);
    const { manifest } = await history.write(archive);
    await history.repository.collectAll(archive, 1);
    expect(history.objects).toHaveLength(1);
    await restore(archive, manifest);
  });

  test('takes what a deposed leader has uploaded beside its successor, and later the other copy too', async () => {
    const history = await History.of(2);
    const { repository, store } = history;
    const [deposed, successor] = [await repository.archive(1), await repository.archive(2)];
    await history.interrupted(deposed);
    const late = history.objects.map((name) => [name, store.objects.get(name)!] as const);
    for (const [name] of late) store.objects.delete(name);
    const { manifest } = await history.write(successor);
    for (const [name, object] of late) store.objects.set(name, object);
    await repository.collectAll(successor, 1);
    expect(history.objects).toEqual(manifest.segments.map(({ name }) => successor.prefixes.segments + name).sort());
    await restore(successor, manifest);
    await history.deleteStream();
    await history.write(successor);
    await repository.collectAll(successor, 1);
    expect(history.objects).toEqual([]);
  });

  test('waits while a kept snapshot names them, and then for the grace period after its manifest has gone', async () => {
    const history = await History.of(2);
    const { repository, store } = history;
    const archive = await repository.archive();
    const old = await history.write(archive);
    await history.deleteStream();
    await history.write(archive);
    await repository.collectAll(archive, 2);
    await restore(archive, old.manifest);
    const deletedMs = new Map<string, number>();
    store.intercept = ({ kind, name }) => void (kind === 'delete' && deletedMs.set(name, repository.clock.aheadMs));
    await repository.collectAll(archive, 1);
    const atMs = (folder: string): number => [...deletedMs].find(([name]) => name.includes(folder))![1];
    expect(atMs('/segments/') - atMs('/manifests/')).toBeGreaterThanOrEqual(graceMs);
  });

  test('of a deleted stream goes on after a restart', async () => {
    const history = await History.of(2);
    const { repository, store } = history;
    await history.write(await repository.archive());
    await history.deleteStream();
    await history.write(await repository.archive(2));
    store.intercept = ({ kind, name }) => (kind === 'delete' && name.includes('/segments/') ? 'fail' : undefined);
    expect(await reasonOf(repository.collectAll(await repository.archive(3), 1))).toBe('REPOSITORY_UNAVAILABLE');
    expect(history.objects).toHaveLength(2);
    store.intercept = undefined;
    await repository.collectAll(await repository.archive(4), 1);
    expect(history.objects).toEqual([]);
  });

  test('takes none while a manifest cannot be read', async () => {
    const history = await History.of(2);
    const archive = await history.repository.archive();
    const { name } = await history.write(archive);
    history.store.tamper(`${archive.prefixes.manifests}${name}`, flip);
    await history.repository.collectAll(archive, 1);
    expect((await archive.collect(new CollectionMemory(), { keep: 1, graceMs })).unreadableManifests).toEqual([name]);
    expect(history.objects).toHaveLength(2);
  });

  test('leaves those of another cluster, which has the same segments because it was restored from this one', async () => {
    const history = await History.of(2);
    const { repository } = history;
    const original = await repository.archive();
    const { manifest } = await history.write(original);
    const theirs = history.objects;
    const copy = (await repository.open(2)).partition('c2', partitionId);
    await history.write(copy);
    expect(history.objects).toHaveLength(4);
    await history.deleteStream();
    await history.write(copy);
    await repository.collectAll(copy, 1);
    expect(history.objects).toEqual(theirs);
    await restore(original, manifest);
  });
});
