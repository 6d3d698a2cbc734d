/** A node that needs the states of several partitions imports one after the other. */
import { describe, expect, it } from 'vitest';
import { asPartitionId } from '../../../../src/lib/base/ids.js';
import { isSampleRequest } from '../../../../src/core/partition/checkpoint/log-sample.js';
import { ImportPermits } from '../../../../src/core/partition/install/import-permits.js';
import type { ArchivingOptions, BootstrapStatus } from '../../../../src/core/partition/index.js';
import { ObjectStoreError } from '../../../../src/core/object-store/types.js';
import { archived } from '../support/archived-groups.js';
import { sharedObjects, TestGroup, type NodeOptions, type TestNode, type TestReplica } from '../support/nodes.js';

const partitions = [1, 2, 3].map(asPartitionId);
type Objects = ReturnType<typeof sharedObjects>;

function leaderOf(group: TestGroup, partition: (typeof partitions)[number]): Promise<TestReplica> {
  return group.until(() =>
    group.nodes.map(({ manager }) => manager?.replicaOf(partition)).find((replica) => replica?.isLeader),
  );
}

/** Three groups on three nodes have trimmed what the third node lacks, which is about to come back. */
function returning(
  seed: number,
  objects: Objects,
  body: (group: TestGroup, away: TestNode) => Promise<void>,
  isUrgent?: NonNullable<NodeOptions['manager']>['isUrgent'],
  over: Partial<ArchivingOptions> = {},
): Promise<void> {
  const options = archived(objects, { bytesPerSecondMax: 20_000, ...over });
  const manager = { ...options.manager, ...(isUrgent === undefined ? {} : { isUrgent }) };
  const group = new TestGroup(seed, 3, { ...options, manager, partitions: partitions.length });
  const away = group.node(3);
  return group.run(async () => {
    await group.startAll();
    await group.until(() => group.nodes.every(({ repository }) => repository?.problem === ''));
    // So that its node has recorded that it sees the repository.
    await group.world.sleep(2000);
    await away.stop();
    for (const partition of partitions) {
      for (let at = 0; at < 40; at += 1) {
        const leader = await leaderOf(group, partition);
        await leader.propose(Buffer.from(`${partition} ${at} `.padEnd(1000, 'x')));
      }
      const leader = await leaderOf(group, partition);
      const { archivedLsn } = await leader.snapshot();
      await group.until(() => {
        void leader.flush();
        return leader.status.trimPoint >= archivedLsn;
      });
    }
    await body(group, away);
  }, 3_600_000);
}

const importsOf = ({ manager }: TestNode): BootstrapStatus[] =>
  (manager?.replicas ?? []).flatMap(({ status }) => status.bootstrap ?? []);
const isUnderWay = ({ progress, isWaiting, isPreparing }: BootstrapStatus): boolean =>
  progress !== undefined && !isWaiting && !isPreparing;

/** Until all are there. Answers how many were imported, and how many waited, at the same time. */
async function watch(group: TestGroup, away: TestNode): Promise<{ atOnce: number; waiting: number }> {
  const most = { atOnce: 0, waiting: 0 };
  const goals = await Promise.all(partitions.map((partition) => leaderOf(group, partition)));
  await group.until(() => {
    const imports = importsOf(away);
    most.atOnce = Math.max(most.atOnce, imports.filter(isUnderWay).length);
    most.waiting = Math.max(most.waiting, imports.filter(({ isWaiting }) => isWaiting).length);
    return goals.every(
      ({ partitionId, status }) => away.manager?.replicaOf(partitionId).status.appliedLsn === status.appliedLsn,
    );
  }, 600_000);
  return most;
}

describe('a node that returns when the logs of its partitions were trimmed', () => {
  it('imports one snapshot after the other, and says of the others that they wait', () =>
    returning(1, sharedObjects(), async (group, away) => {
      await away.start();
      expect(await watch(group, away)).toEqual({ atOnce: 1, waiting: 2 });
    }));

  it('imports one state of a leader after the other, and has those that wait kept for it', () =>
    returning(
      2,
      sharedObjects(),
      async (group, away) => {
        const { objects: _, ...others } = away.options;
        away.options = others;
        await away.start();
        const most = await watch(group, away);
        expect(most.atOnce).toBe(1);
        expect(most.waiting).toBeGreaterThan(0);
        expect(away.complaints.filter((line) => line.includes('offers no snapshot'))).toEqual([]);
      },
      undefined,
      // An import takes longer than what nobody asks for is kept.
      { bytesPerSecondMax: 60, offerIdleMs: 45_000 },
    ));

  it('goes on with the others while one cannot be fetched', () => {
    const objects = sharedObjects();
    return returning(3, objects, async (group, away) => {
      const get = objects.get.bind(objects);
      let isAway = true;
      objects.get = (name, options) =>
        isAway && name.includes('/1/chunks/')
          ? Promise.reject(new ObjectStoreError('UNAVAILABLE', 'away'))
          : get(name, options);
      // The peers give no state either. They still compare logs, without which the node would follow none of them.
      group.onAsk = ({ request }) => (isSampleRequest(request) ? (answer) => answer : 'lose');
      await away.start();
      const [first, ...others] = partitions.map((partition) => away.running.replicaOf(partition));
      await group.until(() => others.every(({ status }) => status.appliedLsn > 40), 600_000);
      expect(first!.status.appliedLsn).toBeLessThan(40);
      isAway = false;
      await watch(group, away);
    });
  });

  it('lets one that is to come at once wait for no other', () =>
    returning(
      4,
      sharedObjects(),
      async (group, away) => {
        await away.start();
        expect(await watch(group, away)).toEqual({ atOnce: 2, waiting: 1 });
      },
      (partition) => partition === 3,
    ));
});

it('what an import has written is in the way when another one has begun as well', () => {
  const permits = new ImportPermits(1);
  const [one, other] = [asPartitionId(1), asPartitionId(2)];
  permits.begun(one);
  expect([one, other].map((partition) => permits.isInTheWay(partition))).toEqual([false, true]);
  permits.begun(other);
  expect([one, other].map((partition) => permits.isInTheWay(partition))).toEqual([true, true]);
  permits.ended(one);
  expect([one, other].map((partition) => permits.isInTheWay(partition))).toEqual([true, false]);
});
