/** Clients may reach one node only, as from outside of a network of containers. */
import { expect, test } from 'vitest';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { firstBatchOf } from '../support/first-batch.js';
import { smallSettings } from '../support/small-settings.js';

test('a replica is verified on the node that is named, through any other', async () => {
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 1, cluster: { replicationFactor: 2 } });
  await cluster.start();
  const clients = cluster.hosts.map((host) => host.client({ retry: { attemptsMax: 1 } }));
  const { partition } = await clients[0]!.streams.create('s', { ifNotExists: true });
  await clients[0]!.append('s', ['a', 'b'], firstBatchOf());
  const [found] = await clients[0]!.cluster.partitions();
  const holders = found!.replicas.map(({ nodeId }) => nodeId);
  const without = [1, 2, 3].find((id) => !holders.includes(id))!;
  expect(holders).toHaveLength(2);

  for (const { cluster: through } of clients) {
    for (const node of holders)
      expect(await through.verifyPartition(partition, { node })).toMatchObject({ done: true, damaged: [] });
    await expect(through.verifyPartition(partition, { node: without })).rejects.toMatchObject({
      reason: 'NODE_HAS_NO_REPLICA',
    });
    await expect(through.verifyPartition(partition, { node: 4 })).rejects.toMatchObject({ reason: 'NODE_NOT_FOUND' });
    expect(await through.verifyPartition(partition)).toMatchObject({ done: true, damaged: [] });
  }

  const [gone, left] = holders as [number, number];
  await cluster.node(gone).process.kill();
  const through = clients[without - 1]!.cluster;
  await expect(through.verifyPartition(partition, { node: gone })).rejects.toMatchObject({
    reason: 'REPLICA_NOT_ANSWERING',
    message: expect.stringContaining(`node ${gone} (${cluster.node(gone).address}) does not answer`) as string,
  });
  expect(await through.verifyPartition(partition, { node: left })).toMatchObject({ done: true });
});
