/** What each kind of reader gets of an erased record. */
import path from 'node:path';
import { expect, test, vi } from 'vitest';
import { FileObjectStore } from '../../../../src/core/object-store/file.js';
import { runHere } from '../../../cli/command-runner.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode } from '../../../support/test-node.js';
import { alertsOf, apply, linesOf } from '../../alerts/support.js';
import { appendLines, definitionIn, linesIn } from '../../export/support.js';
import { callsOf } from '../../groups/support.js';
import { startKafkaNode } from '../../protocols/kafka/support/kafka-node.js';
import { fetchOne } from '../../protocols/kafka/support/record-calls.js';
import { clientOf } from '../../sql/support.js';
import { erase } from './support.js';

const values = ['first', 'secret', 'third'];

test('a reader by position gets it empty and marked, and a reader by source does not get it', async () => {
  const node = await startTestNode({ flags: ['--api-enabled'] });
  const client = clientOf(node);
  await client.topics.create('web');
  const { tailToken } = await client.search.page('{}');
  const fields = { labels: { host: 'a' }, attributes: { user: 'b' }, timestampNanos: 5n };
  await client.append(
    'web',
    values.map((value) => ({ value, ...fields })),
  );
  const print = async (...args: string[]): Promise<string[]> =>
    (await runHere([...args, '--address', node.node.addresses.grpc])).text.split('\n');
  const get = async (route: string): Promise<Record<string, object[]>> =>
    (await fetch(`${node.node.addresses.api}/v1/${route}`)).json() as Promise<Record<string, object[]>>;
  const outputs = async (): Promise<unknown[][]> => [
    await print('read', 'web', '--attributes'),
    await print('read', 'web', '--output=raw'),
    (await print('read', 'web', '--output=json')).slice(0, 3).map((line) => JSON.parse(line) as unknown),
    (await get('topics/web/records'))['records']!,
  ];
  const before = await outputs();
  await erase(node, 'web', [1]);

  const after = await outputs();
  expect(after.map((output) => output.toSpliced(1, 1))).toEqual(before.map((output) => output.toSpliced(1, 1)));
  const marked = { seq: 1, time: expect.any(String) as unknown, value: '', erased: true };
  expect(after.map((output) => output[1])).toEqual([
    expect.stringMatching(/^1 \S+ \[erased\]$/),
    '',
    { ...marked, lsn: expect.any(Number) as unknown },
    { ...marked, shard: 0 },
  ]);
  const { records } = await client.context('web', 1, { before: 1, after: 1 });
  expect(records.map(({ text, erased, attributes }) => [text, erased, attributes.length])).toEqual([
    ['first', false, 2],
    ['', true, 0],
    ['third', false, 2],
  ]);

  const contexts: number[][] = [];
  for await (const { hits } of client.search.context({ topic: 'web', shard: 0, seqs: [0, 1, 2] }))
    contexts.push(hits.map(({ seq }) => seq));
  expect(contexts).toEqual([[0, 2], [], [0, 2]]);
  expect((await get('query/context?topic=web&shard=0&seq=1'))['hits']).toEqual([]);
  for await (const { hits } of client.search.tailPages('{}', { tailToken })) {
    if (hits.length === 0) continue;
    expect(hits.map(({ text }) => text)).toEqual(['first', 'third']);
    break;
  }
});

test('a Kafka consumer gets an empty value with a header, also from a page that was read ahead', async () => {
  const node = await startKafkaNode();
  await node.node.api.call('CreateTopic', { name: 'web' }, {});
  for (let batch = 0; batch < 50; batch += 1) await node.append('web', ['line'.padEnd(1000)]);
  const client = await node.connect();
  const options = { partitionMaxBytes: 3000 };
  let offset = 0;
  // The node learns the size of the records, and then reads for several answers.
  for (let fetches = 0; fetches < 2; fetches += 1)
    offset += (await fetchOne(client, 'web', offset, options)).read.length;
  await erase(node, 'web', [offset]);
  const { read } = await fetchOne(client, 'web', offset, options);
  expect(read.slice(0, 2)).toMatchObject([
    { offset, key: null, value: Buffer.alloc(0), headers: [['logboom.erased', Buffer.from('true')]] },
    { offset: offset + 1, value: Buffer.from('line'.padEnd(1000)), headers: [] },
  ]);
});

test('an alert no longer shows it', async () => {
  const node = await startTestNode();
  const call = callsOf(() => node.node.api);
  await call('CreateTopic', { name: 'web' });
  await apply(call, { alert: 'Any', expr: '{topic="web"}' });
  await node.append('web', values);
  await expect.poll(async () => (await alertsOf(call)).map(linesOf)).toEqual([values]);
  await erase(node, 'web', [1]);
  expect((await alertsOf(call)).map(linesOf)).toEqual([['first', '', 'third']]);
});

test.each([
  { what: 'the last records', seqs: [1, 2] },
  { what: 'all records', seqs: [0, 1, 2] },
])('an export leaves out $what of a file that it has built already, and goes on', async ({ seqs }) => {
  const root = await temporaryDirectory();
  const node = await startTestNode({ flags: [`--export-allowed-locations=${root}`] });
  const call = callsOf(() => node.node.api);
  await call('CreateTopic', { name: 't' });
  const lines = await appendLines(call, 't', 'a', 3);
  await call('CreateExport', { definition: definitionIn(root) });
  const put = vi.spyOn(FileObjectStore.prototype, 'putIfAbsent');
  put.mockImplementationOnce(async function (this: FileObjectStore, ...request) {
    await erase(node, 't', seqs);
    return this.putIfAbsent(...request);
  });
  await call('FlushExport', { name: 'e' });
  lines.push(...(await appendLines(call, 't', 'b', 1)));
  expect((await call('FlushExport', { name: 'e' })).export?.lagRecords).toBe(0);
  const left = lines.filter((_, seq) => !seqs.includes(seq));
  expect(linesIn(path.join(root, 'e'))).toEqual(left);
  const archived: string[] = [];
  for await (const { text } of clientOf(node).readTopic('t', { archive: 'e' })) archived.push(text);
  expect(archived).toEqual(left);
});
