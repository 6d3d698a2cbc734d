/** Three nodes: Metadata names the nodes that serve Kafka and the real leaders, and goes on without a quorum. */
import { expect, test } from 'vitest';
import { createTopics, metadata } from '../../../src/services/protocols/kafka/cluster/messages.js';
import { KafkaClient } from '../../services/protocols/kafka/support/kafka-client.js';
import { produce, textBatch } from '../../services/protocols/kafka/support/record-calls.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { smallSettings } from '../support/small-settings.js';

test('brokers are the live nodes with a listener, and each takes a batch beyond limits.batchRecords', async () => {
  // The batches are sent once, so a stall must not cause an election.
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 3, cluster: { electionTimeoutMs: 3000 } });
  const started = cluster.hosts.map((host, index) => host.spawn({ kafka: { enabled: index < 2, port: 0 } }));
  const [first = '', second = ''] = await Promise.all(
    started.map(async (process) => String((await process.logged('the node serves'))['kafka'])),
  );
  await cluster.ready();
  const client = await KafkaClient.connect(first);
  const native = cluster.client();
  await client.call(createTopics, { topics: [{ name: 'web', numPartitions: 3 }] });
  const partitions = (await native.topics.get('web')).shards.map(({ partition }) => partition);
  const view = async (): Promise<{ brokers: string[]; leaders: number[] }> => {
    const { brokers, topics } = await client.call(metadata, { topics: [{ name: 'web' }] });
    return {
      brokers: brokers.map(({ nodeId, host, port }) => `${nodeId}@${host}:${port}`),
      leaders: topics[0]?.partitions.map(({ leaderId }) => leaderId) ?? [],
    };
  };

  await expect
    .poll(async () => {
      const leaders = await Promise.all(partitions.map((partition) => cluster.leaderOf(partition, native)));
      const expected = leaders.map((leader, shard) => (leader === 3 ? 1 + (shard % 2) : leader));
      const { brokers, leaders: named } = await view();
      return { brokers, wrong: named.filter((leader, shard) => leader !== expected[shard]), count: named.length };
    })
    .toEqual({ brokers: [`1@${first}`, `2@${second}`], wrong: [], count: 3 });

  // At least one of the two forwards to the shard's leader.
  const many = textBatch(Array.from({ length: 10_001 }, () => 'x'));
  for (const [index, broker] of [client, await KafkaClient.connect(second)].entries()) {
    for (const shard of partitions.keys())
      expect(await produce(broker, 'web', many, shard)).toMatchObject({ errorCode: 0, baseOffset: index * 10_001 });
  }

  await Promise.all([2, 3].map((id) => cluster.node(id).process.kill()));
  await expect.poll(view).toEqual({ brokers: [`1@${first}`], leaders: [1, 1, 1] });
});
