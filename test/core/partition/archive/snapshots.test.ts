/** Snapshots, and trimming to the archived LSN, at running replicas. */
import { describe, expect, it, vi } from 'vitest';
import { appendMany, diverge, archived, expectEqualReplicas, three, trimmedTo } from '../support/archived-groups.js';
import { asPartitionId, asReplicaId } from '../../../../src/lib/base/ids.js';
import { PartitionArchive } from '../../../../src/core/snapshot/archive.js';
import { sharedObjects, singleNode, TestGroup } from '../support/nodes.js';

describe('a quiet partition', () => {
  it('is snapshotted when it holds the log of others, and not otherwise', async () => {
    const options = archived(sharedObjects(), { automatic: true, logBytes: 60_000, ageMs: 1 << 30 });
    const manager = { ...options.manager, walTargetBytes: 256 << 10 };
    await singleNode(30, { ...options, manager, partitions: 2 }, async (node, group) => {
      await group.until(() => node.repository?.problem === '');
      const quiet = node.running.replicaOf(asPartitionId(2));
      const { lsn } = await quiet.propose(new Uint8Array(100));
      const { walStats } = node.running;
      expect(walStats.bytes).toBeLessThan(256 << 10);
      await group.world.sleep(30_000);
      expect(quiet.status.archivedLsn).toBeUndefined();
      for (let round = 0; round < 40; round += 1) {
        for (let at = 0; at < 20; at += 1) await node.replica.propose(new Uint8Array(2000));
        await group.world.sleep(500);
      }
      await group.until(() => node.running.walStats.bytes <= 320 << 10, 60_000);
      // Its record is gone from the log; what a snapshot itself has appended is for the next one.
      expect(quiet.status.trimPoint).toBeGreaterThanOrEqual(lsn);
      expect(quiet.status.archivedLsn).toBeGreaterThanOrEqual(lsn);
    });
  });

  it('is snapshotted when it was as busy as the others, and the log is too long', async () => {
    const options = archived(sharedObjects(), { automatic: true, logBytes: 1 << 30, ageMs: 1 << 30 });
    const nodeHeartbeats = { send: () => {}, nodeOf: () => undefined };
    const manager = { ...options.manager, walTargetBytes: 256 << 10, flush: { ageMs: 5000 }, nodeHeartbeats };
    await singleNode(31, { ...options, manager, partitions: 2 }, async (node, group) => {
      await group.until(() => node.repository?.problem === '');
      const { replicas } = node.running;
      for (let at = 0; at < 150; at += 1) for (const replica of replicas) await replica.propose(new Uint8Array(2000));
      expect(node.running.walStats.bytes).toBeGreaterThan(512 << 10);
      await group.until(() => node.running.walStats.bytes <= 256 << 10, 60_000);
      // A snapshot may be under way still; after it they end.
      await group.world.sleep(10_000);
      const archivedLsns = (): unknown[] => replicas.map(({ status }) => status.archivedLsn);
      const before = archivedLsns();
      await group.world.sleep(60_000);
      expect(archivedLsns()).toEqual(before);
    });
  });
});

describe('a snapshot of a group of three', () => {
  it('is archived when a quorum has its state, and then lets every replica trim its log to it', () =>
    three(1, archived(sharedObjects()), async (group, leader) => {
      await appendMany(group, 20);
      expect(leader.replica.status.trimHeldBecause).toContain('no complete snapshot exists yet');
      const { archivedLsn, manifest } = await leader.replica.snapshot();
      expect(archivedLsn).toBeGreaterThan(20);
      expect(leader.replica.status).toMatchObject({ archivedLsn, archivedManifest: manifest, snapshotFailure: '' });
      await trimmedTo(group, archivedLsn);
      for (const { replica } of group.nodes) {
        expect(replica.status).toMatchObject({ archivedLsn, trimPoint: archivedLsn, groupTrimPoint: archivedLsn });
      }
      await appendMany(group, 5);
      await expectEqualReplicas(group);
    }));

  it('joins the one under way, and a second one uploads only what is new', async () => {
    const objects = sharedObjects();
    await three(2, archived(objects), async (group, leader) => {
      await appendMany(group, 200, 400);
      const [one, other] = await Promise.all([leader.replica.snapshot(), leader.replica.snapshot()]);
      expect(other).toEqual(one);
      const before = objects.usedBytes;
      await appendMany(group, 5, 400);
      await leader.replica.snapshot();
      expect(objects.usedBytes - before).toBeLessThan(before / 3);
    });
  });

  it('has what was acknowledged before it was asked for, although an older one was under way', () =>
    three(2, archived(sharedObjects()), async (group, leader) => {
      const { replica } = leader;
      await appendMany(group, 20);
      // The older one waits for its confirmation.
      group.travel = (message) => (message.type === 'host' ? 500 : 1);
      const older = replica.snapshot();
      await group.until(() => replica.status.snapshot?.lsn !== undefined);
      const { lsn } = await replica.propose(new Uint8Array(100));
      expect(replica.status.snapshot!.lsn).toBeLessThan(lsn);
      const [one, other] = await Promise.all([replica.snapshot(), replica.snapshot()]);
      expect((await older).archivedLsn).toBeLessThan(lsn);
      expect(one.archivedLsn).toBeGreaterThan(lsn);
      expect(other).toEqual(one);
    }));

  it('is refused by a follower, and without a repository, which the status tells', async () => {
    await three(3, archived(undefined), async (group, leader) => {
      const follower = group.nodes.find((node) => node !== leader)!;
      await expect(follower.replica.snapshot()).rejects.toMatchObject({ reason: 'NOT_LEADER' });
      await expect(leader.replica.snapshot()).rejects.toMatchObject({ reason: 'REPOSITORY_NOT_CONFIGURED' });
      await appendMany(group, 5);
      await leader.replica.flush();
      expect(leader.replica.status.trimPoint).toBe(0);
      expect(leader.replica.status.trimHeldBecause).toContain('set snapshots.repository');
    });
  });

  it('is not archived while no quorum says what it has, and the next attempt is', () =>
    three(4, archived(sharedObjects()), async (group, leader) => {
      await appendMany(group, 5);
      group.travel = (message) => (message.type === 'host' ? undefined : 1);
      await expect(leader.replica.snapshot()).rejects.toMatchObject({ reason: 'SNAPSHOT_NOT_CONFIRMED' });
      await group.world.sleep(2000);
      expect(leader.replica.status.archivedLsn).toBeUndefined();
      expect(leader.replica.status.trimHeldBecause).toContain('the last snapshot failed: no quorum has confirmed');
      group.travel = () => 1;
      const { archivedLsn } = await (await group.leader()).replica.snapshot();
      await trimmedTo(group, archivedLsn);
    }));

  it('archives, but lets nothing be trimmed, while a voter has not proved that it sees the same repository', async () => {
    const group = new TestGroup(5, 3, archived(sharedObjects()));
    await group.run(async () => {
      // Three private directories are no repository.
      for (const node of group.nodes) node.options = archived(sharedObjects());
      await group.startAll();
      await group.until(() => group.nodes.every(({ repository }) => repository?.problem === ''));
      const leader = await group.leader();
      await appendMany(group, 5);
      await leader.replica.snapshot();
      for (const node of group.nodes) await node.replica.flush();
      await group.world.sleep(20_000);
      for (const { replica } of group.nodes) expect(replica.status.trimPoint).toBe(0);
      expect(leader.replica.status.trimHeldBecause).toContain(
        "has not proved that it sees this leader's snapshot repository",
      );
    });
  });

  it.each([
    ['what its node had recorded is the repository', (id: string) => id, true],
    ['its node had recorded another one', () => 'f'.repeat(32), false],
    ['its node had recorded nothing', () => '', false],
  ])('lets a new leader trim while a voter is away, if %s: %#', async (_what, recordedOf, isTrimmed) => {
    const recorded = new Map<number, string>();
    const options = archived(sharedObjects());
    const manager = { ...options.manager, recordedRepository: (_: number, id: number) => recorded.get(id) ?? '' };
    await three(13, { ...options, manager }, async (group, leader) => {
      await appendMany(group, 5);
      const away = group.nodes.find((node) => node !== leader)!;
      recorded.set(away.id, recordedOf(leader.repository!.verifiedId));
      away.crash('process');
      const other = group.nodes.find((node) => node !== leader && node !== away)!;
      leader.replica.group.transferLeader(asReplicaId(other.id));
      await group.until(() => other.replica.isLeader);
      const { archivedLsn } = await other.replica.snapshot();
      if (isTrimmed) return trimmedTo(group, archivedLsn);
      await other.replica.flush();
      await group.world.sleep(60_000);
      expect(other.replica.status.groupTrimPoint).toBe(0);
      expect(other.replica.status.trimHeldBecause).toContain(`replica ${away.id}: the node has not proved`);
    });
  });

  it('lets nothing be trimmed on a record while the node itself says something else', async () => {
    const recorded = new Map<number, string>();
    const options = archived(sharedObjects());
    const manager = { ...options.manager, recordedRepository: (_: number, id: number) => recorded.get(id) ?? '' };
    const group = new TestGroup(14, 3, { ...options, manager });
    await group.run(async () => {
      group.node(3).options = { ...archived(sharedObjects()), manager };
      await group.startAll();
      await group.until(() => group.nodes.every(({ repository }) => repository?.problem === ''));
      for (const { id } of group.nodes) recorded.set(id, group.node(1).repository!.verifiedId);
      const leader = await group.leader();
      if (leader.id === 3) leader.replica.group.transferLeader(asReplicaId(1));
      await group.until(() => group.nodes.some(({ id, replica }) => id !== 3 && replica.isLeader));
      await appendMany(group, 5);
      await (await group.leader()).replica.snapshot();
      for (const node of group.nodes) await node.replica.flush();
      await group.world.sleep(60_000);
      for (const { replica } of group.nodes) expect(replica.status.trimPoint).toBe(0);
    });
  });

  it('lets nothing be trimmed on what a node has said, when it has recorded something else since and says nothing', async () => {
    const recorded = new Map<number, string>();
    const options = archived(sharedObjects());
    const manager = { ...options.manager, recordedRepository: (_: number, id: number) => recorded.get(id) ?? '' };
    await three(15, { ...options, manager }, async (group, leader) => {
      for (const { id } of group.nodes) recorded.set(id, leader.repository!.verifiedId);
      await appendMany(group, 5);
      await trimmedTo(group, (await leader.replica.snapshot()).archivedLsn);
      const { groupTrimPoint } = leader.replica.status;
      await appendMany(group, 5);
      const { archivedLsn } = await leader.replica.snapshot();
      const away = group.nodes.find((node) => node !== leader)!;
      away.crash('process');
      recorded.set(away.id, 'f'.repeat(32));
      for (const node of group.nodes) if (node !== away) await node.replica.flush();
      await group.world.sleep(60_000);
      expect(leader.replica.status).toMatchObject({ archivedLsn, groupTrimPoint });
      expect(leader.replica.status.trimHeldBecause).toContain(`replica ${away.id}: the node has not proved`);
    });
  });

  it('lets nothing be trimmed while a voter sees a copy of the repository, which has its identity but not the snapshot', async () => {
    const [place, copy] = [sharedObjects(), sharedObjects()];
    const group = new TestGroup(16, 3, archived(place));
    await group.run(async () => {
      await group.startAll();
      await group.until(() => group.nodes.every(({ repository }) => repository?.problem === ''));
      const leader = await group.leader();
      await appendMany(group, 5);
      const first = await leader.replica.snapshot();
      await trimmedTo(group, first.archivedLsn);
      for (const [name, bytes] of place.objects) copy.objects.set(name, bytes);
      const moved = group.nodes.find((node) => node !== leader)!;
      await moved.stop();
      moved.options = archived(copy);
      await moved.start();
      await group.until(() => moved.repository?.verifiedId === leader.repository?.verifiedId);
      await appendMany(group, 5);
      const second = await leader.replica.snapshot();
      for (const node of group.nodes) await node.replica.flush();
      await group.world.sleep(60_000);
      expect(leader.replica.status.groupTrimPoint).toBe(first.archivedLsn);
      expect(leader.replica.status.trimHeldBecause).toContain(`replica ${moved.id}: the node has not proved`);
      // Nor is it recorded, to count while the node is silent.
      expect(moved.repository?.verifiedId).not.toBe('');
      expect(moved.repository?.recordableId).toBe('');
      // What is lacking comes, manifests before what they name.
      const come = (isTime: (name: string) => boolean): void => {
        for (const [name, bytes] of place.objects) if (isTime(name)) copy.objects.set(name, bytes);
      };
      come((name) => !name.includes('/chunks/'));
      await group.world.sleep(60_000);
      expect(leader.replica.status.groupTrimPoint).toBe(first.archivedLsn);
      expect(moved.repository?.recordableId).toBe('');
      come(() => true);
      await trimmedTo(group, second.archivedLsn);
      expect(moved.repository?.recordableId).toBe(leader.repository?.verifiedId);
    });
  });

  it('asks anew when a trim comes due: what a voter saw when it was archived may be gone by then', async () => {
    const [place, copy] = [sharedObjects(), sharedObjects()];
    const group = new TestGroup(19, 3, archived(place, { trimDelayMs: 300_000 }));
    await group.run(async () => {
      await group.startAll();
      await group.until(() => group.nodes.every(({ repository }) => repository?.problem === ''));
      const leader = await group.leader();
      const moved = group.nodes.find((node) => node !== leader)!;
      for (const [name, bytes] of place.objects) copy.objects.set(name, bytes);
      await moved.stop();
      moved.options = archived(copy);
      await moved.start();
      await group.until(() => moved.repository?.verifiedId === leader.repository?.verifiedId);
      await appendMany(group, 5);
      const { archivedLsn } = await leader.replica.snapshot();
      for (const [name, bytes] of place.objects) copy.objects.set(name, bytes);
      for (const node of group.nodes) await node.replica.flush();
      await group.world.sleep(60_000);
      expect(moved.repository?.recordableId).not.toBe('');
      for (const name of copy.objects.keys()) if (name.includes('/manifests/')) copy.objects.delete(name);
      await group.world.sleep(400_000);
      expect(leader.replica.status.groupTrimPoint).toBeLessThan(archivedLsn);
      expect(leader.replica.status.trimHeldBecause).toContain(`replica ${moved.id}: the node has not proved`);
      expect(moved.repository?.recordableId).toBe('');
      // It leads, whom nobody asks, and finds all of it again.
      for (const [name, bytes] of place.objects) copy.objects.set(name, bytes);
      leader.replica.group.transferLeader(moved.replica.replicaId);
      await group.until(() => moved.replica.isLeader);
      await group.until(() => moved.replica.status.groupTrimPoint === archivedLsn);
      expect(moved.repository?.recordableId).toBe(leader.repository?.verifiedId);
    }, 3_600_000);
  });

  it('stops a replica whose state is not that of the majority for good, also when its node is started again', () =>
    three(17, archived(sharedObjects()), async (group, leader) => {
      await appendMany(group, 5);
      const odd = group.nodes.find((node) => node !== leader)!;
      const message = (): string | undefined => odd.replica.status.fault;
      await diverge(group, odd, 1);
      await leader.replica.snapshot();
      await group.until(() => odd.replica.stopped);
      const why = message();
      expect(why).toContain('has diverged from the majority');
      await group.world.sleep(1000);
      for (const end of ['kill', 'stop'] as const) {
        if (end === 'kill') odd.crash('power');
        else await odd.stop();
        const { manager } = odd;
        expect(manager).toBeUndefined();
        await odd.start();
        expect(message()).toBe(why);
        expect(odd.running.divergedReplicas).toEqual([odd.replica]);
        await appendMany(group, 3);
        expect(() => odd.replica.reader).toThrow('has diverged from the majority');
      }
      // Another one in its place is not what was wrong.
      await odd.running.removeReplica(odd.replica.partitionId, odd.replica.replicaId);
      expect(await odd.disk.mount().list('/data/diverged')).toEqual(['1']);
      const text = new TextDecoder().decode(await odd.disk.mount().readFile('/data/partitions/fenced.json'));
      expect(JSON.parse(text)).toMatchObject({ fenced: [] });
    }));

  it('stops all replicas, for good, when no state has a majority', () =>
    three(18, archived(sharedObjects()), async (group, leader) => {
      await appendMany(group, 5);
      for (const [at, node] of group.nodes.filter((each) => each !== leader).entries())
        await diverge(group, node, at + 1);
      await expect(leader.replica.snapshot()).rejects.toMatchObject({ reason: 'STATE_DISPUTED' });
      // The others stop at its word: it must have stopped before it gives it.
      await group.until(() => {
        const stopped = group.nodes.map(({ replica }) => replica.stopped !== undefined);
        if (leader.replica.stopped === undefined) expect(stopped).not.toContain(true);
        return !stopped.includes(false);
      });
      await group.world.sleep(1000);
      for (const node of group.nodes) node.crash('power');
      await group.startAll();
      await group.world.sleep(5000);
      for (const { replica, running } of group.nodes) {
        expect(replica.status).toMatchObject({ role: 'stopped' });
        expect(replica.status.fault).toContain('no state has a majority');
        // Nobody knows which is right: none is made anew by itself.
        expect(running.divergedReplicas).toEqual([]);
      }
    }));

  it('stops a replica whose state is not that of the majority, also when it leads', () =>
    three(6, archived(sharedObjects()), async (group, leader) => {
      await appendMany(group, 5);
      const odd = group.nodes.find((node) => node !== leader)!;
      await diverge(group, odd, 1);
      await leader.replica.snapshot();
      await group.until(() => odd.replica.stopped);
      expect(odd.replica.status.fault).toContain('has diverged from the majority');
      await appendMany(group, 3);
    }));

  it('keeps a margin, and a delay', () =>
    three(7, archived(sharedObjects(), { trimMarginEntries: 7, trimDelayMs: 5000 }), async (group, leader) => {
      await appendMany(group, 30);
      const { archivedLsn } = await leader.replica.snapshot();
      await group.world.sleep(2000);
      expect(leader.replica.status.groupTrimPoint).toBe(0);
      expect(leader.replica.status.trimHeldBecause).toContain('trim.delayMs');
      await trimmedTo(group, archivedLsn - 7);
      expect(leader.replica.status.groupTrimPoint).toBe(archivedLsn - 7);
      await group.until(() => leader.replica.status.trimHeldBecause.includes('trim.marginEntries'));
    }));

  it('is taken by itself when enough was appended, and not again for an idle partition', async () => {
    const objects = sharedObjects();
    await three(
      8,
      archived(objects, { automatic: true, logBytes: 2000, ageMs: 60_000 }),
      async (group, leader) => {
        await appendMany(group, 40);
        await group.until(() => leader.replica.status.archivedLsn);
        await group.world.sleep(120_000);
        const manifests = (): number =>
          [...objects.objects.keys()].filter((name) => name.includes('/manifests/')).length;
        const before = manifests();
        await group.world.sleep(600_000);
        expect(manifests()).toBe(before);
      },
      1_000_000,
    );
  });

  it('does not let the log be trimmed when its manifest is gone before that', async () => {
    const objects = sharedObjects();
    await three(9, archived(objects, { trimDelayMs: 3000 }), async (group, leader) => {
      await appendMany(group, 10);
      const { manifest } = await leader.replica.snapshot();
      const name = [...objects.objects.keys()].find((each) => each.endsWith(manifest))!;
      objects.objects.delete(name);
      for (const node of group.nodes) await node.replica.flush();
      await group.world.sleep(20_000);
      for (const { replica } of group.nodes) expect(replica.status.trimPoint).toBe(0);
      expect((await group.leader()).replica.status.trimHeldBecause).toContain('cannot be read back');
    });
  });

  it('is taken anew when it is gone from the repository, also of an idle partition', async () => {
    const objects = sharedObjects();
    const over = { automatic: true, logBytes: 1 << 30, ageMs: 5000, collectEveryMs: 2000 };
    await three(11, archived(objects, over), async (group, leader) => {
      await appendMany(group, 10);
      const first = await leader.replica.snapshot();
      await trimmedTo(group, first.archivedLsn);
      const name = [...objects.objects.keys()].find((each) => each.endsWith(first.manifest))!;
      objects.objects.delete(name);
      const isNewer = (): boolean => (leader.replica.status.archivedLsn ?? 0) > first.archivedLsn;
      await group.until(isNewer, 30_000);
      const { archivedManifest } = leader.replica.status;
      expect([...objects.objects.keys()].some((each) => each.endsWith(archivedManifest))).toBe(true);
    });
  });

  it('is confirmed again where the repository has lost what says so, and taken anew where that is damaged', async () => {
    const objects = sharedObjects();
    const over = { automatic: true, logBytes: 1 << 30, ageMs: 1 << 30, collectEveryMs: 2000 };
    await three(12, archived(objects, over), async (group, leader) => {
      await appendMany(group, 10);
      const first = await leader.replica.snapshot();
      await trimmedTo(group, first.archivedLsn);
      const name = [...objects.objects.keys()].find((each) => each.endsWith(`/confirmations/${first.manifest}`))!;
      const sound = objects.objects.get(name)!;
      objects.objects.delete(name);
      await group.until(() => objects.objects.has(name), 30_000);
      expect(objects.objects.get(name)!.bytes).toEqual(sound.bytes);
      expect(leader.replica.status.archivedLsn).toBe(first.archivedLsn);
      objects.objects.set(name, { ...sound, bytes: sound.bytes.subarray(0, 20) });
      await group.until(() => (leader.replica.status.archivedLsn ?? 0) > first.archivedLsn, 30_000);
    });
  });

  it('is collected also where the next one is always due', async () => {
    const objects = sharedObjects();
    const over = { automatic: true, logBytes: 1, manifestsKept: 1, collectEveryMs: 2500, graceMs: 10_000 };
    await three(13, archived(objects, over), async (group, leader) => {
      const names = (): string[] => [...objects.objects.keys()].filter((name) => name.includes('/manifests/'));
      await appendMany(group, 1);
      await group.until(() => names().length > 0);
      const [first] = names();
      for (const untilMs = group.world.nowMs + 60_000; group.world.nowMs < untilMs; await group.world.sleep(200)) {
        await group.propose(leader, 'more');
      }
      expect(names().length).toBeGreaterThan(1);
      expect(names()).not.toContain(first);
    });
  });

  it('is collected also where each one waits for its turn for more than half the grace period', async () => {
    const objects = sharedObjects();
    const over = { automatic: true, logBytes: 1, manifestsKept: 1, collectEveryMs: 1000, graceMs: 10_000 };
    await three(16, archived(objects, over), async (group, leader) => {
      const names = (): string[] => [...objects.objects.keys()].filter((name) => name.includes('/manifests/'));
      await appendMany(group, 1);
      await group.until(() => names().length > 0);
      const [first] = names();
      for (let round = 0; round < 10; round += 1) {
        // As the snapshot of another partition does.
        const release = await leader.repository!.takeSlot(new AbortController().signal);
        await group.propose(leader, 'more');
        await group.world.sleep(7000);
        release();
        await group.world.sleep(100);
      }
      expect(names().length).toBeGreaterThan(1);
      expect(names()).not.toContain(first);
    });
  });

  it('is collected by a node that restarts within each grace period, for which only its uptime counts', async () => {
    const objects = sharedObjects();
    const over = { manifestsKept: 1, collectEveryMs: 1000, graceMs: 10_000 };
    await singleNode(16, archived(objects, over), async (node, group) => {
      await group.until(() => node.repository?.problem === '');
      const names = (folder: string): string[] => [...objects.objects.keys()].filter((name) => name.includes(folder));
      for (const value of ['one', 'two']) {
        await group.propose(node, value);
        await node.replica.snapshot();
      }
      const unused = names('/chunks/')[0]!.replace(/\w{16}$/, 'f'.repeat(16));
      objects.objects.set(unused, { bytes: new Uint8Array(5), modifiedUnixMs: 0 });
      const run = async (times: number): Promise<[number, boolean]> => {
        for (let time = 0; time < times; time += 1) {
          node.crash('power');
          await group.world.sleep(20_000);
          await node.start();
          await group.world.sleep(4900);
        }
        return [names('/manifests/').length, objects.objects.has(unused)];
      };
      expect(await run(2)).toEqual([2, true]);
      expect(await run(5)).toEqual([1, false]);
    });
  });

  it('is collected without a complaint by a node that cannot store the grace periods', async () => {
    const objects = sharedObjects();
    const over = { manifestsKept: 1, collectEveryMs: 1000, graceMs: 10_000 };
    await singleNode(16, archived(objects, over), async (node, group) => {
      await group.until(() => node.repository?.problem === '');
      let refusals = 0;
      node.disk.intercept = ({ kind, path }) => {
        if (kind !== 'write' || !path.includes('.unused.json')) return undefined;
        refusals += 1;
        return { kind: 'fail', code: 'ENOSPC' };
      };
      for (const value of ['one', 'two']) {
        await group.propose(node, value);
        await node.replica.snapshot();
      }
      await group.until(() => [...objects.objects.keys()].filter((name) => name.includes('/manifests/')).length === 1);
      expect(refusals).toBeGreaterThan(0);
      expect(node.complaints).toEqual([]);
    });
  });

  it('is kept as the first of its hour, while later ones are collected', async () => {
    const objects = sharedObjects();
    const over = { manifestsKept: 1, hoursKept: 1, collectEveryMs: 1000, graceMs: 10_000 };
    await three(16, archived(objects, over), async (group, leader) => {
      const written: string[] = [];
      for (let round = 0; round < 4; round += 1) {
        await group.propose(leader, 'more');
        written.push((await leader.replica.snapshot()).manifest);
      }
      await group.world.sleep(30_000);
      const names = [...objects.objects.keys()];
      const left = written.filter((name) => names.some((each) => each.endsWith(`/manifests/${name}`)));
      expect(left).toEqual([written[0], written[3]]);
    });
  });

  it("is kept for as long as another node's settings ask for it", async () => {
    const objects = sharedObjects();
    const own = { manifestsKept: 1, hoursKept: 0, recoverableMs: 0, graceMs: 10_000 };
    let agreed = { ...own, manifestsKept: 2 };
    const over = { ...own, collectEveryMs: 1000, keptByCluster: () => agreed };
    await three(16, archived(objects, over), async (group, leader) => {
      const kept = (): number => [...objects.objects.keys()].filter((name) => name.includes('/manifests/')).length;
      for (const value of ['one', 'two']) {
        await group.propose(leader, value);
        await leader.replica.snapshot();
      }
      await group.world.sleep(20_000);
      expect(kept()).toBe(2);
      agreed = own;
      await group.world.sleep(20_000);
      expect(kept()).toBe(1);
    });
  });

  it('stays recoverable after the next one was taken, however old it is itself, and is then collected', async () => {
    const objects = sharedObjects();
    const over = { manifestsKept: 1, recoverableMs: 40_000, collectEveryMs: 1000, graceMs: 10_000 };
    await three(16, archived(objects, over), async (group, leader) => {
      await group.propose(leader, 'before');
      const { manifest } = await leader.replica.snapshot();
      const isKept = () => [...objects.objects.keys()].some((name) => name.endsWith(`/manifests/${manifest}`));
      await group.world.sleep(60_000);
      await group.propose(leader, 'after');
      await leader.replica.snapshot();
      await group.world.sleep(39_000);
      expect(isKept()).toBe(true);
      await group.world.sleep(6000);
      expect(isKept()).toBe(false);
    });
  });

  it('is collected also where no leadership lasts as long as the grace period', async () => {
    const objects = sharedObjects();
    const over = { manifestsKept: 1, collectEveryMs: 1000, graceMs: 10_000 };
    await three(15, archived(objects, over), async (group) => {
      const isThere = (name: string): boolean => [...objects.objects.keys()].some((each) => each.endsWith(`/${name}`));
      const written: string[] = [];
      for (let round = 0; round < 12; round += 1) {
        const leader = await group.leader();
        await group.propose(leader, 'more');
        written.push((await leader.replica.snapshot()).manifest);
        await group.world.sleep(4000);
        const next = group.nodes[(group.nodes.indexOf(leader) + 1) % 3]!;
        await leader.replica.group.handOver(next.replica.status.replicaId, { timeoutMs: 5000 });
      }
      expect(isThere(written[0]!)).toBe(false);
      expect(isThere(written.at(-1)!)).toBe(true);
    });
  });

  it('is collected by one run at a time, and not while one is written, however long either takes', async () => {
    const over = { automatic: true, logBytes: 500, manifestsKept: 1, collectEveryMs: 1000, graceMs: 100_000 };
    await three(14, archived(sharedObjects(), over), async (group, leader) => {
      // Each node has one of its own.
      const busy = new Set<PartitionArchive>();
      const seen = { write: 0, collect: 0, together: 0 };
      const slowly = async <Value>(archive: PartitionArchive, work: () => Promise<Value>): Promise<Value> => {
        if (busy.has(archive)) seen.together += 1;
        busy.add(archive);
        await group.world.sleep(3500);
        return work().finally(() => busy.delete(archive));
      };
      for (const kind of ['write', 'collect'] as const) {
        const original = Reflect.get(PartitionArchive.prototype, kind) as (...args: unknown[]) => Promise<never>;
        vi.spyOn(PartitionArchive.prototype, kind).mockImplementation(function (
          this: PartitionArchive,
          ...args: unknown[]
        ) {
          seen[kind] += 1;
          return slowly(this, () => original.apply(this, args));
        });
      }
      try {
        for (const untilMs = group.world.nowMs + 60_000; group.world.nowMs < untilMs; await group.world.sleep(100)) {
          await group.propose(leader, 'x'.repeat(100));
        }
      } finally {
        vi.restoreAllMocks();
      }
      expect(seen.write).toBeGreaterThan(3);
      expect(seen.collect).toBeGreaterThan(3);
      expect(seen.together).toBe(0);
    });
  });

  it('is what a restarted group knows of, and goes on trimming by', () =>
    three(10, archived(sharedObjects()), async (group, leader) => {
      await appendMany(group, 10);
      const { archivedLsn } = await leader.replica.snapshot();
      await trimmedTo(group, archivedLsn);
      for (const node of group.nodes) node.crash('power');
      await group.startAll();
      await group.leader();
      await group.until(() => group.nodes.every(({ replica }) => replica.status.archivedLsn === archivedLsn));
      for (const { replica } of group.nodes) await replica.flush();
      for (const { replica } of group.nodes) expect(replica.status.trimPoint).toBe(archivedLsn);
      await appendMany(group, 5);
      await expectEqualReplicas(group);
    }));
});
