import { expect, onTestFinished, test, vi } from 'vitest';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { ClusterView } from '../../../../src/server/cluster/common/cluster-view.js';
import { findCoordinatorHandler } from '../../../../src/services/protocols/kafka/groups/find-coordinator.js';
import { consumerGroupHeartbeat } from '../../../../src/services/protocols/kafka/groups/messages.js';
import { apiVersions } from '../../../../src/services/protocols/kafka/server/messages.js';
import { ErrorCode } from '../../../../src/services/protocols/kafka/wire/error-codes.js';
import { FaultLog } from '../../../../src/services/protocols/kafka/wire/fault-log.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { startKafkaNode } from './support/kafka-node.js';

test('the versions that librdkafka depends on are advertised, and transactions are not', async () => {
  const { connect } = await startKafkaNode();
  const { apiKeys } = await (await connect()).call(apiVersions, {});
  const ranges = new Map(apiKeys.map(({ apiKey, minVersion, maxVersion }) => [apiKey, [minVersion, maxVersion]]));
  expect(ranges.get(0), 'Produce from 0, or it does not compress').toEqual([0, 11]);
  expect(ranges.get(11)?.[0], 'JoinGroup from 0, or it joins no group').toBe(0);
  expect(ranges.get(1)?.[1], 'Fetch 12, which 2.6.0 sends in any case').toBe(12);
  expect([24, 25, 26, 28].filter((key) => ranges.has(key))).toEqual([]);
});

test('a client that is pinned to Kafka 3.9 finds the newest version of each request, up to those with topic ids', async () => {
  const { connect } = await startKafkaNode();
  const { apiKeys } = await (await connect()).call(apiVersions, {});
  const newest = Object.fromEntries(apiKeys.map(({ apiKey, maxVersion }) => [apiKey, maxVersion]));
  expect(newest).toMatchObject({ 0: 11, 2: 9, 3: 12, 8: 9, 9: 9, 10: 6, 11: 9, 12: 4, 13: 5, 14: 5, 15: 5, 16: 5 });
  expect(newest).toMatchObject({ 19: 7, 20: 6, 22: 5, 23: 4, 32: 4, 36: 2, 37: 3, 42: 2 });
});

test('below feature level 6 only librdkafka finds the consumer protocol, is told to try again, and is logged once', async () => {
  const level = vi.spyOn(ClusterView.prototype, 'featureLevel', 'get').mockReturnValue(5);
  onTestFinished(() => level.mockRestore());
  const warn = vi.fn();
  const { connect } = await startKafkaNode([], undefined, {
    logger: { ...noLogger, warn, child: () => ({ ...noLogger, warn }) },
  });
  const finds = async (clientSoftwareName: string): Promise<boolean> => {
    const { apiKeys } = await (await connect()).call(apiVersions, { clientSoftwareName });
    return apiKeys.some(({ apiKey }) => apiKey === consumerGroupHeartbeat.key);
  };
  const programs = ['librdkafka', 'confluent-kafka-python', 'kgo', 'apache-kafka-java'];
  expect(await Promise.all(programs.map(finds))).toEqual([true, true, false, false]);

  const client = await connect();
  const request = {
    groupId: 'g',
    memberId: 'a',
    memberEpoch: 0,
    rebalanceTimeoutMs: 1000,
    subscribedTopicNames: ['web'],
    topicPartitions: [],
  };
  const join = async (): Promise<number> => (await client.call(consumerGroupHeartbeat, request)).errorCode;
  await expect.poll(join).toBe(ErrorCode.coordinatorNotAvailable);
  await join();
  expect(warn.mock.calls.filter(([message]) => String(message).includes('needs feature level 6'))).toHaveLength(1);
  level.mockRestore();
  await expect.poll(join).toBe(ErrorCode.none);
});

test('a node that sends librdkafka to a coordinator without the consumer protocol logs that once', async () => {
  const warn = vi.fn();
  const faults = new FaultLog({ clock: new ManualClock(), logger: { ...noLogger, warn } });
  const find = (software: string, clientId: string, coordinatorLevel: number): Promise<unknown> => {
    const parts = {
      faults,
      featureLevel: () => 5,
      groups: { coordinator: async () => '2' },
      brokers: { ofNode: async () => ({ id: 2, host: 'localhost', port: 1 }) },
      cluster: { featureLevelOf: (nodeId: number) => (nodeId === 2 ? coordinatorLevel : 6) },
    };
    const call = { version: 2, software, clientId, host: 'h', context: {} };
    return findCoordinatorHandler(parts as never).serve({ keyType: 0 }, call as never);
  };
  await find('librdkafka', 'served', 6);
  await find('apache-kafka-java', 'java', 5);
  await find('librdkafka', 'waits', 5);
  expect(await find('librdkafka', 'waits', 5), 'a classic consumer goes on').toMatchObject({ nodeId: 2 });
  expect(warn.mock.calls).toMatchObject([
    [expect.stringContaining('node 2, is older than 0.6.0'), { clientId: 'waits' }],
  ]);
});
