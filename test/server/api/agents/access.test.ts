/** What tokens can do with central configuration, its system stream, and missing topics. */
import { expect, onTestFinished, test } from 'vitest';
import { NewTopics } from '../../../../src/server/api/topics/new-topics.js';
import { requireShardsLevel } from '../../../../src/server/api/streams/stream-service.js';
import type { CallContext } from '../../../../src/server/api/common/context.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { ledgerTopic, systemStreams } from '../../../../src/lib/base/shards.js';
import { LogboomClient } from '../../../../src/client/index.js';
import { runHere } from '../../../cli/command-runner.js';
import { RawClient, startSecuredNode } from '../../../support/secured-node.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { batchOf, startTestNode } from '../../../support/test-node.js';

function clientOf(address: string, token: string): LogboomClient {
  const client = new LogboomClient({ address, token });
  onTestFinished(() => client.close());
  return client;
}

const web = { name: 'web', groups: ['web'], topic: 'web', files: '/logs/*' };

test('no call on streams reaches or shows the system stream, whatever the token', async () => {
  const grants = [{ streams: '*', rights: ['append', 'read', 'admin'] }] as const;
  const { node } = await startSecuredNode({ all: { token: 'all', grants, cluster: ['admin', 'pipelines'] } });
  const client = clientOf(node.addresses.grpc, 'all');
  const raw = new RawClient(node.addresses.grpc);
  const [stored] = await client.pipelines.apply([web]);
  expect(stored?.author).toBe('all');
  const name = systemStreams.pipelines;
  const append = { stream: name, batch: batchOf(['x']) };
  const request = {
    ...append,
    name,
    topic: name,
    producerId: 'p',
    retentionBytes: 1,
    query: '{}',
    hits: {},
    seqs: [0],
  };
  for (const method of [
    ...['CreateStream', 'GetStream', 'UpdateStream', 'DeleteStream', 'GetProducer', 'Append', 'Read', 'Tail'],
    ...['GetContext', 'CreateTopic', 'EnsureTopic', 'GetTopic', 'UpdateTopic', 'DeleteTopic', 'ReadTopic'],
    ...['TailTopic', 'GetShardPlan', 'GetSourceContext', 'SearchShard', 'FenceProducer', 'ReadCheckpoint'],
  ])
    expect.soft(await raw.reasonOf(method, request, 'all'), method).toMatch(/^STREAM_(NOT_FOUND|NAME_INVALID)$/);
  expect(await raw.reasonOf('AppendSession', { requestId: 1, append }, 'all')).toBe('STREAM_NOT_FOUND');
  expect(await raw.reasonOf('Query', { query: '{}', topics: [name] }, 'all')).toMatch(/^STREAM_/);

  const context = { authorization: 'Bearer all' };
  expect((await node.api.call('ListStreams', {}, context)).streams).toEqual([]);
  expect((await node.api.call('ListTopics', { prefix: '@' }, context)).topics).toEqual([]);
  expect((await node.api.call('DescribeCluster', {}, context)).nodes).toMatchObject([{ streamCount: 0 }]);
  for await (const { hits } of node.api.stream('Query', { query: '{}' }, context)) expect(hits).toEqual([]);
  expect(await client.pipelines.history('web')).toMatchObject([{ version: 1, definition: web }]);
});

test('the token that `token create` makes for agents lets them do their work, and no more', async () => {
  const tokens = `${await temporaryDirectory()}/tokens.yaml`;
  const create = async (...args: string[]): Promise<string> =>
    (await runHere(['token', 'create', '--add-to', tokens, '--name', ...args])).text.trim();
  const token = await create('agents', '--agent', 'web-*', '--agent-group', 'web,web-*');
  expect((await runHere(['token', 'list', tokens])).text).toContain(
    'append on web-*, logboom.losses, logboom.agents; be an agent of web, web-*',
  );
  const newTopics = ['--new-topics-right=append', '--new-topics-shards=3', '--new-topics-retention-age-ms=1h'];
  const flags = [`--security-tokens-file=${tokens}`, ...newTopics];
  const { node, stop } = await startTestNode({ flags });
  const client = clientOf(node.addresses.grpc, token);
  expect(await client.topics.ensure('web-1')).toMatchObject({
    created: true,
    shardCount: 3,
    retentionAgeMs: 3_600_000,
  });
  expect(await client.topics.ensure('web-1')).toMatchObject({ created: false, shardCount: 3 });
  expect(await client.topics.ensure(ledgerTopic)).toMatchObject({ shardCount: 1, retentionAgeMs: 90 * 86_400_000 });
  const { tag } = await client.agents.heartbeat({ group: 'web-eu', id: 'a' });
  await expect(client.agents.heartbeat({ group: 'db', id: 'a' })).rejects.toThrow('does not have the group db');
  for (const denied of [
    () => client.topics.ensure('db'),
    () => client.pipelines.apply([web]),
    () => client.topics.delete('web-1'),
  ])
    await expect(denied()).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });

  const context = { authorization: `Bearer ${token}` };
  // As other nodes do for the shards that they lead.
  await expect(node.api.call('SyncShard', { name: 'web-1#1' }, context)).resolves.toEqual({});

  // A node that stops does not wait for a heartbeat, which would then be cut off with an unknown outcome.
  const waiting = node.api
    .call('Heartbeat', { group: 'web', id: 'a', tag, waitMs: 30_000 }, context)
    .catch((error: unknown) => error);
  await client.topics.ensure('web-1');
  await stop();
  expect(await waiting).toMatchObject({
    reason: 'SHUTTING_DOWN',
    facts: expect.not.objectContaining({ outcome: 'unknown' }) as unknown,
  });
});

test('by default, a token that may only append finds topics and creates none but the ledger', async () => {
  const tokenOf = (right: 'append' | 'admin') => ({ token: right, grants: [{ streams: '*', rights: [right] }] });
  const tokens = { append: tokenOf('append'), admin: tokenOf('admin') };
  const { node } = await startSecuredNode(tokens);
  const { topics } = clientOf(node.addresses.grpc, 'append');
  await expect(topics.ensure('web')).rejects.toThrow(/admin right \(newTopics.right\).*`logboom topic create web`/);
  await clientOf(node.addresses.grpc, 'admin').topics.ensure('web');
  expect(await topics.ensure('web')).toMatchObject({ created: false });
  expect(await topics.ensure(ledgerTopic)).toMatchObject({ created: true });
});

test('a sender creates a topic of one shard while the feature level allows no more', async () => {
  const counts: number[] = [];
  const newTopics = new NewTopics(
    {
      get: () => Promise.reject(new LogboomError('STREAM_NOT_FOUND', 'missing')),
      create: ({ shards }) => {
        if (shards > 1) requireShardsLevel(1);
        counts.push(shards);
        return Promise.resolve({ topic: undefined, created: true });
      },
    },
    {
      agreed: { newTopics: { right: 'append', shards: 4, retentionAgeMs: 0, retentionBytes: 0 } },
      compare: () => Promise.resolve(),
    },
  );
  await newTopics.ensure({ name: 'new' }, { caller: { mayOn: () => true } } as unknown as CallContext);
  expect(counts).toEqual([1]);
});
