/** Tails, page tokens and consumers that keep running while their node is put back from a backup. */
import { expect, onTestFinished, test } from 'vitest';
import type { LogboomClient, LogRecord, QueryTailPage } from '../../../src/client/index.js';
import { BackedUpNode } from '../../support/backed-up-node.js';

const wentBack = { reason: 'STREAM_EPOCH_MISMATCH', message: expect.stringContaining('has gone back') as unknown };

async function append(client: LogboomClient, stream: string, letters: string): Promise<void> {
  for (const letter of letters) await client.append(stream, [letter]);
}

async function take(records: AsyncIterator<LogRecord>, count: number): Promise<string> {
  let text = '';
  while (text.length < count) text += ((await records.next()).value as LogRecord).text;
  return text;
}

test('tails and tokens stop if they have seen a lost record, and otherwise go on', async () => {
  const node = await BackedUpNode.start();
  const { client } = node;
  for (const stream of ['shorter', 'longer', 'kept']) await client.streams.create(stream);
  await client.topics.create('sharded', { shards: 2 });
  for (const stream of ['shorter', 'longer', 'kept', 'sharded#1']) await append(client, stream, 'a');
  const earlyToken = (await client.readTopicPage('sharded')).nextPageToken;
  await node.backUp();
  for (const stream of ['shorter', 'longer', 'sharded#1']) await append(client, stream, 'XY');
  const lateToken = (await client.readTopicPage('sharded', { limit: 2 })).nextPageToken;
  const start = { sinceMs: 0 };
  const tails = [
    client.tail('shorter', start),
    client.tail('longer', start),
    client.tail('longer', { ...start, stale: true }),
    client.tailTopic('sharded', start),
  ];
  for (const tail of tails) expect(await take(tail, 3)).toBe('aXY');
  const kept = client.tail('kept', start);
  onTestFinished(async () => void (await kept.return?.()));
  expect(await take(kept, 1)).toBe('a');
  await node.putBack(async (other) => {
    for (const stream of ['longer', 'kept', 'sharded#1']) await append(other, stream, 'bcd');
  });
  await expect(tails[0]?.next()).rejects.toMatchObject({ reason: 'SEQ_BEYOND_END' });
  for (const tail of tails.slice(1)) await expect(tail.next()).rejects.toMatchObject(wentBack);
  await expect(client.readTopicPage('sharded', { pageToken: lateToken })).rejects.toMatchObject(wentBack);
  expect((await client.readTopicPage('sharded', { pageToken: earlyToken })).recordCount).toBe(3);
  expect(await take(kept, 3)).toBe('bcd');
});

test('a stale tail beyond the end hands out nothing when the stream reaches its position again', async () => {
  const node = await BackedUpNode.start();
  const { client } = node;
  await client.streams.create('s');
  await node.backUp();
  await append(client, 's', 'XY');
  const tail = client.tailPages('s', { fromSeq: 0, stale: true, onResumption: () => void append(client, 's', 'abc') });
  await tail.next();
  await node.putBack(() => Promise.resolve());
  await expect(tail.next()).rejects.toMatchObject(wentBack);
});

test('a filtered tail stops if it has passed a lost record, wherever its token is from, or goes on after a gap', async () => {
  const node = await BackedUpNode.start();
  const { client } = node;
  const { search } = client;
  await client.streams.create('s');
  await append(client, 's', 'a');
  const query = '{topic="s"}';
  const early = await search.page(query);
  await node.backUp();
  const running = search.tailPages(query, { tailToken: early.tailToken });
  await append(client, 's', 'XY');
  let passed: QueryTailPage;
  do passed = (await running.next()).value as QueryTailPage;
  while (passed.hits.at(-1)?.text !== 'Y');
  const fromNow = search.tailPages(query);
  const begun = (await fromNow.next()).value as QueryTailPage;
  const first = await search.page(query, { limit: 2 });
  const second = await search.page(query, { pageToken: first.nextPageToken });
  for (const tail of [running, fromNow]) await tail.return?.();
  await append(client, 's', 'VW');
  const beyond = await search.page(query);
  await node.putBack((other) => append(other, 's', 'bcd'));
  const textsOf = async (pages: AsyncIterable<QueryTailPage>): Promise<string> => {
    let texts = '';
    for await (const { hits } of pages) if ((texts += hits.map(({ text }) => text).join('')).endsWith('d')) break;
    return texts;
  };
  for (const { tailToken } of [passed, begun, first, second])
    await expect(textsOf(search.tailPages(query, { tailToken }))).rejects.toMatchObject(wentBack);
  const gaps: string[] = [];
  for (const { tailToken } of [early, first, beyond])
    expect(await textsOf(search.tailPages(query, { tailToken, onGap: ({ reason }) => gaps.push(reason) }))).toBe('bcd');
  expect(gaps).toEqual(['STREAM_EPOCH_MISMATCH', 'SEQ_BEYOND_END']);
});

test('a consumer that has seen lost records stops, and its group misses none of the new ones', async () => {
  const node = await BackedUpNode.start();
  const { client } = node;
  await client.streams.create('s');
  await append(client, 's', 'a');
  const join = async (group: string) => {
    const consumer = client.consume('s', { group, commit: 'manual', sessionTimeoutMs: 60_000 });
    const records = consumer[Symbol.asyncIterator]();
    expect(await take(records, 1)).toBe('a');
    return { consumer, records };
  };
  // The backup has the leases of the first two members, and knows nothing of the third.
  const [committing, reading] = [await join('committing'), await join('reading')];
  await committing.consumer.commit();
  await node.backUp();
  const rejoining = await join('rejoining');
  await append(client, 's', 'XY');
  for (const { records } of [committing, reading, rejoining]) expect(await take(records, 2)).toBe('XY');
  await node.putBack((other) => append(other, 's', 'bcd'));
  await expect(committing.consumer.commit()).rejects.toMatchObject(wentBack);
  await expect(committing.consumer.close()).rejects.toMatchObject(wentBack);
  for (const { records } of [reading, rejoining]) await expect(records.next()).rejects.toMatchObject(wentBack);
  const next = client.consume('s', { group: 'committing' })[Symbol.asyncIterator]();
  expect(await take(next, 3)).toBe('bcd');
  await next.return?.();
});
