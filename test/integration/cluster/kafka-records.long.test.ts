/** Three nodes: any of them takes any Produce and Fetch, also while a leader is killed. */
import { expect, test } from 'vitest';
import { ErrorCode } from '../../../src/services/protocols/kafka/wire/error-codes.js';
import { KafkaClient } from '../../services/protocols/kafka/support/kafka-client.js';
import { fetchOne, listOffset, produce, textBatch } from '../../services/protocols/kafka/support/record-calls.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { freePorts } from '../support/free-ports.js';
import { smallSettings } from '../support/small-settings.js';

const retriable: number[] = [ErrorCode.notLeaderOrFollower, ErrorCode.requestTimedOut];

test('a retry gets its original offset through any node and after a failover, and no end is stale', async () => {
  const cluster = await ClusterHosts.make(smallSettings);
  const firstPort = await freePorts(3);
  for (const [index, host] of cluster.hosts.entries())
    host.settings = { ...host.settings, kafka: { enabled: true, port: firstPort + index } };
  await cluster.start();
  const native = cluster.client({ deadlineMs: 60_000 });
  await native.topics.create('web', { ifNotExists: true });
  const leaderId = await cluster.leaderOf((await native.streams.get('web')).partition, native);
  const connect = (nodeId: number): Promise<KafkaClient> => KafkaClient.connect(`127.0.0.1:${firstPort + nodeId - 1}`);
  const [oneId, otherId] = [1, 2, 3].filter((id) => id !== leaderId) as [number, number];
  const [leader, one, other] = [await connect(leaderId), await connect(oneId), await connect(otherId)];

  /** Five pipelined batches, sent again as a producer would until all are acknowledged. */
  const sendFive = async (client: KafkaClient, from: number): Promise<void> => {
    const sequences = [0, 1, 2, 3, 4].map((index) => from + index);
    for (;;) {
      const answers = await Promise.all(
        sequences.map((sequence) =>
          produce(client, 'web', textBatch([String(sequence)], { producer: { id: 7, epoch: 0, sequence } })),
        ),
      );
      const failed = answers.find(({ errorCode }) => errorCode !== 0);
      if (failed === undefined) return expect(answers.map(({ baseOffset }) => baseOffset)).toEqual(sequences);
      expect(retriable, failed.errorMessage ?? '').toContain(failed.errorCode);
    }
  };
  const reader = await connect(otherId);
  const read: string[] = [];
  const reading = (async (): Promise<void> => {
    while (read.length < 30) {
      const { errorCode, values } = await fetchOne(reader, 'web', read.length, { maxWaitMs: 1000 });
      expect([0, ...retriable]).toContain(errorCode);
      read.push(...values);
    }
  })();

  for (let end = 5; end <= 20; end += 5) {
    await sendFive(end % 10 === 0 ? leader : one, end - 5);
    const [fetched, latest] = await Promise.all([fetchOne(one, 'web', end), listOffset(other, 'web', -1)]);
    expect([fetched.errorCode, fetched.highWatermark, latest.offset]).toEqual([0, end, end]);
  }
  await Promise.all([sendFive(one, 20), cluster.node(leaderId).process.kill()]);
  await sendFive(other, 15);
  await sendFive(other, 20);
  await sendFive(one, 25);
  await reading;
  expect(read).toEqual(Array.from({ length: 30 }, (_, index) => String(index)));
  expect((await listOffset(one, 'web', -1)).offset).toBe(30);
  expect((await listOffset(other, 'web', 0)).offset).toBe(0);
});
