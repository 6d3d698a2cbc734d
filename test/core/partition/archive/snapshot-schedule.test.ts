/** Snapshots by age, of records that the leader's process did not count as it applied them. */
import { describe, expect, it } from 'vitest';
import {
  SnapshotSchedule,
  type SnapshotScheduleParts,
} from '../../../../src/core/partition/archive/snapshot-schedule.js';
import { appendMany, archived, three } from '../support/archived-groups.js';
import { sharedObjects } from '../support/nodes.js';

const ageMs = 20_000;
const byAge = () => archived(sharedObjects(), { automatic: true, logBytes: 1 << 30, ageMs });

describe('an idle partition', () => {
  it('is due for one snapshot without dead records a day after an election', () => {
    let nowMs = 0;
    const schedule = new SnapshotSchedule({
      environment: { clock: { monotonicMs: () => nowMs } },
      replica: { isLeader: true, lsns: { persisted: 9 } },
      processor: { appliedBytes: 0 },
      log: { trimPoint: 0 },
      committed: { state: { archivedLsn: 8 }, watch: () => undefined },
      options: { logBytes: 1000, ageMs: 1000 },
      collection: { keepsDeletedHistory: false },
      age: {},
      jitter: 1,
    } as unknown as SnapshotScheduleParts);
    const after = (hours: number): boolean[] => {
      nowMs += hours * 3_600_000;
      return [schedule.isDue, schedule.wantsOnlyLive];
    };
    schedule.onLeadership();
    expect(after(23)).toEqual([false, false]);
    schedule.onLeadership();
    expect(after(1)).toEqual([true, true]);
    schedule.onArchived(false);
    expect(after(48)).toEqual([false, false]);
  });

  it('archives the records from before a restart of all nodes, and then takes no more snapshots', async () => {
    await three(1, byAge(), async (group, before) => {
      await appendMany(group, 3);
      await before.replica.snapshot();
      const { lsn } = await before.replica.propose(Buffer.from('after the snapshot'));
      // A restart does not replay an entry that the state store has persisted.
      await group.until(() => group.nodes.every(({ replica }) => replica.status.persistedLsn >= lsn));
      for (const node of group.nodes) await node.stop();
      await group.startAll();

      const { replica } = await group.leader();
      expect(replica.status.archivedLsn).toBeLessThan(lsn);
      await group.world.sleep(2 * ageMs);
      const { archivedLsn } = replica.status;
      expect(archivedLsn).toBeGreaterThanOrEqual(lsn);

      await group.world.sleep(5 * ageMs);
      expect(replica.status.archivedLsn).toBe(archivedLsn);
    });
  });

  it('takes no snapshot on a new leader that has seen all records archived', async () => {
    await three(2, byAge(), async (group, before) => {
      await appendMany(group, 3);
      const { archivedLsn } = await before.replica.snapshot();
      await before.stop();

      const { replica } = await group.leader();
      await group.world.sleep(5 * ageMs);
      expect(replica.status.archivedLsn).toBe(archivedLsn);
    });
  });
});
