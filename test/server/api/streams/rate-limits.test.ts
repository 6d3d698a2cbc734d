/** The limits are so low that a debt outlasts any test, so nothing here depends on timing. */
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../../src/client/index.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { readStream } from '../../../integration/support/contents.js';
import { MetricsPage } from '../../../integration/support/metrics.js';
import { startSecuredNode } from '../../../support/secured-node.js';
import { startTestNode, type TestNode } from '../../../support/test-node.js';
import { failSyncs, leaveChangesUnfinished } from '../../../support/topic-changes.js';

function clientOf({ node }: TestNode, token?: string): LogboomClient {
  const client = new LogboomClient({ address: node.addresses.grpc, token, retry: { attemptsMax: 1 } });
  onTestFinished(() => client.close());
  return client;
}

const large = 'x'.repeat(100_000);
const limited = (facts: object): object => ({ reason: 'QUEUE_FULL', facts: { limit: 'rate_limit', ...facts } });
const slowed = async (node: TestNode): Promise<number> =>
  new MetricsPage(await node.metrics()).sum('logboom_append_slowed_total');

test('the shards of an unfinished growth take no share of the limit', async () => {
  const client = clientOf(await startTestNode());
  leaveChangesUnfinished();
  await client.topics.create('web', { shards: 2 });
  const mend = failSyncs(new LogboomError('DISK_FULL', 'the disk is full'));
  await expect(client.topics.update('web', { shards: 8 })).rejects.toThrow('the disk is full');
  mend();
  expect(await client.topics.update('web', { rateLimit: 200 })).toMatchObject({ shardCount: 2 });
  // Half of the limit pays for the batch in 1,000 s.
  for (const shard of ['web', 'web#1']) {
    await client.append(shard, [large]);
    const refusal = await client.append(shard, ['more']).catch((error: unknown) => error);
    expect((refusal as { retryAfterMs: number }).retryAfterMs / 1e6).toBeCloseTo(0.9, 0.5);
  }
});

test("a topic's limit reaches all shards, survives a restart, and slows an appender without loss", async () => {
  const before = await startTestNode();
  await clientOf(before).topics.create('web', { shards: 2, rateLimit: 400 });
  await clientOf(before).topics.update('web', { shards: 4 });
  await before.stop();
  const node = await startTestNode({ directory: before.directory });
  const client = clientOf(node);
  expect((await client.topics.get('web')).shards.map(({ rateLimit }) => rateLimit)).toEqual([400, 400, 400, 400]);

  // A quarter of the limit pays for the batch in 1,000 s, whether it is compressed or not.
  const producer = { id: 'one', firstRecordNumber: 0 };
  for (const [shard, codec] of [
    ['web', 'zstd'],
    ['web#1', 'none'],
  ] as const) {
    await client.append(shard, [large], { codec, producer });
    expect(await client.append(shard, [large], { codec, producer })).toMatchObject({ repeated: true });
    const refusal = await client.append(shard, ['more']).catch((error: unknown) => error);
    expect(refusal).toMatchObject(limited({ topic: 'web', max: '400' }));
    expect((refusal as { retryAfterMs: number }).retryAfterMs / 1e6).toBeCloseTo(0.9, 0.5);
  }
  // What is refused for another reason costs nothing.
  await expect(client.append('web#2', [large], { expectedNextSeq: 7 })).rejects.toMatchObject({
    reason: 'SEQ_MISMATCH',
  });
  await client.append('web#2', ['free']);

  await client.topics.create('slow', { rateLimit: 200_000 });
  await client.topics.create('free');
  const values = Array.from({ length: 400 }, (_, index) => String(index).padEnd(1000));
  const [slow, free] = [await client.appender('slow', { batchBytesMax: 10_000 }), await client.appender('free')];
  for (const value of values) for (const appender of [slow, free]) appender.enqueue(value);
  await Promise.all([slow.close(), free.close()]);
  expect((await readStream(client, 'slow')).values.map(String)).toEqual(values);
  expect(await node.metrics()).toMatch(/^logboom_append_slowed_total\{limit="topic",.*topic="web"/m);

  const removed = await client.topics.update('web', { rateLimit: 0 });
  for (const info of [removed, ...removed.shards]) expect(info).not.toHaveProperty('rateLimit');
  const count = await slowed(node);
  for (const shard of ['web', 'web#1']) await client.append(shard, [large]);
  expect(await slowed(node)).toBe(count);
});

test("a token's limits hold for it alone, and follow the tokens file", async () => {
  const grants = [{ streams: '*', rights: ['append', 'read', 'admin'] as const }];
  const [noisy, quiet] = [
    { token: 'noisy-token', grants },
    { token: 'quiet-token', grants },
  ];
  const node = await startSecuredNode({ noisy: { ...noisy, rateLimit: '100B/s', concurrentQueries: 1 }, quiet });
  const [client, other] = [clientOf(node, noisy.token), clientOf(node, quiet.token)];
  for (const topic of ['a', 'b']) await other.topics.create(topic);
  await client.append('a', [large]);
  await expect(client.append('b', ['more'])).rejects.toMatchObject(limited({ token: 'noisy' }));
  await other.append('b', [large]);

  // A query lasts until its messages are taken.
  const { api } = node.node;
  const as = ({ token }: { token: string }): object => ({ authorization: `Bearer ${token}` });
  const query = { query: '{topic="a"}' };
  const running = api.stream('Query', query, as(noisy));
  await running.next();
  const refused = { reason: 'QUEUE_FULL', facts: { limit: 'concurrent_queries', token: 'noisy' } };
  await expect(api.stream('Query', query, as(noisy)).next()).rejects.toMatchObject(refused);
  await expect(api.stream('FindPatterns', query, as(noisy)).next()).rejects.toMatchObject(refused);
  await expect(api.stream('ExecuteSql', { statement: 'SELECT 1' }, as(noisy)).next()).rejects.toMatchObject(refused);
  const hitsOf = async (who: { token: string }): Promise<number> => {
    let hits = 0;
    for await (const message of api.stream('Query', query, as(who))) hits += message.hits.length;
    return hits;
  };
  expect(await hitsOf(quiet)).toBe(1);
  await running.return();
  await expect.poll(() => hitsOf(noisy)).toBe(1);
  expect(await node.metrics()).toMatch(/^logboom_security_refused_queries_total\{token="noisy"\} \d/m);

  await node.setTokens({ noisy: { ...noisy, rateLimit: 'none' }, quiet });
  await expect.poll(() => client.append('b', ['more'])).toMatchObject({ firstSeq: 1 });
});
