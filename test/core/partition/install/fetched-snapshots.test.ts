import { expect, it } from 'vitest';
import { appendMany, archived, changeMembers, newcomer } from '../support/archived-groups.js';
import { sharedObjects } from '../support/nodes.js';

it('a snapshot that a replica fetches is not collected, however long that takes; and goes when it is done', () => {
  const objects = sharedObjects();
  const collecting = { manifestsKept: 1, graceMs: 8000, collectEveryMs: 1000 };
  return newcomer(
    31,
    objects,
    async (group, { leader, away, archivedLsn }) => {
      away.options = { ...archived(objects, { ...collecting, bytesPerSecondMax: 150 }), voters: [1, 2, 3] };
      const first = leader.replica.status.archivedManifest;
      const isThere = (): boolean => [...objects.objects.keys()].some((name) => name.endsWith(`/manifests/${first}`));
      await away.start();
      await changeMembers(group, [['add-learner', 4]]);
      await group.until(() => away.replica.status.bootstrap?.progress !== undefined);
      expect(away.replica.status.bootstrap?.snapshotLsn).toBe(archivedLsn);
      // Five times the grace period, with a newer snapshot all the time.
      for (let at = 0; at < 10; at += 1) {
        await appendMany(group, 2);
        await leader.replica.snapshot();
        await group.world.sleep(4000);
        expect(away.replica.status.bootstrap?.snapshotLsn).toBe(archivedLsn);
        expect(isThere()).toBe(true);
      }
      await group.until(() => away.replica.status.appliedLsn === leader.replica.status.appliedLsn, 600_000);
      await group.until(() => !isThere());
    },
    collecting,
  );
});
