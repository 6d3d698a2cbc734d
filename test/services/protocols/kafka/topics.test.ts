import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { TopicChanges } from '../../../../src/server/api/topics/topic-changes.js';
import { AddressCheck } from '../../../../src/services/protocols/kafka/cluster/address-check.js';
import * as messages from '../../../../src/services/protocols/kafka/cluster/messages.js';
import { describeTopic } from '../../../../src/services/protocols/kafka/cluster/metadata.js';
import { topicIdOf } from '../../../../src/services/protocols/kafka/cluster/topics.js';
import { configsOf } from '../../../../src/services/protocols/kafka/cluster/topic-configs.js';
import type { Configuration } from '../../../../src/server/config/index.js';
import { ErrorCode } from '../../../../src/services/protocols/kafka/wire/error-codes.js';
import { startKafkaNode } from './support/kafka-node.js';
import type { KafkaClient } from './support/kafka-client.js';
import { failSyncs, leaveChangesUnfinished } from '../../../support/topic-changes.js';

const { createPartitions, createTopics, deleteTopics, describeConfigs, metadata } = messages;

/** By topic: its number of partitions, or its error code as text. */
async function topicsOf(client: KafkaClient, names: string[] | null, create = false, version = 9): Promise<object> {
  const request = { topics: names?.map((name) => ({ name })) ?? null, allowAutoTopicCreation: create };
  const { topics } = await client.call(metadata, request, version);
  return Object.fromEntries(
    topics.map(({ name, errorCode, partitions }) => [
      name ?? '',
      errorCode === 0 ? partitions.length : `error ${errorCode}`,
    ]),
  );
}

test('Metadata names the node, its topics and their new shards, and creates topics when asked to', async () => {
  const { node, connect } = await startKafkaNode(['--node-id=7', '--new-topics-shards=2']);
  const client = await connect();
  await node.api.call('CreateTopic', { name: 'web', shards: 3 }, {});
  await node.api.call('CreateStream', { name: 'app/db' }, {});

  const answer = await client.call(metadata, { topics: [{ name: 'web' }, { name: 'web' }] });
  const port = Number(node.addresses.kafka?.split(':')[1]);
  expect(answer).toMatchObject({ brokers: [{ nodeId: 7, host: '127.0.0.1', port }], controllerId: 7 });
  expect(answer.clusterId).toBe(node.clusterId);
  const led = {
    leaderId: 7,
    leaderEpoch: expect.toSatisfy((epoch: number) => epoch > 0) as number,
    replicaNodes: [7],
    isrNodes: [7],
  };
  expect(answer.topics).toMatchObject([
    { partitions: [0, 1, 2].map((partitionIndex) => ({ partitionIndex, ...led })) },
  ]);

  expect(await topicsOf(client, null)).toEqual({ web: 3 });
  expect(await topicsOf(client, [], false, 0)).toEqual({ web: 3 });
  expect(await topicsOf(client, [], false, 1)).toEqual({});
  expect(await topicsOf(client, ['app/db', 'new', 'web#1', '@groups', ''])).toEqual({
    'app/db': 1,
    new: 'error 3',
    'web#1': 'error 17',
    '@groups': 'error 3',
    '': 'error 17',
  });
  expect(await topicsOf(client, ['new', 'a/b', '-x', '__consumer_offsets'], true)).toEqual({
    new: 2,
    'a/b': 'error 17',
    '-x': 'error 17',
    __consumer_offsets: 'error 17',
  });
  await node.api.call('UpdateTopic', { name: 'web', shards: 5 }, {});
  expect(await topicsOf(client, null)).toEqual({ new: 2, web: 5 });
});

test.each([
  ['--kafka-advertised-address=[2001:db8::1]:9092', '2001:db8::1', 9092],
  ['--advertised-addresses=localhost:7400', 'localhost', undefined],
])('with %s the broker is at %s', async (flag, host, givenPort) => {
  // These addresses are not the test's, so the node must not probe them.
  const spies = (['run', 'refresh'] as const).map((name) => vi.spyOn(AddressCheck.prototype, name).mockResolvedValue());
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
  const { node, connect } = await startKafkaNode([flag]);
  const port = givenPort ?? Number(node.addresses.kafka?.split(':')[1]);
  expect((await (await connect()).call(metadata, { topics: [] })).brokers).toMatchObject([{ host, port }]);
});

test('a partition whose leader is unknown or no live broker is given to a live broker', () => {
  const leaders: Record<string, number | undefined> = { web: 2, 'web#1': 3, 'web#2': undefined };
  const cluster = {
    placementOf: (stream: string) => ({ leader: leaders[stream], replicas: [1, 2, 3] }),
    silentNodes: () => [3],
  };
  const live = [1, 2].map((id) => ({ id, host: 'localhost', port: id }));
  expect(describeTopic({ name: 'web', shardCount: 3 }, cluster, live).partitions).toMatchObject(
    [2, 2, 1].map((leaderId) => ({ leaderId, replicaNodes: [1, 2, 3], isrNodes: [1, 2], offlineReplicas: [3] })),
  );
  expect(
    describeTopic({ name: 'web', shardCount: 2, leaderEpochs: [5, undefined] }, cluster, live).partitions,
  ).toMatchObject([
    { leaderId: 2, leaderEpoch: 5 },
    { leaderId: -1, errorCode: ErrorCode.leaderNotAvailable },
  ]);
});

test.each([
  [1, '1'],
  [2, '2'],
  [3, '2'],
  [5, '3'],
])('min.insync.replicas of %i replicas is their majority', (replicas, value) => {
  const configs = configsOf(
    { limits: { batchBytes: 1, recordBytes: 1 }, newTopics: {}, snapshots: {} } as Configuration,
    'web',
    replicas,
  );
  expect(configs).toContainEqual(expect.objectContaining({ name: 'min.insync.replicas', value }));
});

test('a topic is created, described, grown and deleted', async () => {
  const { node, connect } = await startKafkaNode();
  const client = await connect();
  const configs = Object.entries({
    'retention.ms': '60000',
    'retention.bytes': '-1',
    'cleanup.policy': 'delete',
    'min.insync.replicas': '2',
  }).map(([name, value]) => ({ name, value }));
  const topics = [{ name: 'web', numPartitions: 2, replicationFactor: 3, configs }];
  const create = async (validateOnly: boolean) => (await client.call(createTopics, { topics, validateOnly })).topics;
  expect(await create(true)).toMatchObject([{ errorCode: 0 }]);
  expect(await topicsOf(client, null)).toEqual({});
  expect(await create(false)).toMatchObject([{ name: 'web', errorCode: 0, numPartitions: 2, replicationFactor: 1 }]);
  expect((await node.api.call('GetTopic', { name: 'web' }, {})).topic?.config).toMatchObject({
    retentionAgeMs: 60_000,
    retentionBytes: 0,
  });
  for (const only of [true, false])
    expect(await create(only)).toMatchObject([{ errorCode: ErrorCode.topicAlreadyExists }]);

  const resources = [
    { resourceType: 2, resourceName: 'web', configurationKeys: ['retention.ms', 'retention.bytes'] },
    { resourceType: 2, resourceName: 'missing' },
    { resourceType: 4, resourceName: '1', configurationKeys: ['num.partitions'] },
    { resourceType: 8, resourceName: '1' },
  ];
  expect((await client.call(describeConfigs, { resources })).results).toMatchObject([
    {
      resourceName: 'web',
      configs: [
        { name: 'retention.bytes', value: '-1', configSource: 1 },
        { name: 'retention.ms', value: '60000', configSource: 1 },
      ],
    },
    { errorCode: ErrorCode.unknownTopicOrPartition },
    { errorCode: 0, configs: [{ name: 'num.partitions', value: '1', readOnly: true }] },
    { errorCode: ErrorCode.invalidRequest },
  ]);

  const grow = async (count: number, validateOnly = false) =>
    (await client.call(createPartitions, { topics: [{ name: 'web', count }], validateOnly })).results[0]?.errorCode;
  expect([await grow(2), await grow(257), await grow(9, true), await grow(4)]).toEqual([37, 37, 0, 0]);
  expect(await topicsOf(client, null)).toEqual({ web: 4 });

  const byId = { name: null, topicId: '01'.repeat(16) };
  const unknownId = { ...byId, errorCode: ErrorCode.unknownTopicId };
  expect((await client.call(metadata, { topics: [byId] })).topics).toMatchObject([unknownId]);
  const newest = await client.call(deleteTopics, { topics: [{ name: 'missing' }, byId] });
  expect(newest.responses).toMatchObject([{ name: 'missing', errorCode: 3 }, unknownId]);
  const { responses } = await client.call(deleteTopics, { topicNames: ['web#1', 'web', 'missing'] }, 5);
  expect(responses.map(({ errorCode }) => errorCode)).toEqual([17, 0, 3]);
  expect(await topicsOf(client, null)).toEqual({});
});

test('each topic has an id of its own, by which it is described and deleted', async () => {
  const client = await (await startKafkaNode()).connect();
  const topics = ['a', 'b'].map((name) => ({ name, numPartitions: 1, replicationFactor: 1 }));
  const created = (await client.call(createTopics, { topics })).topics.map(({ name, topicId }) => ({ name, topicId }));
  expect(new Set([...created.map(({ topicId }) => topicId), '00'.repeat(16)]).size).toBe(3);
  const byId = created.map(({ topicId }) => ({ name: null, topicId }));
  for (const asked of [null, topics, byId])
    expect((await client.call(metadata, { topics: asked })).topics).toMatchObject(created);
  const { responses } = await client.call(deleteTopics, { topics: byId.slice(1) });
  expect(responses).toMatchObject([{ ...created[1], errorCode: 0 }]);
  expect(await topicsOf(client, null)).toEqual({ a: 1 });
});

test('a topic is unknown until it has all its partitions, and has a new id when it is created again', async () => {
  const client = await (await startKafkaNode()).connect();
  const create = async (numPartitions: number) =>
    (await client.call(createTopics, { topics: [{ name: 'web', numPartitions, replicationFactor: 1 }] })).topics[0];
  const remove = async (topic: { name: string | null; topicId?: string }) =>
    (await client.call(deleteTopics, { topics: [topic] })).responses[0];
  const { topicId } = (await create(4))!;
  expect(await remove({ name: 'web' })).toMatchObject({ topicId, errorCode: 0 });

  leaveChangesUnfinished();
  const mend = failSyncs(new LogboomError('QUEUE_FULL', 'no room'));
  expect(await create(3)).toMatchObject({ errorCode: ErrorCode.requestTimedOut });
  expect([await topicsOf(client, null), await topicsOf(client, ['web'])]).toEqual([{}, { web: 'error 3' }]);
  expect(await topicsOf(client, ['web'], true)).toEqual({ web: `error ${ErrorCode.leaderNotAvailable}` });
  mend();
  expect(await topicsOf(client, ['web'], true)).toEqual({ web: 3 });
  expect((await client.call(metadata, { topics: null })).topics[0]?.topicId).not.toBe(topicId);
  expect(await remove({ name: null, topicId })).toMatchObject({ topicId, errorCode: ErrorCode.unknownTopicId });
});

test('a topic of an earlier release keeps the id that its name gave it', () => {
  expect(topicIdOf({ name: 'web' })).toBe('4b5e57f6eb2f42b9039b3d1e13929295');
});

test('CreateTopics refuses what it cannot do, and says why', async () => {
  const client = await (await startKafkaNode()).connect();
  const cases = [
    [{ configs: [{ name: 'cleanup.policy', value: 'shrink' }] }, ErrorCode.invalidConfig, 'delete, compact or both'],
    [{ configs: [{ name: 'retention.ms', value: 'soon' }] }, ErrorCode.invalidConfig, 'whole number'],
    [{ configs: [{ name: 'retension.ms', value: '1' }] }, ErrorCode.invalidConfig, '"retension.ms" is not supported'],
    [{ numPartitions: 0 }, ErrorCode.invalidPartitions, 'at least 1'],
    [{ numPartitions: 257 }, ErrorCode.invalidPartitions, 'limited to 256'],
    [{ replicationFactor: 0 }, ErrorCode.invalidReplicationFactor, 'at least 1'],
    [{ configs: [{ name: 'compression.type', value: 'zip' }] }, ErrorCode.invalidConfig, 'one of producer'],
    [
      { numPartitions: 2, assignments: [{ brokerIds: [1] }] },
      ErrorCode.invalidReplicaAssignment,
      'places replicas itself',
    ],
    [{ name: 'a:b' }, ErrorCode.invalidTopic, 'ASCII letters'],
  ] as const;
  const topics = cases.map(([topic], index) => ({ name: `topic-${index}`, ...topic }));
  expect((await client.call(createTopics, { topics })).topics).toMatchObject(
    cases.map(([, errorCode, text]) => ({ errorCode, errorMessage: expect.stringContaining(text) as string })),
  );
  expect(await topicsOf(client, null)).toEqual({});
});

test.each(['before', 'after'])(
  'a change that an election interrupts %s its effect is repeated within its timeout',
  async (when) => {
    const client = await (await startKafkaNode()).connect();
    const interruptOnce = (method: 'create' | 'update' | 'delete') => {
      const change = TopicChanges.prototype[method];
      const spy = vi.spyOn(TopicChanges.prototype, method).mockImplementation(async function (
        this: TopicChanges,
        ...call
      ) {
        spy.mockRestore();
        if (when === 'after') await change.apply(this, call);
        throw new LogboomError('TOPIC_CHANGE_INTERRUPTED', 'a shard has lost its leader');
      });
    };
    const request = { topics: [{ name: 'web', numPartitions: 2, replicationFactor: 1, count: 3 }], timeoutMs: 60_000 };
    const done = [{ name: 'web', errorCode: 0 }];

    interruptOnce('create');
    expect((await client.call(createTopics, request)).topics).toMatchObject(done);
    interruptOnce('create');
    expect((await client.call(createTopics, request)).topics).toMatchObject([
      { errorCode: ErrorCode.topicAlreadyExists },
    ]);
    interruptOnce('update');
    expect((await client.call(createPartitions, request)).results).toMatchObject(done);
    expect(await topicsOf(client, null)).toEqual({ web: 3 });
    interruptOnce('delete');
    expect((await client.call(deleteTopics, request)).responses).toMatchObject(done);
    expect(await topicsOf(client, null)).toEqual({});

    interruptOnce('create');
    const { topics } = await client.call(createTopics, { ...request, timeoutMs: 0 });
    expect(topics).toMatchObject([{ errorCode: ErrorCode.requestTimedOut }]);
  },
);

test('a repeated deletion spares a topic that has been created again', async () => {
  const { node, connect } = await startKafkaNode();
  const client = await connect();
  await node.api.call('CreateTopic', { name: 'web', shards: 2 }, {});
  vi.spyOn(TopicChanges.prototype, 'delete').mockImplementationOnce(async () => {
    await node.api.call('DeleteTopic', { name: 'web' }, {});
    await node.api.call('CreateTopic', { name: 'web', shards: 3 }, {});
    throw new LogboomError('LEADERSHIP_LOST', 'the outcome is unknown');
  });
  const { responses } = await client.call(deleteTopics, { topics: [{ name: 'web' }], timeoutMs: 60_000 });
  expect(responses).toMatchObject([{ errorCode: 0 }]);
  expect(await topicsOf(client, null)).toEqual({ web: 3 });
});

test('the next request finishes a deletion that was left half done, and a shard is no topic', async () => {
  const { node, connect } = await startKafkaNode();
  const client = await connect();
  await node.api.call('CreateTopic', { name: 'web', shards: 2 }, {});
  const deleting = async (name: string) =>
    (await client.call(deleteTopics, { topics: [{ name }], timeoutMs: 0 })).responses[0]?.errorCode;
  expect(await deleting('web#9')).toBe(ErrorCode.invalidTopic);
  leaveChangesUnfinished();
  const mend = failSyncs(new LogboomError('QUEUE_FULL', 'no room'));
  expect(await deleting('web')).toBe(ErrorCode.requestTimedOut);
  mend();
  expect(await deleting('web')).toBe(0);
  await expect(node.api.call('GetStream', { name: 'web#1' }, {})).rejects.toMatchObject({ reason: 'STREAM_NOT_FOUND' });
  expect(await deleting('web')).toBe(ErrorCode.unknownTopicOrPartition);
});

test('a deletion that was left half done is finished by the id of the topic too', async () => {
  const { node, connect } = await startKafkaNode();
  const client = await connect();
  await node.api.call('CreateTopic', { name: 'web', shards: 2 }, {});
  const topicId = (await client.call(metadata, { topics: null })).topics[0]?.topicId;
  const request = { topics: [{ name: null, topicId }], timeoutMs: 0 };
  const deleting = async () => (await client.call(deleteTopics, request)).responses[0]?.errorCode;
  leaveChangesUnfinished();
  const mend = failSyncs(new LogboomError('QUEUE_FULL', 'no room'));
  expect(await deleting()).toBe(ErrorCode.requestTimedOut);
  expect(await topicsOf(client, null)).toEqual({});
  mend();
  expect(await deleting()).toBe(0);
  await expect(node.api.call('GetStream', { name: 'web#1' }, {})).rejects.toMatchObject({ reason: 'STREAM_NOT_FOUND' });
  expect(await deleting()).toBe(ErrorCode.unknownTopicId);
});
