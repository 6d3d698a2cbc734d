/** The client's searches against scripted servers. test/cli/search has them against a real node. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../src/client/index.js';
import type { ClientOptions, Gap, Hit } from '../../../src/client/index.js';
import { FakeCluster } from '../fake-cluster.js';
import { Drop, FakeServer, Refusal } from '../fake-server.js';

interface Request {
  readonly pageToken: string;
  readonly tailToken: string;
  readonly limit: number;
  readonly seqs: number[];
}

const query = '{topic="web"}';
const hit = (seq: number): object => ({ topic: 'web', seq, line: Buffer.from(`line ${seq}`) });
const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, index) => from + index);
const trimmed = { topic: 'web', shard: 1, reason: 'RECORD_TRIMMED', message: 'deleted', fromSeq: 3, toSeq: 9 };

function clientOf(address: string, options: ClientOptions = {}): LogboomClient {
  const client = new LogboomClient({ address, retry: { initialDelayMs: 1 }, ...options });
  onTestFinished(() => client.close());
  return client;
}

async function serve(answer: FakeServer['onSearch'], options?: ClientOptions): Promise<[LogboomClient, FakeServer]> {
  const server = new FakeServer();
  server.onSearch = answer;
  await server.start();
  onTestFinished(() => server.stop());
  return [clientOf(server.address, options), server];
}

/** A page of `count` hits, each in a message of its own. */
function* pageOf({ pageToken, limit }: Request, count: number): Generator<object> {
  const from = Number(pageToken);
  const to = Math.min(from + limit, count);
  for (const seq of range(from, to)) yield { type: 1, hits: [hit(seq)] };
  yield { type: 1, done: true, nextPageToken: to < count ? String(to) : '', tailToken: 'end' };
}

async function seqsOf(hits: AsyncIterable<Hit>, count = Infinity): Promise<number[]> {
  const seqs: number[] = [];
  for await (const { seq } of hits) if (seqs.push(seq) === count) break;
  return seqs;
}

test('a page has exact times, fields under any name, and reports progress', async () => {
  const labels = [{ key: '__proto__', value: 'data' }];
  const [client, server] = await serve(() => [
    { stats: { recordsDone: 1 } },
    { type: 1, hits: [{ ...hit(7), timeUnixNanos: '1769860800123456789', labels }] },
    { type: 1, done: true, stats: { recordsDone: 2 }, tailToken: 'end' },
  ]);
  const progress: number[] = [];
  const page = await client.search.page(query, {
    reverse: true,
    startNanos: 5n,
    onProgress: ({ recordsDone }) => progress.push(recordsDone),
  });
  expect(page).toMatchObject({ nextPageToken: undefined, tailToken: 'end', stats: { recordsDone: 2 } });
  expect(page.hits).toMatchObject([{ seq: 7, text: 'line 7', timeNanos: 1769860800123456789n }]);
  expect(Object.entries(page.hits[0]!.labels)).toEqual([['__proto__', 'data']]);
  expect(progress).toEqual([1, 2]);
  expect(server.requests.find(({ method }) => method === 'Query')?.request).toMatchObject({
    direction: 1,
    startUnixNanos: 5,
  });
});

test('hits are paged up to the limit, in pages that the server allows', async () => {
  const [client] = await serve((_, request: Request) => {
    if (request.limit > 4) throw new Refusal('QUERY_LIMIT_EXCEEDED', { limit: 'query.hits', max: '4' });
    return pageOf(request, 11);
  });
  expect(await seqsOf(client.search.hits(query))).toEqual(range(0, 11));
  expect(await seqsOf(client.search.hits(query, { limit: 6 }))).toEqual(range(0, 6));
});

test('a page that breaks off is asked of a node that the client was not given, with no hit twice or missing', async () => {
  const cluster = await FakeCluster.start(2, (node, index) => {
    node.onSearch = async function* (_, request: Request) {
      for (const [at, message] of [...pageOf(request, 9)].entries()) {
        if (index === 0 && request.pageToken === '3' && at === 2) throw await sleep(50, new Drop());
        yield message;
      }
    };
  });
  onTestFinished(() => cluster.stop());
  const client = clientOf(cluster.nodes[0]!.address);
  expect(await seqsOf(client.search.hits(query, { pageSize: 3 }))).toEqual(range(0, 9));
  expect(cluster.counts('Query')).toEqual([2, 2]);
});

test('an answer that ends without its last message is not taken for whole', async () => {
  const [client] = await serve(() => [{ type: 1, hits: [hit(0)] }], { retry: { attemptsMax: 1 } });
  await expect(client.search.page(query)).rejects.toMatchObject({ code: 'CONNECTION_LOST' });
});

test('only a deadline of the call itself cuts a query short', async () => {
  const [client] = await serve(
    async function* (method) {
      await sleep(80);
      yield method === 'Query' ? { type: 3, done: true, series: [{ values: [2] }] } : { labelNames: ['topic'] };
    },
    { deadlineMs: 10 },
  );
  expect(await client.search.metrics('vector(2)')).toMatchObject({ type: 'vector', series: [{ values: [2] }] });
  expect(await client.search.labelNames()).toMatchObject({ items: ['topic'] });
  await expect(client.search.metrics('vector(2)', { deadlineMs: 10 })).rejects.toMatchObject({
    reason: 'DEADLINE_EXCEEDED',
  });
  const signal = AbortSignal.timeout(10);
  await expect(client.search.page(query, { signal })).rejects.toMatchObject({ name: 'TimeoutError' });
  await expect(client.search.page('vector(2)')).rejects.toThrow('use metrics()');
});

test('a gap is thrown unless the caller expects it', async () => {
  const [{ search }] = await serve(() => [{ type: 1, done: true, hits: [hit(9)], gaps: [trimmed], tailToken: 't' }]);
  const error = { reason: 'RECORD_TRIMMED', facts: { topic: 'web', shard: '1', from_seq: '3', to_seq: '9' } };
  await expect(search.page(query)).rejects.toMatchObject(error);
  await expect(seqsOf(search.hits(query))).rejects.toMatchObject(error);
  await expect(seqsOf(search.tail(query))).rejects.toMatchObject(error);
  await expect(search.sources()).rejects.toMatchObject(error);
  expect((await search.page(query, { allowPartial: true })).gaps).toEqual([trimmed]);
  const gaps: Gap[] = [];
  expect(await seqsOf(search.tail(query, { onGap: (gap) => gaps.push(gap) }), 1)).toEqual([9]);
  expect(gaps).toEqual([trimmed]);
});

test('a tail resumes from its last token, also from one that came without hits', async () => {
  const tokens: string[] = [];
  const [client] = await serve(function* (_, { tailToken }: Request) {
    tokens.push(tailToken);
    const from = Number(tailToken);
    yield { hits: [hit(from)], tailToken: String(from + 1) };
    yield { tailToken: String(from + 10) };
    throw from === 0 ? new Drop() : new Refusal('LEADERSHIP_LOST');
  });
  const events: string[] = [];
  const tail = client.search.tail(query, {
    onInterruption: () => events.push('lost'),
    onResumption: () => events.push('resumed'),
  });
  expect(await seqsOf(tail, 3)).toEqual([0, 10, 20]);
  expect(tokens).toEqual(['', '10', '20']);
  expect(events).toEqual(['lost', 'resumed', 'lost', 'resumed']);
});

test('the context of many records is asked for in portions, and put together from its messages', async () => {
  const [client, server] = await serve((_, { seqs }: Request) =>
    seqs.flatMap((seq) => (seq === 0 ? [0, 1] : [seq]).map((each) => ({ seq, hits: [hit(each)] }))),
  );
  const found: number[][] = [];
  for await (const { hits } of client.search.context({ topic: 'web', shard: 0, seqs: range(0, 5) }, { after: 5000 }))
    found.push(hits.map(({ seq }) => seq));
  expect(found).toEqual([[0, 1], [1], [2], [3], [4]]);
  expect(server.count('GetSourceContext')).toBe(2);
});

test('a server without search says so', async () => {
  const [{ search }] = await serve(undefined);
  const error = { reason: 'UNIMPLEMENTED', message: expect.stringMatching(/cannot search.*upgrade it/) as string };
  await expect(search.page(query)).rejects.toMatchObject(error);
  await expect(search.labelValues('host')).rejects.toMatchObject(error);
  await expect(seqsOf(search.tail(query))).rejects.toMatchObject(error);
});
