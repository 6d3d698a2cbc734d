/** No value of a client's settings for sizes and times makes a valid request fail. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { describeConfigs } from '../../../../../src/services/protocols/kafka/cluster/messages.js';
import { produceApi } from '../../../../../src/services/protocols/kafka/records/messages.js';
import { ErrorCode } from '../../../../../src/services/protocols/kafka/wire/error-codes.js';
import { rounds } from '../../../../support/rounds.js';
import {
  compressions,
  encodeBatch,
  encodeRecords,
  recordOf,
  type Compression,
  type KafkaRecord,
} from '../support/batches.js';
import { startKafkaNode } from '../support/kafka-node.js';
import { fetchAll, listOffset, produce, produceRequest, textBatch } from '../support/record-calls.js';

const mib = 2 ** 20;
const int32Max = 2 ** 31 - 1;
/** Every order of magnitude is as likely as another, and so are the edges and the clients' usual values. */
const setting = fc.oneof(
  fc.constantFrom(0, 1, mib, mib + 1, 8 * mib, 10 * mib, 50 * mib, 1e9, int32Max),
  fc.nat(30).chain((bits) => fc.integer({ min: 2 ** bits, max: 2 ** (bits + 1) - 1 })),
);
const linesOf = (shard: number, from: number, count: number, bytes: number): string[] =>
  Array.from({ length: count }, (_, index) => `${shard}:${from + index}`.padEnd((bytes * (1 + (index % 7))) >> 3, '.'));

test('every fetch gets the next records, within its limits', async () => {
  const { node, connect } = await startKafkaNode();
  const counts = [997, 1, 50, 1003, 13, 700];
  const sizes = [30, 30, 100_000, 50, 70, 3001];
  await node.api.call('CreateTopic', { name: 'web', shards: counts.length }, {});
  const client = await connect();
  const stored = counts.map((count, shard) => linesOf(shard, 0, count, sizes[shard]!));
  for (const [shard, lines] of stored.entries()) {
    for (let from = 0, size = Math.ceil(lines.length / 5); from < lines.length; from += size)
      expect(await produce(client, 'web', textBatch(lines.slice(from, from + size)), shard)).toMatchObject({
        errorCode: 0,
      });
  }
  const limits = fc.record({
    maxBytes: setting,
    partitionMaxBytes: setting,
    version: fc.integer({ min: 4, max: 12 }),
    isolationLevel: fc.nat(1),
  });
  // A fetch with a high minimum and a long wait would rightly take that long.
  const waits = fc.oneof(
    fc.record({ minBytes: setting, maxWaitMs: fc.nat(20) }),
    fc.record({ minBytes: fc.nat(1), maxWaitMs: setting }),
  );
  const starts = fc.tuple(...counts.map((count, shard) => fc.nat(shard === 0 ? count - 1 : count)));
  const property = fc.asyncProperty(limits, waits, starts, async (limit, wait, offsets) => {
    const answers = await fetchAll(client, 'web', offsets, { ...limit, ...wait });
    expect(answers.map(({ errorCode, highWatermark }) => [errorCode, highWatermark])).toEqual(
      counts.map((count) => [0, count]),
    );
    answers.forEach(({ values }, shard) => {
      const next = stored[shard]!.slice(offsets[shard], offsets[shard]! + values.length);
      expect(values.join() === next.join(), `shard ${shard}`).toBe(true);
    });
    const records = answers.reduce((sum, { values }) => sum + values.length, 0);
    const bytes = answers.map((answer) => answer.records?.length ?? 0);
    expect(records).toBeGreaterThan(0);
    // Only the first record may exceed the limit of the response, and only the first batch that of its partition.
    if (records > 1) expect(bytes.reduce((sum, each) => sum + each)).toBeLessThanOrEqual(limit.maxBytes);
    expect(bytes.filter((each) => each > limit.partitionMaxBytes).length).toBeLessThanOrEqual(1);
  });
  const usual = { maxBytes: 50 * mib, partitionMaxBytes: 10 * mib, version: 11, isolationLevel: 0 };
  await fc.assert(property, {
    numRuns: rounds(60, 600),
    examples: [10, 20, 30].map((offset) => [usual, { minBytes: 1, maxWaitMs: 500 }, [offset, 0, 49, offset, 1, 699]]),
  });
});

test('every batch up to limits.batchBytes is stored once, with any timeout', async () => {
  const { node, connect } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web' }, {});
  const client = await connect();
  const settings = fc.record({
    batchBytes: setting.map((bytes) => Math.min(bytes, 8 * mib)),
    count: fc.integer({ min: 1, max: 2000 }),
    timeoutMs: setting,
    acks: fc.constantFrom(-1, 0, 1),
    version: fc.integer({ min: 3, max: 11 }),
    compression: fc.constantFrom(...(Object.keys(compressions) as Compression[])),
  });
  let sequence = 0;
  const property = fc.asyncProperty(settings, async ({ batchBytes, count, timeoutMs, acks, version, compression }) => {
    fc.pre(compression !== 'zstd' || version >= 7);
    const records = Math.max(count, 9);
    // The limit is on the stored form, in which a record has up to 18 bytes beside its value.
    const values = Array<string>(records).fill('x'.repeat(Math.max(0, Math.floor(batchBytes / records) - 18)));
    const batch = textBatch(values, { compression, producer: { id: 1, epoch: 0, sequence } });
    const request = { ...produceRequest('web', batch), timeoutMs };
    if (acks === 0) client.send(produceApi, { ...request, acks }, version);
    const send = async () =>
      (await client.call(produceApi, { ...request, acks: acks || 1 }, version)).responses[0]?.partitionResponses[0];
    let answer = await send();
    // A busy machine may rightly exceed a short timeout.
    while (answer?.errorCode === ErrorCode.requestTimedOut && timeoutMs < 20_000) answer = await send();
    expect(answer).toMatchObject({ errorCode: 0, baseOffset: sequence });
    expect((await listOffset(client, 'web', -1)).offset).toBe((sequence += records));
  });
  await fc.assert(property, { numRuns: rounds(25, 250), endOnFailure: true });
});

test.each([
  [[], 1_015_808],
  [['--limits-batch-bytes=1MiB'], 131_072],
])(
  'a batch that fills max.message.bytes is stored, whether its records are tiny or one: %j',
  async (flags, bytesMax) => {
    const { node, connect } = await startKafkaNode(flags);
    await node.api.call('CreateTopic', { name: 'web' }, {});
    const client = await connect();
    const resources = [{ resourceType: 2, resourceName: 'web', configurationKeys: ['max.message.bytes'] }];
    const { results } = await client.call(describeConfigs, { resources });
    expect(results[0]?.configs).toMatchObject([{ value: String(bytesMax) }]);

    const nullHeaders = Array.from({ length: 1023 }, (_, index) => [String(index).padEnd(120, 'h'), null] as const);
    /** A last record takes the bytes that the others leave. */
    const expectStored = async (records: readonly KafkaRecord[], more: Partial<KafkaRecord> = {}): Promise<void> => {
      const filled = (bytes: number): Buffer => encodeBatch([...records, recordOf('x'.repeat(bytes), more)]);
      // Two lengths may each take two bytes more.
      const batch = filled(bytesMax - filled(0).length - 4);
      expect(bytesMax - batch.length).toBeOneOf([0, 1, 2, 3, 4]);
      expect(await produce(client, 'web', batch)).toMatchObject({ errorCode: 0 });
    };
    await expectStored([]);
    await expectStored([], { key: Buffer.from('key'), headers: nullHeaders });
    const tombstone = recordOf('', { key: Buffer.of(0xff), value: null, timestamp: -1n });
    // An offset delta takes up to two bytes more than the first.
    const count = Math.floor((bytesMax - 100) / (encodeRecords([tombstone]).length + 2));
    await expectStored(Array<KafkaRecord>(count).fill(tombstone), { timestamp: -1n });
    const mixes = fc.array(
      fc.record({
        key: fc.option(fc.uint8Array({ maxLength: 16 }).map((bytes) => Buffer.from(bytes))),
        value: fc.option(fc.nat(300).map((bytes) => Buffer.alloc(bytes, 'v'))),
        headers: fc.array(
          fc.tuple(
            fc.string(),
            fc.string().map((text) => Buffer.from(text)),
          ),
          { maxLength: 3 },
        ),
      }),
      { minLength: 1 },
    );
    const property = fc.asyncProperty(mixes, async (mix) => {
      const records = mix.map((each) => recordOf('', each));
      // A longer offset delta can also add a byte to the record's length.
      const times = Math.floor((bytesMax - 100) / (encodeRecords(records).length + 3 * records.length));
      await expectStored(Array.from({ length: times }, () => records).flat());
    });
    await fc.assert(property, { numRuns: rounds(3, 30), endOnFailure: true });
  },
);
