/** `cleanup.policy=compact`, which keeps every record, and compressed fetches. */
import { expect, test } from 'vitest';
import * as messages from '../../../../../src/services/protocols/kafka/cluster/messages.js';
import { deleteRecordsApi } from '../../../../../src/services/protocols/kafka/records/messages.js';
import { ErrorCode } from '../../../../../src/services/protocols/kafka/wire/error-codes.js';
import { encodeBatch, recordOf } from '../support/batches.js';
import { startKafkaNode } from '../support/kafka-node.js';
import { fetchAll, fetchOne, produce, textBatch } from '../support/record-calls.js';

const { alterConfigs, createTopics, describeConfigs, incrementalAlterConfigs } = messages;
const [set, remove, append, subtract] = [0, 1, 2, 3];
const policy = 'cleanup.policy';
const resource = { resourceType: 2, resourceName: 'table' };

test('a compacted topic has no retention, by whichever way it is asked for, and stays so after a restart', async () => {
  const first = await startKafkaNode(['--new-topics-retention-age-ms=1h']);
  const configs = Object.entries({ [policy]: 'compact', 'retention.ms': '5', 'min.cleanable.dirty.ratio': '0.1' });
  const topic = { name: 'table', numPartitions: 2, configs: configs.map(([name, value]) => ({ name, value })) };
  expect((await (await first.connect()).call(createTopics, { topics: [topic] })).topics[0]?.errorCode).toBe(0);
  await first.stop();
  const { node, connect } = await startKafkaNode([], first.directory);
  const client = await connect();
  const state = async (): Promise<string> => {
    const resources = [{ ...resource, configurationKeys: [policy, 'retention.ms'] }];
    const shown = (await client.call(describeConfigs, { resources })).results[0]!.configs.map(({ value }) => value);
    const { config } = (await node.api.call('GetStream', { name: 'table#1' }, {})).stream!;
    return `${shown.join(' ')} acts as ${config?.keepAll ? 'compact' : 'delete'} ${config?.retentionAgeMs || -1}`;
  };
  const after = async (...changes: [string, string | null, number][]): Promise<string> => {
    const named = changes.map(([name, value, configOperation]) => ({ name, value, configOperation }));
    const { responses } = await client.call(incrementalAlterConfigs, { resources: [{ ...resource, configs: named }] });
    return `${responses[0]?.errorCode}: ${await state()}`;
  };
  expect(await state()).toBe('compact 5 acts as compact -1');

  await node.api.call('CreateTopic', { name: 'web', config: { retentionAgeMs: 1e9 } }, {});
  const results = await Promise.allSettled([
    node.api.call('UpdateTopic', { name: 'table', retentionBytes: 1 }, {}),
    node.api.call('UpdateTopic', { name: 'web', keepAll: true }, {}),
    node.api.call('CreateTopic', { name: 'both', config: { keepAll: true, retentionAgeMs: 1 } }, {}),
  ]);
  const message = expect.stringContaining('cannot both keep every record') as string;
  expect(results).toMatchObject(results.map(() => ({ reason: { reason: 'INVALID_ARGUMENT', message } })));
  const deletion = { topics: [{ name: 'table', partitions: [{ partitionIndex: 1, offset: -1 }] }] };
  const deleted = await client.call(deleteRecordsApi, deletion);
  expect(deleted.topics[0]?.partitions[0]?.errorCode).toBe(ErrorCode.policyViolation);

  const compact = 'compact 9000 acts as compact -1';
  expect(await after(['retention.ms', '9000', set])).toBe(`0: ${compact}`);
  expect(await after([policy, 'compact', subtract])).toBe(`${ErrorCode.invalidConfig}: ${compact}`);
  expect(await after([policy, 'delete', append])).toBe('0: compact,delete 9000 acts as delete 9000');
  expect(await after([policy, 'delete, compact', set])).toBe('0: delete,compact 9000 acts as delete 9000');
  expect(await after([policy, 'compact', set])).toBe(`0: ${compact}`);
  expect(await after([policy, null, remove], ['retention.ms', null, remove])).toBe('0: delete -1 acts as delete -1');
  expect(await after([policy, 'compact', set])).toBe('0: compact -1 acts as compact -1');
  await client.call(alterConfigs, { resources: [{ ...resource, configs: [{ name: 'retention.ms', value: '7000' }] }] });
  expect(await state()).toBe('delete 7000 acts as delete 7000');
});

test('its fetches keep keys, tombstones and headers, omit erased records, and are compressed for new clients', async () => {
  const { node, connect } = await startKafkaNode(['--kafka-compress-fetches']);
  await node.api.call('CreateTopic', { name: 'table', shards: 2, config: { keepAll: true } }, {});
  const client = await connect();
  const key = Buffer.of(0xff, 0);
  const secret = recordOf('secret', { key });
  const kept = [
    recordOf('x'.repeat(5000), {
      key,
      headers: [
        ['a', null],
        ['a', key],
      ],
    }),
    recordOf('', { key, value: null }),
    recordOf('', { key: Buffer.alloc(0) }),
  ] as const;
  await produce(client, 'table', encodeBatch([secret, kept[0], secret, kept[1]]));
  await produce(client, 'table', encodeBatch([secret]));
  await produce(client, 'table', encodeBatch([kept[2], secret]));
  await produce(client, 'table', textBatch(['y'.repeat(5000)]), 1);
  await node.api.call('Erase', { query: '{topic="table"} |= "secret"' }, {});

  const expected = [1, 3, 5].map((offset, index) => ({ ...kept[index], offset }));
  const nextOffsetOf = (batch: Buffer | null): number => Number(batch!.readBigInt64BE(0)) + batch!.readInt32BE(23) + 1;
  const shape = { mayHaveGaps: true };
  const old = await fetchOne(client, 'table', 0, { version: 9, shape });
  expect([old.read, nextOffsetOf(old.records)]).toEqual([expected, 7]);
  const both = await fetchAll(client, 'table', [0, 0], { version: 10, shape: { ...shape, isZstd: true } });
  expect([both[0]?.read, both[1]?.values]).toEqual([expected, ['y'.repeat(5000)]]);
  expect(both[0]?.records?.length).toBeLessThan(500);
  // Without this empty batch, a client would ask for the last offset for ever.
  const last = await fetchOne(client, 'table', 6, { shape });
  expect([last.read, nextOffsetOf(last.records)]).toEqual([[], 7]);
  const tiny = await fetchOne(client, 'table', 0, { version: 9, maxBytes: 1, shape });
  expect([tiny.read, nextOffsetOf(tiny.records)]).toEqual([[expected[0]], 3]);
});
