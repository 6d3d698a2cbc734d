/** Commands of a topic's deletion that arrive late. test/server/api/topics/empty-topics.test.ts has the whole protocol. */
import { expect, test } from 'vitest';
import { encodeCommand, type StreamsCommand } from '../../../../src/core/streams/index.js';
import { TestPartition } from '../support/partition.js';

const sharding = { topicId: 7, revision: 1, shardCount: 2, plannedShards: 2, isDeleting: false };
const config = { retentionAgeMs: 0, retentionBytes: 0 };
const fields = { epoch: 7, config, fencingToken: '', ifNotExists: true, streamsMax: 10, sharding };
const automatic = { type: 'create-shard', name: 'web', ...fields, isAutomatic: true } as const;
const attempt = { streamId: 1, revision: 2, emptyMs: 1000 };
const close = { type: 'close-empty-shard', ...attempt } as const;
const mark = { type: 'delete-empty-topic', ...attempt } as const;
const refused = { reason: 'TOPIC_CHANGE_INTERRUPTED' };

const revise = (expectedRevision: number, revision: number): StreamsCommand => ({
  type: 'update-shard',
  streamId: 1,
  expectedRevision,
  sharding: { ...sharding, revision },
});

function partitionWith(creation: StreamsCommand): TestPartition {
  const partition = Object.assign(new TestPartition(), { featureLevel: 4 });
  partition.run(creation);
  partition.timeMs += attempt.emptyMs;
  return partition;
}

test('a shard stays closed through a restart and older plans, and a late command does not close it again', async () => {
  const partition = partitionWith({ type: 'create-shard', name: 'web#1', ...fields });
  expect(partition.run({ ...close, emptyMs: 1001 })).toMatchObject(refused);
  partition.group([close, revise(1, 2), revise(2, 2)]);
  await partition.restart();
  expect(await partition.append('web#1', ['a'])).toMatchObject(refused);
  partition.group([revise(2, 3), close]);
  expect(await partition.append('web#1', ['a'])).toMatchObject({ type: 'appended' });
});

test('an attempt that was called off marks nothing, and no append that was on its way passes the mark', async () => {
  const partition = partitionWith(automatic);
  partition.run(revise(1, 3));
  await partition.restart();
  const append = await partition.appendCommand('web', ['a']);
  const marked = { stream: { sharding: { isDeleting: true } } };
  expect(partition.group([mark, { ...mark, revision: 3 }, append])).toMatchObject([refused, marked, refused]);
});

test.each([automatic, close, mark])('$type needs feature level 4', (command) => {
  expect(() => encodeCommand(command, { timeMs: 0, featureLevel: 3 })).toThrow('needs feature level 4');
});
