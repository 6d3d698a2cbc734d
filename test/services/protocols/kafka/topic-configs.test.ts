/** What tools that manage topics as code rely on: configs that read back, assignments, and authorized operations. */
import { expect, test, vi } from 'vitest';
import { noLogger, type Logger } from '../../../../src/lib/base/ports/logger.js';
import { changedSettingsOf, warnOfSurprises } from '../../../../src/services/protocols/kafka/cluster/config-changes.js';
import { knownConfigs, validValue } from '../../../../src/services/protocols/kafka/cluster/known-configs.js';
import * as messages from '../../../../src/services/protocols/kafka/cluster/messages.js';
import { incrementalSettingsOf } from '../../../../src/services/protocols/kafka/cluster/mirror-sync.js';
import type { KafkaClusterParts } from '../../../../src/services/protocols/kafka/cluster/topics.js';
import { describeGroups } from '../../../../src/services/protocols/kafka/groups/messages.js';
import { ErrorCode } from '../../../../src/services/protocols/kafka/wire/error-codes.js';
import { loadConfiguration } from '../../../../src/node/index.js';
import { runHere } from '../../../cli/command-runner.js';
import { commit } from './groups/support.js';
import type { KafkaClient } from './support/kafka-client.js';
import { startKafkaNode, startSecuredKafkaNode } from './support/kafka-node.js';

const { alterConfigs, createPartitions, createTopics, describeConfigs, incrementalAlterConfigs, metadata } = messages;

type Configs = Readonly<Record<string, string | null>>;

const resourceOf = (resourceName: string) => ({ resourceType: 2, resourceName });

/** Null deletes a config. */
const listOf = (configs: Configs) =>
  Object.entries(configs).map(([name, value]) => ({ name, value, configOperation: Number(value === null) }));

/** MirrorMaker deletes what the source topic lacks, and sends the source's default with each deletion. */
const syncOf = (overrides: Configs = {}) =>
  Object.entries({
    'cleanup.policy': 'delete',
    'retention.ms': '604800000',
    'retention.bytes': '-1',
    'flush.ms': '9',
  }).map(([name, value]) => ({ name, value: overrides[name] ?? value, configOperation: Number(!(name in overrides)) }));

async function change(client: KafkaClient, topic: string, configs: Configs): Promise<number | undefined> {
  const resources = [{ ...resourceOf(topic), configs: listOf(configs) }];
  return (await client.call(incrementalAlterConfigs, { resources })).responses[0]?.errorCode;
}

async function ownConfigs(client: KafkaClient, topic: string): Promise<Configs> {
  const { results } = await client.call(describeConfigs, { resources: [resourceOf(topic)] });
  const own = results[0]!.configs.filter(({ configSource }) => configSource === 1);
  return Object.fromEntries(own.map(({ name, value }) => [name, value]));
}

test('configs read back as they were set, until a setting is changed in another way', async () => {
  const first = await startKafkaNode();
  const wanted = {
    'cleanup.policy': 'compact,delete',
    'retention.ms': '86400000',
    'retention.bytes': '9223372036854775807',
    'compression.type': 'zstd',
    'leader.replication.throttled.replicas': '0:1,1:2',
    'follower.replication.throttled.replicas': '',
    'max.message.bytes': '5',
    'message.timestamp.type': 'LogAppendTime',
    'message.timestamp.after.max.ms': '1000',
    'min.cleanable.dirty.ratio': '1.0E-4',
    'min.insync.replicas': '2',
    'remote.log.copy.disable': 'true',
  };
  const topics = [{ name: 'web', numPartitions: 2, configs: listOf(wanted) }];
  await (await first.connect()).call(createTopics, { topics });
  await first.stop();
  const { node, connect } = await startKafkaNode([], first.directory);
  const client = await connect();
  expect(await ownConfigs(client, 'web')).toMatchObject(wanted);
  const shown = await runHere(['topic', 'describe', 'web', '-o', 'json'], {
    env: { LOGBOOM_ADDRESS: node.addresses.grpc },
  });
  expect(shown.text).toContain('86400000');
  expect(shown.text).not.toContain('zstd');
  const repeated = { name: 'web', shards: 2, config: { retentionAgeMs: 86_400_000 } };
  expect(await node.api.call('CreateTopic', repeated, {})).toMatchObject({ created: false });

  expect(await change(client, 'web', { 'compression.type': null, 'segment.ms': '60000' })).toBe(ErrorCode.none);
  const tooLong = Array.from({ length: 2000 }, (_, index) => `${index}:1`).join();
  expect(await change(client, 'web', { 'leader.replication.throttled.replicas': tooLong })).toBe(
    ErrorCode.invalidConfig,
  );
  await node.api.call('UpdateTopic', { name: 'web', shards: 3, retentionAgeMs: 5000 }, {});
  const { 'compression.type': _deleted, ...kept } = wanted;
  const changed = await ownConfigs(client, 'web');
  expect(changed).toMatchObject({ ...kept, 'segment.ms': '60000', 'retention.ms': '5000' });
  expect(changed).not.toHaveProperty(['compression.type']);

  await client.call(alterConfigs, { resources: [{ ...resourceOf('web'), configs: listOf({ 'flush.ms': '1' }) }] });
  expect(await ownConfigs(client, 'web')).toEqual({ 'flush.ms': '1' });
  await client.call(alterConfigs, { resources: [resourceOf('web')] });
  expect(await ownConfigs(client, 'web')).toEqual({});
  await node.api.call('UpdateTopic', { name: 'web', kafkaConfigs: 'retention.ms=soon flush.ms=2 a=b c' }, {});
  expect(await ownConfigs(client, 'web')).toEqual({ 'flush.ms': '2' });
  await expect(node.api.call('UpdateTopic', { name: 'web', kafkaConfigs: 'é' }, {})).rejects.toThrow('ASCII');
});

test("MirrorMaker's sync takes back only what it has set, and a copy without a retention is logged", async () => {
  const [hourMs, warn] = [3_600_000, vi.fn()];
  const flags = ['--new-topics-retention-for-all', '--new-topics-retention-age-ms=1h'];
  const { node, connect } = await startKafkaNode(flags, undefined, {
    logger: {
      ...noLogger,
      warn,
      child() {
        return this;
      },
    },
  });
  const client = await connect();
  const synced = async (name: string, overrides: Configs = {}): Promise<unknown> => {
    const resources = [{ ...resourceOf(name), configs: syncOf(overrides) }];
    expect((await client.call(incrementalAlterConfigs, { resources })).responses).toMatchObject([{ errorCode: 0 }]);
    const { config } = (await node.api.call('GetTopic', { name }, {})).topic!;
    return config?.keepAll ? 'compact' : config?.retentionAgeMs;
  };
  await client.call(createTopics, { topics: [{ name: 'mirror' }] });
  await node.api.call('CreateTopic', { name: 'month', config: { retentionAgeMs: 720 * hourMs } }, {});
  await node.api.call('CreateTopic', { name: 'endless', config: { retentionAgeMs: 0 } }, {});
  await node.api.call('CreateTopic', { name: 'table', config: { keepAll: true } }, {});
  const kept = await Promise.all(['mirror', 'month', 'endless', 'table'].map((name) => synced(name)));
  expect(kept).toEqual([hourMs, 720 * hourMs, 0, 'compact']);
  // A config that the source drops never shortens the retention.
  for (const [overrides, ...expected] of [
    [{ 'retention.ms': '5000' }, 5000, hourMs],
    [{ 'retention.ms': String(2 * hourMs) }, 2 * hourMs, 2 * hourMs],
    [{ 'retention.ms': '-1' }, 0, 0],
    [{ 'cleanup.policy': 'compact' }, 'compact', 0],
  ] as const)
    expect([await synced('mirror', overrides), await synced('mirror')]).toEqual(expected);

  // A person's request is no sync, however many configs it deletes that are not set.
  await change(client, 'month', Object.fromEntries([...knownConfigs.keys()].map((name) => [name, null])));
  expect(await synced('month')).toBe(0);

  const defaults = [...knownConfigs].flatMap(([name, [, value]]) => (value === undefined ? [] : { name, value }));
  const configs = [...defaults, ...listOf({ 'cleanup.policy': 'delete', 'retention.bytes': '-1' })];
  await client.call(createTopics, { topics: [{ name: 'copy', configs }] });
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('at the source'), {
    topic: 'copy',
    missing: 'retention.ms',
  });
});

test('the end of keep-all is logged, and applies only a retention that a Kafka client has set beside it', async () => {
  const warn = vi.fn();
  const logger: Logger = { ...noLogger, warn, child: () => logger };
  const { node, connect } = await startKafkaNode([], undefined, { logger });
  const client = await connect();
  const ageAfter = async (configs: Configs): Promise<number | undefined> => {
    expect(await change(client, 'web', configs)).toBe(ErrorCode.none);
    return (await node.api.call('GetTopic', { name: 'web' }, {})).topic?.config?.retentionAgeMs;
  };
  const compacted = { 'cleanup.policy': 'compact', 'retention.ms': '5000', 'flush.ms': '1' };
  await client.call(createTopics, { topics: [{ name: 'web', configs: listOf(compacted) }] });
  expect(await ageAfter({ 'cleanup.policy': 'delete' })).toBe(5000);
  const details = expect.objectContaining({ topic: 'web', retentionAgeMs: 5000 }) as unknown;
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('retention now deletes its records'), details);

  await node.api.call('UpdateTopic', { name: 'web', retentionAgeMs: 0, keepAll: true }, {});
  expect(await ownConfigs(client, 'web')).toEqual({ 'cleanup.policy': 'compact', 'flush.ms': '1' });
  expect(await ageAfter({ 'cleanup.policy': 'delete' })).toBe(0);
});

test('a change of one limit does not send the other again, which another client may have raised', () => {
  const { configuration } = loadConfiguration({ flags: ['--data-dir=unused'] });
  const present = { retentionAgeMs: 5, kafkaConfigs: 'retention.ms=5' };
  const parts = { configuration, featureLevel: () => 6 };
  expect(changedSettingsOf(parts, listOf({ 'retention.bytes': '9' }), present)).toEqual({
    retentionBytes: 9,
    kafkaConfigs: 'retention.bytes=9 retention.ms=5',
  });
});

test('below feature level 6, configs act, and those that are dropped are logged', () => {
  const { configuration } = loadConfiguration({ flags: ['--data-dir=unused'] });
  const configs = listOf({ 'retention.ms': '5', 'segment.ms': '1' });
  expect(changedSettingsOf({ configuration, featureLevel: () => 5 }, configs, {})).toEqual({ retentionAgeMs: 5 });
  const warn = vi.fn();
  for (const level of [5, 6]) {
    const parts = { configuration, featureLevel: () => level, environment: { logger: { warn } } };
    warnOfSurprises(parts as unknown as KafkaClusterParts, 'web', { configs, present: {}, change: {} });
  }
  expect(warn.mock.calls).toEqual([[expect.stringContaining('not stored'), { topic: 'web', configs: 'segment.ms' }]]);
});

test.each([
  ['min.insync.replicas', '1', '0'],
  ['segment.ms', '1', 'abc'],
  ['segment.bytes', '2147483647', '2147483648'],
  ['flush.ms', '9223372036854775807', '9223372036854775808'],
  ['delete.retention.ms', '0', '-1'],
  ['local.retention.ms', '-2', '-3'],
  ['compression.gzip.level', '-1', '0'],
  ['compression.zstd.level', '22', '23'],
  ['min.cleanable.dirty.ratio', '1', '1.01'],
  ['min.cleanable.dirty.ratio', '.5', '0.2.3'],
  ['leader.replication.throttled.replicas', '*', '*,0:1'],
])('%s may be %s, and not %s', (name, valid, invalid) => {
  expect(validValue(name, valid)).toBe(valid);
  expect(() => validValue(name, invalid)).toThrow(`${name} is a`);
});

test('every default is a valid value', () => {
  for (const [name, [, value]] of knownConfigs) if (value !== undefined) expect(validValue(name, value)).toBe(value);
});

test('simultaneous changes of the configs of a topic all read back', async () => {
  const { connect } = await startKafkaNode();
  const names = ['flush.ms', 'segment.ms', 'delete.retention.ms', 'retention.bytes'];
  const clients = await Promise.all(names.map(() => connect()));
  for (const numPartitions of [1, 2]) {
    const topic = `of-${numPartitions}`;
    await clients[0]!.call(createTopics, { topics: [{ name: topic, numPartitions }] });
    const codes = await Promise.all(names.map((name, at) => change(clients[at]!, topic, { [name]: '77' })));
    expect(codes).toEqual([0, 0, 0, 0]);
    expect(await ownConfigs(clients[0]!, topic)).toMatchObject(Object.fromEntries(names.map((name) => [name, '77'])));
  }
});

test('below feature level 6, a sync lifts a short retention that the source has dropped', () => {
  const { configuration } = loadConfiguration({ flags: ['--data-dir=unused'] });
  const cluster = { settings: { agreed: configuration } };
  const parts = { configuration, cluster, featureLevel: () => 5 } as unknown as KafkaClusterParts;
  expect(incrementalSettingsOf(parts, syncOf(), { retentionAgeMs: 1000 }, 'web')).toMatchObject({ retentionAgeMs: 0 });
});

test('a replica assignment gives the number of partitions', async () => {
  const client = await (await startKafkaNode()).connect();
  const assignments = [0, 1, 2].map((partitionIndex) => ({ partitionIndex, brokerIds: [7, 8] }));
  const created = await client.call(createTopics, { topics: [{ name: 'web', assignments }] });
  expect(created.topics).toMatchObject([{ errorCode: 0, numPartitions: 3 }]);
  const grow = async (count: number): Promise<number | undefined> =>
    (await client.call(createPartitions, { topics: [{ name: 'web', count, assignments }] })).results[0]?.errorCode;
  expect([await grow(5), await grow(6)]).toEqual([ErrorCode.invalidReplicaAssignment, ErrorCode.none]);
  expect((await client.call(metadata, { topics: null })).topics[0]?.partitions).toHaveLength(6);
});

test('the authorized operations are those of the token', async () => {
  const { connect } = await startSecuredKafkaNode({
    ops: { token: 'ops', grants: [{ streams: '*', rights: ['admin', 'read', 'append'] }], cluster: ['admin'] },
    reader: { token: 'reader', grants: [{ streams: 'web', rights: ['read'] }] },
  });
  const [ops, reader] = [await connect('ops'), await connect('reader')];
  await ops.call(createTopics, { topics: [{ name: 'web' }] });
  await commit(reader, { groupId: 'g' }, [['web', 0, 0]]);
  /** Kafka's codes of the operations on the topic, the group and the cluster. */
  const codes = async (client: KafkaClient, isAsked: boolean): Promise<string[]> => {
    const { topics } = await client.call(metadata, { topics: null, includeTopicAuthorizedOperations: isAsked });
    const { groups } = await client.call(describeGroups, { groups: ['g'], includeAuthorizedOperations: isAsked });
    const cluster = await client.call(messages.describeCluster, { includeClusterAuthorizedOperations: isAsked });
    const all = [
      topics[0]!.topicAuthorizedOperations,
      groups[0]!.authorizedOperations,
      cluster.clusterAuthorizedOperations,
    ];
    return all.map((bits) => [...Array(32).keys()].filter((code) => bits & (1 << code)).join());
  };
  expect(await codes(ops, true)).toEqual(['3,4,5,6,7,8,10,11', '3,6,8', '5,7,8,9,10,11,12']);
  expect(await codes(reader, true)).toEqual(['3,8,10', '3,8', '8,10,12']);
  expect(await codes(ops, false)).toEqual(['31', '31', '31']);
});
