import { expect, test } from 'vitest';
import { findCoordinator, offsetFetch } from '../../../../../src/services/protocols/kafka/groups/messages.js';
import { ErrorCode } from '../../../../../src/services/protocols/kafka/wire/error-codes.js';
import { startKafkaNode } from '../support/kafka-node.js';
import { commit, committed } from './support.js';

test('FindCoordinator names the node for groups, and refuses transactions for good', async () => {
  const { node, connect } = await startKafkaNode();
  const client = await connect();
  for (const version of [0, 3]) {
    const { errorCode, host, port } = await client.call(findCoordinator, { key: 'g' }, version);
    expect([errorCode, `${host}:${port}`]).toEqual([ErrorCode.none, node.addresses.kafka]);
  }
  const refusal = await client.call(findCoordinator, { key: 't', keyType: 1 }, 3);
  expect(refusal).toMatchObject({ errorCode: ErrorCode.transactionalIdAuthorizationFailed, nodeId: -1 });
  expect(refusal.errorMessage).toContain('no transactions');
  const { coordinators } = await client.call(findCoordinator, { coordinatorKeys: ['g', 'h'] });
  expect(coordinators.map(({ key, errorCode, host, port }) => [key, errorCode, `${host}:${port}`])).toEqual(
    ['g', 'h'].map((key) => [key, ErrorCode.none, node.addresses.kafka]),
  );
});

test('offsets from outside a group are its checkpoints, with their metadata, in every version', async () => {
  const { node, connect, append } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web', shards: 2 }, {});
  await append('web', [...'abcdefghij']);
  const client = await connect();
  expect(await committed(client, 'g', [0])).toEqual([['web', 0, -1, '']]);
  for (let version = 9; version >= 0; version--) {
    expect(await commit(client, { groupId: 'g' }, [['web', 0, version, `é${version}`]], version)).toEqual([0]);
    expect(await committed(client, 'g', [0, 1, 0], version)).toEqual([
      ['web', 0, version, `é${version}`],
      ['web', 1, -1, ''],
    ]);
  }
  const { checkpoints } = await node.api.call('GetCheckpoints', { group: 'g' }, {});
  expect(checkpoints).toMatchObject([{ topic: 'web', shard: 0, nextSeq: 0, metadata: 'é0' }]);
  await node.api.call('ResetGroup', { group: 'g', topic: 'web', shards: [0], seq: 7 }, {});
  expect(await committed(client, 'g')).toEqual([['web', 0, 7, '']]);
  expect((await client.call(offsetFetch, { groupId: 'g', topics: [] }, 7)).topics).toEqual([]);
  const { groups } = await client.call(offsetFetch, { groups: ['g', '', 'other'].map((groupId) => ({ groupId })) });
  expect(groups).toMatchObject([
    { groupId: 'g', errorCode: 0, topics: [{ name: 'web', partitions: [{ committedOffset: 7 }] }] },
    { groupId: '', errorCode: ErrorCode.invalidGroupId },
    { groupId: 'other', errorCode: 0, topics: [] },
  ]);
});

test('each offset is refused by itself, and those of a deleted topic are gone', async () => {
  const { node, connect, append } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web' }, {});
  const client = await connect();
  const codes = await commit(client, { groupId: 'g' }, [
    ['web', -1, 0],
    ['web', 0, -3],
    ['web', 0, 1, 'x'.repeat(4097)],
    ['web', 1, 0],
    ['missing', 0, 0],
    // Beyond the end, which Kafka accepts.
    ['web', 0, 2],
  ]);
  const unknown = ErrorCode.unknownTopicOrPartition;
  expect(codes).toEqual([unknown, ErrorCode.offsetOutOfRange, ErrorCode.offsetMetadataTooLarge, unknown, unknown, 0]);
  expect(await committed(client, 'g')).toEqual([['web', 0, 2, '']]);
  expect(await commit(client, { groupId: '' }, [['web', 0, 1]])).toEqual([ErrorCode.invalidGroupId]);

  // Version 1 has no error code but those of the partitions.
  const failed = await client.call(offsetFetch, { groupId: '', topics: [{ name: 'web', partitionIndexes: [0] }] }, 1);
  expect(failed.topics[0]?.partitions).toMatchObject([{ errorCode: ErrorCode.invalidGroupId }]);

  await node.api.call('DeleteTopic', { name: 'web' }, {});
  expect(await committed(client, 'g')).toEqual([]);
  await node.api.call('CreateTopic', { name: 'web' }, {});
  await append('web', ['c', 'd', 'e']);
  expect(await committed(client, 'g', [0])).toEqual([['web', 0, -1, '']]);
});

test('the offset -2 commits the start of a shard, and -1 removes the checkpoint and skips nothing', async () => {
  const { node, connect, append } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web' }, {});
  await append('web', ['a', 'b', 'c']);
  const client = await connect();
  const codes = await commit(client, { groupId: 'g' }, [
    ['missing', 0, -2],
    ['web', 0, 2, 'two'],
    ['web', 1, -1],
  ]);
  expect(codes).toEqual([ErrorCode.unknownTopicOrPartition, 0, ErrorCode.unknownTopicOrPartition]);
  expect(await committed(client, 'g')).toEqual([['web', 0, 2, 'two']]);
  for (let time = 0; time < 2; time += 1) {
    expect(await commit(client, { groupId: 'g' }, [['web', 0, -1]])).toEqual([0]);
    expect(await committed(client, 'g', [0])).toEqual([['web', 0, -1, '']]);
  }
  expect(await commit(client, { groupId: 'g' }, [['web', 0, -2]])).toEqual([0]);
  expect(await committed(client, 'g')).toEqual([['web', 0, 0, '']]);

  await node.api.call('UpdateTopic', { name: 'web', retentionAgeMs: 1 }, {});
  await expect.poll(async () => (await node.api.call('GetStream', { name: 'web' }, {})).stream?.firstSeq).toBe(3);
  expect(await commit(client, { groupId: 'g' }, [['web', 0, -2]])).toEqual([0]);
  expect(await committed(client, 'g')).toEqual([['web', 0, 3, '']]);
});
