/** Partitions that were started together, and grow alike, do not all upload at once. */
import { expect, it } from 'vitest';
import { asPartitionId } from '../../../../src/lib/base/ids.js';
import { archived } from '../support/archived-groups.js';
import { sharedObjects, singleNode } from '../support/nodes.js';

const partitions = [1, 2, 3].map(asPartitionId);

it('a node uploads the snapshot of one partition after the other', async () => {
  const objects = sharedObjects();
  const options = { ...archived(objects), partitions: partitions.length };
  await singleNode(340, options, async (node, group) => {
    await group.until(() => node.repository?.problem === '');
    const put = objects.putIfAbsent.bind(objects);
    const underWay: string[] = [];
    const met = new Set<string>();
    objects.putIfAbsent = async (name, parts, putOptions) => {
      if (!name.includes('/chunks/')) return put(name, parts, putOptions);
      const partition = name.split('/')[1]!;
      underWay.push(partition);
      met.add([...new Set(underWay)].toSorted().join());
      await group.world.sleep(100);
      underWay.splice(underWay.indexOf(partition), 1);
      return put(name, parts, putOptions);
    };
    const replicas = partitions.map((partition) => node.running.replicaOf(partition));
    for (const replica of replicas) await replica.propose(new Uint8Array(1000));
    await Promise.all(replicas.map((replica) => replica.snapshot()));
    expect([...met].toSorted()).toEqual(['1', '2', '3']);
  });
});

it('partitions that grow alike take their snapshots at different times', async () => {
  const options = archived(sharedObjects(), { automatic: true, logBytes: 60_000, ageMs: 1 << 30 });
  await singleNode(341, { ...options, partitions: partitions.length }, async (node, group) => {
    await group.until(() => node.repository?.problem === '');
    const replicas = partitions.map((partition) => node.running.replicaOf(partition));
    const first = new Map<number, number>();
    for (let round = 0; first.size < replicas.length; round += 1) {
      for (const replica of replicas) {
        await replica.propose(new Uint8Array(1000));
        const { archivedLsn = 0 } = replica.status;
        if (archivedLsn > 0 && !first.has(replica.partitionId)) first.set(replica.partitionId, archivedLsn);
      }
      await group.world.sleep(500);
    }
    expect(new Set(first.values()).size).toBeGreaterThan(1);
  });
});
