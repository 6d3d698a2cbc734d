/** A new epoch of `@groups` ends every lease and generation, although the coordinator keeps leading and the topics are untouched. */
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../src/client/index.js';
import { systemStreams } from '../../../src/lib/base/shards.js';
import { heartbeat } from '../../../src/services/protocols/kafka/groups/messages.js';
import { ErrorCode } from '../../../src/services/protocols/kafka/wire/error-codes.js';
import { endEpoch } from '../../support/end-epoch.js';
import { commit, committed, joinAlone } from '../protocols/kafka/groups/support.js';
import { startKafkaNode } from '../protocols/kafka/support/kafka-node.js';

async function start() {
  const started = await startKafkaNode(['--partitions=1']);
  const { api } = started.node;
  await api.call('CreateTopic', { name: 'web' }, {});
  await started.append('web', ['a']);
  return { ...started, endTableEpoch: () => endEpoch(api, systemStreams.groups, 0, 'web') };
}

test('a native member gets its shard again', async () => {
  const { node, append, endTableEpoch } = await start();
  const client = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => client.close());
  let assignments = 0;
  const consumer = client.consume('web', { group: 'g', commit: 'manual', onAssign: () => (assignments += 1) });
  const records = consumer[Symbol.asyncIterator]();
  expect((await records.next()).value).toMatchObject({ text: 'a' });
  await consumer.commit();

  await endTableEpoch();
  const next = records.next();
  await expect.poll(() => assignments).toBe(2);
  await append('web', ['b']);
  expect((await next).value).toMatchObject({ text: 'b' });
  await consumer.commit();
  await consumer.close();
  expect(await client.groups.describe('g')).toMatchObject({ shards: [{ checkpoint: { nextSeq: 2 } }] });
});

test('a Kafka member is told to join again, and can then commit', async () => {
  const { connect, endTableEpoch } = await start();
  const client = await connect();
  const shards = [{ topic: 'web', shard: 0 }];
  const member = await joinAlone(client, 'g', shards);
  expect(await client.call(heartbeat, member)).toMatchObject({ errorCode: ErrorCode.none });

  await endTableEpoch();
  expect(await client.call(heartbeat, member)).toMatchObject({ errorCode: ErrorCode.unknownMemberId });
  expect(await commit(client, await joinAlone(client, 'g', shards), [['web', 0, 1]])).toEqual([ErrorCode.none]);
  expect(await committed(client, 'g')).toEqual([['web', 0, 1, '']]);
});
