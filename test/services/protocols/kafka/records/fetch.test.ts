import { randomBytes } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomClient } from '../../../../../src/client/index.js';
import { fetchHandler } from '../../../../../src/services/protocols/kafka/records/fetch.js';
import { fetchApi } from '../../../../../src/services/protocols/kafka/records/messages.js';
import { ErrorCode } from '../../../../../src/services/protocols/kafka/wire/error-codes.js';
import { SliceCutter, storedSlice } from '../../../../../src/core/streams/read/slice-cutter.js';
import { ManualClock } from '../../../../support/manual-clock.js';
import { encodeBatch, recordOf } from '../support/batches.js';
import { startKafkaNode, startSecuredKafkaNode } from '../support/kafka-node.js';
import { fetchAll, fetchOne, listOffset, produce, textBatch } from '../support/record-calls.js';
import type { KafkaCall, KafkaParts } from '../../../../../src/services/protocols/kafka/wire/handler.js';
import type { PageSlice } from '../../../../../src/core/streams/index.js';
import type { TestTokens } from '../../../../support/secured-node.js';
import type { KafkaNode } from '../support/kafka-node.js';
import type { Fetched } from '../support/record-calls.js';

/** Such a fetch ends in time only if something wakes it. */
const maxWaitMs = 600_000;

const tailsOf = async ({ metrics }: KafkaNode): Promise<number> =>
  Number(/^logboom_tails (\d+)/m.exec(await metrics())?.[1] ?? 0);
const lines = (from: number, count: number): string[] =>
  Array.from({ length: count }, (_, index) => String(from + index).padEnd(1000));

test('a fetch begins at any offset, in every version, with labels and attributes as headers', async () => {
  const { node, connect, append } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web' }, {});
  const client = await connect();
  const native = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => native.close());
  await produce(client, 'web', textBatch(['0', '1', '2']));
  const { appendTimeUnixMs } = await append('web', ['3', '4']);
  const labelled = { labels: { host: 'a' }, attributes: { level: 'warn', 'kafka.key': 'k' } };
  await native.append('web', [
    { value: '5', ...labelled, timestampNanos: 1_700_000_000_123_999_999n },
    { value: '6', labels: { host: 'b' }, timestampNanos: -1_000_001n },
  ]);

  for (let offset = 0; offset <= 7; offset += 1) {
    const answer = await fetchOne(client, 'web', offset, { version: 5 + offset, isolationLevel: offset % 2 });
    expect(answer).toMatchObject({ errorCode: 0, highWatermark: 7, lastStableOffset: 7, logStartOffset: 0 });
    const expected = [0, 1, 2, 3, 4, 5, 6].slice(offset);
    expect([answer.values.map(Number), answer.read.map((record) => record.offset)]).toEqual([expected, expected]);
  }
  const headersOf = (pairs: object): unknown =>
    Object.entries(pairs).map(([name, text]) => [name, Buffer.from(String(text))]);
  expect((await fetchOne(client, 'web', 4, { version: 4 })).read).toMatchObject([
    { key: null, headers: [], timestamp: BigInt(appendTimeUnixMs) },
    { key: Buffer.from('k'), headers: headersOf({ host: 'a', level: 'warn' }), timestamp: 1_700_000_000_123n },
    { key: null, headers: headersOf({ host: 'b' }), timestamp: -2n },
  ]);

  const outOfRange = { errorCode: ErrorCode.offsetOutOfRange, highWatermark: -1 };
  expect(await fetchOne(client, 'web', 8, { maxWaitMs })).toMatchObject(outOfRange);
  expect(await fetchOne(client, 'web', -1, { maxWaitMs })).toMatchObject(outOfRange);
  const codes = (await fetchAll(client, 'web', [7, 0], { maxWaitMs })).map(({ errorCode }) => errorCode);
  expect(codes).toEqual([0, ErrorCode.unknownTopicOrPartition]);
  expect(await client.call(fetchApi, { sessionEpoch: 0 })).toMatchObject({ errorCode: 0, sessionId: 0 });
  expect(await client.call(fetchApi, { sessionId: 5, sessionEpoch: 1 })).toMatchObject({ errorCode: 70 });

  await node.api.call('UpdateTopic', { name: 'web', retentionAgeMs: 1 }, {});
  await expect.poll(async () => (await listOffset(client, 'web', -2)).offset).toBe(7);
  expect(await fetchOne(client, 'web', 6)).toMatchObject(outOfRange);
  expect(await fetchOne(client, 'web', 7)).toMatchObject({ errorCode: 0, logStartOffset: 7, highWatermark: 7 });
});

test('limits on bytes lose no record and starve no partition, and the first batch exceeds only the limit of its partition', async () => {
  const { node, connect } = await startKafkaNode(['--read-in-flight-bytes=1MiB']);
  await node.api.call('CreateTopic', { name: 'web', shards: 3 }, {});
  const client = await connect();
  for (const partition of [0, 1, 2]) {
    await Promise.all([0, 10, 20, 30].map((from) => produce(client, 'web', textBatch(lines(from, 10)), partition)));
  }
  const served = new Set<number>();
  await expect
    .poll(
      async () => {
        const counts = (await fetchAll(client, 'web', [0, 0, 0], { maxBytes: 1 })).map(({ read }) => read.length);
        served.add(counts.toSorted().join() === '0,0,1' ? counts.indexOf(1) : -1);
        return [...served].sort();
      },
      { interval: 1 },
    )
    .toEqual([0, 1, 2]);

  expect((await fetchOne(client, 'web', 0, { partitionMaxBytes: 1 })).values).toEqual(lines(0, 10));

  const consume = async (limits: { maxBytes: number; partitionMaxBytes: number }): Promise<void> => {
    const own = await connect();
    const got: string[][] = [[], [], []];
    while (got.some((values) => values.length < 40)) {
      const offsets = got.map((values) => values.length);
      const answers = await fetchAll(own, 'web', offsets, limits);
      const sizes = answers.map(({ records }) => records?.length ?? 0);
      const [firstRecordBytes, firstBatchBytes] = [1100, 10_200];
      expect(sizes.reduce((sum, size) => sum + size)).toBeLessThanOrEqual(Math.max(limits.maxBytes, firstRecordBytes));
      expect(Math.max(...sizes)).toBeLessThanOrEqual(Math.max(limits.partitionMaxBytes, firstBatchBytes));
      expect(Math.max(...sizes)).toBeGreaterThan(0);
      answers.forEach(({ values }, partition) => got[partition]?.push(...values));
    }
    expect(got).toEqual([lines(0, 40), lines(0, 40), lines(0, 40)]);
  };
  // Side by side, and the node's memory has room for one of them.
  await Promise.all(
    [0, 2500, 15_000, 100_000].flatMap((maxBytes) =>
      [0, 3000, 25_000].map((partitionMaxBytes) => consume({ maxBytes, partitionMaxBytes })),
    ),
  );
});

test('a batch that is larger than a page is not opened on the main thread, by a read or by a long poll', async () => {
  const started = await startKafkaNode();
  const { node, connect, append } = started;
  await node.api.call('CreateTopic', { name: 'web' }, {});
  const [writer, reader] = [await connect(), await connect()];
  const cuts = vi.spyOn(SliceCutter.prototype, 'cut');
  onTestFinished(() => cuts.mockRestore());
  const values = Array.from({ length: 20 }, () => randomBytes(75_000).toString('base64'));
  const waiting = fetchOne(reader, 'web', 0, { maxWaitMs });
  await expect.poll(() => tailsOf(started)).toBe(1);
  await produce(writer, 'web', textBatch(values));
  expect((await waiting).values.join() === values.join()).toBe(true);
  // This one is stored uncompressed.
  await append('web', values);
  for (const offset of [0, 19, 20, 25]) {
    const fetched = (await fetchOne(reader, 'web', offset)).values;
    expect(fetched.join() === values.slice(offset % 20).join(), `from ${offset}`).toBe(true);
  }
  const slices = await Promise.all(cuts.mock.results.map(async ({ value }) => (await value) as PageSlice | undefined));
  expect(new Set(slices.flatMap((slice) => slice?.recordCount ?? []))).toEqual(new Set([values.length]));
});

test('a damaged batch fails only its partition, after the records before it', async () => {
  const { node, connect } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web', shards: 2 }, {});
  const client = await connect();
  await produce(client, 'web', textBatch(['before']));
  await produce(client, 'web', textBatch(['damaged', 'too']));
  await produce(client, 'web', textBatch(['beside']), 1);
  const cuts = vi.spyOn(SliceCutter.prototype, 'cut').mockImplementation((batch, window) => {
    const slice = storedSlice(batch, window);
    return slice.recordCount === 2 ? { ...slice, payload: slice.payload.subarray(0, -1) } : slice;
  });
  onTestFinished(() => cuts.mockRestore());
  const beside = { errorCode: 0, values: ['beside'] };
  expect(await fetchAll(client, 'web', [0, 0])).toMatchObject([{ errorCode: 0, values: ['before'] }, beside]);
  const failed = { errorCode: ErrorCode.unknownServerError, highWatermark: -1, values: [] };
  expect(await fetchAll(client, 'web', [1, 0])).toMatchObject([failed, beside]);
});

test('a long poll ends after a minute, however long the client would wait', async () => {
  const clock = new ManualClock();
  const { signal } = new AbortController();
  const tail = vi.fn(() => ({ [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => {}) }) }));
  const call = (): Promise<unknown> =>
    Promise.resolve({ stream: { epoch: 1, firstSeq: 0, nextSeq: 0 }, epochs: [], appliedLsn: 1 });
  const configuration = { read: { tails: 2, inFlightBytes: 2 ** 20 } };
  const parts = {
    api: { call, stream: tail },
    draining: signal,
    stopped: signal,
    environment: { clock },
    configuration,
  };
  const topics = [{ topic: 'web', partitions: [{ partition: 0, fetchOffset: 0 }] }];
  const answer = fetchHandler(parts as unknown as KafkaParts).serve({ maxWaitMs: 2 ** 31 - 1, minBytes: 1, topics }, {
    context: { signal },
  } as KafkaCall);
  await expect.poll(() => tail.mock.calls.length).toBe(1);
  await clock.advance(60_000);
  expect(await Promise.race([answer, nextTurn('waiting')])).toMatchObject({
    responses: [{ partitions: [{ highWatermark: 0 }] }],
  });
});

test('one read fills several fetches, until the records are trimmed, the topic is another or the right is gone', async () => {
  const tokensWith = (right: 'read' | 'append'): TestTokens => ({
    owner: { token: 'token-of-the-owner', grants: [{ streams: '*', rights: ['append', 'read', 'admin'] }] },
    reader: { token: 'token-of-the-reader', grants: [{ streams: 'web', rights: [right] }] },
  });
  const { node, connect, setTokens } = await startSecuredKafkaNode(tokensWith('read'));
  const asOwner = { authorization: 'Bearer token-of-the-owner' };
  const [owner, reader] = [await connect('token-of-the-owner'), await connect('token-of-the-reader')];
  const fill = async (first: number): Promise<void> => {
    await node.api.call('CreateTopic', { name: 'web' }, asOwner);
    await Promise.all([0, 10, 20, 30].map((from) => produce(owner, 'web', textBatch(lines(first + from, 10)))));
  };
  const fetchFive = (offset: number): Promise<Fetched> => fetchOne(reader, 'web', offset, { maxBytes: 5500 });
  await fill(0);
  const calls = vi.spyOn(node.api, 'call');
  for (let offset = 0; offset < 35; offset += 5) expect((await fetchFive(offset)).values).toEqual(lines(offset, 5));
  expect(calls.mock.calls.filter(([method]) => method === 'Read').length).toBeLessThan(4);

  await fetchFive(0);
  await node.api.call('DeleteTopic', { name: 'web' }, asOwner);
  await fill(100);
  expect((await fetchFive(5)).values).toEqual(lines(105, 5));

  await node.api.call('UpdateTopic', { name: 'web', retentionAgeMs: 1 }, asOwner);
  await expect.poll(async () => (await listOffset(owner, 'web', -2)).offset).toBe(40);
  expect((await fetchFive(10)).errorCode).toBe(ErrorCode.offsetOutOfRange);

  await node.api.call('DeleteTopic', { name: 'web' }, asOwner);
  await fill(200);
  await fetchFive(0);
  await setTokens(tokensWith('append'));
  await expect.poll(async () => (await listOffset(reader, 'web', 0)).errorCode).not.toBe(0);
  expect(await fetchFive(5)).toMatchObject({ errorCode: ErrorCode.topicAuthorizationFailed, values: [] });
});

test('consumers that do not read their answers leave memory for the others', async () => {
  const { node, connect, metrics } = await startKafkaNode(['--read-in-flight-bytes=32MiB']);
  await node.api.call('CreateTopic', { name: 'web' }, {});
  const client = await connect();
  const batch = textBatch(lines(0, 200), { compression: 'lz4' });
  await Promise.all(Array.from({ length: 45 }, () => produce(client, 'web', batch)));
  const request = { topics: [{ topic: 'web', partitions: [{ partitionMaxBytes: 2 ** 26 }] }] };
  const recordsRead = async (): Promise<number> =>
    Number(/^logboom_read_records_total (\d+)/m.exec(await metrics())?.[1] ?? 0);
  for (let count = 0; count < 4; count += 1) {
    const [busy, before] = [await connect(), await recordsRead()];
    busy.socket.pause();
    for (let fetches = 0; fetches < 4; fetches += 1) busy.send(fetchApi, request);
    await expect.poll(recordsRead).toBeGreaterThan(before);
  }
  expect((await fetchOne(client, 'web', 0)).values.slice(0, 200)).toEqual(lines(0, 200));
});

test('a long poll ends with enough records, its time, a deletion or the node, and leaves no tail behind', async () => {
  const started = await startKafkaNode(['--read-tails=40']);
  const { node, connect } = started;
  await node.api.call('CreateTopic', { name: 'web', shards: 16 }, {});
  await node.api.call('CreateTopic', { name: 'wide', shards: 30 }, {});
  const [writer, reader, second] = [await connect(), await connect(), await connect()];
  const offsets = Array.from({ length: 16 }, () => 0);
  const idle = await fetchAll(reader, 'web', offsets, { maxWaitMs: 20 });
  expect(idle.map(({ errorCode, highWatermark, values }) => [errorCode, highWatermark, values])).toEqual(
    offsets.map(() => [0, 0, []]),
  );

  const both = [reader, second].map((client) => fetchAll(client, 'web', offsets, { maxWaitMs }));
  await expect.poll(() => tailsOf(started)).toBe(16);
  await produce(writer, 'web', textBatch(['news']), 9);
  for (const answers of await Promise.all(both)) {
    expect(answers.flatMap(({ values }) => values)).toEqual(['news']);
    expect(answers[9]?.highWatermark).toBe(1);
  }

  offsets[9] = 1;
  await produce(writer, 'web', textBatch(lines(0, 1)), 0);
  const gathering = fetchAll(reader, 'web', offsets, { maxWaitMs, minBytes: 3500 });
  for (const partition of [0, 1, 0]) await produce(writer, 'web', textBatch(lines(0, 1)), partition);
  expect((await gathering).slice(0, 3).map(({ values }) => values.length)).toEqual([3, 1, 0]);

  // More partitions than it may watch: the fetch ends early, so that the client looks again.
  const wide = await fetchAll(reader, 'wide', [...offsets, ...offsets].slice(0, 30).fill(0), { maxWaitMs });
  expect(wide.map(({ errorCode }) => errorCode)).toEqual(wide.map(() => 0));
  expect(await tailsOf(started)).toBeLessThanOrEqual(20);
  await expect.poll(() => tailsOf(started)).toBe(0);

  const deleted = fetchOne(reader, 'web', 3, { maxWaitMs });
  const stopped = fetchOne(second, 'wide', 0, { maxWaitMs });
  await expect.poll(() => tailsOf(started)).toBe(2);
  await node.api.call('DeleteTopic', { name: 'web' }, {});
  expect((await deleted).errorCode).toBe(ErrorCode.unknownTopicOrPartition);
  await started.stop();
  expect(await stopped).toMatchObject({ errorCode: 0, values: [] });
});

test('ListOffsets finds the lowest offset whose timestamp is at or after a time, in whatever order times are', async () => {
  const { node, connect, append } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web' }, {});
  const client = await connect();
  const none = { errorCode: 0, offset: -1, timestamp: -1 };
  for (const time of [0, -3]) expect(await listOffset(client, 'web', time)).toMatchObject(none);
  const descending = Array.from({ length: 40 }, (_, index) => 500 - 10 * index);
  const times = [10, 20, 20, 15, 40, 30, ...descending, 600];
  for (let from = 0; from < times.length; from += 7) {
    const records = times.slice(from, from + 7).map((time) => recordOf('', { timestamp: BigInt(time) }));
    await produce(client, 'web', encodeBatch(records));
  }
  expect(await listOffset(client, 'web', -3)).toMatchObject({ offset: times.length - 1, timestamp: 600 });
  times.push(Number((await append('web', ['without a timestamp'])).appendTimeUnixMs));

  for (const time of [0, 10, 11, 15, 21, 30, 41, 110, 500, 501, 601]) {
    const offset = times.findIndex((each) => each >= time);
    expect(await listOffset(client, 'web', time)).toMatchObject({ errorCode: 0, offset, timestamp: times[offset] });
  }
  expect(await listOffset(client, 'web', (times.at(-1) as number) + 1)).toMatchObject(none);
  expect(await listOffset(client, 'web', Number.MAX_SAFE_INTEGER)).toMatchObject(none);
  expect(await listOffset(client, 'web', -2)).toMatchObject({ offset: 0, timestamp: -1 });
  expect(await listOffset(client, 'web', -4)).toMatchObject({ offset: 0, timestamp: -1 });
  expect(await listOffset(client, 'web', -5)).toMatchObject(none);
  expect(await listOffset(client, 'web', -1)).toMatchObject({ offset: times.length, timestamp: -1 });
  expect(await listOffset(client, 'web', -1, 1)).toMatchObject({
    ...none,
    errorCode: ErrorCode.unknownTopicOrPartition,
  });
});
