/** How many confirmations, one after the other, a linearizable read of a topic waits for. */
import { setImmediate } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { Semaphore } from '../../../../src/lib/async/semaphore.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { shardIndexOf } from '../../../../src/lib/base/shards.js';
import { readResponse, readTopicResponse } from '../../../../src/lib/proto/hot-messages.js';
import { methods } from '../../../../src/lib/proto/methods.js';
import type { CallContext } from '../../../../src/server/api/common/context.js';
import { recordsOf } from '../../../../src/server/api/topic-reads/shard-queue.js';
import { TopicReads, type TopicReadsParts } from '../../../../src/server/api/topic-reads/topic-reads.js';
import { encodeTopicToken } from '../../../../src/server/api/topic-reads/topic-token.js';
import { decodeReadRequest } from '../../../../src/server/api/wire/requests.js';
import { parsePageToken } from '../../../../src/core/streams/index.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { FakeTopic } from './fake-topic.js';

function cluster(shardCount: number) {
  const topic = new FakeTopic(4);
  for (let batch = 0; batch < 40; batch++) topic.append({ shard: batch, count: 50, afterMs: 1, isCompressed: false });
  const state = { shardCount, staleCount: shardCount, isDeleted: false, heldPages: 0 };
  const unconfirmed: (() => void)[] = [];
  const confirmation = () => new Promise<void>((resolve) => unconfirmed.push(resolve));
  const getStream = async (bytes: Buffer) => {
    const { bound } = methods.GetStream.request.decode(bytes);
    if (bound === undefined) await confirmation();
    if (state.isDeleted) throw new LogboomError('STREAM_NOT_FOUND', 'gone');
    return methods.GetStream.response.encode({ stream: { shardCount: bound ? state.staleCount : state.shardCount } });
  };
  const read = async (bytes: Buffer, { onFinished }: CallContext) => {
    const { stream: name, start, minLsn, limit = 1000 } = decodeReadRequest(bytes);
    if (minLsn === undefined) await confirmation();
    else expect(minLsn).toBe(1);
    const from =
      start.type === 'token' ? { type: 'seq' as const, seq: parsePageToken(start.token, name, crc32).seq } : start;
    const page = topic.page(shardIndexOf(name), { start: from, direction: 'forward', limit, maxBytes: 1e6 });
    const position = { ...page.start, seq: page.start.seq + recordsOf(page.batches) };
    const nextPageToken = encodeTopicToken({ name, direction: 'forward', crc32 }, [position]);
    state.heldPages += 1;
    onFinished(() => (state.heldPages -= 1));
    return readResponse.encode({ ...page, nextPageToken });
  };
  const reads = new TopicReads({
    getStream,
    read,
    readAtLeader: read,
    crc32,
    clock: new ManualClock(),
    budget: new Semaphore(1e8),
    settings: { inFlightBytes: 1e8, waitingItems: 10 },
    pageRecordsMax: 1000,
  } as unknown as TopicReadsParts);
  const readTopic = async (fields = {}) => {
    const context = { signal: new AbortController().signal, onFinished: () => {} } as unknown as CallContext;
    const reading = reads.read(methods.ReadTopic.request.encode({ topic: 'web', ...fields }), context);
    const isOver = reading.then(Boolean, Boolean);
    let rounds = 0;
    for (; !(await Promise.race([isOver, setImmediate(false)])); rounds++)
      for (const confirm of unconfirmed.splice(0)) confirm();
    return { rounds, shardCount: readTopicResponse.decode(await reading).shardCount };
  };
  return { state, readTopic };
}

test.each([1, 4])('a topic of %i shards is read with one round of confirmations', async (shardCount) => {
  const { readTopic } = cluster(shardCount);
  for (const fields of [{}, {}, { last: 300 }]) expect(await readTopic(fields)).toEqual({ rounds: 1, shardCount });
});

test('a topic that has gained shards is read again with all of them, and the first page is released', async () => {
  const { state, readTopic } = cluster(1);
  state.shardCount = 4;
  expect(await readTopic()).toEqual({ rounds: 2, shardCount: 4 });
  expect(state.heldPages).toBe(0);
  expect(await readTopic()).toEqual({ rounds: 1, shardCount: 4 });
});

test('a page is held until it has been sent, and is dropped if the topic is gone', async () => {
  const { state, readTopic } = cluster(1);
  await readTopic();
  expect(state.heldPages).toBe(1);
  state.isDeleted = true;
  await expect(readTopic()).rejects.toMatchObject({ reason: 'STREAM_NOT_FOUND' });
  expect(state.heldPages).toBe(1);
});
