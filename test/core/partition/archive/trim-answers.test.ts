/** `trim`, with and without `dryRun`, names what holds trimming back where the status does. */
import { describe, expect, it } from 'vitest';
import { appendMany, archived, three } from '../support/archived-groups.js';
import { sharedObjects } from '../support/nodes.js';

describe.each([true, false])('a trim (only to say how far: %s)', (dryRun) => {
  it('says that there is no snapshot yet', () =>
    three(7, archived(sharedObjects()), async (group, leader) => {
      const heldBecause = 'no complete snapshot exists yet';
      await group.until(() => leader.replica.status.trimHeldBecause === heldBecause);
      expect(await leader.replica.trim({ dryRun })).toEqual({
        trimPoint: 0,
        archivedLsn: 0,
        mode: 'archived',
        holds: [{ code: 'NO_SNAPSHOT', message: heldBecause, details: {} }],
        heldBecause,
      });
    }));

  it('says that there is no repository', () =>
    three(7, archived(undefined), async (_group, leader) => {
      const { trimPoint, heldBecause } = await leader.replica.trim({ dryRun });
      expect(trimPoint).toBe(0);
      expect(heldBecause).toMatch(/^no snapshot repository is configured/);
      expect(leader.replica.status.trimHeldBecause).toBe(heldBecause);
    }));

  it('says that the repository is away, and that the last snapshot failed for it', () => {
    const objects = sharedObjects();
    return three(7, archived(objects), async (group, leader) => {
      await appendMany(group, 5);
      await leader.replica.snapshot();
      objects.get = () => Promise.reject(new Error('the repository is away'));
      await appendMany(group, 5);
      await expect(leader.replica.snapshot()).rejects.toThrow('away');
      await group.until(() => leader.repository!.problem !== '');
      const { heldBecause } = await leader.replica.trim({ dryRun });
      expect(heldBecause).toContain(leader.repository!.problem);
      expect(heldBecause).toContain('the last snapshot failed: ');
    });
  });
});
