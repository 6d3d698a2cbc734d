import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../../../src/client/index.js';
import { initProducerIdApi, produceApi } from '../../../../../src/services/protocols/kafka/records/messages.js';
import { numberingPositionOf } from '../../../../../src/services/protocols/kafka/records/numbering.js';
import { ErrorCode } from '../../../../../src/services/protocols/kafka/wire/error-codes.js';
import { encodeBatch, recordOf } from '../support/batches.js';
import { startKafkaNode, startSecuredKafkaNode } from '../support/kafka-node.js';
import { fetchOne, listOffset, produce, produceRequest, textBatch } from '../support/record-calls.js';
import type { KafkaClient } from '../support/kafka-client.js';

const { outOfOrderSequenceNumber: outOfOrder, notLeaderOrFollower: sendAgain } = ErrorCode;

/** The offset, or the negated error code. Each record's value is its producer's epoch and sequence. */
async function send(client: KafkaClient, id: number, epoch: number, sequence: number, count = 1): Promise<number> {
  const values = Array.from({ length: count }, (_, index) => `${epoch}:${(sequence + index) % 2 ** 31}`);
  const { errorCode, baseOffset } = await produce(
    client,
    'web',
    textBatch(values, { producer: { id, epoch, sequence } }),
  );
  if (errorCode !== 0) expect(baseOffset).toBe(-1);
  return errorCode === 0 ? baseOffset : -errorCode;
}

test('records are stored in the order of pipelined requests, for all acks, and other protocols read them', async () => {
  const { node, connect, metrics } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web', shards: 2 }, {});
  const client = await connect();
  // Large batches take longer to transcode than those behind them.
  const values = Array.from({ length: 60 }, (_, index) => String(index).padEnd(index % 5 === 0 ? 100_000 : 0));
  const answers = values.map(async (value, index) => {
    const request = { ...produceRequest('web', textBatch([value], { compression: 'gzip' })), acks: (index % 3) - 1 };
    if (request.acks === 0) return client.send(produceApi, request) && index;
    return (await client.call(produceApi, request)).responses[0]?.partitionResponses[0]?.baseOffset;
  });
  expect(await Promise.all(answers)).toEqual(values.map((_, index) => index));
  expect((await fetchOne(client, 'web', 0, { partitionMaxBytes: 2 ** 22 })).values.map(Number)).toEqual(
    values.map(Number),
  );

  const leaving = await connect();
  const record = recordOf('paid', { key: Buffer.from('order-7'), headers: [['trace', Buffer.from('abc')]] });
  leaving.send(produceApi, { ...produceRequest('web', encodeBatch([record]), 1), acks: 0 });
  leaving.socket.end();
  await expect.poll(async () => (await listOffset(client, 'web', -1, 1)).offset).toBe(1);

  const native = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => native.close());
  const [read] = await native.readPage('web#1');
  expect(read).toMatchObject({ text: 'paid', timestampNanos: record.timestamp * 1_000_000n });
  expect(read?.attributes).toEqual([
    { key: 'kafka.key', value: 'order-7' },
    { key: 'trace', value: 'abc' },
  ]);
  const seqs: number[] = [];
  for await (const { hits } of node.api.stream('Query', { query: '{topic="web"} | kafka_key="order-7"' }, {})) {
    seqs.push(...hits.map(({ seq }) => seq));
  }
  expect(seqs).toEqual([0]);
  expect(await metrics()).toContain('logboom_ingest_records_total{protocol="kafka"} 61');
});

test('a refused batch has offset -1 and a message, and the other partitions of its request are stored', async () => {
  const { node, connect, metrics } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web', shards: 3 }, {});
  const client = await connect();
  const good = textBatch(['good']);
  const halfGood = textBatch(['good', 'x'.repeat(2 ** 20)], { compression: 'lz4' });
  const partitionData = [halfGood, good, null, good].map((records, index) => ({ index, records }));
  const others = ['missing', 'web#1'].map((name) => ({ name, partitionData: [{ index: 0, records: good }] }));
  const topicData = [{ name: 'web', partitionData: [...partitionData, { index: -1, records: good }] }, ...others];
  const { responses } = await client.call(produceApi, { acks: 1, timeoutMs: 30_000, topicData });
  const answers = responses.flatMap(({ partitionResponses }) => partitionResponses);
  expect(answers.map(({ errorCode }) => errorCode)).toEqual([10, 0, 87, 3, 3, 3, 17]);
  expect(answers.map(({ baseOffset }) => baseOffset)).toEqual([-1, 0, -1, -1, -1, -1, -1]);
  expect(answers[0]?.errorMessage).toMatch(/^Record 1 .*limits\.recordBytes/);

  const codeOf = async (more: object, version?: number, batch = good): Promise<number | undefined> =>
    (await client.call(produceApi, { ...produceRequest('web', batch), ...more }, version)).responses[0]
      ?.partitionResponses[0]?.errorCode;
  expect(await codeOf({ acks: 2 })).toBe(ErrorCode.invalidRequiredAcks);
  expect(await codeOf({ transactionalId: 't' })).toBe(ErrorCode.transactionalIdAuthorizationFailed);
  expect(await codeOf({}, 2)).toBe(ErrorCode.unsupportedVersion);
  const zstd = textBatch(['z'], { compression: 'zstd' });
  expect(await codeOf({}, 6, zstd)).toBe(ErrorCode.unsupportedCompressionType);
  expect((await listOffset(client, 'web', -1)).offset).toBe(0);
  expect([await codeOf({}, 7, zstd), await codeOf({}, 3)]).toEqual([0, 0]);
  expect(await client.call(initProducerIdApi, { transactionalId: 't' })).toMatchObject({
    errorCode: 53,
    producerId: -1,
  });
  expect(await metrics()).toMatch(/refused_requests_total\{protocol="kafka",reason="RECORD_TOO_LARGE"\} 1/);

  const headers = Array.from({ length: 200 }, (_, index) => [`h${index}`, Buffer.alloc(200, 'v')] as const);
  const { baseOffset } = await produce(client, 'web', encodeBatch([recordOf('many', { headers })]));
  expect((await fetchOne(client, 'web', baseOffset)).read[0]?.headers).toEqual(headers);
});

test('an idempotent producer has each batch stored once, also after a restart of the node', async () => {
  const first = await startKafkaNode();
  await first.node.api.call('CreateTopic', { name: 'web' }, {});
  let client = await first.connect();
  const { producerId: id, producerEpoch } = await client.call(initProducerIdApi, {});
  expect(producerEpoch).toBe(0);
  const sequences = [0, 2, 4, 6, 8, 10];
  const sendAll = (): Promise<number[]> => Promise.all(sequences.map((sequence) => send(client, id, 0, sequence, 2)));
  expect(await sendAll()).toEqual(sequences);
  expect(await sendAll()).toEqual(sequences);
  await first.stop();

  const second = await startKafkaNode([], first.directory);
  client = await second.connect();
  expect((await client.call(initProducerIdApi, {})).producerId).not.toBe(id);
  expect(await sendAll()).toEqual(sequences);
  expect(await send(client, id, 0, 13)).toBe(-outOfOrder);
  expect(await send(client, id, 0, 11, 2)).toBe(-outOfOrder);
  expect(await send(client, id, 0, 3, 1)).toBe(-ErrorCode.duplicateSequenceNumber);
  const other = textBatch(['other', 'content'], { producer: { id, epoch: 0, sequence: 10 } });
  expect(await produce(client, 'web', other)).toMatchObject({ errorCode: outOfOrder, baseOffset: -1 });
  expect(await send(client, id, 0, 12)).toBe(12);

  // The client raises its epoch by itself, and begins again.
  const elsewhere = await second.connect();
  expect(await send(elsewhere, id, 1, 3)).toBe(-outOfOrder);
  expect(await Promise.all([0, 1, 0].map((sequence) => send(elsewhere, id, 1, sequence)))).toEqual([13, 14, 13]);
  expect(await send(client, id, 0, 13)).toBe(-ErrorCode.invalidProducerEpoch);
  expect(await Promise.all([1, 2].map((sequence) => send(client, id, 1, sequence)))).toEqual([14, 15]);
  const expected = [...Array.from({ length: 13 }, (_, sequence) => `0:${sequence}`), '1:0', '1:1', '1:2'];
  expect((await fetchOne(client, 'web', 0)).values).toEqual(expected);
});

test('an unknown producer begins with any sequence, which wraps, unless it would skip a batch that failed', async () => {
  const { node, connect } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web' }, {});
  const [client, other] = [await connect(), await connect()];
  const last = 2 ** 31 - 1;
  const batches = [
    [last - 3, 2],
    [last - 1, 3],
    [1, 1],
  ] as const;
  expect(await send(client, 1, 4, last - 3, 2)).toBe(-sendAgain);
  for (const each of [client, other]) {
    expect(await Promise.all(batches.map(([sequence, count]) => send(each, 1, 4, sequence, count)))).toEqual([0, 2, 5]);
  }
  expect(await send(other, 1, 4, last - 4)).toBe(-outOfOrder);

  // The shard forgets its producers, while the connection remembers this one.
  await node.api.call('DeleteTopic', { name: 'web' }, {});
  await node.api.call('CreateTopic', { name: 'web' }, {});
  expect(await Promise.all([2, 3, 4].map((sequence) => send(client, 1, 4, sequence)))).toEqual([0, 1, 2]);

  const fresh = await connect();
  const tooLarge = textBatch(['x'.repeat(2 ** 20)], { producer: { id: 2, epoch: 0, sequence: 0 } });
  const [refused, behind] = await Promise.all([produce(fresh, 'web', tooLarge), send(fresh, 2, 0, 1)]);
  expect([refused.errorCode, behind]).toEqual([ErrorCode.messageTooLarge, -outOfOrder]);
  expect([await send(fresh, 2, 0, 0), await send(fresh, 2, 0, 1)]).toEqual([3, 4]);

  // Equal batches race to be the first of a producer: whichever is acknowledged has an offset of its own.
  for (let id = 10; id < 15; id += 1) {
    const racers = [await connect(), await connect()];
    expect(await send(racers[1] as KafkaClient, id, 0, 1)).toBe(-sendAgain);
    const answers = await Promise.all(
      racers.map((each, sequence) =>
        produce(each, 'web', textBatch(['same'], { producer: { id, epoch: 0, sequence } })),
      ),
    );
    expect(new Set(answers.map(({ baseOffset }) => baseOffset)).size).toBe(2);
  }
});

test('a producer that the shard has forgotten may not skip a failed batch on a connection that remembers it', async () => {
  const { node, connect } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web' }, {});
  const client = await connect();
  expect(await send(client, 1, 0, 0)).toBe(0);
  await node.api.call('DeleteTopic', { name: 'web' }, {});
  expect(await send(client, 1, 0, 1)).toBe(-ErrorCode.unknownTopicOrPartition);
  await node.api.call('CreateTopic', { name: 'web' }, {});
  expect(await send(client, 1, 0, 2)).toBe(-outOfOrder);
  expect([await send(client, 1, 0, 1), await send(client, 1, 0, 2)]).toEqual([0, 1]);
});

test("an unknown producer's second batch does not overtake its first on another connection", async () => {
  const { node, connect } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web' }, {});
  const [slow, quick] = [await connect(), await connect()];
  expect(await Promise.all([1, 2].map((sequence) => send(quick, 1, 0, sequence)))).toEqual([-sendAgain, -outOfOrder]);
  expect(await send(slow, 1, 0, 0)).toBe(0);
  expect(await Promise.all([1, 2].map((sequence) => send(quick, 1, 0, sequence)))).toEqual([1, 2]);

  // One that has expired, and whose earlier batch is retried through the connection of the later one.
  const other = await connect();
  const answers = [];
  for (const sequence of [8, 7, 7, 8]) answers.push(await send(other, 2, 0, sequence));
  expect(answers).toEqual([-sendAgain, -sendAgain, 3, 4]);
  expect((await fetchOne(other, 'web', 0)).values).toEqual(['0:0', '0:1', '0:2', '0:7', '0:8']);
});

test('record numbers go on where sequences have wrapped several times', () => {
  const next = 3 * 2 ** 31 + 1;
  const numberOf = (first: number): number =>
    numberingPositionOf({ producerId: '1', epoch: 0, first }, { known: true, epoch: 0, nextRecordNumber: next })
      .firstRecordNumber;
  expect([2 ** 31 - 1, 0, 1, 2].map(numberOf)).toEqual([next - 2, next - 1, next, next + 1]);
});

test('writing needs the right to append, and reading the right to read', async () => {
  const tokenOf = (right: 'append' | 'read' | 'admin') => ({
    token: `token-for-${right}-0123456789abcdef`,
    grants: [{ streams: 'web', rights: [right] }],
  });
  const tokens = { writer: tokenOf('append'), reader: tokenOf('read'), admin: tokenOf('admin') };
  const { node, connect } = await startSecuredKafkaNode(tokens);
  await node.api.call('CreateTopic', { name: 'web' }, { authorization: `Bearer ${tokens.admin.token}` });
  const [writer, reader] = [await connect(tokens.writer.token), await connect(tokens.reader.token)];
  const denied = { errorCode: ErrorCode.topicAuthorizationFailed };
  const waiting = fetchOne(reader, 'web', 0, { maxWaitMs: 600_000 });
  expect(await fetchOne(writer, 'web', 0, { maxWaitMs: 600_000 })).toMatchObject(denied);
  expect([await send(writer, 1, 1, 5), await send(writer, 1, 1, 5)]).toEqual([-sendAgain, 0]);
  expect((await waiting).values).toEqual(['1:5']);
  expect(await produce(reader, 'web', textBatch(['no']))).toMatchObject(denied);
  expect(await fetchOne(writer, 'web', 0)).toMatchObject({ ...denied, values: [] });
  expect(await listOffset(writer, 'web', 0)).toMatchObject(denied);
  expect(await listOffset(reader, 'other', -1)).toMatchObject(denied);
});

test('a megabyte of very short records is one batch, which Kafka clients, reads and search give back', async () => {
  const { node, connect } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web' }, {});
  const client = await connect();
  const values = Array.from({ length: 70_000 }, (_, index) => String(index));
  const batch = textBatch(values, { producer: { id: 1, epoch: 0, sequence: 0 } });
  expect(batch.length).toBeLessThan(2 ** 20);
  for (let time = 0; time < 2; time += 1)
    expect(await produce(client, 'web', batch)).toMatchObject({ errorCode: 0, baseOffset: 0 });
  const fetched = await fetchOne(client, 'web', 0);
  expect([fetched.highWatermark, fetched.values.join()]).toEqual([values.length, values.join()]);

  const native = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => native.close());
  const texts: string[] = [];
  for await (const record of native.readTopic('web')) texts.push(record.text);
  expect(texts.join()).toBe(values.join());
  const seqs: number[] = [];
  for await (const { hits } of node.api.stream('Query', { query: '{topic="web"} |= "69999"' }, {})) {
    seqs.push(...hits.map(({ seq }) => seq));
  }
  expect(seqs).toEqual([69_999]);
});
