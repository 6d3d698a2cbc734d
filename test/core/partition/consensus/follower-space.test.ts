/** A follower below its floor, whose WAL still has room. */
import { expect, test } from 'vitest';
import { appendMany, expectEqualReplicas, three } from '../support/archived-groups.js';
import type { TestNode } from '../support/nodes.js';

const mib = 2 ** 20;
const options = { floors: { appends: 200 * mib, follower: 100 * mib } };

async function resize(node: TestNode, capacityBytes: number): Promise<void> {
  node.disk.capacityBytes = capacityBytes;
  await node.running.walHealth.space.check();
}

test('stores a little, then falls behind, and catches up when it has room', () =>
  three(1, options, async (group, leader) => {
    const full = group.nodes.find((node) => node !== leader)!;
    await resize(full, 99 * mib);
    await appendMany(group, 3);
    await expectEqualReplicas(group);
    const before = full.replica.status.durableLsn;
    await appendMany(group, 20, 25_000);
    await group.world.sleep(3000);
    expect(full.replica.status.durableLsn).toBe(before + 10);
    await resize(full, 150 * mib);
    await expectEqualReplicas(group);
  }));

test('stores what the group cannot commit without it', () =>
  three(2, options, async (group, leader) => {
    for (const node of group.nodes) if (node !== leader) await resize(node, 99 * mib);
    const before = leader.replica.raftStatus.lastLsn;
    await appendMany(group, 30, 25_000);
    expect(leader.replica.status.appliedLsn).toBe(before + 30);
  }));

test.each(['follower', 'leader'])('that is far behind catches up when the healthy %s fails', (failing) =>
  three(3, options, async (group, leader) => {
    const [full, other] = group.nodes.filter((node) => node !== leader) as [TestNode, TestNode];
    await resize(full, 99 * mib);
    await appendMany(group, 60, 25_000);
    const { lastLsn } = leader.replica.raftStatus;
    expect(full.replica.status.durableLsn).toBeLessThan(lastLsn - 45);
    (failing === 'leader' ? leader : other).crash('process');
    await Promise.race([appendMany(group, 1), group.world.sleep(10_000)]);
    expect(full.replica.status.durableLsn).toBeGreaterThan(lastLsn);
  }),
);
