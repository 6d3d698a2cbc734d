/** Replicas that bootstrap from a snapshot, because the log that they lack is trimmed: whole, damaged and interrupted. */
import { describe, expect, it } from 'vitest';
import { encodeArchivedLsn, isArchivedLsnRequest } from '../../../../src/core/partition/install/archived-lsn.js';
import type { ReplicaObserver } from '../../../../src/core/partition/index.js';
import {
  appendMany,
  archived,
  changeMembers,
  killedOnceWhileItJoins,
  expectEqualReplicas,
  expectNothingLeft,
  newcomer,
  three,
  trimmedTo,
} from '../support/archived-groups.js';
import { sharedObjects } from '../support/nodes.js';
import { sampled } from '../../../support/rounds.js';

/** Told of everything, and interested in stores that are put in place. */
const countingObserver = (onInstalling: () => void): ReplicaObserver =>
  new Proxy({} as ReplicaObserver, { get: (_, name) => (name === 'onInstalling' ? onInstalling : () => {}) });

describe('a replica that needs what was trimmed', () => {
  it('bootstraps from the newest snapshot, follows the log, and is made a voter', () =>
    newcomer(20, sharedObjects(), async (group, { away, archivedLsn }) => {
      await away.start();
      await changeMembers(group, [['add-learner', 4]]);
      await appendMany(group, 5);
      await group.until(() => away.replica.status.appliedLsn > archivedLsn);
      await changeMembers(group, [['add-voter', 4]]);
      await expectEqualReplicas(group);
      expect(away.replica.confState.voters).toContain(4);
      expect(away.replica.status.bootstrap).toBeUndefined();
      await away.stop();
      await away.start();
      await appendMany(group, 3);
      await expectEqualReplicas(group);
      await expectNothingLeft(away);
    }));

  it('could not read its new state at once, and was stopped for good', () =>
    newcomer(26, sharedObjects(), async (group, { away }) => {
      let installations = 0;
      const onInstalling = (): void => {
        installations += 1;
        away.stores.faults.readFailuresPerMille = 1000;
        void group.world.sleep(2000).then(() => (away.stores.faults.readFailuresPerMille = 0));
      };
      away.options = {
        ...away.options,
        manager: { ...away.options.manager, observe: () => countingObserver(onInstalling) },
      };
      await away.start();
      await changeMembers(group, [['add-learner', 4]]);
      await expectEqualReplicas(group);
      expect(installations).toBe(1);
    }));

  it('could not be stopped while its new state could not be read', () =>
    newcomer(27, sharedObjects(), async (group, { away }) => {
      let isInstalling = false;
      const onInstalling = (): void => {
        isInstalling = true;
        away.stores.faults.readFailuresPerMille = 1000;
      };
      const { options } = away;
      away.options = { ...options, manager: { ...options.manager, observe: () => countingObserver(onInstalling) } };
      await away.start();
      await changeMembers(group, [['add-learner', 4]]);
      await group.until(() => isInstalling);
      await group.world.sleep(2000);
      await away.stop();
      away.stores.faults.readFailuresPerMille = 0;
      away.options = options;
      await away.start();
      await expectEqualReplicas(group);
    }));

  it('that was down for long gets a snapshot too, and its old state goes', () =>
    three(21, archived(sharedObjects()), async (group, leader) => {
      await appendMany(group, 10);
      const first = await leader.replica.snapshot();
      await trimmedTo(group, first.archivedLsn);
      const away = group.nodes.find((node) => node !== leader)!;
      await away.stop();
      await appendMany(group, 40);
      const { archivedLsn } = await leader.replica.snapshot();
      await trimmedTo(group, archivedLsn);
      await appendMany(group, 5);
      await away.start();
      await expectEqualReplicas(group);
      expect(away.replica.status.trimPoint).toBe(archivedLsn);
      await expectNothingLeft(away);
    }));

  it('that was away for less than trim.delayMs finds the log, and fetches nothing', () =>
    three(25, archived(sharedObjects(), { trimDelayMs: 60_000 }), async (group, leader) => {
      await appendMany(group, 10);
      const away = group.nodes.find((node) => node !== leader)!;
      await away.stop();
      await appendMany(group, 40);
      const { archivedLsn } = await leader.replica.snapshot();
      await group.world.sleep(40_000);
      expect(leader.replica.status.groupTrimPoint).toBe(0);
      let bootstraps = 0;
      away.options = {
        ...away.options,
        manager: { ...away.options.manager, observe: () => countingObserver(() => (bootstraps += 1)) },
      };
      await away.start();
      await expectEqualReplicas(group);
      await trimmedTo(group, archivedLsn);
      expect(bootstraps).toBe(0);
    }));

  it('says what is missing where there is no repository and nobody to ask, and is brought up to date once there is one', () => {
    const objects = sharedObjects();
    return newcomer(22, objects, async (group, { away }) => {
      away.options = { ...archived(undefined), voters: [1, 2, 3] };
      group.onAsk = () => 'lose';
      await away.start();
      await changeMembers(group, [['add-learner', 4]]);
      await group.until(() => away.replica.status.bootstrap?.problem.includes('no snapshot repository is configured'));
      await group.world.sleep(5000);
      expect(away.replica.status.appliedLsn).toBe(0);
      await away.stop();
      away.options = { ...archived(objects), voters: [1, 2, 3] };
      await away.start();
      await expectEqualReplicas(group);
    });
  });

  it.each(['answers', 'is silent'])('takes an older snapshot than a damaged one, and retries: the leader %s', (how) => {
    const objects = sharedObjects();
    return newcomer(23, objects, async (group, { leader, away }) => {
      const damage = (manifest: string): (() => void) => {
        const name = [...objects.objects.keys()].find((each) => each.endsWith(manifest))!;
        const sound = objects.objects.get(name)!;
        objects.objects.set(name, { ...sound, bytes: sound.bytes.subarray(0, 100) });
        return () => void objects.objects.set(name, sound);
      };
      const first = leader.replica.status.archivedManifest;
      // A newer one, of a leader that was lost when it had confirmed it, and before the group knew.
      group.travel = (message) => (message.type === 'host' ? undefined : 1);
      await appendMany(group, 30, 300);
      await expect(leader.replica.snapshot()).rejects.toMatchObject({ reason: 'SNAPSHOT_NOT_CONFIRMED' });
      group.travel = () => 1;
      const second = [...objects.objects.keys()].find((name) => name.includes('/manifests/') && !name.endsWith(first))!;
      const name = second.slice(second.lastIndexOf('/') + 1);
      const archive = leader.repository!.archive(leader.replica.partitionId);
      const manifest = await archive.read(name);
      await archive.confirm(manifest, name);
      damage(name);
      const heal = damage(first);
      group.onAsk = ({ request }) =>
        how === 'answers' && isArchivedLsnRequest(request) ? () => encodeArchivedLsn(manifest.lsn) : 'lose';
      await away.start();
      await changeMembers(group, [['add-learner', 4]]);
      await group.until(() => away.replica.status.bootstrap?.problem.includes('is damaged'));
      await group.world.sleep(3000);
      heal();
      await expectEqualReplicas(group);
      expect(away.complaints.some((complaint) => complaint.includes('looking for another'))).toBe(true);
    });
  });

  it('takes no snapshot that no quorum has confirmed: a leader that has diverged may have written it', () => {
    const objects = sharedObjects();
    return newcomer(24, objects, async (group, { leader, away, archivedLsn }) => {
      leader.replica.machine.onApply = () => (leader.replica.machine.fillerEntries = 1);
      await appendMany(group, 1);
      leader.replica.machine.onApply = () => {};
      leader.replica.machine.fillerEntries = 0;
      await expect(leader.replica.snapshot()).rejects.toMatchObject({ reason: 'STATE_DIVERGED' });
      const [newest] = await leader.repository!.archive(leader.replica.partitionId).manifests();
      expect(newest!.lsn).toBeGreaterThan(archivedLsn);
      await leader.stop();
      await away.start();
      await changeMembers(group, [['add-learner', 4]]);
      await group.until(() => away.replica.status.trimPoint > 0);
      expect(away.replica.status.trimPoint).toBe(archivedLsn);
      await appendMany(group, 3);
      const sound = [2, 3, 4].map((id) => group.node(id)).filter((node) => node !== leader);
      const last = (await group.leader()).replica.status.appliedLsn;
      await group.until(() => sound.every(({ replica }) => replica.status.appliedLsn >= last));
      const [hash, ...others] = sound.map(({ replica }) => replica.status.stateHash);
      for (const other of others) expect(other).toEqual(hash);
    });
  });

  it.each(sampled(60, 7))(
    'and is killed, or loses power, at any moment of it goes on at the next start (%i)',
    (round) =>
      newcomer(100 + round, sharedObjects(), async (group, { leader, away }) => {
        await killedOnceWhileItJoins(
          group,
          { leader, away },
          { operation: 10 + round * 4, kind: round % 2 === 0 ? 'power' : 'process' },
        );
      }),
  );
});
