/** Three nodes: what each answers about a Kafka group, and what is left of it when the coordinator is killed. */
import { expect, test } from 'vitest';
import {
  findCoordinator,
  heartbeat,
  joinGroup,
  listGroups,
  offsetFetch,
} from '../../../src/services/protocols/kafka/groups/messages.js';
import { ErrorCode } from '../../../src/services/protocols/kafka/wire/error-codes.js';
import { commit, committed, joinAlone, joinRequest } from '../../services/protocols/kafka/groups/support.js';
import { KafkaClient } from '../../services/protocols/kafka/support/kafka-client.js';
import { eventually } from '../../support/patience.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { freePorts } from '../support/free-ports.js';
import { smallSettings } from '../support/small-settings.js';

const shards = [{ topic: 'web', shard: 0 }];

test('any node serves offsets, only the coordinator members, and generations rise over its death', async () => {
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 1 });
  const firstPort = await freePorts(cluster.hosts.length);
  for (const [index, host] of cluster.hosts.entries()) {
    host.settings = { ...host.settings, kafka: { enabled: true, port: firstPort + index } };
  }
  await cluster.start();
  const native = cluster.client({ deadlineMs: 60_000 });
  // Several shards need the same feature level as groups.
  await eventually(() => native.topics.create('web', { shards: 2, ifNotExists: true }));
  const clients = await Promise.all(
    cluster.hosts.map((_, index) => KafkaClient.connect(`127.0.0.1:${firstPort + index}`)),
  );
  const coordinatorOf = async (client: KafkaClient): Promise<KafkaClient> =>
    clients[(await client.call(findCoordinator, { key: 'g' }, 3)).port - firstPort] ?? expect.fail('no coordinator');

  for (const [index, client] of clients.entries()) {
    await expect.poll(() => commit(client, { groupId: 'flink' }, [['web', 0, 0, `by ${index}`]])).toEqual([0]);
    for (const reader of clients) expect(await committed(reader, 'flink')).toEqual([['web', 0, 0, `by ${index}`]]);
  }

  const first = await eventually(() => coordinatorOf(clients[0]!));
  const old = await joinAlone(first, 'g', shards);
  expect(await commit(first, old, [['web', 0, 0, 'kept']])).toEqual([ErrorCode.none]);
  const others = clients.filter((client) => client !== first);
  for (const other of others) {
    expect((await other.call(joinGroup, joinRequest('g'))).errorCode).toBe(ErrorCode.notCoordinator);
    expect(await commit(other, old, [['web', 0, 0]])).toEqual([ErrorCode.notCoordinator]);
    expect(await commit(other, { groupId: 'g' }, [['web', 0, 0]])).toEqual([ErrorCode.unknownMemberId]);
    expect(await other.call(listGroups, {})).toMatchObject({ errorCode: ErrorCode.none, groups: [] });
  }
  expect((await first.call(listGroups, {})).groups.map(({ groupId }) => groupId)).toEqual(['flink', 'g']);

  await cluster.hosts[clients.indexOf(first)]!.process.kill();
  const fetched = await eventually(async () => {
    const answer = await others[0]!.call(
      offsetFetch,
      {
        groupId: 'g',
        topics: [{ name: 'web', partitionIndexes: [0] }],
      },
      7,
    );
    expect(answer.errorCode).not.toBe(ErrorCode.notCoordinator);
    return answer.topics[0]?.partitions;
  });
  expect(fetched).toMatchObject([{ errorCode: ErrorCode.none, committedOffset: 0, metadata: 'kept' }]);
  const second = await eventually(async () => {
    const client = await coordinatorOf(others[0]!);
    expect((await client.call(heartbeat, old)).errorCode).toBe(ErrorCode.unknownMemberId);
    return client;
  });
  expect((await joinAlone(second, 'g', shards)).generationId).toBeGreaterThan(old.generationId);
  expect(await commit(second, old, [['web', 0, 0, 'stale']])).toEqual([ErrorCode.unknownMemberId]);
});
