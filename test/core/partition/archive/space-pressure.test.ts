/** Snapshots and trims that are brought forward because a node's disk is running out. */
import { expect, it } from 'vitest';
import { appendMany, archived, three } from '../support/archived-groups.js';
import { dataDirectory, sharedObjects, type NodeOptions, type TestNode } from '../support/nodes.js';

const hourMs = 3_600_000;
const patient = { automatic: true, ageMs: hourMs, trimDelayMs: hourMs, trimMarginEntries: 1000 };
const lowWaterMarkBytes = 1 << 20;
const floors = { sealing: lowWaterMarkBytes / 4, index: 2 * lowWaterMarkBytes };
const patientNode = (): NodeOptions => ({ ...archived(sharedObjects(), patient), floors });

/** Only the check sees so little space; writes go on. */
async function setFree({ disk, running }: TestNode, marks: number): Promise<void> {
  disk.capacityBytes = disk.usedBytes + marks * lowWaterMarkBytes;
  await running.walHealth.space.check();
  disk.capacityBytes = Infinity;
}

it.each(['leader', 'follower'])('frees the WAL of a %s that still accepts appends, and then rests', (role) =>
  three(1, patientNode(), async (group, leader) => {
    const short = role === 'leader' ? leader : group.nodes.find((node) => node !== leader)!;
    await setFree(short, 3);
    await appendMany(group, 40, 8000);
    await group.world.sleep(20_000);
    expect(leader.replica.status.archivedLsn).toBeUndefined();
    expect(short.running.walStats.segments).toBeGreaterThan(4);

    const { appliedLsn } = short.replica.status;
    await setFree(short, 1.9);
    await group.until(() => short.running.walStats.oldestSegmentHeldBy === undefined, 20_000);
    const { archivedLsn, groupTrimPoint } = leader.replica.status;
    expect(groupTrimPoint).toBeGreaterThanOrEqual(appliedLsn);
    await group.world.sleep(60_000);
    expect(leader.replica.status.archivedLsn).toBe(archivedLsn);

    // With space again, the delay and the margin are back.
    await setFree(short, 3);
    await appendMany(group, 40, 8000);
    await leader.replica.snapshot();
    await group.world.sleep(20_000);
    expect(leader.replica.status.groupTrimPoint).toBe(groupTrimPoint);
  }),
);

it('keeps its spare segments from a program that is still filling the disk, and deletes them when that has stopped', () =>
  three(1, patientNode(), async (group, leader) => {
    const spares = async (): Promise<string[]> =>
      (await leader.disk.mount().list(`${dataDirectory}/wal`)).filter((name) => name.startsWith('spare'));
    const measure = async (marks: number): Promise<void> => {
      await setFree(leader, marks);
      await group.world.sleep(2000);
    };
    await appendMany(group, 40, 8000);
    await setFree(leader, 1.9);
    await group.until(() => leader.running.walStats.oldestSegmentHeldBy === undefined, 20_000);
    for (const marks of [1, 1, 0.2, 0.1, 0]) await measure(marks);
    expect(await spares()).toHaveLength(2);
    await measure(0);
    expect(await spares()).toEqual([]);
  }));

it('trims nothing while a voter cannot see the repository', () =>
  three(2, patientNode(), async (group, leader) => {
    const other = group.nodes.find((node) => node !== leader)!;
    await other.stop();
    other.options = patientNode();
    await other.start();
    await appendMany(group, 40, 8000);
    await setFree(leader, 1.1);
    await group.world.sleep(60_000);
    const { archivedLsn, groupTrimPoint, trimHolds } = leader.replica.status;
    expect(archivedLsn).toBeGreaterThan(40);
    expect(groupTrimPoint).toBe(0);
    expect(trimHolds.map(({ code }) => code)).toEqual(['REPOSITORY_NOT_PROVED']);
  }));

it('does not wait for a replica that is down', () =>
  three(3, patientNode(), async (group, leader) => {
    await appendMany(group, 1);
    group.nodes.find((node) => node !== leader)!.crash('process');
    await appendMany(group, 40, 8000);
    await setFree(leader, 1.1);
    await group.until(() => leader.running.walStats.oldestSegmentHeldBy === undefined, 30_000);
    expect(leader.replica.status.groupTrimPoint).toBeGreaterThan(40);
  }));

it('takes one snapshot for a follower that is stuck, and keeps the entries that it lacks', () =>
  three(4, patientNode(), async (group, leader) => {
    const stuck = group.nodes.find((node) => node !== leader)!;
    await appendMany(group, 40, 8000);
    group.travel = (message, _, to) => (to === stuck.id && message.type === 'append' ? undefined : 1);
    await appendMany(group, 5);
    await setFree(stuck, 1.1);
    await group.world.sleep(20_000);
    const { archivedLsn } = leader.replica.status;
    expect(archivedLsn).toBeGreaterThan(45);
    await group.world.sleep(60_000);
    expect(leader.replica.status.archivedLsn).toBe(archivedLsn);
    expect(leader.replica.status.groupTrimPoint).toBeLessThanOrEqual(stuck.replica.status.appliedLsn);
  }));
