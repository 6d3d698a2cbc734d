/** Query, ListSources and SearchShard on one node in this process. */
import { expect, onTestFinished, test } from 'vitest';
import type { Api } from '../../../../src/server/api/api.js';
import { LogboomClient } from '../../../../src/client/index.js';
import type { RequestInit, ResponseOf } from '../../../../src/lib/proto/methods.js';
import { decodeTailToken } from '../../../../src/services/query/fan-out/tail-token.js';
import { MetricsPage } from '../../../integration/support/metrics.js';
import { startSecuredNode } from '../../../support/secured-node.js';
import { startTestNode, type TestNode } from '../../../support/test-node.js';

type Request = RequestInit<'Query'>;
type Answer = ResponseOf<'Query'> & { readonly lines: string[]; readonly messages: number };

async function all<Message>(stream: AsyncIterable<Message>): Promise<Message[]> {
  const messages: Message[] = [];
  for await (const message of stream) messages.push(message);
  return messages;
}

async function ask(api: Api, request: Request, token?: string): Promise<Answer> {
  const messages = await all(api.stream('Query', request, { authorization: token && `Bearer ${token}` }));
  expect(messages.map(({ done }) => done)).toEqual(messages.map((_, at) => at === messages.length - 1));
  const hits = messages.flatMap((message) => message.hits);
  return {
    ...messages.at(-1)!,
    hits,
    series: messages.flatMap(({ series }) => series),
    lines: hits.map(({ line }) => line.toString()),
    messages: messages.filter((message) => message.hits.length > 0).length,
  };
}

function clientOf({ node }: TestNode, token?: string): LogboomClient {
  const client = new LogboomClient({ address: node.addresses.grpc, ...(token === undefined ? {} : { token }) });
  onTestFinished(() => client.close());
  return client;
}

const at = (timestampNanos: bigint, ...values: string[]): { value: string; timestampNanos: bigint }[] =>
  values.map((value) => ({ value, timestampNanos }));

test('pages, tokens and gaps', async () => {
  const node = await startTestNode({ flags: ['--query-result-bytes=2MiB', '--query-threads=1'] });
  const { api } = node.node;
  const client = clientOf(node);
  await expect.poll(() => client.topics.create('web', { shards: 3 })).toBeDefined();
  // In UTF-8 the fullwidth letter comes first, in UTF-16 last.
  const streams = ['web', 'web#1', 'web#2', 'ｚ', '𝐚'];
  for (const name of streams.slice(3)) await client.topics.create(name);
  await client.topics.create('empty');
  for (const name of streams) {
    await client.append(name, [...at(2n, `${name} c`), ...at(1n, `${name} a`, `${name} b`), ...at(1n, 'other')]);
  }
  const expected = [...streams.flatMap((name) => [`${name} a`, `${name} b`]), ...streams.map((name) => `${name} c`)];
  const query = '{} != "other" != "late"';

  // Every match once, among equal times, while records and shards are added.
  for (const direction of [0, 1] as const) {
    const first = await ask(api, { query, direction, limit: 1 });
    const lines = [...first.lines];
    await client.topics.update('web', { shards: 4 + direction });
    for (let page = first; page.nextPageToken !== ''; lines.push(...page.lines)) {
      if (direction === 1) await client.append('web#3', at(1n, 'unseen'));
      if (direction === 1) await client.append('web', at(1n, 'unseen'));
      page = await ask(api, { query, direction, limit: 3, pageToken: page.nextPageToken });
      expect(page).toMatchObject({ gaps: [], tailToken: first.tailToken });
    }
    expect(lines).toEqual(direction === 0 ? expected : expected.toReversed());
    expect(first.stats).toMatchObject({ shards: 5, recordsTotal: 20, recordsDone: 20 });
    expect(decodeTailToken(first.tailToken)).toContainEqual(expect.objectContaining({ stream: 'web#1', seq: 4 }));
  }

  // A token fits its own query only.
  const { nextPageToken: pageToken } = await ask(api, { query, limit: 1 });
  for (const other of [{ query: '{}' }, { topics: ['web'] }, { startUnixNanos: '0' }, { endUnixNanos: '9' }]) {
    await expect(ask(api, { query, pageToken, ...other })).rejects.toMatchObject({ reason: 'PAGE_TOKEN_INVALID' });
  }
  await expect(ask(api, { query, pageToken, direction: 1 })).rejects.toMatchObject({
    reason: 'PAGE_TOKEN_WRONG_DIRECTION',
  });

  // What is deleted between pages is a gap, once.
  await client.topics.delete('ｚ');
  await client.topics.create('ｚ');
  await client.append('ｚ', at(1n, 'new', 'new', 'new', 'new'));
  await client.topics.update('𝐚', { retentionAgeMs: 1 });
  await expect.poll(async () => (await client.streams.get('𝐚')).firstSeq).toBe(4);
  const second = await ask(api, { query, pageToken, limit: 1 });
  expect(second.gaps.toSorted((left, right) => left.toSeq - right.toSeq)).toMatchObject([
    { topic: 'ｚ', reason: 'STREAM_NOT_FOUND' },
    { topic: '𝐚', reason: 'RECORD_TRIMMED', fromSeq: 0, toSeq: 4 },
  ]);
  const third = await ask(api, { query, pageToken: second.nextPageToken });
  expect(third).toMatchObject({ gaps: [], nextPageToken: '' });
  expect(third.lines.filter((line) => !/^(web|unseen)/.test(line))).toEqual([]);

  // A page that ends at its bytes in one shard is not overtaken by another, and comes in several messages.
  await client.topics.create('large', { shards: 2 });
  for (const time of [1n, 2n, 3n, 4n]) await client.append('large', at(time, String(time).padEnd(2 ** 20 - 100)));
  await client.append('large#1', at(5n, '5'));
  const large = await ask(api, { query: '{topic="large"}' });
  const rest = await ask(api, { query: '{topic="large"}', pageToken: large.nextPageToken });
  expect([large, rest].map(({ lines }) => lines.map((line) => line.trim()))).toEqual([
    ['1', '2', '3'],
    ['4', '5'],
  ]);
  expect(large.messages).toBe(3);

  // Samples of all shards, and of two aggregations.
  const count = (filter: string): string => `sum(count_over_time({topic="web"} |= "${filter}" [1s]))`;
  const instant = await ask(api, { query: `${count('web')} / ${count('other')}`, endUnixNanos: '1000000' });
  expect(instant).toMatchObject({ type: 3, series: [{ timesUnixMs: [1], values: [3] }] });
  const range = await ask(api, { query: count('web'), startUnixNanos: '0', endUnixNanos: '2000000', stepMs: 1 });
  expect(range).toMatchObject({ type: 2, series: [{ timesUnixMs: [1, 2], values: [9, 9] }] });

  const refused: [Request, string, RegExp][] = [
    [{ query: '{' }, 'QUERY_INVALID', /column/],
    [{ query, topics: ['none'] }, 'STREAM_NOT_FOUND', /no topic "none"/],
    [{ query, topics: ['web#1'] }, 'STREAM_NAME_INVALID', /name of a shard/],
    [{ query, limit: 0 }, 'INVALID_ARGUMENT', /limit/],
    [{ query, limit: 10_001 }, 'QUERY_LIMIT_EXCEEDED', /query\.hits/],
    [{ query, startUnixNanos: '2', endUnixNanos: '1' }, 'INVALID_ARGUMENT', /before the start/],
    [{ query: count(''), stepMs: 1 }, 'INVALID_ARGUMENT', /start_unix_nanos is required/],
    [{ query: count(''), pageToken }, 'INVALID_ARGUMENT', /no pages/],
    [{ query: count(''), stepMs: 1, startUnixNanos: '0', endUnixNanos: '11001000000' }, 'QUERY_LIMIT_EXCEEDED', /2 ms/],
  ];
  for (const [request, reason, message] of refused) {
    await expect(ask(api, request)).rejects.toMatchObject({
      reason,
      message: expect.stringMatching(message) as string,
    });
  }
  expect((await ask(api, { query: '{topic="none"}' })).hits).toEqual([]);
  await expect(api.call('ListSources', { selector: '{} |= "a"' }, {})).rejects.toThrow(/a selector alone/);
  await expect(api.call('ListSources', { by: Array<string>(257).fill('a') }, {})).rejects.toThrow(/more than 256/);

  // SearchShard is open to programs, which may send anything.
  const { epoch } = await client.streams.get('web');
  const partialOf = async (binary: boolean): Promise<string> => {
    const search = {
      query: count('web'),
      startUnixNanos: '1000000',
      samples: { leaf: 0, stepMs: 1, steps: 1, binary },
    };
    const messages = await all(api.stream('SearchShard', { stream: 'web', epoch, toSeq: 4, ...search }, {}));
    return Buffer.concat(messages.map(({ partial }) => partial)).toString();
  };
  // A node of release 0.2.0 reads nothing else.
  expect(await partialOf(false)).toBe('[[[],[0],[3]]]');
  expect(await partialOf(true)).toMatch(/^[^[]/);
  for (const search of [{}, { samples: { leaf: 0, stepMs: 1, steps: 1 } }, { query: count(''), hits: {} }]) {
    const messages = api.stream('SearchShard', { stream: 'web', epoch, toSeq: 4, query, ...search }, {});
    await expect(all(messages)).rejects.toMatchObject({ reason: 'INVALID_ARGUMENT' });
  }
});

test('retention makes a gap only of records that a later page could have had', async () => {
  const node = await startTestNode({ flags: ['--query-threads=1', '--retention-check-interval-ms=100'] });
  const { api } = node.node;
  const client = clientOf(node);
  await expect.poll(() => client.topics.create('web')).toBeDefined();
  // This topic is searched together with the other, and has no hit.
  await client.topics.create('before');
  await client.append('before', at(0n, 'other'));
  for (let time = 0n; time < 10n; time += 1n) await client.append('web', at(time, String(time).padEnd(1000)));
  const pager = async (request: Partial<Request>): Promise<(limit: number) => Promise<Answer>> => {
    let { nextPageToken: pageToken } = await ask(api, { query: '{} != "other"', limit: 4, ...request });
    return async (limit) => {
      const page = await ask(api, { query: '{} != "other"', ...request, limit, pageToken });
      pageToken = page.nextPageToken;
      return page;
    };
  };
  const passed = await pager({});
  const overtaken = await pager({ limit: 1 });
  const outside = await pager({ direction: 1, startUnixNanos: '4' });
  const backward = await pager({ direction: 1 });
  const { storedBytes } = await client.streams.get('web');
  await client.topics.update('web', { retentionBytes: Math.round(0.75 * storedBytes) });
  await expect.poll(async () => (await client.streams.get('web')).firstSeq).toBeGreaterThan(1);
  const { firstSeq } = await client.streams.get('web');

  const seqsFrom = (from: number, to: number): { seq: number }[] =>
    Array.from({ length: Math.abs(to - from) + 1 }, (_, step) => ({ seq: from + Math.sign(to - from) * step }));
  const gapFrom = (fromSeq: number): object[] => [{ reason: 'RECORD_TRIMMED', fromSeq, toSeq: firstSeq }];
  expect(await passed(9)).toMatchObject({ hits: seqsFrom(4, 9), gaps: [] });
  expect(await outside(9)).toMatchObject({ hits: seqsFrom(5, 4), gaps: [] });
  expect(await overtaken(9)).toMatchObject({ hits: seqsFrom(firstSeq, 9), gaps: gapFrom(1) });
  expect(await backward(1)).toMatchObject({ hits: [{ seq: 5 }], gaps: [] });
  expect(await backward(9)).toMatchObject({ hits: seqsFrom(4, firstSeq), gaps: gapFrom(0), nextPageToken: '' });
});

test('rights and permits', async () => {
  const node = await startSecuredNode(
    {
      owner: { token: 'owner', grants: [{ streams: '*', rights: ['append', 'read', 'admin'] }] },
      reader: {
        token: 'reader',
        grants: [
          { streams: 'open', rights: ['read'] },
          { streams: 'secret', rights: ['append', 'admin'] },
        ],
      },
    },
    ['--query-concurrent=1', '--query-waiting=1', '--query-threads=1'],
  );
  const { api } = node.node;
  const owner = clientOf(node, 'owner');
  for (const name of ['open', 'secret']) {
    await owner.topics.create(name);
    await owner.append(name, at(1n, `${name} 1`, `${name} 2`), { labels: { [`${name}_label`]: name } });
  }

  // Rights to append and to administer show a stream in listings, and nothing of it here.
  const reader = { authorization: 'Bearer reader' };
  const page = await ask(api, { query: '{}' }, 'reader');
  expect(page).toMatchObject({ lines: ['open 1', 'open 2'], stats: { shards: 1, recordsTotal: 2 } });
  expect(decodeTailToken(page.tailToken)).toMatchObject([{ stream: 'open' }]);
  const counted = await ask(api, { query: 'sum(count_over_time({} [1s]))', endUnixNanos: '1000000' }, 'reader');
  expect(counted.series).toMatchObject([{ values: [2] }]);
  expect(await api.call('ListSources', { namesOnly: true }, reader)).toMatchObject({
    labelNames: ['open_label', 'topic'],
  });
  expect(await api.call('ListSources', { by: ['topic'] }, { authorization: 'Bearer owner' })).toMatchObject({
    sources: ['open', 'secret'].map((value) => ({ labels: [{ value }], records: 2 })),
  });
  const named = await ask(api, { query: '{topic="secret"}' }, 'reader');
  expect(named).toMatchObject({ hits: [], gaps: [], stats: { shards: 0 } });
  expect(decodeTailToken(named.tailToken)).toEqual([]);
  const { nextPageToken: pageToken } = await ask(api, { query: '{}', limit: 1 }, 'owner');
  for (const request of [{ topics: ['secret'] }, { topics: ['none'] }, { pageToken }]) {
    await expect(ask(api, { query: '{}', ...request }, 'reader')).rejects.toMatchObject({
      reason: 'PERMISSION_DENIED',
    });
  }

  // Each shard of a SearchShard call needs the right.
  const [open, secret] = await Promise.all(
    ['open', 'secret'].map(async (stream) => ({ stream, epoch: (await owner.streams.get(stream)).epoch, toSeq: 2 })),
  );
  const together = (token: string, further = secret!) => {
    const request = { ...open, furtherShards: [further], query: '{}', hits: { limit: 3, maxBytes: 1e6 } };
    return all(api.stream('SearchShard', request, { authorization: `Bearer ${token}` }));
  };
  const messages = await together('owner');
  expect(messages.flatMap(({ hits }) => hits.map(({ seq }) => seq))).toEqual([0, 1, 3]);
  expect(messages.at(-1)).toMatchObject({ hasMore: true, restFromSeq: 2, furtherRestFromSeqs: [4] });
  await expect(together('reader')).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
  await expect(together('owner', open)).rejects.toMatchObject({ reason: 'INVALID_ARGUMENT' });

  // A caller that has not read to the end has the only permit; one waits, and the next is refused.
  const holder = api.stream('Query', { query: '{}' }, reader);
  await holder.next();
  const waiting = ask(api, { query: '{}' }, 'reader');
  await expect(ask(api, { query: '{}' }, 'reader')).rejects.toMatchObject({
    reason: 'QUEUE_FULL',
    facts: { limit: 'query.waiting' },
  });
  expect(new MetricsPage(await node.metrics()).sum('logboom_query_running')).toBe(1);
  await holder.return();
  expect((await waiting).lines).toHaveLength(2);
  const metrics = new MetricsPage(await node.metrics());
  expect(metrics.sum('logboom_query_running')).toBe(0);
  expect(metrics.sum('logboom_query_scanned_bytes_total')).toBeGreaterThan(0);
  const outcomes = ['complete', 'PERMISSION_DENIED', 'QUEUE_FULL', 'CANCELLED'];
  expect(outcomes.map((each) => metrics.sum('logboom_query_requests_total', `"${each}"`))).toEqual([7, 3, 1, 1]);

  // A node that stops does not wait for queries.
  const last = api.stream('Query', { query: '{}' }, reader);
  await last.next();
  await node.stop();
  await expect(all(last)).rejects.toMatchObject({ reason: 'SHUTTING_DOWN' });
});
