/** How soon a record is archived with the default schedule, and the age that replicas report until then. */
import { describe, expect, it } from 'vitest';
import { defaultArchivingOptions } from '../../../../src/core/partition/index.js';
import { archived, three } from '../support/archived-groups.js';
import { sharedObjects, TestGroup, type NodeOptions, type TestNode } from '../support/nodes.js';

const minuteMs = 60_000;
const limitMs = 60 * minuteMs;
const pointMs = 5 * minuteMs;

function automatic(objects = sharedObjects()): NodeOptions {
  return archived(objects, { automatic: true, trimDelayMs: defaultArchivingOptions.trimDelayMs });
}

/** Appends a record with the leader's time, as the server does. */
async function append({ replica, clock }: TestNode, aheadMs = 0): Promise<number> {
  const timeMs = Math.floor(clock.ofThisProcess().wallMs()) + aheadMs;
  return (await replica.propose(Buffer.from(`@${timeMs} a record`))).lsn;
}

const ageOn = ({ replica }: TestNode): number | undefined => replica.status.unarchived?.ageMs;
const archivedOn = ({ replica }: TestNode): number => replica.status.archivedLsn ?? 0;

async function restartAll(group: TestGroup): Promise<TestNode> {
  for (const node of group.nodes) await node.stop();
  await group.startAll();
  const leader = await group.leader();
  await group.world.sleep(1000);
  return leader;
}

describe('a record', () => {
  it('is archived within five minutes, and then its partition takes no more snapshots, even after a restart', () =>
    three(
      1,
      automatic(),
      async (group, leader) => {
        const lsn = await append(leader);
        await group.world.sleep(3 * minuteMs);
        expect(archivedOn(leader)).toBe(0);
        await group.world.sleep(2 * minuteMs);
        const archivedLsn = archivedOn(leader);
        expect(archivedLsn).toBeGreaterThan(lsn);
        expect(group.nodes.map(ageOn)).toEqual([undefined, undefined, undefined]);

        const next = await restartAll(group);
        expect(group.nodes.map(ageOn)).toEqual([undefined, undefined, undefined]);
        await group.world.sleep(pointMs);
        expect(archivedOn(next)).toBe(archivedLsn);
      },
      limitMs,
    ));

  it('keeps its age and its deadline through restarts and a change of leader', () =>
    three(
      2,
      automatic(),
      async (group, first) => {
        await append(first);
        await first.replica.snapshot();
        const appendedMs = group.world.nowMs;
        const lsn = await append(first);
        const expectAge = (node: TestNode): void =>
          expect(Math.abs(ageOn(node)! - (group.world.nowMs - appendedMs))).toBeLessThan(10);

        await group.world.sleep(minuteMs);
        await append(first);
        await restartAll(group);
        group.nodes.forEach(expectAge);
        await group.world.sleep(2 * minuteMs);
        (await restartAll(group)).crash('power');
        const last = await group.leader();
        expectAge(last);

        await group.world.sleep(appendedMs + pointMs - group.world.nowMs);
        expect(archivedOn(last)).toBeGreaterThan(lsn);
        expect(ageOn(last)).toBeUndefined();
      },
      limitMs,
    ));

  it('that is appended during a snapshot is the oldest one after it', () =>
    three(3, automatic(), async (group, leader) => {
      await append(leader);
      await group.world.sleep(10_000);
      const snapshot = leader.replica.snapshot();
      await group.until(() => leader.replica.status.snapshot?.lsn);
      const lsn = await append(leader);
      expect((await snapshot).archivedLsn).toBeLessThan(lsn);
      await group.world.sleep(2000);
      for (const node of group.nodes) expect(Math.floor(ageOn(node)! / 1000)).toBe(2);
    }));

  it('with a time in the future does not wait for that time', () =>
    three(4, automatic(), async (group, leader) => {
      const lsn = await append(leader, 24 * 60 * minuteMs);
      await group.world.sleep(pointMs);
      expect(archivedOn(leader)).toBeGreaterThan(lsn);
    }));

  it('is archived in time when the snapshots of many partitions wait for each other', async () => {
    const objects = sharedObjects();
    const group = new TestGroup(5, 1, { ...automatic(objects), partitions: 12 });
    const put = objects.putIfAbsent.bind(objects);
    objects.putIfAbsent = async (name, parts, options) => {
      if (name.includes('/manifests/')) await group.world.sleep(9000);
      return put(name, parts, options);
    };
    await group.run(async () => {
      await group.startAll();
      const { replicas } = group.node(1).running;
      await group.until(() => replicas.every(({ isLeader }) => isLeader));
      const oldestMs: number[] = [];
      for (let step = 0; step < 120; step += 1) {
        await Promise.all(replicas.map((replica) => replica.propose(Buffer.from('a record'))));
        await group.world.sleep(10_000);
        oldestMs.push(Math.max(...replicas.map(({ status }) => status.unarchived?.ageMs ?? 0)));
      }
      // The first round does not know yet how long it takes.
      expect(Math.max(...oldestMs.slice(0, 40))).toBeGreaterThan(pointMs);
      expect(Math.max(...oldestMs.slice(40))).toBeLessThan(pointMs + 30_000);
    }, limitMs);
  });
});

describe('a partition without records', () => {
  it('takes its first snapshot as soon', () =>
    three(6, automatic(), async (group, leader) => {
      expect(ageOn(leader)).toBeUndefined();
      await group.world.sleep(pointMs);
      expect(archivedOn(leader)).toBeGreaterThan(0);
    }));

  it('does not begin that wait again after a restart', () =>
    three(7, automatic(), async (group) => {
      await group.world.sleep(5000);
      const leader = await restartAll(group);
      await group.world.sleep(30_000);
      expect(archivedOn(leader)).toBeGreaterThan(0);
    }));
});

it('a newly configured repository gets the records that are already old at once', () =>
  three(8, archived(undefined), async (group, first) => {
    const lsn = await append(first);
    expect(first.replica.status.unarchived).toBeUndefined();
    await group.world.sleep(pointMs);
    const options = automatic();
    for (const node of group.nodes) node.options = options;
    const leader = await restartAll(group);
    await group.world.sleep(5000);
    expect(archivedOn(leader)).toBeGreaterThan(lsn);
  }));
