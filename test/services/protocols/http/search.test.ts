/** Searching over HTTP on a real node. Answers in JSON are held against proto/openapi.yaml. */
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { finished } from 'node:stream/promises';
import { beforeAll, expect, it } from 'vitest';
import { ServedCommands } from '../../../cli/served-commands.js';
import { eventsOf, nextData } from './events.js';
import { checkedFetch } from './openapi.js';

const served = new ServedCommands([
  ...['--partitions=2', '--api-enabled', '--api-port=0', '--read-tail-keepalive-ms=100'],
  ...['--read-in-flight-bytes=4MiB', '--read-send-timeout-ms=100'],
]);

type Parameters = Record<string, string>;

interface Page {
  readonly hits: { readonly shard: number; readonly seq: number; readonly line: string }[];
  readonly next_page_token: string;
  readonly tail_token: string;
  readonly gaps: unknown[];
}

const urlOf = (parameters: Parameters, path = ''): string =>
  `${served.node.addresses.api}/v1/query${path}?${new URLSearchParams(parameters).toString()}`;
const linesOf = ({ hits }: Pick<Page, 'hits'>): string[] => hits.map(({ line }) => line);

async function ask(parameters: Parameters, path = '', init?: RequestInit): Promise<Page> {
  const { status, body } = await checkedFetch(urlOf(parameters, path), init);
  expect(status, JSON.stringify(body)).toBe(200);
  return body as Page;
}

async function open(parameters: Parameters, headers = {}): Promise<IncomingMessage> {
  return ((await once(get(urlOf(parameters), { headers, agent: false }), 'response')) as [IncomingMessage])[0];
}

const nextPage = async (events: ReturnType<typeof eventsOf>): Promise<Page & { id: string }> => {
  const { data = '', id = '' } = await nextData(events);
  return { ...(JSON.parse(data) as Page), id };
};

beforeAll(async () => {
  const records = ['a', 'b', 'a', 'b', 'a'].map((host, index) => ({
    ts: `2026-01-01T00:00:0${index}.000000007Z`,
    msg: `n=${index}`,
    host,
    ...(index === 2 ? { 'user.id': 'u1' } : {}),
  }));
  const url = `${served.node.addresses.api}/v1/topics/app/records?message_field=msg&time_field=ts&label_fields=host`;
  expect((await checkedFetch(url, { method: 'POST', body: JSON.stringify(records) })).status).toBe(200);
});

it('takes an empty token for none', async () => {
  expect(linesOf(await ask({ query: '{host="b"}', page_token: '', tail_token: '' }))).toEqual(['n=1', 'n=3']);
});

it('gives every part of a hit, and any bytes', async () => {
  const times = { since: '2026-01-01T00:00:02.000000007Z', until_unix_nanos: '1767225604000000007' };
  const page = await ask({ query: '{host="a"} | logfmt', ...times });
  expect(page).toMatchObject({ type: 'hits', next_page_token: '', gaps: [], stats: { shards: 1 } });
  expect(page.hits).toMatchObject([
    {
      ...{ topic: 'app', shard: 0, seq: 2, time: times.since, time_unix_nanos: '1767225602000000007', line: 'n=2' },
      ...{ labels: { host: 'a', topic: 'app' }, attributes: { user_id: 'u1' }, parsed: { n: '2' } },
    },
  ]);
  await served.client.topics.create('bytes');
  await served.client.append('bytes', [Buffer.from([0xff, 0x41]), 'two']);
  expect((await ask({ query: '{}', topic: 'bytes' })).hits).toMatchObject([{ line_base64: '/0E=' }, { line: 'two' }]);
  const response = await fetch(urlOf({ query: '{}', topic: 'bytes', format: 'lines', limit: '1' }));
  expect(Buffer.from(await response.arrayBuffer())).toEqual(Buffer.from([0xff, 0x41, 0x0a]));
  expect(response.headers.get('x-logboom-gaps')).toBe('0');
  const token = response.headers.get('x-logboom-next-page-token') ?? '';
  expect(linesOf(await ask({ query: '{}', topic: 'bytes', page_token: token }))).toEqual(['two']);
});

it('pages with a relative time, by GET, a form and JSON, while appends go on', async () => {
  const { client } = served;
  await client.topics.create('paged', { shards: 2 });
  await client.append('paged', ['0', '1', '2']);
  await client.append('paged#1', ['3', '4']);
  const asked = { query: '{}', topic: 'paged', since: '10m', limit: '2' };
  const first = await ask({ ...asked, reverse: '' });
  await client.append('paged', ['late']);
  const form = new URLSearchParams({ ...asked, page_token: first.next_page_token });
  const second = await ask({ reverse: 'true' }, '', { method: 'POST', body: form });
  const json = { ...asked, topic: ['paged'], limit: 2, reverse: true, page_token: second.next_page_token, step: null };
  const third = await ask({}, '', { method: 'POST', body: JSON.stringify(json) });
  const positions = [first, second, third].flatMap(({ hits }) => hits.map(({ shard, seq }) => `${shard}:${seq}`));
  expect(positions).toEqual(['1:1', '1:0', '0:2', '0:1', '0:0']);
  expect(third.next_page_token).toBe('');
});

it('answers metric queries', async () => {
  const query = 'sum by (host) (count_over_time({topic="app"}[2s]))';
  const ms = Date.parse('2026-01-01T00:00:00Z');
  expect(await ask({ query, since: '2026-01-01T00:00:01Z', until: '2026-01-01T00:00:03Z', step: '2s' })).toMatchObject({
    type: 'matrix',
    series: [
      { labels: { host: 'a' }, times_unix_ms: [ms + 1000, ms + 3000], values: [1, 1] },
      { labels: { host: 'b' }, times_unix_ms: [ms + 3000], values: [1] },
    ],
  });
  expect(await ask({ query: 'vector(10) ^ 999' })).toMatchObject({
    type: 'vector',
    series: [{ values: ['Infinity'] }],
  });
});

it('lists sources, and the lines of a source around a hit', async () => {
  expect(await ask({ topic: 'app', by: 'host', limit: '1' }, '/sources')).toMatchObject({
    sources: [{ labels: { host: 'a' }, records: 3, bytes: 9 }],
    truncated: true,
  });
  const names = await ask({ selector: '{host="b"}', names_only: '' }, '/sources');
  expect(names).toMatchObject({ label_names: ['host', 'topic'], truncated: false });
  const around = { topic: 'app', shard: '0', seq: '2' };
  expect(linesOf(await ask(around, '/context'))).toEqual(['n=0', 'n=2', 'n=4']);
  expect(await (await fetch(urlOf({ ...around, before: '0', format: 'lines' }, '/context'))).text()).toBe('n=2\nn=4\n');
});

it('names what is wrong with a request', async () => {
  const query = '{}';
  const refusal = async (parameters: Parameters, path = '', init?: RequestInit): Promise<unknown[]> => {
    const { status, body } = await checkedFetch(urlOf(parameters, path), init);
    const { reason, facts } = (body as { error: { reason: string; facts: Parameters } }).error;
    return [status, facts['parameter'] ?? facts['column'] ?? reason];
  };
  for (const [parameters, name] of [
    [{}, 'query'],
    [{ query, limt: '1' }, 'limt'],
    [{ query, since: '10' }, 'since'],
    [{ query, until: '1h', until_unix_nanos: '1' }, 'until_unix_nanos'],
    [{ query, step: '5' }, 'step'],
    [{ query, step: '5s' }, 'since'],
    [{ query, follow: '', limit: '1' }, 'limit'],
    [{ query, tail_token: 'x' }, 'tail_token'],
    [{ query: 'vector(1)', format: 'lines' }, 'format'],
    [{ query: '{a=}', follow: '' }, '4'],
  ] as const)
    expect(await refusal(parameters)).toEqual([400, name]);
  expect(await refusal({ query, topic: 'none' })).toEqual([404, 'STREAM_NOT_FOUND']);
  expect(await refusal({ topic: 'app', seq: '0' }, '/context')).toEqual([400, 'shard']);
  const post = (body: string): Promise<unknown[]> => refusal({}, '', { method: 'POST', body });
  expect(await post('{app="web"}')).toEqual([400, 'INVALID_ARGUMENT']);
  expect(await post('{"query":"{}","since_unix_nanos":1767225602000000007}')).toEqual([400, 'since_unix_nanos']);
  expect(await post('x'.repeat(300_000))).toEqual([413, 'REQUEST_TOO_LARGE']);
});

it('follows from a page, resumes behind an id, and ends its tail when the caller leaves', async () => {
  const { client } = served;
  await client.topics.create('live', { shards: 2 });
  await client.append('live', ['hit 0', 'other']);
  const asked = { query: '{} |= "hit"', topic: 'live' };
  const page = await ask(asked);
  const tricky = 'hit\r\n\nevent: failure\rid: 0\n\n';
  await client.append('live#1', ['other', tricky]);
  const from = { ...asked, follow: '', tail_token: page.tail_token };
  const response = await open(from);
  const event = await nextPage(eventsOf(response));
  expect(event).toMatchObject({ hits: [{ shard: 1, seq: 1, line: tricky }], gaps: [] });
  response.destroy();

  await client.append('live', ['hit 2']);
  const resumed = await open(from, { 'last-event-id': event.id });
  expect(linesOf(await nextPage(eventsOf(resumed)))).toEqual(['hit 2']);
  const lines = await open({ ...from, tail_token: event.id, format: 'lines' });
  expect(String((await lines[Symbol.asyncIterator]().next()).value)).toBe('hit 2\n');
  for (const each of [resumed, lines]) each.destroy();
  const metrics = async (): Promise<string> => (await fetch(`${served.node.addresses.http}/metrics`)).text();
  await expect.poll(metrics).toMatch(/^logboom_query_tails 0$/m);
});

it('cuts off a caller that takes nothing when another waits for the memory of its page', async () => {
  await served.client.topics.create('large');
  // Far more as JSON than the buffers of a socket take.
  await served.client.append(
    'large',
    Array.from({ length: 40 }, () => '\0'.repeat(100_000)),
  );
  const stalled = await open({ query: '{}', topic: 'large' });
  const outcome = finished(stalled).catch((error: unknown) => error);
  await expect.poll(() => stalled.readableLength).toBeGreaterThan(10_000);
  expect((await ask({ query: '{}', topic: 'large', limit: '5' })).hits).toHaveLength(5);
  stalled.resume();
  expect(await outcome).toMatchObject({ code: 'ECONNRESET' });
});
