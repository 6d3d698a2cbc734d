/** What `logboom.audit` records, and that nobody else can change it. */
import { readFile, writeFile } from 'node:fs/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ClusterView } from '../../../../src/server/cluster/common/cluster-view.js';
import { append, search } from '../../../services/alerts/support.js';
import { callsOf } from '../../../services/groups/support.js';
import { eventually } from '../../../support/patience.js';
import { startSecuredNode } from '../../../support/secured-node.js';
import { startTestNode } from '../../../support/test-node.js';

const audit = 'logboom.audit';
const query = `{topic="${audit}"}`;

test('changes are recorded with the name of the token, in a topic that no token can change', async () => {
  const grants = [{ streams: '*', rights: ['read', 'append', 'admin', 'erase'] }];
  const { node, tokensFile } = await startSecuredNode({ ada: { token: 'secret', grants } }, ['--api-enabled']);
  const context = { authorization: 'Bearer secret' };
  const call = callsOf(() => node.api, context);
  const denied = { reason: 'PERMISSION_DENIED' };
  for (const method of ['CreateTopic', 'CreateStream', 'EnsureTopic'] as const)
    await expect(call(method, { name: audit }), method).rejects.toMatchObject(denied);

  for (const name of ['web', 'app']) await call('CreateTopic', { name });
  for (const line of ['one', 'hunter2']) await append(call, 'web', [line]);
  await call('UpdateTopic', { name: 'web', retentionBytes: 1e9, rateLimit: 1e6, indexDisabled: false });
  await call('UpdateTopic', { name: 'web', retentionBytes: 1e9, kafkaConfigs: 'flush.ms=1' });
  await call('UpdateTopic', { name: 'web', kafkaConfigs: 'flush.ms=1', expectedKafkaConfigs: 'flush.ms=1' });
  await call('UpdateStream', { name: 'web', deleteBeforeSeq: 1 });
  const { erasure } = await call('Erase', { query: '{} |= "hunter2"' });
  await expect(call('DeleteTopic', { name: 'web', expectedEpoch: 1 })).rejects.toThrow();
  await call('DeleteStream', { name: 'app' });
  await call('DeleteTopic', { name: 'web' });
  const by = { time: expect.any(String) as string, token: 'ada', topics: ['web'] };
  const done = { ...by, stream: 'web', outcome: 'done' };
  const changes = { retention_bytes: { from: 0, to: 1e9 }, rate_limit: { from: null, to: 1e6 } };
  await eventually(async () =>
    expect((await search(node.api, query, context)).map((line): unknown => JSON.parse(line))).toEqual([
      { ...done, action: 'configure', changes },
      { ...done, action: 'configure', changes: { kafka_configs: { from: null, to: 'flush.ms=1' } } },
      { ...done, action: 'delete-records', before_seq: 1 },
      { ...by, action: 'erase', erasure: erasure?.id, records: 1 },
      { ...done, action: 'delete', topics: ['app'], stream: 'app' },
      { ...done, action: 'delete' },
    ]),
  );
  expect((await call('ListTopics', {})).topics).toEqual([]);
  expect((await call('ListTopics', { prefix: audit })).topics).toHaveLength(1);

  for (const name of [audit, 'logboom.alerts']) {
    await expect(append(call, name, ['forged'])).rejects.toMatchObject(denied);
    const posted = await fetch(`${node.addresses.api}/v1/topics/${name}/records`, {
      method: 'POST',
      body: 'forged',
      headers: context,
    });
    expect(posted.status).toBe(403);
    for (const method of ['DeleteTopic', 'DeleteStream'] as const)
      await expect(call(method, { name })).rejects.toMatchObject(denied);
    for (const change of [{ retentionAgeMs: 1 }, { retentionBytes: 1 }, { deleteBeforeSeq: 1 }, { fencingToken: '' }])
      await expect(call('UpdateStream', { name, ...change })).rejects.toMatchObject(denied);
    for (const change of [{ retentionAgeMs: 1 }, { shards: 2 }])
      await expect(call('UpdateTopic', { name, ...change })).rejects.toMatchObject(denied);
  }
  await call('UpdateTopic', { name: audit, retentionAgeMs: 0 });
  await call('Erase', { query: '{}' });
  await eventually(async () => expect(await search(node.api, query, context)).toHaveLength(8));

  const text = await readFile(tokensFile, 'utf8');
  await writeFile(tokensFile, text.replace('"name":', '"concurrentQueries":5,"name":'));
  await eventually(async () =>
    expect(await search(node.api, `${query} | action="limit-token"`, context)).toEqual([
      expect.stringContaining('"of_token":"ada","changes":{"concurrent_queries":{"from":null,"to":5}}'),
    ]),
  );
});

test('changes of the tokens file are recorded, without digests', async () => {
  const ops = { token: 'ops', grants: [{ streams: '*', rights: ['read'] }] } as const;
  const { node, setTokens } = await startSecuredNode({ ops, a: { token: 'a' }, b: { token: 'b' }, c: { token: 'c' } });
  await setTokens({ ops, a: { token: 'a', cluster: ['admin'] }, b: { token: 'new' }, d: { token: 'd' } });
  await eventually(async () => {
    const lines = await search(node.api, query, { authorization: 'Bearer ops' });
    expect(lines.join()).not.toMatch(/[0-9a-f]{64}/);
    expect(lines.map((line): unknown => JSON.parse(line))).toMatchObject([
      { action: 'change-token', of_token: 'a', changes: { cluster: { from: [], to: ['admin'] } }, new_secret: false },
      { action: 'change-token', of_token: 'b', new_secret: true },
      { action: 'create-token', of_token: 'd', grants: [] },
      { action: 'revoke-token', of_token: 'c' },
    ]);
  });
});

test("a topic of that name from a release stays the user's, until it is deleted", async () => {
  const level = vi.spyOn(ClusterView.prototype, 'featureLevel', 'get').mockReturnValue(2);
  onTestFinished(() => level.mockRestore());
  const old = await startTestNode();
  const before = callsOf(() => old.node.api);
  await before('CreateTopic', { name: audit });
  await append(before, audit, ['mine']);
  await expect(before('Erase', { query: '{}' })).rejects.toMatchObject({ reason: 'FEATURE_LEVEL_UNSUPPORTED' });
  await old.stop();
  level.mockRestore();

  const { node } = await startTestNode({ directory: old.directory });
  const call = callsOf(() => node.api);
  await eventually(() => call('Erase', { query: '{}', dryRun: true }));
  await call('CreateTopic', { name: 'web' });
  await call('DeleteTopic', { name: 'web' });
  await eventually(async () =>
    expect(await search(node.api, query)).toEqual(['mine', expect.stringContaining('"delete"')]),
  );
  expect((await call('ListTopics', {})).topics).toMatchObject([{ name: audit, config: { retentionAgeMs: 0 } }]);
  await call('EnsureTopic', { name: audit });
  await append(call, audit, ['mine too']);
  await call('UpdateTopic', { name: audit, retentionAgeMs: 1e12 });
  await call('DeleteTopic', { name: audit });
  await expect(append(call, audit, ['forged'])).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
});
