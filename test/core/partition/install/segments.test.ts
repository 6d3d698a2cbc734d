import { createHash } from 'node:crypto';
import { describe, expect, test, vi } from 'vitest';
import type { MemoryObjectStore } from '../../../../cluster-sim/memory-object-store.js';
import { ObjectStoreError } from '../../../../src/core/object-store/types.js';
import { defaultArchivingOptions, type ArchivingOptions } from '../../../../src/core/partition/index.js';
import { defaultSnapshotSizes } from '../../../../src/core/snapshot/index.js';
import { isSegmentRequest } from '../../../../src/core/partition/segments/segment-messages.js';
import type { SegmentRef } from '../../../../src/lib/base/ports/segment-codec.js';
import {
  appendMany,
  archived,
  changeMembers,
  diverge,
  expectEqualReplicas,
  three,
  trimmedTo,
} from '../support/archived-groups.js';
import { partitionId, sharedObjects, singleNode, TestGroup, type TestNode } from '../support/nodes.js';

const fileBytes = 3000;
const fileOf = (id: number): Uint8Array => Buffer.alloc(fileBytes, `segment ${id} `);
const { signal } = new AbortController();
const running = (group: TestGroup): TestNode[] => group.nodes.filter(({ manager }) => manager !== undefined);

async function seal(group: TestGroup, count: number, holders = running(group)): Promise<SegmentRef[]> {
  const segments: SegmentRef[] = [];
  for (let at = 0; at < count; at += 1) {
    const leader = await group.leader();
    const { lsn: id } = await leader.replica.propose(Buffer.from('begin'));
    const segment = { id, sha256: createHash('sha256').update(fileOf(id)).digest('hex'), fileBytes };
    for (const { replica } of holders) await replica.segments.files.store(segment, { bytes: async () => fileOf(id) });
    await group.propose(leader, `seal ${id} ${segment.sha256} ${fileBytes}`);
    segments.push(segment);
  }
  return segments;
}

const namesOf = ({ objects }: MemoryObjectStore): string[] =>
  [...objects.keys()].filter((name) => name.includes('/segments/'));
const damage = ({ objects }: MemoryObjectStore, name: string): void =>
  void objects.set(name, { bytes: new Uint8Array(fileBytes), modifiedUnixMs: 0 });
const isSound = ({ objects }: MemoryObjectStore, name: string): boolean => (objects.get(name)?.bytes[0] ?? 0) !== 0;
const rot = ({ disk, replica }: TestNode, segment: SegmentRef): void =>
  disk.putFile(replica.segments.files.pathOf(segment), new Uint8Array(fileBytes));

/** Calls back before each such request about a segment, or about an object in `folder`. */
function before(
  objects: MemoryObjectStore,
  method: 'get' | 'putIfAbsent',
  act: (name: string) => unknown,
  folder = '/segments/',
): void {
  const original = (objects[method] as (...parts: unknown[]) => Promise<never>).bind(objects);
  objects[method] = async (name: string, ...rest: unknown[]) => {
    if (name.includes(folder)) await act(name);
    return original(name, ...rest);
  };
}

/** Three nodes have sealed five segments and trimmed their logs. A fourth is about to join. */
function joining(
  seed: number,
  body: (
    group: TestGroup,
    parts: { objects: MemoryObjectStore; leader: TestNode; segments: SegmentRef[]; join: () => Promise<void> },
  ) => Promise<void>,
  over: Partial<ArchivingOptions> = {},
): Promise<void> {
  const objects = sharedObjects();
  const group = new TestGroup(seed, 4, { ...archived(objects, over), voters: [1, 2, 3] });
  return group.run(async () => {
    for (const id of [1, 2, 3]) await group.node(id).start();
    const leader = await group.leader();
    await group.until(() => running(group).every(({ repository }) => repository?.problem === ''));
    const segments = await seal(group, 5);
    await trimmedTo(group, (await leader.replica.snapshot()).archivedLsn);
    const join = async (): Promise<void> => {
      await changeMembers(group, [['add-learner', 4]]);
      await group.node(4).start();
    };
    await body(group, { objects, leader, segments, join });
  }, 3_600_000);
}

async function expectJoined(group: TestGroup): Promise<void> {
  await expectEqualReplicas(group);
  expect(await group.node(4).replica.verify()).toMatchObject({ segments: 5, damaged: [] });
}

describe('a group with sealed segments', () => {
  test('archives and trims nothing while their upload hangs', () => {
    const objects = sharedObjects();
    return three(1, archived(objects), async (group, leader) => {
      await seal(group, 2);
      let isBlocked = true;
      before(objects, 'putIfAbsent', () => group.until(() => !isBlocked));
      const snapshot = leader.replica.snapshot();
      await group.world.sleep(10_000);
      expect(leader.replica.status).toMatchObject({ archivedLsn: undefined, trimPoint: 0 });
      isBlocked = false;
      await trimmedTo(group, (await snapshot).archivedLsn);
      expect(namesOf(objects)).toHaveLength(2);
    });
  });

  test('sends a few requests a minute, however many segments wait, to a store that denies every upload', () => {
    const objects = sharedObjects();
    const { retryMsMin, retryMsMax } = defaultArchivingOptions;
    const options = archived(objects, { automatic: true, ageMs: 10_000, retryMsMin, retryMsMax });
    return three(
      3,
      options,
      async (group, leader) => {
        let puts = 0;
        const deny = (): never => {
          puts += 1;
          throw new ObjectStoreError('DENIED', '403 InvalidAccessKeyId');
        };
        before(objects, 'putIfAbsent', deny);
        await seal(group, 100);
        await group.world.sleep(5 * 60_000);
        puts = 0;
        await group.world.sleep(10 * 60_000);
        expect(puts).toBeGreaterThan(0);
        expect(puts / 10).toBeLessThanOrEqual(2 * defaultSnapshotSizes.chunksInFlightMax);
        expect(leader.replica.status.snapshotFailure).toContain('InvalidAccessKeyId');
      },
      3_600_000,
    );
  });

  test('keeps a file until its damaged object is repaired, which takes no deletion that could arrive late', () => {
    const objects = sharedObjects();
    return three(
      4,
      archived(objects),
      async (group, { replica }) => {
        const segment = { ...(await seal(group, 1))[0]!, streamId: 1, sealLsn: 0, fromSeq: 0, toSeq: 1 };
        await replica.snapshot();
        const [name] = namesOf(objects) as [string];
        const isKept = (): Promise<boolean> => replica.segments.remote.isKept(segment, signal);
        damage(objects, name);
        const deletions = vi.spyOn(objects, 'delete');
        expect(await isKept()).toBe(false);
        await group.until(() => isSound(objects, name));
        expect(await isKept()).toBe(true);
        expect(deletions.mock.calls.flatMap(([names]) => names)).not.toContain(name);
      },
      3_600_000,
    );
  });

  test('purges the object of a retired segment that a slow repair has stored again', () => {
    const objects = sharedObjects();
    return three(4, archived(objects), async (group, { replica, running: manager }) => {
      const segment = { ...(await seal(group, 1))[0]!, streamId: 1, sealLsn: 0, fromSeq: 0, toSeq: 1 };
      await replica.snapshot();
      damage(objects, namesOf(objects)[0]!);
      let arrivesAtMs = 0;
      before(objects, 'putIfAbsent', () =>
        group.world.sleep((arrivesAtMs ||= group.world.nowMs + 20_000) - group.world.nowMs),
      );
      await replica.segments.remote.isKept(segment, signal);
      await group.until(() => arrivesAtMs > 0);
      const { lsn } = await replica.propose(Buffer.from(`retire ${segment.id}`));
      await group.until(() => replica.purgeArchive(lsn).isDone, 15_000);
      await group.until(() => manager.purgeLog(new Map([[partitionId, lsn]])).isDone, 60_000);
      await group.world.sleep(20_000);
      expect(namesOf(objects)).toEqual([]);
    });
  });

  test('archives them by itself, with the same objects, when its leader dies before the manifest and nothing more is written', () => {
    const objects = sharedObjects();
    return three(2, archived(objects, { automatic: true, ageMs: 10_000 }), async (group, leader) => {
      await seal(group, 3);
      const uploads: string[] = [];
      before(objects, 'putIfAbsent', (name) => uploads.push(name));
      const die = (): unknown => leader.manager && (leader.crash('power'), new Promise(() => {}));
      before(objects, 'putIfAbsent', die, '/manifests/');
      await group.until(() => leader.manager === undefined);
      const next = await group.leader();
      await group.until(() => next.replica.status.archivedLsn);
      expect(uploads).toHaveLength(3);
      expect(namesOf(objects)).toEqual(uploads);
    });
  });

  test('uploads a sound copy when its leader has a damaged file, or none', () => {
    const objects = sharedObjects();
    return three(3, archived(objects), async (group, leader) => {
      rot(leader, (await seal(group, 1))[0]!);
      await seal(
        group,
        1,
        group.nodes.filter((node) => node !== leader),
      );
      await leader.replica.snapshot();
      expect(namesOf(objects).map((name) => isSound(objects, name))).toEqual([true, true]);
    });
  });

  test('frees the object of a retired segment although it is idle, and then takes no more snapshots', () => {
    const hourMs = 3_600_000;
    const objects = sharedObjects();
    const options = { automatic: true, manifestsKept: 2, hoursKept: 2, graceMs: hourMs / 2, collectEveryMs: 300_000 };
    const group = new TestGroup(4, 1, archived(objects, options));
    return group.run(async () => {
      await group.startAll();
      const node = await group.leader();
      await group.until(() => node.repository?.problem === '');
      const [retired, kept] = (await seal(group, 2)) as [SegmentRef, SegmentRef];
      await node.replica.snapshot();
      await group.propose(node, `retire ${retired.id}`);
      await group.world.sleep(4.5 * hourMs);
      expect(namesOf(objects)).toEqual([expect.stringContaining(kept.sha256)]);
      const { archivedLsn } = node.replica.status;
      await group.world.sleep(1.5 * hourMs);
      expect(node.replica.status.archivedLsn).toBe(archivedLsn);
    }, 7 * hourMs);
  });

  test('keeps a file that is retired while a snapshot still has to upload it', () => {
    const objects = sharedObjects();
    return singleNode(4, archived(objects), async (node, group) => {
      await group.until(() => node.repository?.problem === '');
      const [segment] = (await seal(group, 1)) as [SegmentRef];
      const { replica } = node;
      const sweep = (): Promise<void> =>
        replica.segments.files.sweep(() => ({
          appliedLsn: replica.lsns.applied,
          persistedLsn: replica.lsns.persisted,
          sealed: () => [],
          isBegun: () => false,
        }));
      const list = objects.list.bind(objects);
      objects.list = async (prefix, options) => {
        objects.list = list;
        await group.propose(node, `retire ${segment.id}`);
        await replica.flush();
        await sweep();
        return list(prefix, options);
      };
      await replica.snapshot();
      expect(namesOf(objects)).toHaveLength(1);
      await sweep();
      expect(replica.segments.files.has(segment)).toBe(false);
    });
  });

  test('finds and repairs damaged and missing objects by itself', () => {
    const objects = sharedObjects();
    return three(5, archived(objects, { scrubIntervalMs: 8000 }), async (group, leader) => {
      await seal(group, 3);
      await leader.replica.snapshot();
      const names = namesOf(objects);
      damage(objects, names[0]!);
      objects.objects.delete(names[2]!);
      await group.until(() => names.every((name) => isSound(objects, name)));
      expect(leader.complaints.filter((text) => text.includes('was repaired'))).toHaveLength(2);
    });
  });

  test('names a lost object again after every node has restarted, until it is back', () => {
    const objects = sharedObjects();
    const options = { scrubIntervalMs: 0, collectEveryMs: 20_000 };
    return three(7, archived(objects, options), async (group, leader) => {
      const [segment] = (await seal(group, 1)) as [SegmentRef];
      await leader.replica.snapshot();
      const [name] = namesOf(objects) as [string];
      const intact = objects.objects.get(name)!;
      damage(objects, name);
      for (const { replica } of group.nodes) await replica.segments.files.evict(segment);
      expect(await leader.replica.segments.remote.isKept({ ...segment, sealLsn: 1 } as never, signal)).toBe(false);
      const lostIds = (): number[] => group.nodes.flatMap(({ replica }) => [...replica.segments.remote.lost.keys()]);
      await group.until(() => lostIds().length > 0);
      await group.world.sleep(2000);

      for (const node of group.nodes) node.crash('process');
      await group.startAll();
      await group.until(() => lostIds().length > 0, 15_000);
      expect(lostIds()).toEqual([segment.id]);

      objects.objects.set(name, intact);
      const isMarked = (): boolean => [...objects.objects.keys()].some((each) => each.includes('/damage/'));
      await group.until(() => lostIds().length === 0 && !isMarked(), 120_000);
    });
  });

  test('a leader begins its scrub at the object that the clock gives, so restarts make it miss none', () => {
    const objects = sharedObjects();
    return three(8, archived(objects, { scrubIntervalMs: 60_000 }), async (group, leader) => {
      await seal(group, 6);
      await leader.replica.snapshot();
      const [read, names] = [[] as number[], namesOf(objects)];
      before(objects, 'get', (name) => {
        if (read.length === 0) read.push(names.indexOf(name), Math.floor(leader.clock.wallMs() / 10_000) % 6);
      });
      await group.until(() => read.length > 0, 90_000);
      expect(read[0]).toBe(read[1]);
    });
  });

  test('repairs an object that only the collector has found damaged, and then frees the spare one', () => {
    const objects = sharedObjects();
    const options = { scrubIntervalMs: 0, graceMs: 1_800_000, collectEveryMs: 300_000 };
    const group = new TestGroup(4, 1, archived(objects, options));
    return group.run(async () => {
      await group.startAll();
      const node = await group.leader();
      await group.until(() => node.repository?.problem === '');
      await seal(group, 1);
      await node.replica.snapshot();
      const [named] = namesOf(objects) as [string];
      const spare = named.replace(/[0-9a-f]+$/, (ending) => '0'.repeat(ending.length));
      objects.objects.set(spare, { ...objects.objects.get(named)! });
      damage(objects, named);
      await group.world.sleep(2 * 3_600_000);
      expect([namesOf(objects), isSound(objects, named)]).toEqual([[named], true]);
    }, 3 * 3_600_000);
  });

  test('keeps the files of a replica that has diverged beside its state', () =>
    three(6, archived(sharedObjects()), async (group, leader) => {
      await seal(group, 2);
      const odd = group.nodes.find((node) => node !== leader)!;
      const { replicaId } = odd.replica;
      await diverge(group, odd, 1);
      await leader.replica.snapshot();
      await group.until(() => odd.running.divergedReplicas.length > 0);
      await odd.running.removeReplica(partitionId, replicaId);
      odd.crash('power');
      expect(await odd.disk.mount().list('/data/diverged/1.segments')).toHaveLength(2);
      expect(await odd.disk.mount().exists('/data/partitions/1.segments')).toBe(false);
    }));
});

test('a single node names its damaged and missing files when it is verified, and gets them from the repository', () =>
  singleNode(7, archived(sharedObjects()), async (node, group) => {
    await group.until(() => node.repository?.problem === '');
    const [damaged, missing] = (await seal(group, 3)) as [SegmentRef, SegmentRef];
    await node.replica.snapshot();
    rot(node, damaged);
    await node.disk.mount().removeFile(node.replica.segments.files.pathOf(missing));
    await node.stop();
    await node.start();
    const found = await node.replica.verify();
    expect(found.segments).toBe(3);
    expect(found.damaged.map(({ problem }) => problem)).toEqual([
      expect.stringContaining('another hash'),
      expect.stringContaining('is missing'),
    ]);
    for (const segment of [damaged, missing])
      expect(Buffer.from(await node.replica.segments.fetch(segment, signal))).toEqual(fileOf(segment.id));
  }));

test('a replica that is removed while it is verified reports no damage', () =>
  singleNode(7, archived(sharedObjects()), async (node, group) => {
    await seal(group, 3);
    const { replica } = node;
    const { files } = replica.segments;
    vi.spyOn(files, 'readChecked').mockImplementationOnce(async (segment) => {
      await node.running.removeReplica(partitionId, replica.replicaId);
      return files.readChecked(segment);
    });
    await expect(replica.verify()).rejects.toMatchObject({ reason: 'SHUTTING_DOWN' });
  }));

describe('a new replica', () => {
  test('gets the files from the repository, several at a time, and installs nothing before it has all', () =>
    joining(10, async (group, { objects, leader, join }) => {
      let [waiting, peerRequests] = [0, 0];
      let isBlocked = true;
      before(objects, 'get', (name) => name !== namesOf(objects)[0] && ((waiting += 1), group.until(() => !isBlocked)));
      group.onAsk = () => ((peerRequests += 1), (answer) => answer);
      await join();
      await group.until(() => waiting > 1 && group.node(4).replica.status.bootstrap?.progress);
      const { groupTrimPoint } = leader.replica.status;
      await appendMany(group, 3);
      await leader.replica.snapshot();
      await group.world.sleep(10_000);
      const { appliedLsn, bootstrap } = group.node(4).replica.status;
      expect([appliedLsn, bootstrap?.progress?.bytesDone]).toEqual([0, fileBytes]);
      expect(leader.replica.status.groupTrimPoint).toBe(groupTrimPoint);
      isBlocked = false;
      await expectJoined(group);
      expect(peerRequests).toBe(0);
    }));

  test('gets from a peer what is damaged or missing in the repository, and repairs it there', () =>
    joining(11, async (group, { objects, join }) => {
      const names = namesOf(objects);
      damage(objects, names[1]!);
      objects.objects.delete(names[3]!);
      await join();
      await expectJoined(group);
      await group.until(() => names.every((name) => isSound(objects, name)));
    }));

  test('gets the files from its leader when it has no repository, and the offer lasts as long as that takes', () =>
    joining(
      12,
      async (group, { join }) => {
        group.node(4).options = { ...archived(undefined, { bytesPerSecondMax: 200 }), voters: [1, 2, 3] };
        await join();
        await group.until(() => group.node(4).replica.status.appliedLsn > 0, 200_000);
        await expectJoined(group);
        expect(group.node(4).complaints.filter((text) => text.includes('installation failed'))).toEqual([]);
      },
      { offerIdleMs: 40_000 },
    ));

  test('gets from the repository what is damaged on the leader that sends its state', () =>
    joining(13, async (group, { objects, leader, segments, join }) => {
      rot(leader, segments[2]!);
      for (const name of [...objects.objects.keys()]) if (name.includes('/manifests/')) objects.objects.delete(name);
      group.onAsk = ({ to, request }) => (isSegmentRequest(request) && to !== leader.id ? 'lose' : (answer) => answer);
      await join();
      await group.until(() => group.node(4).replica.status.appliedLsn > 0);
      expect(await group.node(4).replica.verify()).toMatchObject({ segments: 5, damaged: [] });
    }));

  test.each([30, 45, 60, 80, 110, 150])('has them all after a power loss at operation %d of its disk', (operation) =>
    joining(20 + operation, async (group, { join }) => {
      const node = group.node(4);
      let left = operation;
      node.disk.intercept = () => void ((left -= 1) === 0 && node.crash('power'));
      join().catch(() => {});
      await group.until(() => left <= 0 || (node.manager?.replicas[0]?.status.appliedLsn ?? 0) > 0);
      node.disk.intercept = () => undefined;
      if (left > 0) node.crash('power');
      await node.start();
      await expectJoined(group);
    }),
  );
});
