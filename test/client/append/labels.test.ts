/** Labels through the client: against a node, and against a server that does not know them. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../src/client/index.js';
import type { LogRecord, RecordAttribute } from '../../../src/client/index.js';
import { ServedCommands } from '../../cli/served-commands.js';
import { FakeServer, Refusal } from '../fake-server.js';

const texts = (list: readonly RecordAttribute[]): string[] => list.map(({ key, value }) => `${key}=${value}`);
const shown = (record: LogRecord): unknown[] => [record.text, texts(record.labels), texts(record.attributes)];

async function all(records: AsyncIterable<LogRecord>): Promise<unknown[]> {
  const seen: unknown[] = [];
  for await (const record of records) seen.push(shown(record));
  return seen;
}

describe('a node', () => {
  const served = new ServedCommands(['--partitions=1']);

  test.each(['zstd', 'none'] as const)('gives back the labels of an append and of its records (%s)', async (codec) => {
    const { client } = served;
    await client.streams.create(codec);
    const bytes = Buffer.from('bytes');
    const records = [bytes, { value: 'own', labels: { host: 'b', app: 'x' }, attributes: { n: '1' } }];
    const appending = client.append(codec, records, { labels: { zone: 'z', host: 'a' }, codec });
    bytes.fill('-');
    await appending;
    await client.append(codec, ['bare', { value: 'empty', labels: {} }], { codec });
    expect(await all(client.read(codec))).toEqual([
      ['bytes', ['host=a', 'zone=z'], ['host=a', 'zone=z']],
      ['own', ['app=x', 'host=b', 'zone=z'], ['app=x', 'host=b', 'zone=z', 'n=1']],
      ['bare', [], []],
      ['empty', [], []],
    ]);
  });

  test('takes from an appender many sources over many batches, and pages them whatever the size of a page', async () => {
    const { client } = served;
    await client.streams.create('many');
    const appender = await client.appender('many', { batchBytesMax: 20_000 });
    const labels = { source: '' };
    const expected = Array.from({ length: 3000 }, (_, index) => {
      labels.source = String((index * index) % 499);
      const value = (index * 2_654_435_761).toString(36);
      appender.enqueue(index % 7 === 0 ? value : { value, labels });
      const list = index % 7 === 0 ? [] : [`source=${labels.source}`];
      return [value, list, list];
    });
    await appender.flush();
    expect(appender.pendingBytes).toBe(0);
    expect(await all(client.read('many'))).toEqual(expected);
    expect(await all(client.read('many', { maxBytes: 4096, reverse: true }))).toEqual(expected.toReversed());
    const around = await client.context('many', 1500, { before: 3, after: 3, maxBytes: 1024 });
    expect(around.records.map(shown)).toEqual(expected.slice(1497, 1504));
  });

  test('has other limits for records with labels, and one record beyond them costs no other', async () => {
    const { client } = served;
    await client.streams.create('limits');
    const appender = await client.appender('limits', { labels: { app: 'x' } });
    const results = await Promise.allSettled([
      appender.append({ value: 'trace', attributes: { stack: 'x'.repeat(100_000) } }),
      appender.append({ value: 'large', labels: { note: 'x'.repeat(70_000) } }),
      appender.append('after'),
    ]);
    expect(results).toMatchObject([
      { value: { seq: 0 } },
      { reason: { reason: 'ATTRIBUTES_TOO_LARGE', facts: { bytes_max: 65_536 } } },
      { value: { seq: 1 } },
    ]);
  });

  test('answers as a repeat a batch that was first sent with its labels as attributes', async () => {
    const { client } = served;
    await client.streams.create('upgraded');
    const producer = { id: 'p', firstRecordNumber: 0 };
    await client.append('upgraded', [{ value: 'a', attributes: { host: 'h' } }], { producer });
    const again = await client.append('upgraded', ['a'], { producer, labels: { host: 'h' } });
    expect(again).toMatchObject({ firstSeq: 0, repeated: true });
    const other = client.append('upgraded', ['a'], { producer, labels: { host: 'other' } });
    await expect(other).rejects.toMatchObject({ reason: 'PRODUCER_CONFLICT' });
  });
});

async function fakeServer(): Promise<{ server: FakeServer; client: LogboomClient }> {
  const server = await new FakeServer().start();
  const client = new LogboomClient({ address: server.address, retry: { initialDelayMs: 1 } });
  onTestFinished(() => client.close().finally(() => server.stop()));
  server.add('s');
  return { server, client };
}

test('a server that takes no labels gets them as attributes, within the limits of attributes', async () => {
  const { server, client } = await fakeServer();
  await client.append('s', [{ value: 'a', attributes: { n: '1' } }], { labels: { host: 'h' } });
  const appender = await client.appender('s', { labels: { host: 'h' } });
  await appender.append('b');
  const large = appender.append({ value: 'c', labels: { note: 'x'.repeat(20_000) } });
  await expect(large).rejects.toMatchObject({ reason: 'ATTRIBUTES_TOO_LARGE' });
  expect(server.codecs).toEqual([0, 0]);
  expect(await all(client.read('s'))).toEqual([
    ['a', [], ['host=h', 'n=1']],
    ['b', [], ['host=h']],
  ]);
});

test('a leader that has not heard of the new feature level yet fails no append', async () => {
  const { server, client } = await fakeServer();
  Object.assign(server.limits, { labels: { labelsPerSet: 9, labelBytesPerSet: 99, attributesPerRecord: 9 } });
  server.before = (method, _request, count) => {
    if (method.startsWith('Append') && count === 1) throw new Refusal('FEATURE_LEVEL_UNSUPPORTED');
  };
  await client.append('s', ['a'], { labels: { host: 'h' } });
  await (await client.appender('s', { labels: { host: 'h' } })).append('b');
  expect(server.values('s')).toEqual(['a', 'b']);
  expect(server.codecs).toEqual([0, 2]);
});
