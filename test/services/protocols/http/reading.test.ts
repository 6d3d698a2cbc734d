/** Reading over HTTP from a real node. Answers in JSON are held against proto/openapi.yaml. */
import { get, type IncomingMessage } from 'node:http';
import { expect, it } from 'vitest';
import { contextParameters, readParameters } from '../../../../src/services/protocols/http/records/read-routes.js';
import { ServedCommands } from '../../../cli/served-commands.js';
import { eventsOf, nextData } from './events.js';
import { checkedFetch, operations } from './openapi.js';

const served = new ServedCommands(['--partitions=2', '--api-enabled', '--read-tail-keepalive-ms=100']);
const urlOf = (path: string): string => `${served.node.addresses.api}/v1/topics/${path}`;

interface Page {
  readonly records: { readonly shard: number; readonly seq: number; readonly value: string }[];
  readonly next_page_token: string;
  readonly more: boolean;
}

async function pageOf(path: string): Promise<Page> {
  const { status, body } = await checkedFetch(urlOf(path));
  expect(status, JSON.stringify(body)).toBe(200);
  return body as Page;
}

const valuesOf = ({ records }: Pick<Page, 'records'>): string[] => records.map(({ value }) => value);

function open(path: string, headers = {}): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => get(urlOf(path), { headers, agent: false }, resolve).on('error', reject));
}

it('takes the parameters that the OpenAPI file describes', () => {
  const described = (end: string): unknown =>
    operations
      .find(({ method, path }) => method === 'GET' && path.endsWith(end))
      ?.parameters?.flatMap((parameter) => (parameter.in === 'query' ? [parameter.name] : []))
      .sort();
  expect(described('/records')).toEqual(readParameters.toSorted());
  expect(described('/context')).toEqual(contextParameters.toSorted());
});

it('takes an empty token for none', async () => {
  await fetch(urlOf('looped/records'), { method: 'POST', body: 'one\ntwo\n' });
  expect(valuesOf(await pageOf('looped/records?page_token='))).toEqual(['one', 'two']);
  expect(valuesOf(await pageOf('looped/records?last=1&page_token='))).toEqual(['two']);
});

it('gives every part of a record without loss', async () => {
  const { client } = served;
  await client.topics.create('whole');
  const attributes = Object.fromEntries([['__proto__', 'a']]);
  const producer = { id: 'p', epoch: 0, firstRecordNumber: 0 };
  const timestampNanos = 1_700_000_000_123_456_789n;
  await client.append('whole', [{ value: Buffer.of(0xff, 0), timestampNanos, attributes }], { producer });
  await fetch(urlOf('whole/records?label=host=web-1&message_field=m'), {
    method: 'POST',
    body: '{"m":"é","n":1,"n":2}',
  });
  const time = expect.stringMatching(/^\d{4}-.*Z$/) as string;
  expect((await pageOf('whole/records')).records).toEqual([
    {
      ...{ shard: 0, seq: 0, time, value_base64: '/wA=', timestamp_unix_nanos: '1700000000123456789' },
      attributes,
      producer: { id: 'p', epoch: 0, record_number: 0 },
    },
    expect.objectContaining({
      seq: 1,
      value: 'é',
      labels: { host: 'web-1' },
      attributes: { n: ['1', '2'], _message_field: 'm' },
    }),
  ]);
  const lines = await fetch(urlOf('whole/records?format=lines&limit=1'));
  expect(Buffer.from(await lines.arrayBuffer())).toEqual(Buffer.of(0xff, 0, 10));
  expect(lines.headers.get('x-logboom-more')).toBe('true');
  const token = lines.headers.get('x-logboom-next-page-token');
  expect(valuesOf(await pageOf(`whole/records?page_token=${token}`))).toEqual(['é']);
});

it('pages through shards with the tokens of gRPC, and gives context', async () => {
  const { client } = served;
  await client.topics.create('web', { shards: 2 });
  await client.append('web', ['a', 'b', 'c']);
  await client.append('web#1', ['d', 'e']);
  const first = await pageOf('web/records?since=1h&limit=2');
  expect(first).toMatchObject({ records: [{ value: 'a' }, { value: 'b' }], more: true });
  const second = await client.readTopicPage('web', { pageToken: first.next_page_token, limit: 1 });
  expect(await pageOf(`web/records?page_token=${second.nextPageToken}`)).toMatchObject({
    records: [0, 1].map((seq) => ({ shard: 1, seq })),
    more: false,
  });
  expect(valuesOf(await pageOf('web/records?last=3&reverse'))).toEqual(['e', 'd', 'c']);
  expect(valuesOf(await pageOf('web/records?since=2999-01-01T00:00:00Z'))).toEqual([]);
  expect(valuesOf(await pageOf('web/records?shard=0&from_seq=2'))).toEqual(['c']);
  expect(await pageOf('web/context?shard=1&seq=1&after=0')).toMatchObject({
    records: ['d', 'e'].map((value) => ({ shard: 1, value })),
    before_count: 1,
  });
  const invalid = [
    'from_seq=0',
    'since=17',
    'last=1&since=1h',
    'limit=0',
    'follow&reverse',
    'format=xml',
    'stale=maybe',
  ];
  for (const [path, status] of [
    ...invalid.map((query) => [`web/records?${query}`, 400] as const),
    ['web/context?seq=0', 400],
    ['web/records?follow&page_token=x', 400],
    ['web/records?shard=2', 404],
    ['missing/records?follow', 404],
  ] as const) {
    expect((await checkedFetch(urlOf(path))).status, path).toBe(status);
  }
});

it('renders a batch that is many chunks long, in either direction', async () => {
  await served.client.topics.create('long');
  const values = Array.from({ length: 12 }, (_, index) => String(index).padEnd(300_000, '.'));
  await served.client.append('long', values.slice(0, 9), { codec: 'zstd' });
  await served.client.append('long', values.slice(9), { codec: 'none' });
  expect(valuesOf(await pageOf('long/records')).join() === values.join()).toBe(true);
  expect(valuesOf(await pageOf('long/records?reverse')).join() === values.toReversed().join()).toBe(true);
});

it('follows with events that records cannot break, resumes behind an id, and says why it ends', async () => {
  const { client } = served;
  await client.topics.create('live', { shards: 2 });
  const response = await open('live/records', { accept: 'text/event-stream' });
  expect(response.headers['content-type']).toBe('text/event-stream');
  const events = eventsOf(response);
  for (let count = 0; count < 2; count++) expect((await events.next()).value).toMatchObject({ '': 'keep-alive' });
  const tricky = 'one\r\n\nevent: failure\rid: 0\n\n';
  await client.append('live#1', [tricky]);
  const event = await nextData(events);
  expect(Object.keys(event)).toEqual(['data', 'id']);
  expect(valuesOf(JSON.parse(event['data']!) as Page)).toEqual([tricky]);
  response.destroy();

  await client.append('live', ['two']);
  const resumed = eventsOf(await open('live/records?follow&last=9', { 'last-event-id': event['id']! }));
  expect(valuesOf(JSON.parse((await nextData(resumed))['data']!) as Page)).toEqual(['two']);
  const lines = await open('live/records?follow&format=lines&shard=0&last=1');
  expect(String((await lines[Symbol.asyncIterator]().next()).value)).toBe('two\n');
  lines.destroy();
  await client.topics.delete('live');
  const failure = await nextData(resumed);
  expect(failure['event']).toBe('failure');
  expect(JSON.parse(failure['data']!)).toMatchObject({ error: { reason: 'STREAM_NOT_FOUND', retryable: false } });
  expect((await resumed.next()).done).toBe(true);
});

it('tells a follower that the node stops', async () => {
  await served.client.topics.create('last');
  const events = eventsOf(await open('last/records?follow'));
  await served.node.stop();
  expect(JSON.parse((await nextData(events))['data']!)).toMatchObject({
    error: { reason: 'SHUTTING_DOWN', retryable: true },
  });
});
