/** The replicas of a group compare their states also where no snapshot is ever taken. */
import { describe, expect, it } from 'vitest';
import { appendMany, archived, diverge, three } from '../support/archived-groups.js';

const compareMs = 10_000;
const noRepository = archived(undefined, { compareMs });

describe('a group without a repository', () => {
  it.each(['follows', 'leads'])('stops a replica whose state is not that of the majority, which %s, for good', (role) =>
    three(1, noRepository, async (group, leader) => {
      await appendMany(group, 5);
      const odd = role === 'leads' ? leader : group.nodes.find((node) => node !== leader)!;
      await diverge(group, odd, 1);
      await group.until(() => odd.replica.stopped, 3 * compareMs);
      expect(odd.replica.status.fault).toContain('has diverged from the majority');
      await group.until(() => group.nodes.some(({ replica }) => replica.isLeader));
      await appendMany(group, 3);
      await group.world.sleep(3 * compareMs);
      // The node has it made anew.
      expect(group.nodes.flatMap(({ running }) => running.divergedReplicas)).toEqual([odd.replica]);
    }),
  );

  it('stops one that hears of the comparison late, too', () =>
    three(2, noRepository, async (group, leader) => {
      await appendMany(group, 5);
      const odd = group.nodes.find((node) => node !== leader)!;
      await diverge(group, odd, 1);
      const { commitLsn } = leader.replica.status;
      group.travel = (_, from, to) => (from === odd.id || to === odd.id ? undefined : 1);
      await group.until(() => leader.replica.status.commitLsn > commitLsn, 3 * compareMs);
      await group.world.sleep(2000);
      group.travel = () => 1;
      await group.until(() => odd.replica.stopped, 8000);
    }));

  it('compares once after its last append, and is left alone then', () =>
    three(3, noRepository, async (group, leader) => {
      await appendMany(group, 5);
      const { commitLsn } = leader.replica.status;
      await group.until(() => leader.replica.status.commitLsn > commitLsn, 3 * compareMs);
      await group.world.sleep(20 * compareMs);
      expect(leader.replica.status.commitLsn).toBe(commitLsn + 1);
      // Whoever leads next knows that there is nothing new.
      const next = group.nodes.find((node) => node !== leader)!;
      leader.replica.group.transferLeader(next.replica.replicaId);
      await group.until(() => next.replica.isLeader);
      await group.world.sleep(1000);
      const after = next.replica.status.commitLsn;
      await group.world.sleep(5 * compareMs);
      expect(next.replica.status.commitLsn).toBe(after);
    }));
});
