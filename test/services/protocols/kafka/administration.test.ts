/** What Kafka's tools change and show: configs, the start of a partition, offsets and sizes. */
import { expect, test, vi } from 'vitest';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import * as messages from '../../../../src/services/protocols/kafka/cluster/messages.js';
import { offsetDelete } from '../../../../src/services/protocols/kafka/groups/messages.js';
import { deleteRecordsApi } from '../../../../src/services/protocols/kafka/records/messages.js';
import { ErrorCode } from '../../../../src/services/protocols/kafka/wire/error-codes.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { commit, committed, joinAlone } from './groups/support.js';
import { startKafkaNode, startSecuredKafkaNode } from './support/kafka-node.js';
import { fetchOne, listOffset, produce, textBatch } from './support/record-calls.js';
import type { KafkaClient } from './support/kafka-client.js';
import { isTieredRun } from '../../../support/sealing/sealed-run.js';

const { alterConfigs, createTopics, describeConfigs, describeLogDirs, incrementalAlterConfigs } = messages;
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
    await alter(client, [shorter, ['cleanup.policy', 'shrink', append]]),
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

/** The values of `local.retention.bytes`, `local.retention.ms` and `remote.storage.enable`. */
const tierValuesOf = (configs: readonly { name: string; value: string | null }[] | null): string =>
  (configs ?? []).flatMap(({ name, value }) => (/^(local|remote\.storage)\./.test(name) ? [value] : [])).join(' ');

test("Kafka's configs of tiered storage set the local limits", async () => {
  const flags = [`--snapshots-repository=${await temporaryDirectory()}`, '--new-topics-local-bytes=9B'];
  const { node, connect } = await startKafkaNode(flags);
  const client = await connect();
  const [age, bytes, enable] = ['local.retention.ms', 'local.retention.bytes', 'remote.storage.enable'];
  const created = async (name: string, configs: Record<string, string>, validateOnly = false): Promise<string> => {
    const topics = [{ name, configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })) }];
    return tierValuesOf((await client.call(createTopics, { topics, validateOnly })).topics[0]!.configs);
  };
  for (const validateOnly of [true, false]) {
    expect(await created('plain', {}, validateOnly)).toBe('9 -2 true');
    expect(await created('off', { [enable]: 'false', [age]: '5' }, validateOnly)).toBe('-2 5 false');
    expect(await created('web', { [enable]: 'true', [age]: '5', [bytes]: '-2' }, validateOnly)).toBe('-2 5 true');
  }
  expect((await node.api.call('GetTopic', { name: 'web' }, {})).topic?.config).toMatchObject({ localAgeMs: 5 });
  expect((await node.api.call('GetTopic', { name: 'off' }, {})).topic?.config?.localAgeMs).toBeUndefined();

  const after = async (...changes: Change[]): Promise<string> => {
    const errorCode = await alter(client, changes);
    const { results } = await client.call(describeConfigs, { resources: [{ resourceType: 2, resourceName: 'web' }] });
    return `${errorCode}: ${tierValuesOf(results[0]!.configs)}`;
  };
  expect(await after([bytes, '700', set], ['retention.ms', '1', set])).toBe('0: 700 5 true');
  expect(await after([enable, 'true', set])).toBe('0: 700 5 true');
  expect(await after([age, '-1', set])).toBe('0: 700 -1 true');
  expect(await after([age, '-3', set])).toBe(`${ErrorCode.invalidConfig}: 700 -1 true`);
  expect(await after([enable, 'yes', set])).toBe(`${ErrorCode.invalidConfig}: 700 -1 true`);
  expect(await after([bytes, null, remove], [age, null, remove])).toBe('0: -2 -2 true');
  expect(await after([enable, null, remove])).toBe('0: -2 -2 false');
  expect(await after([enable, 'true', set])).toBe('0: -2 -2 true');
  expect(await after([enable, 'false', set])).toBe('0: -2 -2 false');
  expect(await after([age, '0'])).toBe('0: -2 0 true');
  expect(await after([enable, 'true'], [age, '-2'], [bytes, '-2'])).toBe('0: -2 -2 true');
  expect(await after(['retention.ms', '9000'])).toBe('0: -2 -2 false');
});

// The tiered run has one.
test.skipIf(isTieredRun)('without a repository, the configs of tiered storage are only stored', async () => {
  const warn = vi.fn();
  const { node, connect } = await startKafkaNode([], undefined, {
    logger: {
      ...noLogger,
      warn,
      child() {
        return this;
      },
    },
  });
  const client = await connect();
  const configs = [{ name: 'remote.storage.enable', value: 'true' }];
  await client.call(createTopics, { topics: [{ name: 'web', configs }] });
  for (let round = 0; round < 2; round++) expect(await alter(client, [['local.retention.ms', '5', set]])).toBe(0);
  const { results } = await client.call(describeConfigs, { resources: [{ resourceType: 2, resourceName: 'web' }] });
  expect(tierValuesOf(results[0]!.configs)).toBe('-2 5 true');
  expect((await node.api.call('GetTopic', { name: 'web' }, {})).topic?.config?.localAgeMs).toBeUndefined();
  expect(warn.mock.calls.filter(([text]) => /only stored.*snapshots.repository/.test(text as string))).toHaveLength(2);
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

test('a protected topic answers deletions and a shorter retention with POLICY_VIOLATION', async () => {
  const { node, connect } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web', shards: 2, config: { protected: true } }, {});
  const client = await connect();
  await produce(client, 'web', textBatch(['a']), 1);
  // AlterConfigs resets what it does not name, but must leave the protection.
  expect(await alter(client, [['retention.ms', '-1']])).toBe(ErrorCode.none);
  const codes = [
    await alter(client, [['retention.ms', '1']]),
    await alter(client, [['retention.bytes', '1', set]], {}, true),
    -(await deleteBefore(client, -1, 1)),
    (await client.call(messages.deleteTopics, { topics: [{ name: 'web' }], timeoutMs: 30_000 })).responses[0]
      ?.errorCode,
  ];
  expect(codes).toEqual(codes.map(() => ErrorCode.policyViolation));
});
