/** What Kafka's tools change and show: configs, the start of a partition, offsets and sizes. */
import { expect, test } from 'vitest';
import * as messages from '../../../../src/services/protocols/kafka/cluster/messages.js';
import { offsetDelete } from '../../../../src/services/protocols/kafka/groups/messages.js';
import { deleteRecordsApi } from '../../../../src/services/protocols/kafka/records/messages.js';
import { ErrorCode } from '../../../../src/services/protocols/kafka/wire/error-codes.js';
import { commit, committed, joinAlone } from './groups/support.js';
import { startKafkaNode, startSecuredKafkaNode } from './support/kafka-node.js';
import { fetchOne, listOffset, produce, textBatch } from './support/record-calls.js';
import type { KafkaClient } from './support/kafka-client.js';

const { alterConfigs, createTopics, describeLogDirs, incrementalAlterConfigs } = messages;
const [set, remove, append, subtract] = [0, 1, 2, 3];

type Change = readonly [name: string, value: string | null, configOperation?: number];

async function alter(
  client: KafkaClient,
  changes: readonly Change[],
  more: object = {},
  validateOnly = false,
): Promise<number> {
  const configs = changes.map(([name, value, configOperation]) => ({ name, value, configOperation }));
  const request = { resources: [{ resourceType: 2, resourceName: 'web', configs, ...more }], validateOnly };
  const isIncremental = changes.some((change) => change.length === 3);
  const answer = await (isIncremental
    ? client.call(incrementalAlterConfigs, request)
    : client.call(alterConfigs, request));
  return answer.responses[0]!.errorCode;
}

/** The low watermark, or the negated error code. */
async function deleteBefore(client: KafkaClient, offset: number, partitionIndex = 0): Promise<number> {
  const { topics } = await client.call(deleteRecordsApi, {
    topics: [{ name: 'web', partitions: [{ partitionIndex, offset }] }],
  });
  const { errorCode, lowWatermark } = topics[0]!.partitions[0]!;
  return errorCode === 0 ? lowWatermark : -errorCode;
}

/** The code of the request, and those of partition 0 of each topic. */
async function deleteOffsets(client: KafkaClient, groupId: string, ...names: string[]): Promise<number[]> {
  const topics = names.map((name) => ({ name, partitions: [{ partitionIndex: 0 }] }));
  const answer = await client.call(offsetDelete, { groupId, topics });
  return [answer.errorCode, ...answer.topics.map(({ partitions }) => partitions[0]!.errorCode)];
}

test('AlterConfigs replaces the retention, and IncrementalAlterConfigs changes what it names', async () => {
  const { node, connect } = await startKafkaNode();
  await node.api.call(
    'CreateTopic',
    { name: 'web', shards: 2, config: { retentionBytes: 7, indexDisabled: true } },
    {},
  );
  const client = await connect();
  const retention = async (): Promise<unknown[]> => {
    const { config } = (await node.api.call('GetStream', { name: 'web#1' }, {})).stream!;
    expect(config?.indexDisabled).toBe(true);
    return [config?.retentionAgeMs, config?.retentionBytes];
  };
  expect([await alter(client, [['retention.ms', '5000', set]]), await retention()]).toEqual([0, [5000, 7]]);
  expect([await alter(client, [['retention.ms', null, remove]]), await retention()]).toEqual([0, [0, 7]]);
  expect([await alter(client, [['retention.ms', '9000']]), await retention()]).toEqual([0, [9000, 0]]);

  const { invalidConfig, invalidRequest, unknownTopicOrPartition } = ErrorCode;
  const shorter = ['retention.ms', '1', set] as const;
  expect([
    await alter(client, [shorter], {}, true),
    await alter(client, [['cleanup.policy', 'delete', append]]),
    await alter(client, [['cleanup.policy', 'compact', subtract]]),
    await alter(client, [shorter, ['cleanup.policy', 'compact', append]]),
    await alter(client, [['cleanup.policy', 'delete', subtract]]),
    await alter(client, [['retention.ms', '1', append]]),
    await alter(client, [['retention.ms', 'soon', set]]),
    await alter(client, [['retention.ms', '1', 4]]),
    await alter(client, [shorter], { resourceType: 4 }),
    await alter(client, [shorter], { resourceName: 'missing' }, true),
  ]).toEqual([
    0,
    0,
    0,
    invalidConfig,
    invalidConfig,
    invalidConfig,
    invalidConfig,
    invalidRequest,
    invalidRequest,
    unknownTopicOrPartition,
  ]);
  expect(await retention()).toEqual([9000, 0]);
});

test('DeleteRecords deletes whole batches of one partition, and DescribeLogDirs shows what is left', async () => {
  const { node, connect } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web', shards: 2 }, {});
  const client = await connect();
  for (const partition of [0, 1])
    for (const batch of ['ab', 'cd', 'ef']) await produce(client, 'web', textBatch([...batch]), partition);
  const lows = [];
  for (const offset of [1, 2, 5, 0, 7, -2]) lows.push(await deleteBefore(client, offset));
  expect(lows).toEqual([0, 2, 4, 4, -ErrorCode.offsetOutOfRange, -ErrorCode.offsetOutOfRange]);
  expect((await fetchOne(client, 'web', 3)).errorCode).toBe(ErrorCode.offsetOutOfRange);
  expect((await fetchOne(client, 'web', 4)).values).toEqual(['e', 'f']);
  expect((await listOffset(client, 'web', -2, 1)).offset).toBe(0);
  expect([await deleteBefore(client, -1, 1), await deleteBefore(client, 0, 2)]).toEqual([
    6,
    -ErrorCode.unknownTopicOrPartition,
  ]);

  const { storedBytes } = (await node.api.call('GetStream', { name: 'web' }, {})).stream!;
  const partitions = [storedBytes, 0].map((partitionSize, partitionIndex) => ({ partitionIndex, partitionSize }));
  expect((await client.call(describeLogDirs, { topics: null })).results).toMatchObject([
    { errorCode: 0, topics: [{ name: 'web', partitions }] },
  ]);
  const { results } = await client.call(describeLogDirs, { topics: [{ topic: 'web', partitions: [1] }] });
  expect(results[0]?.topics).toMatchObject([{ partitions: partitions.slice(1) }]);
});

test('OffsetDelete removes the offsets of topics that no member reads', async () => {
  const { node, connect } = await startKafkaNode();
  for (const name of ['web', 'old']) await node.api.call('CreateTopic', { name, shards: 2 }, {});
  const client = await connect();
  expect(await deleteOffsets(client, 'g', 'web')).toEqual([ErrorCode.groupIdNotFound]);
  await commit(client, { groupId: 'g' }, [
    ['web', 0, 0],
    ['old', 0, 0],
    ['old', 1, 0],
  ]);
  await joinAlone(client, 'g', [{ topic: 'web', shard: 0 }]);
  expect(await deleteOffsets(client, 'g', 'web', 'old', 'old#1')).toEqual([
    0,
    ErrorCode.groupSubscribedToTopic,
    0,
    ErrorCode.invalidTopic,
  ]);
  expect(await committed(client, 'g')).toEqual([
    ['old', 1, 0, ''],
    ['web', 0, 0, ''],
  ]);
});

test('each change takes the permission admin, and sizes are shown only of the topics of the token', async () => {
  const { connect } = await startSecuredKafkaNode({
    ops: { token: 'ops', grants: [{ streams: '*', rights: ['admin'] }] },
    user: { token: 'user', grants: [{ streams: 'web', rights: ['read', 'append'] }] },
  });
  const [ops, user] = [await connect('ops'), await connect('user')];
  await ops.call(createTopics, { topics: [{ name: 'web' }, { name: 'payroll' }] });
  await produce(user, 'web', textBatch(['a']));
  await commit(user, { groupId: 'g' }, [['web', 0, 1]]);
  const changes = async (client: KafkaClient): Promise<number[]> => [
    await alter(client, [['retention.ms', '86400000']]),
    await alter(client, [['retention.ms', '1', set]], {}, true),
    await deleteBefore(client, -1),
    ...(await deleteOffsets(client, 'g', 'web')),
  ];
  const denied = ErrorCode.topicAuthorizationFailed;
  expect(await changes(user)).toEqual([denied, denied, -denied, 0, denied]);
  expect([(await fetchOne(user, 'web', 0)).values, await committed(user, 'g')]).toEqual([['a'], [['web', 0, 1, '']]]);
  expect((await user.call(describeLogDirs, { topics: null })).results[0]?.topics).toMatchObject([{ name: 'web' }]);
  expect(await changes(ops)).toEqual([0, 0, 1, 0, 0]);
  expect(await committed(user, 'g')).toEqual([]);
});
