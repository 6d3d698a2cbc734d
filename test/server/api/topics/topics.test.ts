import { expect, onTestFinished, test, vi } from 'vitest';
import { isLogboomError, LogboomClient, type TopicInfo } from '../../../../src/client/index.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { ShardSync } from '../../../../src/server/api/topics/shard-sync.js';
import { simulate } from '../../../services/groups/support.js';
import { startSecuredNode } from '../../../support/secured-node.js';
import { startTestNode, type TestNode } from '../../../support/test-node.js';
import { failSyncs, leaveChangesUnfinished } from '../../../support/topic-changes.js';

function clientOf({ node }: TestNode, token?: string): LogboomClient {
  const client = new LogboomClient({ address: node.addresses.grpc, token, retry: { attemptsMax: 1 } });
  onTestFinished(() => client.close());
  return client;
}

const reasonOf = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    () => 'OK',
    (error: unknown) => (isLogboomError(error) ? error.reason : error),
  );

async function namesOf(listed: AsyncIterable<{ readonly name: string }>): Promise<string[]> {
  const names: string[] = [];
  for await (const { name } of listed) names.push(name);
  return names;
}

const recordCounts = ({ shards }: TopicInfo): number[] => shards.map(({ nextSeq }) => nextSeq);

test('a topic is created, grows, changes its retention, survives a restart, and is deleted whole', async () => {
  const flags = ['--partitions=4'];
  const before = await startTestNode({ flags });
  const first = clientOf(before);
  const created = await first.topics.create('web', { shards: 3, retentionAgeMs: 3_600_000 });
  expect(created).toMatchObject({ created: true, shardCount: 3, retentionAgeMs: 3_600_000 });
  expect(created.shards.map(({ name, shardCount }) => [name, shardCount])).toEqual([
    ['web', 3],
    ['web#1', 0],
    ['web#2', 0],
  ]);
  await first.append('web#2', ['a', 'b']);
  const grown = await first.topics.update('web', { shards: 4, retentionBytes: 1 << 20 });
  expect(new Set(grown.shards.map(({ partition }) => partition)).size).toBe(4);
  expect(recordCounts(grown)).toEqual([0, 0, 2, 0]);
  for (const shard of grown.shards) expect(shard).toMatchObject({ retentionAgeMs: 3_600_000, retentionBytes: 1 << 20 });
  await before.stop();

  const { topics, streams } = clientOf(await startTestNode({ flags, directory: before.directory }));
  expect(await topics.get('web')).toEqual(grown);
  expect(await reasonOf(topics.update('web', { shards: 3 }))).toBe('INVALID_ARGUMENT');
  expect(await reasonOf(topics.delete('web', { expectedEpoch: 1 }))).toBe('STREAM_EPOCH_MISMATCH');
  await topics.delete('web');
  expect(await namesOf(streams.list())).toEqual([]);
  expect(await reasonOf(topics.delete('web'))).toBe('STREAM_NOT_FOUND');
  expect(recordCounts(await topics.create('web', { shards: 3 }))).toEqual([0, 0, 0]);
});

test('streams are topics, shards are changed only through their topic, and lists go page by page', async () => {
  const node = await startTestNode();
  const { topics, streams } = clientOf(node);
  await streams.create('plain');
  await topics.create('web', { shards: 12 });
  await topics.create('web-2');
  expect(await topics.get('plain')).toMatchObject({ shardCount: 1, shards: [{ name: 'plain', shardCount: 1 }] });
  expect(await topics.create('web', { shards: 12 })).toMatchObject({ created: false });
  expect(await topics.create('web', { ifNotExists: true })).toMatchObject({ created: false, shardCount: 12 });
  expect(await topics.create('plain', { shards: 2, ifNotExists: true })).toMatchObject({ shardCount: 1 });

  const cases: [Promise<unknown>, string][] = [
    [topics.create('web', { shards: 2 }), 'STREAM_ALREADY_EXISTS'],
    [topics.create('plain', { shards: 2 }), 'STREAM_ALREADY_EXISTS'],
    [topics.create('many', { shards: 257 }), 'INVALID_ARGUMENT'],
    [topics.create('n'.repeat(253), { shards: 11 }), 'STREAM_NAME_INVALID'],
    [topics.create('web#12'), 'STREAM_NAME_INVALID'],
    [topics.get('web#1'), 'STREAM_NAME_INVALID'],
    [topics.delete('web#1'), 'STREAM_NAME_INVALID'],
    [topics.update('none', { shards: 2 }), 'STREAM_NOT_FOUND'],
    [streams.create('plain#7'), 'STREAM_NAME_INVALID'],
    [streams.delete('web'), 'STREAM_IS_SHARD'],
    [streams.delete('web#1'), 'STREAM_IS_SHARD'],
    [streams.update('web', { retentionAgeMs: 1 }), 'STREAM_IS_SHARD'],
    [streams.update('web#1', { retentionBytes: 1 }), 'STREAM_IS_SHARD'],
    [streams.update('web#1', { fencingToken: 'one writer' }), 'OK'],
    [node.node.api.call('SyncShard', { name: 'plain#7' }, {}), 'OK'],
    [node.node.api.call('SyncShard', { name: 'plain' }, {}), 'INVALID_ARGUMENT'],
  ];
  expect(await Promise.all(cases.map(([call]) => reasonOf(call)))).toEqual(cases.map(([, reason]) => reason));
  expect(await namesOf(streams.list({ prefix: 'plain' }))).toEqual(['plain']);

  const pages: string[][] = [];
  for (let pageToken = ''; pages.length === 0 || pageToken !== '';) {
    const page = await node.node.api.call('ListTopics', { limit: 1, pageToken }, {});
    pages.push(page.topics.flatMap(({ shards }) => shards.map(({ name }) => name)));
    pageToken = page.nextPageToken;
  }
  expect(pages).toEqual([['plain'], ['web', ...Array.from({ length: 11 }, (_, at) => `web#${at + 1}`)], ['web-2']]);
});

test('the switch of the index holds for all shards, through other changes and a restart', async () => {
  const isOff = (topic: TopicInfo): boolean[] => [topic, ...topic.shards].map(({ indexDisabled }) => indexDisabled);
  const before = await startTestNode();
  const first = clientOf(before).topics;
  expect(isOff(await first.create('one'))).toEqual([false, false]);
  expect(isOff(await first.update('one', { indexDisabled: true }))).toEqual([true, true]);
  expect(isOff(await first.update('one', { retentionAgeMs: 60_000 }))).toEqual([true, true]);
  expect(isOff(await first.create('web', { shards: 2, indexDisabled: true }))).toEqual([true, true, true]);
  expect(await reasonOf(first.create('web', { shards: 2 }))).toBe('STREAM_ALREADY_EXISTS');
  await first.update('web', { shards: 3, retentionBytes: 1 << 20 });
  await before.stop();

  const after = await startTestNode({ directory: before.directory });
  const { topics } = clientOf(after);
  const switchOn = (name: string): Promise<unknown> =>
    after.node.api.call('UpdateStream', { name, indexDisabled: false }, {});
  expect(isOff(await topics.get('web'))).toEqual([true, true, true, true]);
  expect(await reasonOf(switchOn('web#1'))).toBe('STREAM_IS_SHARD');
  expect(isOff(await topics.update('web', { indexDisabled: false }))).toEqual([false, false, false, false]);
  expect(isOff(await topics.get('one'))).toEqual([true, true]);
  await switchOn('one');
  expect(await topics.get('one')).toMatchObject({ indexDisabled: false, retentionAgeMs: 60_000 });
});

test('the time setting is checked, reaches all shards, survives a restart, and can be removed', async () => {
  const settings = (topic: TopicInfo) => [
    ...new Set([topic, ...topic.shards].map(({ time = '-', timeZone = '-' }) => `${time} ${timeZone}`)),
  ];
  const before = await startTestNode();
  const first = clientOf(before).topics;
  expect(settings(await first.create('web', { time: 'auto' }))).toEqual(['auto -']);
  expect(settings(await first.update('web', { timeZone: 'Asia/Tokyo' }))).toEqual(['auto Asia/Tokyo']);
  for (const wrong of [{ time: 'yes' }, { timeZone: 'Asia/Nowhere' }, { timeZone: 'local' }]) {
    expect(await reasonOf(first.update('web', wrong))).toBe('INVALID_ARGUMENT');
    expect(await reasonOf(first.create('new', wrong))).toBe('INVALID_ARGUMENT');
    expect(await reasonOf(before.node.api.call('CreateStream', { name: 'new', config: wrong }, {}))).toBe(
      'INVALID_ARGUMENT',
    );
  }
  await first.update('web', { shards: 3 });
  await before.stop();

  const { topics } = clientOf(await startTestNode({ directory: before.directory }));
  expect(settings(await topics.get('web'))).toEqual(['auto Asia/Tokyo']);
  expect(settings(await topics.update('web', { time: 'dmy', timeZone: '' }))).toEqual(['dmy -']);
  expect(settings(await topics.update('web', { time: '' }))).toEqual(['- -']);
});

test('racing changes leave a whole topic or nothing', async () => {
  const { topics, streams } = clientOf(await startTestNode());
  for (let round = 0; round < 8; round++) {
    const name = `race${round}/`;
    await topics.create(name, { shards: 2 });
    const changes = [
      () => topics.update(name, { shards: 6, retentionAgeMs: 60_000 }),
      () => topics.update(name, { retentionAgeMs: 70_000 }),
      () => topics.update(name, { shards: 4 }),
      ...(round % 2 === 0 ? [] : [() => topics.delete(name), () => topics.create(name, { shards: 3 })]),
    ];
    const inTurn = changes.map((_, at) => changes[(at + round) % changes.length] as () => Promise<unknown>);
    for (const reason of await Promise.all(inTurn.map((change) => reasonOf(change())))) {
      expect(['OK', 'STREAM_NOT_FOUND', 'STREAM_ALREADY_EXISTS', 'INVALID_ARGUMENT']).toContain(reason);
    }
    const topic = (await reasonOf(topics.get(name))) === 'STREAM_NOT_FOUND' ? undefined : await topics.get(name);
    if (round % 2 === 0) expect(topic?.shardCount).toBe(6);
    expect(await namesOf(streams.list({ prefix: name }))).toEqual(topic?.shards.map((shard) => shard.name) ?? []);
    for (const shard of topic?.shards ?? []) expect(shard.retentionAgeMs).toBe(topic?.retentionAgeMs);
  }
});

test('a creation that meets the limit of streams stays hidden, and can be given up or is finished when there is room', async () => {
  const { topics, streams } = clientOf(await startTestNode({ flags: ['--limits-streams=3', '--partitions=1'] }));
  await streams.create('other');
  const refusal = {
    reason: 'STREAM_LIMIT_REACHED',
    message: expect.stringContaining('`logboom topic delete web` cancels the creation') as unknown,
    facts: { outcome: 'unknown' },
  };
  await expect(topics.create('web', { shards: 3, protected: true })).rejects.toMatchObject(refusal);
  await expect(topics.get('web')).rejects.toThrow('appears when it has all its 3 shards');
  await topics.delete('web');
  await expect(topics.create('web', { shards: 3 })).rejects.toMatchObject(refusal);
  await streams.delete('other');
  await expect.poll(() => namesOf(topics.list())).toEqual(['web']);
  expect(await topics.get('web')).toMatchObject({ shardCount: 3 });
});

test('nobody sees or writes to a topic before it has all its shards, and a sender finishes its creation', async () => {
  const node = await startTestNode();
  const client = clientOf(node);
  const { topics, streams } = client;
  leaveChangesUnfinished();
  const mend = failSyncs(new LogboomError('QUEUE_FULL', 'no room'));
  expect(await reasonOf(topics.create('web', { shards: 3 }))).toBe('TOPIC_CHANGE_INTERRUPTED');
  mend();
  await node.node.api.call('SyncShard', { name: 'web#1' }, {});

  const uses = [
    topics.get('web'),
    streams.get('web'),
    client.append('web', ['early']),
    client.readPage('web'),
    client.readTopicPage('web'),
    topics.update('web', { shards: 2 }),
    streams.get('web#1'),
    client.append('web#1', ['early']),
    client.readPage('web#1'),
  ];
  expect(await Promise.all(uses.map(reasonOf))).toEqual(uses.map(() => 'STREAM_NOT_FOUND'));
  expect(await reasonOf(streams.create('web', { ifNotExists: true }))).toBe('TOPIC_CHANGE_INTERRUPTED');
  for (const stale of [false, true]) expect((await node.node.api.call('ListTopics', { stale }, {})).topics).toEqual([]);
  expect(await namesOf(streams.list())).toEqual([]);

  // The first two syncs make the shards, and the next two show them.
  const listed: string[][] = [];
  const syncWith = Reflect.get(ShardSync.prototype, 'syncWith');
  const sync = vi.spyOn(ShardSync.prototype, 'syncWith').mockImplementation(async function (this: ShardSync, ...call) {
    await syncWith.apply(this, call);
    listed.push(await namesOf(streams.list()));
  });
  onTestFinished(() => sync.mockRestore());
  expect(await topics.ensure('web')).toMatchObject({ created: false, shardCount: 3 });
  expect(listed.length).toBeGreaterThanOrEqual(4);
  expect(listed.filter(({ length }) => length % 3 !== 0)).toEqual([]);
  expect(await namesOf(streams.list())).toEqual(['web', 'web#1', 'web#2']);
});

test('the cluster finishes a change of settings, and then leaves the topic alone', () =>
  simulate(async ({ call, world }) => {
    await call('CreateTopic', { name: 'web', shards: 2, config: { retentionAgeMs: 60_000 } });
    const mend = failSyncs(new LogboomError('QUEUE_FULL', 'no room'));
    expect(await reasonOf(call('UpdateTopic', { name: 'web', retentionAgeMs: 0 }))).toBe('TOPIC_CHANGE_INTERRUPTED');
    mend();
    await world.sleep(12_000);
    expect((await call('GetStream', { name: 'web#1' })).stream?.config?.retentionAgeMs).toBe(0);
    const sync = vi.spyOn(ShardSync.prototype, 'syncWith');
    onTestFinished(() => sync.mockRestore());
    await world.sleep(12_000);
    expect(sync).not.toHaveBeenCalled();
  }));

test('a growth that the next request takes back is not finished, and a topic keeps its uid through a restart', async () => {
  const before = await startTestNode();
  const { topics } = clientOf(before);
  const uidsOf = async ({ node }: TestNode): Promise<unknown[]> =>
    (await node.api.call('ListStreams', {}, {})).streams.flatMap(({ topicUid }) => topicUid ?? []);
  const resume = leaveChangesUnfinished();
  for (const name of ['a', 'b']) await topics.create(name);
  const mend = failSyncs(new LogboomError('QUEUE_FULL', 'no room'));
  for (const name of ['a', 'b'])
    expect(await reasonOf(topics.update(name, { shards: 3 }))).toBe('TOPIC_CHANGE_INTERRUPTED');
  await topics.update('a', { shards: 1 });
  const uids = await uidsOf(before);
  await before.stop();
  mend();
  resume();

  const after = await startTestNode({ directory: before.directory });
  const client = clientOf(after);
  await expect.poll(async () => (await client.topics.get('b')).shardCount).toBe(3);
  expect(await client.topics.get('a')).toMatchObject({ shardCount: 1 });
  expect(new Set(uids).size).toBe(2);
  expect(await uidsOf(after)).toEqual(uids);
});

test('after its leader has died, the cluster finishes a creation, a growth and a deletion by itself', () =>
  simulate(async ({ call, world, cluster, router }) => {
    const changes: [() => Promise<unknown>, number[]][] = [
      [() => call('CreateTopic', { name: 'web', shards: 3 }), [3, 0, 0]],
      [() => call('UpdateTopic', { name: 'web', shards: 4 }), [4, 0, 0, 0]],
      [() => call('DeleteTopic', { name: 'web' }), []],
    ];
    for (const [change, shardCounts] of changes) {
      const mend = failSyncs(new LogboomError('QUEUE_FULL', 'no room'));
      expect(await reasonOf(change())).toBe('TOPIC_CHANGE_INTERRUPTED');
      cluster.leaderOf(router().partitionOf('web'))!.crash('power', 500);
      mend();
      await world.sleep(12_000);
      const { streams } = await call('ListStreams', { prefix: 'web' });
      expect(streams.map(({ shardCount }) => shardCount)).toEqual(shardCounts);
    }
  }));

test('a right on a topic is that right on its shards, and a pattern does not see the number of a shard', async () => {
  const node = await startSecuredNode({
    root: { token: 'root-token', grants: [{ streams: '*', rights: ['admin'] }] },
    web: { token: 'web-token', grants: [{ streams: ['web', '*1'], rights: ['append', 'read', 'admin'] }] },
  });
  await clientOf(node, 'root-token').topics.create('audit', { shards: 2 });
  const client = clientOf(node, 'web-token');
  await client.topics.create('web', { shards: 2 });
  const appender = await client.appender('web#1');
  await appender.append('over a session');
  await appender.close();
  expect(await client.readPage('web#1')).toMatchObject({ nextSeq: 1 });
  expect(await namesOf(client.streams.list())).toEqual(['web', 'web#1']);
  expect(await namesOf(client.topics.list())).toEqual(['web']);
  expect(await reasonOf(client.append('audit#1', ['no']))).toBe('PERMISSION_DENIED');
  expect(await reasonOf(client.topics.get('audit'))).toBe('PERMISSION_DENIED');
});
