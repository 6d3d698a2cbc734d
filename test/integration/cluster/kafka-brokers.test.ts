/** Three nodes: Metadata names the nodes that serve Kafka and the real leaders, and goes on without a quorum. */
import { expect, test } from 'vitest';
import { createTopics, metadata } from '../../../src/services/protocols/kafka/cluster/messages.js';
import { ErrorCode } from '../../../src/services/protocols/kafka/wire/error-codes.js';
import { KafkaClient } from '../../services/protocols/kafka/support/kafka-client.js';
import { produce, textBatch } from '../../services/protocols/kafka/support/record-calls.js';
import { startKafkaNode } from '../../services/protocols/kafka/support/kafka-node.js';
import { eventually } from '../../support/patience.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { smallSettings } from '../support/small-settings.js';

/** Leaders move at any time: the cluster rebalances them, and a stall causes an election. Clients then ask again. */
async function retried<Answer extends { errorCode: number } | undefined>(send: () => Promise<Answer>): Promise<Answer> {
  const retriable: unknown[] = [ErrorCode.notLeaderOrFollower, ErrorCode.requestTimedOut];
  return eventually(async () => {
    const answer = await send();
    expect(retriable, JSON.stringify(answer)).not.toContain(answer?.errorCode);
    return answer;
  });
}

test('brokers are the live nodes with a listener, and each takes a batch beyond limits.batchRecords', async () => {
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 3 });
  const started = cluster.hosts.map((host, index) => host.spawn({ kafka: { enabled: index < 2, port: 0 } }));
  const [first = '', second = ''] = await Promise.all(
    started.map(async (process) => String((await process.logged('the node serves'))['kafka'])),
  );
  await cluster.ready();
  const client = await KafkaClient.connect(first);
  const native = cluster.client();
  const created = await retried(
    async () => (await client.call(createTopics, { topics: [{ name: 'web', numPartitions: 3 }] })).topics[0],
  );
  expect([ErrorCode.none, ErrorCode.topicAlreadyExists], JSON.stringify(created)).toContain(created?.errorCode);
  // The cluster finishes a creation that was interrupted.
  const shards = await eventually(async () => {
    const topic = await native.topics.get('web');
    expect(topic.shards).toHaveLength(3);
    return topic.shards;
  });
  const partitions = shards.map(({ partition }) => partition);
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

  // At least one of the two forwards to the shard's leader. The producers are idempotent, so a retry stores nothing twice.
  const values = Array.from({ length: 10_001 }, () => 'x');
  for (const [index, broker] of [client, await KafkaClient.connect(second)].entries()) {
    const many = textBatch(values, { producer: { id: index + 1, epoch: 0, sequence: 0 } });
    for (const shard of partitions.keys())
      expect(await retried(() => produce(broker, 'web', many, shard))).toMatchObject({
        errorCode: 0,
        baseOffset: index * 10_001,
      });
  }

  // The other two are a quorum, so node 1 may lag. Without them it can only name the shards that it has applied.
  const survivor = cluster.node(1).client();
  for (const { name } of shards) await eventually(() => survivor.streams.get(name, { stale: true }));
  await Promise.all([2, 3].map((id) => cluster.node(id).process.kill()));
  await expect.poll(view).toEqual({ brokers: [`1@${first}`], leaders: [1, 1, 1] });
});

test('a node whose address leads to another cluster is no broker, and sends its clients to the others', async () => {
  const advertisedAddress = (await startKafkaNode()).node.addresses.kafka;
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 1 });
  const started = cluster.hosts.map((host, index) =>
    host.spawn({ kafka: { enabled: true, port: 0, ...(index === 0 && { advertisedAddress }) } }),
  );
  const addresses = await Promise.all(
    started.map(async (process) => String((await process.logged('the node serves'))['kafka'])),
  );
  await cluster.ready();
  for (const address of addresses.slice(0, 2)) {
    const client = await KafkaClient.connect(address);
    await expect
      .poll(() => client.call(metadata, { topics: [] }))
      .toMatchObject({ brokers: [{ nodeId: 2 }, { nodeId: 3 }], controllerId: 2 });
  }
});
