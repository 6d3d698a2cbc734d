import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomClient } from '../../../../src/client/index.js';
import type { ResponseOf } from '../../../../src/lib/proto/methods.js';
import { ClusterView } from '../../../../src/server/cluster/common/cluster-view.js';
import { encodeTailToken } from '../../../../src/services/query/fan-out/tail-token.js';
import { endEpoch } from '../../../support/end-epoch.js';
import { startSecuredNode } from '../../../support/secured-node.js';
import { startTestNode, type TestNode } from '../../../support/test-node.js';

type Message = ResponseOf<'TailQuery'>;

function clientOf({ node }: TestNode, token?: string): LogboomClient {
  const client = new LogboomClient({ address: node.addresses.grpc, token });
  onTestFinished(() => client.close());
  return client;
}

/** Takes a message only when it is asked for one, as a slow reader does. */
function open({ node }: TestNode, request: { query: string; tailToken?: string; topics?: string[] }, token?: string) {
  const left = new AbortController();
  onTestFinished(() => left.abort());
  const context = { signal: left.signal, authorization: token && `Bearer ${token}` };
  const tail = node.api.stream('TailQuery', request, context);
  const next = async (): Promise<Message> => (await tail.next()).value!;
  const until = async (isEnough: (messages: Message[]) => boolean): Promise<Message[]> => {
    const messages: Message[] = [];
    while (!isEnough(messages)) messages.push(await next());
    return messages;
  };
  return { next, until, close: () => tail.return() };
}

const linesOf = (messages: readonly Message[]): string[] =>
  messages.flatMap(({ hits }) => hits.map(({ topic, shard, seq, line }) => `${topic}/${shard}/${seq} ${String(line)}`));

test('a tail goes on from the token of any message with no gap or repeat, through new shards and topics', async () => {
  const node = await startTestNode();
  const client = clientOf(node);
  await client.topics.create('web', { shards: 2 });
  await client.append('web', ['error before the tail']);
  const query = '{topic=~"web.*"} |= "error"';
  const tail = open(node, { query });
  const first = await tail.next();
  await client.append('web', ['fine', 'error a']);
  await client.append('web#1', ['error b', 'fine'], { labels: { app: 'shop' } });
  await client.topics.update('web', { shards: 3 });
  await client.append('web#2', ['error c']);
  for (const topic of ['web-new', 'other']) {
    await client.topics.create(topic);
    await client.append(topic, ['error d']);
  }
  const all = ['web-new/0/0 error d', 'web/0/2 error a', 'web/1/0 error b', 'web/2/0 error c'];
  const messages = [first, ...(await tail.until((got) => linesOf(got).length >= all.length))];
  expect(linesOf(messages).toSorted()).toEqual(all);

  await client.append('web', ['error last']);
  for (const [index, { tailToken }] of messages.entries()) {
    const rest = [...linesOf(messages.slice(index + 1)), 'web/0/3 error last'];
    const resumed = await open(node, { query, tailToken }).until((got) => linesOf(got).length >= rest.length);
    expect(linesOf(resumed).toSorted()).toEqual(rest.toSorted());
  }
});

test('a tail from the token of a query has exactly what the query did not see, in messages of limited size', async () => {
  const node = await startTestNode();
  const client = clientOf(node);
  await client.topics.create('web');
  await client.append('web', ['x old']);
  const { hits, tailToken } = await client.search.page('{} |= "x"');
  expect(hits.map(({ seq }) => seq)).toEqual([0]);
  await client.append('web', Array<string>(3000).fill('x'.repeat(1500)));
  const count = (got: Message[]): number => got.reduce((sum, message) => sum + message.hits.length, 0);
  const messages = await open(node, { query: '{} |= "x"', tailToken }).until((got) => count(got) >= 3000);
  expect(messages.flatMap((message) => message.hits.map(({ seq }) => seq))).toEqual(
    Array.from({ length: 3000 }, (_, at) => at + 1),
  );
  expect(Math.max(...messages.map((message) => message.hits.length))).toBeLessThan(1000);
});

test('a slow reader is told exactly which positions retention took', async () => {
  const node = await startTestNode({ flags: ['--read-tail-bytes=1KiB'] });
  const client = clientOf(node);
  await client.topics.create('web');
  const tail = open(node, { query: '{}' });
  await tail.next();
  for (let turn = 0; turn < 40; turn++) await client.append('web', ['a'.repeat(600)], { codec: 'none' });
  await client.topics.update('web', { retentionBytes: 3000 });
  await expect.poll(async () => (await client.streams.get('web')).firstSeq).toBeGreaterThan(30);
  const messages = await tail.until((got) => got.at(-1)?.hits.at(-1)?.seq === 39);
  const gaps = messages.flatMap((message) => message.gaps);
  expect(gaps).toMatchObject([{ topic: 'web', shard: 0, reason: 'RECORD_TRIMMED' }]);
  const told = messages.flatMap(({ hits, gaps }) => [
    ...gaps.flatMap(({ fromSeq, toSeq }) => Array.from({ length: toSeq - fromSeq }, (_, at) => fromSeq + at)),
    ...hits.map(({ seq }) => seq),
  ]);
  expect(told).toEqual(Array.from({ length: 40 }, (_, seq) => seq));
});

test('a topic that was deleted is a gap, and one of the same name is followed from its first record', async () => {
  const node = await startTestNode();
  const client = clientOf(node);
  for (const topic of ['gone', 'web']) await client.topics.create(topic);
  await client.append('web', ['old', 'old']);
  const { tailToken } = await open(node, { query: '{}' }).next();
  for (const topic of ['gone', 'web']) await client.topics.delete(topic);
  await client.topics.create('web');
  await client.append('web', ['new']);
  const gapsOf = (got: Message[]): string[] =>
    got.flatMap(({ gaps }) => gaps.map((gap) => `${gap.topic} ${gap.reason}`));
  const isEnough = (got: Message[]): boolean => gapsOf(got).length === 2 && linesOf(got).length === 1;
  const messages = await open(node, { query: '{}', tailToken }).until(isEnough);
  expect(gapsOf(messages).toSorted()).toEqual(['gone STREAM_NOT_FOUND', 'web STREAM_NOT_FOUND']);
  expect(linesOf(messages)).toEqual(['web/0/0 new']);
});

test('a tail without hits moves its token on; metric queries and tails beyond the limit are refused', async () => {
  const node = await startTestNode({ flags: ['--read-tail-keepalive-ms=100', '--query-tails=1'] });
  await clientOf(node).topics.create('web');
  await expect(open(node, { query: 'vector(1)' }).next()).rejects.toMatchObject({ reason: 'QUERY_INVALID' });
  const tail = open(node, { query: '{} |= "never"' });
  const { tailToken } = await tail.next();
  await node.append('web', ['a']);
  expect(linesOf(await tail.until((got) => got.some((message) => message.tailToken !== tailToken)))).toEqual([]);
  await expect(open(node, { query: '{}' }).next()).rejects.toMatchObject({ facts: { limit: 'query.tails' } });
  await tail.close();
  await expect.poll(() => open(node, { query: '{}' }).next()).toBeDefined();
});

test('a tail from beyond a fork that is too late goes back to the first record that is newer than its last', async () => {
  const node = await startTestNode();
  const client = clientOf(node);
  await client.topics.create('web');
  const { streamEpoch: epoch, appendTimeMs } = await client.append('web', ['a']);
  await expect.poll(Date.now).toBeGreaterThan(appendTimeMs);
  await client.append('web', ['b', 'c']);
  await endEpoch(node.node.api, 'web', 2);
  const tailToken = encodeTailToken([{ stream: 'web', epoch, seq: 5, lastAppendMs: appendTimeMs }]);
  const messages = await open(node, { query: '{}', tailToken }).until((got) => linesOf(got).length > 0);
  expect(messages.flatMap(({ gaps }) => gaps)).toMatchObject([{ reason: 'STREAM_EPOCH_MISMATCH' }]);
  expect(linesOf(messages)).toEqual(['web/0/1 b', 'web/0/2 c']);
});

test('below feature level 6, tokens have no append times, which earlier releases would refuse', async () => {
  const node = await startTestNode();
  const level = vi.spyOn(ClusterView.prototype, 'featureLevel', 'get').mockReturnValue(5);
  onTestFinished(() => level.mockRestore());
  const client = clientOf(node);
  await client.topics.create('web');
  await client.append('web', ['a', 'b']);
  const { tailToken, nextPageToken = '' } = await client.search.page('{}', { limit: 1 });
  await client.append('web', ['c']);
  const messages = await open(node, { query: '{}', tailToken }).until((got) => linesOf(got).length > 0);
  const tokens = [nextPageToken, tailToken, messages.at(-1)!.tailToken];
  expect(tokens.map((token) => Buffer.from(token, 'base64url')[0])).toEqual([3, 4, 4]);
});

test('a tail of many shards lets other work run between them, and one of too many is refused', async () => {
  const node = await startTestNode({ flags: ['--read-tails=200'] });
  const tokenOf = (length: number): string =>
    encodeTailToken(Array.from({ length }, (_, index) => ({ stream: `gone-${index}`, epoch: 1, seq: 0 })));
  await expect(open(node, { query: '{}', tailToken: tokenOf(201) }).next()).rejects.toMatchObject({
    reason: 'QUERY_LIMIT_EXCEEDED',
    facts: { limit: 'read.tails' },
  });
  const tail = open(node, { query: '{}', tailToken: tokenOf(100) });
  await tail.next();
  let turns = 0;
  let next = setImmediate(function count() {
    turns += 1;
    next = setImmediate(count);
  });
  await tail.until((got) => got.flatMap(({ gaps }) => gaps).length === 100);
  clearImmediate(next);
  expect(turns).toBeGreaterThan(50);
});

test("a tail shows only what its token may read, also with another caller's tail token", async () => {
  const node = await startSecuredNode({
    owner: { token: 'owner', grants: [{ streams: '*', rights: ['append', 'read', 'admin'] }] },
    web: {
      token: 'web',
      grants: [
        { streams: 'web', rights: ['read'] },
        { streams: 'secret', rights: ['append'] },
      ],
    },
  });
  const owner = clientOf(node, 'owner');
  for (const topic of ['secret', 'web']) await owner.topics.create(topic);
  const { tailToken } = await open(node, { query: '{}' }, 'owner').next();
  const tail = open(node, { query: '{}' }, 'web');
  await tail.next();
  for (const topic of ['secret', 'web']) await owner.append(topic, ['a']);
  const messages = await tail.until((got) => linesOf(got).length > 0);
  expect(linesOf(messages)).toEqual(['web/0/0 a']);
  expect(Buffer.from(messages.at(-1)!.tailToken, 'base64url').includes('secret')).toBe(false);
  const borrowed = open(node, { query: '{}', tailToken }, 'web');
  const reading = borrowed.until((got) => linesOf(got).some((line) => line.startsWith('secret')));
  await expect(reading).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
});
