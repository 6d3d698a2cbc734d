/** Purging a partition's snapshots, and the write-ahead logs of its nodes. */
import { createHash } from 'node:crypto';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { MemoryObjectStore } from '../../../../cluster-sim/memory-object-store.js';
import { defaultReplicaOptions, type TrimMode } from '../../../../src/core/partition/index.js';
import { ObjectStoreError, type ObjectStore } from '../../../../src/core/object-store/types.js';
import { PartitionArchive } from '../../../../src/core/snapshot/archive.js';
import { asLsn, asReplicaId, type Lsn } from '../../../../src/lib/base/ids.js';
import type { PlacedSegment, SegmentRef } from '../../../../src/lib/base/ports/segment-codec.js';
import type { PurgeProgress } from '../../../../src/lib/base/ports/purge.js';
import { appendMany, archived, expectEqualReplicas, three } from '../support/archived-groups.js';
import {
  partitionId,
  sharedObjects,
  singleNode,
  type NodeOptions,
  type TestGroup,
  type TestNode,
} from '../support/nodes.js';

const marker = 'hunter2';
const hourMs = 3_600_000;
const patient = { trimDelayMs: hourMs, trimMarginEntries: 1000, hoursKept: 3 };
const folder = `${'c'.repeat(14)}/1/`;

const namesIn = async (objects: MemoryObjectStore, kind: string): Promise<string[]> =>
  (await objects.list(`${folder}${kind}/`, { limit: 10_000 })).map(({ name }) => name.split('/').at(-1)!);

const markedWal = ({ disk }: TestNode): string[] =>
  disk.paths().filter((path) => path.includes('/wal/') && Buffer.from(disk.contents(path)).includes(marker));

/** Asks twice a second, as a coordinator would. */
async function ask(group: TestGroup, call: () => PurgeProgress, limitMs = 30_000): Promise<PurgeProgress> {
  const untilMs = group.world.nowMs + limitMs;
  for (let progress = call(); ; progress = call()) {
    if (progress.isDone || group.world.nowMs > untilMs) return progress;
    await group.world.sleep(500);
  }
}

const done = { isDone: true, waitsFor: '' };
const purgeArchive = (group: TestGroup, node: TestNode, lsn: Lsn): Promise<PurgeProgress> =>
  ask(group, () => node.replica.purgeArchive(lsn));
const purgeLog = (group: TestGroup, node: TestNode, lsn: Lsn): Promise<PurgeProgress> =>
  ask(group, () => node.running.purgeLog(new Map([[partitionId, lsn]])));

async function leak(group: TestGroup): Promise<Lsn> {
  const leader = await group.leader();
  await group.propose(leader, marker);
  await appendMany(group, 3);
  return leader.replica.status.appliedLsn;
}

async function expectOnlyArchived(objects: MemoryObjectStore, { replica }: TestNode): Promise<void> {
  const { archivedManifest } = replica.status;
  expect(await namesIn(objects, 'manifests')).toEqual([archivedManifest]);
  expect(await namesIn(objects, 'confirmations')).toEqual([archivedManifest]);
  const bytes = await objects.get(`${folder}manifests/${archivedManifest}`, { bytesMax: 1 << 20 });
  const { chunks } = JSON.parse(Buffer.from(bytes).toString()) as { chunks: { name: string }[] };
  expect(await namesIn(objects, 'chunks')).toEqual(chunks.map(({ name }) => name).sort());
}

const refOf = (id: number, text: string): SegmentRef => ({
  id,
  sha256: createHash('sha256').update(text).digest('hex'),
  fileBytes: text.length,
});

const stray = `${'0'.repeat(64)}-${'0'.repeat(16)}`;

/** One node's view of the store, with some of its calls replaced. */
const viewOf = (objects: MemoryObjectStore, over: Partial<ObjectStore>): ObjectStore => ({
  description: objects.description,
  putIfAbsent: (...given) => objects.putIfAbsent(...given),
  get: (...given) => objects.get(...given),
  list: (...given) => objects.list(...given),
  delete: (...given) => objects.delete(...given),
  close: () => objects.close(),
  ...over,
});

describe('a cluster', () => {
  it('keeps one snapshot, and no node keeps an old entry, of idle partitions neither', () => {
    const objects = sharedObjects();
    return three(1, { ...archived(objects, patient), partitions: 3 }, async (group, leader) => {
      for (let round = 0; round < 3; round += 1) {
        await appendMany(group, 10, 3000);
        await leader.replica.snapshot();
      }
      objects.put(`${folder}chunks/${stray}`, [Buffer.from(marker)]);
      objects.put(`${folder}segments/7-${'0'.repeat(64)}-9-${'0'.repeat(16)}`, [Buffer.from(marker)]);
      const lsn = await leak(group);
      expect(await purgeArchive(group, leader, lsn)).toEqual(done);
      expect(leader.replica.status.groupTrimPoint).toBeGreaterThanOrEqual(lsn);
      await expectOnlyArchived(objects, leader);
      expect(await namesIn(objects, 'segments')).toEqual([]);
      for (const node of group.nodes) {
        expect(markedWal(node)).not.toEqual([]);
        expect(await purgeLog(group, node, lsn)).toEqual(done);
        expect(markedWal(node)).toEqual([]);
      }
      const { archivedLsn } = leader.replica.status;
      await group.world.sleep(30_000);
      expect(leader.replica.status.archivedLsn).toBe(archivedLsn);
      await expectEqualReplicas(group);
    });
  });

  it.each([10, 60, 1200])('begins again under a new leader, %i ms after the first began', (afterMs) => {
    const objects = sharedObjects();
    return three(afterMs, archived(objects, patient), async (group, old) => {
      await appendMany(group, 10, 3000);
      await old.replica.snapshot();
      const lsn = await leak(group);
      old.replica.purgeArchive(lsn);
      old.running.purgeLog(new Map([[partitionId, lsn]]));
      await group.world.sleep(afterMs);
      old.crash('power');
      const leader = await group.leader();
      expect(await purgeArchive(group, leader, lsn)).toEqual(done);
      await expectOnlyArchived(objects, leader);
      await old.start();
      expect(await purgeLog(group, old, lsn)).toEqual(done);
      expect(markedWal(old)).toEqual([]);
      await expectEqualReplicas(group);
    });
  });

  it('loses no later snapshot to the late deletions of a deposed leader', () => {
    const objects = sharedObjects();
    const delayed: string[] = [];
    const slow = viewOf(objects, { delete: async (names) => void delayed.push(...names) });
    return three(2, { ...archived(objects, patient), objects: slow }, async (group, old) => {
      await appendMany(group, 10, 3000);
      await old.replica.snapshot();
      expect(await purgeArchive(group, old, await leak(group))).toEqual(done);
      old.crash('process');
      const leader = await group.leader();
      await appendMany(group, 10, 3000);
      await leader.replica.snapshot();
      expect(delayed.length).toBeGreaterThan(2);
      await objects.delete(delayed);
      await leader.repository!.archive(partitionId).readBack(leader.replica.status.archivedManifest);
    });
  });

  it('has a replica remove what was uploaded after the leader had looked', () => {
    const objects = sharedObjects();
    return three(3, archived(objects, patient), async (group, leader) => {
      const lsn = await leak(group);
      expect(await purgeArchive(group, leader, lsn)).toEqual(done);
      objects.put(`${folder}chunks/${stray}`, [Buffer.from(marker)]);
      expect(
        await purgeLog(
          group,
          group.nodes.find((node) => node !== leader)!,
          lsn,
        ),
      ).toEqual(done);
      expect(await namesIn(objects, 'chunks')).not.toContain(stray);
      await leader.repository!.archive(partitionId).readBack(leader.replica.status.archivedManifest);
    });
  });

  it('neither trims nor deletes while a voter cannot see the repository', () => {
    const objects = sharedObjects();
    return three(4, archived(objects, patient), async (group, leader) => {
      const other = group.nodes.find((node) => node !== leader)!;
      await other.stop();
      other.options = archived(sharedObjects(), patient);
      await other.start();
      const { manifest } = await leader.replica.snapshot();
      const { waitsFor } = await purgeArchive(group, leader, await leak(group));
      expect(waitsFor).toContain(`replica ${other.id}: the node has not proved`);
      expect(leader.replica.status.groupTrimPoint).toBe(0);
      expect(await namesIn(objects, 'manifests')).toContain(manifest);
    });
  });

  it('deletes nothing while its own snapshot is not whole, and takes another', () => {
    const objects = sharedObjects();
    const wholeAtDeletion: boolean[] = [];
    let isWhole = (): Promise<boolean> => Promise.resolve(false);
    const watched = viewOf(objects, {
      delete: async (names) => {
        wholeAtDeletion.push(await isWhole());
        await objects.delete(names);
      },
    });
    return three(5, { ...archived(objects, patient), objects: watched }, async (group, leader) => {
      const archive = leader.repository!.archive(partitionId);
      isWhole = () => archive.hasSnapshotOf(leader.replica.status.archivedLsn!);
      await leader.replica.snapshot();
      const lsn = await leak(group);
      leader.replica.purgeArchive(lsn);
      await group.until(() => leader.replica.status.groupTrimPoint > lsn);
      const damaged = await archive.read(leader.replica.status.archivedManifest);
      await objects.delete([archive.objectOf(damaged.chunks[0]!)]);
      expect(await purgeArchive(group, leader, lsn)).toEqual(done);
      expect(leader.replica.status.archivedLsn).toBeGreaterThan(damaged.lsn);
      expect(new Set(wholeAtDeletion)).toEqual(new Set([true]));
      await expectOnlyArchived(objects, leader);
    });
  });

  it('deletes the object of a replaced segment, and keeps those around it', () => {
    const objects = sharedObjects();
    return three(6, archived(objects, patient), async (group, leader) => {
      const seal = async (text: string): Promise<number> => {
        const bytes = Buffer.from(text);
        const id = leader.replica.status.appliedLsn + 1;
        const segment = refOf(id, text);
        await leader.replica.segments.files.store(segment, { bytes: async () => bytes });
        await group.propose(leader, `seal ${id} ${segment.sha256} ${bytes.length}`);
        return id;
      };
      const [before, replaced, after] = [await seal('before'), await seal(marker), await seal('after')];
      await leader.replica.snapshot();
      const behind = group.nodes.find((node) => node !== leader)!;
      const old = { ...refOf(replaced, marker), sealLsn: replaced, fromSeq: 0, toSeq: 1 } as PlacedSegment;
      const { remote, files } = behind.replica.segments;
      await group.until(() => remote.holds(old));
      const { signal } = new AbortController();
      expect(await remote.isKept(old, signal)).toBe(true);
      group.travel = (_, __, to) => (to === behind.id ? undefined : 1);
      group.onAsk = () => 'lose';
      const replacement = await seal('erased');
      await group.propose(leader, `retire ${replaced}`);
      expect(await purgeArchive(group, leader, leader.replica.status.appliedLsn)).toEqual(done);
      // A replica that has not heard of it neither reports the segment as lost, nor puts its own copy back.
      await expect(remote.readWhole(old, signal)).rejects.toMatchObject({ reason: 'SEGMENT_UNAVAILABLE' });
      await files.store(old, { bytes: async () => Buffer.from(marker) });
      expect(await remote.isKept(old, signal)).toBe(false);
      await group.world.sleep(10_000);
      expect(remote.lost.size).toBe(0);
      const ids = (await namesIn(objects, 'segments')).map((name) => Number.parseInt(name, 10));
      expect(new Set(ids)).toEqual(new Set([before, after, replacement]));
    });
  });

  it('does not wait for a node that is down, which purges its log when it is back', () =>
    three(10, archived(sharedObjects(), patient), async (group, leader) => {
      let lsn = await leak(group);
      const away = group.nodes.find((node) => node !== leader)!;
      away.crash('power');
      for (let round = 0; round < 2; round += 1) {
        lsn = await leak(group);
        expect(await purgeArchive(group, leader, lsn)).toEqual(done);
        expect(await purgeLog(group, leader, lsn)).toEqual(done);
      }
      await away.start();
      expect(markedWal(away)).not.toEqual([]);
      expect(await purgeLog(group, away, lsn)).toEqual(done);
      expect(markedWal(away)).toEqual([]);
      await expectEqualReplicas(group);
    }));

  it('takes another snapshot if its own is lost before the trim', () => {
    const objects = sharedObjects();
    return three(11, archived(objects, patient), async (group, leader) => {
      const lsn = await leak(group);
      leader.replica.purgeArchive(lsn);
      const lost = await group.until(() => leader.replica.status.archivedManifest || undefined);
      await objects.delete([`${folder}manifests/${lost}`]);
      expect(leader.replica.status.groupTrimPoint).toBe(0);
      expect(await purgeArchive(group, leader, lsn)).toEqual(done);
      await expectOnlyArchived(objects, leader);
    });
  });

  it('names a repository that is away, and goes on when it is back', () => {
    const objects = sharedObjects();
    let isAway = false;
    const flaky = viewOf(objects, {
      list: (...given) =>
        isAway ? Promise.reject(new ObjectStoreError('UNAVAILABLE', 'no route')) : objects.list(...given),
    });
    return three(7, { ...archived(objects, patient), objects: flaky }, async (group, leader) => {
      const lsn = await leak(group);
      isAway = true;
      expect((await purgeArchive(group, leader, lsn)).waitsFor).toContain('no route');
      isAway = false;
      expect(await purgeArchive(group, leader, lsn)).toEqual(done);
    });
  });

  it('says that it needs a repository', () =>
    three(8, archived(undefined), async (group, leader) => {
      const lsn = await leak(group);
      expect((await purgeArchive(group, leader, lsn)).waitsFor).toContain('set snapshots.repository');
      expect((await purgeLog(group, leader, lsn)).waitsFor).toContain('set snapshots.repository');
    }));

  it('drops the entries of a removed replica, and begins again for one that is added', () =>
    three(9, archived(sharedObjects(), patient), async (group, leader) => {
      const lsn = await leak(group);
      const node = group.nodes.find((each) => each !== leader)!;
      await group.until(() => node.replica.status.appliedLsn >= lsn);
      const { confState } = node.replica;
      await node.running.removeReplica(partitionId, asReplicaId(node.id));
      expect(await purgeLog(group, node, lsn)).toEqual(done);
      expect(markedWal(node)).toEqual([]);
      await node.running.addReplica({ partitionId, replicaId: asReplicaId(9), confState });
      expect((await purgeLog(group, node, lsn)).waitsFor).toBe(`partition 1 has yet to apply LSN ${lsn}`);
      await node.running.removeReplica(partitionId, asReplicaId(9));
      expect(node.running.purgeLog(new Map([[partitionId, lsn]])).isDone).toBe(false);
    }));
});

describe('a single node', () => {
  function alone(trimMode: TrimMode, objects?: MemoryObjectStore): NodeOptions {
    const { archiving = defaultReplicaOptions.archiving } = archived(objects).manager!.replica!;
    const replica = { ...defaultReplicaOptions, archiving, trimMode };
    return { ...(objects && { objects }), partitions: 2, manager: { replica, flush: { ageMs: hourMs } } };
  }

  it('needs no repository, and purges again for a later LSN', () =>
    singleNode(1, alone('persisted'), async (node, group) => {
      for (let round = 0; round < 2; round += 1) {
        const lsn = await leak(group);
        expect(await purgeArchive(group, node, lsn)).toEqual(done);
        expect(await purgeLog(group, node, lsn)).toEqual(done);
        expect(markedWal(node)).toEqual([]);
      }
    }));

  it('replaces snapshots that were taken on request, and takes none if there were none', () => {
    const objects = sharedObjects();
    return singleNode(2, alone('persisted', objects), async (node, group) => {
      const lsn = await leak(group);
      expect(await purgeArchive(group, node, lsn)).toEqual(done);
      expect(await purgeLog(group, node, lsn)).toEqual(done);
      expect(await namesIn(objects, 'manifests')).toEqual([]);
      await node.replica.snapshot();
      const later = await leak(group);
      expect(await purgeArchive(group, node, later)).toEqual(done);
      expect(node.replica.status.archivedLsn).toBeGreaterThan(later);
      await expectOnlyArchived(objects, node);
    });
  });

  it('says that trim.mode is none', () =>
    singleNode(3, alone('none'), async (node, group) => {
      const lsn = await leak(group);
      expect((await purgeArchive(group, node, lsn)).waitsFor).toContain('trim.mode is none');
      expect((await purgeLog(group, node, lsn)).waitsFor).toContain('trim.mode is none');
    }));

  it('names the copies that were set aside, until they are gone', () =>
    singleNode(4, alone('persisted'), async (node, group) => {
      const copies = ['/data/wal.old', '/data/wal/000000000001.wal.bak', '/data/diverged/1'];
      for (const path of [...copies, '/data/diverged/2']) node.disk.putFile(path, Buffer.from(marker));
      expect((await purgeLog(group, node, asLsn(1))).waitsFor).toMatch(new RegExp(`delete ${copies.join(', ')}$`));
      for (const path of copies) await node.disk.mount().removeFile(path);
      expect(await purgeLog(group, node, asLsn(1))).toEqual(done);
      // These include what a power loss would bring back.
      expect([...node.disk.everyContent()].filter(({ path }) => copies.includes(path))).toEqual([]);
    }));
});

describe('while one snapshot after another is asked for', () => {
  /** Each snapshot takes a second, and meanwhile there are new entries and new calls. */
  function keepAsking(group: TestGroup, leader: TestNode): () => Promise<void> {
    group.travel = (message) => (message.type === 'host' ? 500 : 1);
    const calls: Promise<unknown>[] = [];
    const stop = new AbortController();
    const asking = (async () => {
      while (!stop.signal.aborted) {
        await group.propose(leader, 'more');
        calls.push(leader.replica.snapshot());
        await group.world.sleep(200);
      }
    })();
    return async () => {
      stop.abort();
      await asking;
      await Promise.all(calls);
    };
  }

  it('a purge gets its turn, with a snapshot of live values alone', async () => {
    const write = vi.spyOn(PartitionArchive.prototype, 'write');
    onTestFinished(() => write.mockRestore());
    await three(40, archived(sharedObjects()), async (group, leader) => {
      const lsn = await leak(group);
      const stop = keepAsking(group, leader);
      await group.world.sleep(2000);
      expect(await purgeArchive(group, leader, lsn)).toEqual(done);
      await stop();
      const ofLive = write.mock.calls.filter(([{ isOnlyLive }]) => isOnlyLive).map(([{ facts }]) => facts.lsn);
      expect(ofLive).toHaveLength(1);
      expect(ofLive[0]).toBeGreaterThan(lsn);
      expect(leader.replica.status.groupTrimPoint).toBeGreaterThanOrEqual(ofLive[0]!);
    });
  });

  it('old snapshots are collected', async () => {
    const objects = sharedObjects();
    const over = { manifestsKept: 1, collectEveryMs: 2500, graceMs: 10_000 };
    await three(41, archived(objects, over), async (group, leader) => {
      const stop = keepAsking(group, leader);
      await group.until(() => leader.replica.status.archivedLsn !== undefined);
      const [first] = await namesIn(objects, 'manifests');
      expect(first).toBeDefined();
      await group.world.sleep(40_000);
      expect(await namesIn(objects, 'manifests')).not.toContain(first);
      await stop();
    });
  });
});
