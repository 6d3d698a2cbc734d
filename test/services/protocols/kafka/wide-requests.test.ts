/** A small request can name tens of thousands of things. The thread that serves it also runs consensus. */
import { getEventListeners } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Sink } from '../../../../src/services/ingest/sink.js';
import { ClassicCoordinator } from '../../../../src/services/protocols/kafka/groups/coordinator.js';
import { describeGroups, offsetCommit } from '../../../../src/services/protocols/kafka/groups/messages.js';
import { longPoll } from '../../../../src/services/protocols/kafka/records/long-poll.js';
import { produceApi } from '../../../../src/services/protocols/kafka/records/messages.js';
import { Watches } from '../../../../src/services/protocols/kafka/records/watches.js';
import { ErrorCode } from '../../../../src/services/protocols/kafka/wire/error-codes.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { startKafkaNode } from './support/kafka-node.js';
import { fetchOne, produce, textBatch } from './support/record-calls.js';
import type { MockInstance } from 'vitest';
import type { KafkaParts } from '../../../../src/services/protocols/kafka/wire/handler.js';

/** Answers the function that tells the most calls that one turn of the event loop has had. */
function callsPerTurn(spy: Pick<MockInstance, 'mockRestore'> & { mock: { calls: unknown[] } }): () => number {
  let [seen, most] = [0, 0];
  const count = (): number => {
    most = Math.max(most, spy.mock.calls.length - seen);
    seen = spy.mock.calls.length;
    return most;
  };
  let next = setImmediate(function onTurn() {
    count();
    next = setImmediate(onTurn);
  });
  onTestFinished(() => {
    clearImmediate(next);
    spy.mockRestore();
  });
  return count;
}

test('the batches of a Produce are stored some at a time, and all before those of the next request', async () => {
  const { node, connect } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web' }, {});
  const client = await connect();
  const most = callsPerTurn(vi.spyOn(Sink.prototype, 'authorize'));
  // Every hundredth is for the topic's partition; the others are refused.
  const offsets = Array.from({ length: 600 }, (_, index) => (index % 100 === 0 ? index / 100 : -1));
  const batches = offsets.map((offset) => ({ index: Math.min(offset, 0), records: textBatch([String(offset)]) }));
  const topicData = [batches.slice(0, 350), batches.slice(350)].map((partitionData) => ({
    name: 'web',
    partitionData,
  }));
  const [{ responses }, behind] = await Promise.all([
    client.call(produceApi, { acks: -1, timeoutMs: 30_000, topicData }),
    produce(client, 'web', textBatch(['6'])),
  ]);
  expect(most()).toBeLessThanOrEqual(256);
  expect(responses.map(({ partitionResponses }) => partitionResponses.map(({ baseOffset }) => baseOffset))).toEqual([
    offsets.slice(0, 350),
    offsets.slice(350),
  ]);
  expect(behind.baseOffset).toBe(6);
  expect((await fetchOne(client, 'web', 0)).values).toEqual([...'0123456']);
});

test('groups that are refused at once are still described one in a turn', async () => {
  const client = await (await startKafkaNode()).connect();
  const most = callsPerTurn(vi.spyOn(ClassicCoordinator.prototype, 'withGroup'));
  const names = Array.from({ length: 50 }, (_, index) => `\n${index}`);
  const { groups } = await client.call(describeGroups, { groups: names });
  expect(groups.map(({ errorCode }) => errorCode)).toEqual(names.map(() => ErrorCode.invalidGroupId));
  expect(most()).toBeLessThanOrEqual(2);
});

test('a commit of too many topics or offsets is refused at once, and a smaller one is stored in parts', async () => {
  const { node, connect } = await startKafkaNode();
  const client = await connect();
  const calls = vi.spyOn(node.api, 'call');
  const codesOf = async (topicCount: number, shardCount: number, committedOffset: number): Promise<number[]> => {
    const partitions = Array.from({ length: shardCount }, (_, partitionIndex) => ({ partitionIndex, committedOffset }));
    const topics = Array.from({ length: topicCount }, (_, index) => ({ name: `t${index}`, partitions }));
    const answer = await client.call(offsetCommit, { groupId: 'g', topics });
    const codes = answer.topics.flatMap((topic) => topic.partitions.map(({ errorCode }) => errorCode));
    expect(codes).toHaveLength(topicCount * shardCount);
    return [...new Set(codes)];
  };
  expect(await codesOf(1001, 1, -2)).toEqual([ErrorCode.invalidCommitOffsetSize]);
  expect(await codesOf(101, 100, 0)).toEqual([ErrorCode.invalidCommitOffsetSize]);
  expect(calls).not.toHaveBeenCalled();
  expect(await codesOf(1000, 1, 0)).toEqual([ErrorCode.unknownTopicOrPartition]);
  expect(calls.mock.calls.map(([, request]) => (request as { commits: unknown[] }).commits.length)).toEqual([500, 500]);

  const commits = Array.from({ length: 1001 }, (_, index) => ({ checkpoint: { topic: `t${index}` } }));
  await expect(node.api.call('CommitCheckpoints', { group: 'g', commits }, {})).rejects.toThrow('number of topics');
});

test('a long poll begins nothing for the partitions that it may not watch, and ends early', async () => {
  const [clock, draining] = [new ManualClock(), new AbortController().signal];
  const api = { stream: () => ({ [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => {}) }) }) };
  const parts = { api, draining, environment: { clock }, configuration: { read: { tails: 4 } } };
  const shard = { stream: 'web', epoch: 1, firstSeq: 0, nextSeq: 8, storedBytes: 8, lsn: 1 };
  const all = Array.from({ length: 8 }, (_, offset) => ({ offset, bytesMax: 1, shard }));
  const poll = {
    minBytes: 1000,
    untilMs: clock.monotonicMs() + 60_000,
    authorization: undefined,
    signal: new AbortController().signal,
  };
  const polling = longPoll(all, poll, new Watches(parts as unknown as KafkaParts), clock);
  expect(getEventListeners(draining, 'abort')).toHaveLength(2);
  await clock.advance(250);
  await polling;
});
