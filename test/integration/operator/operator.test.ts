/** The operator between a mock API server and a real node with tokens. */
import { writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../src/client/index.js';
import { exitOf, runHere, startProcess } from '../../cli/command-runner.js';
import { MockApiServer } from '../../collect/operator/mock-api-server.js';
import { startOperator, startPodNode } from '../../collect/operator/support.js';
import { startSecuredNode } from '../../support/secured-node.js';
import type { TestTokens } from '../../support/secured-node.js';
import { fieldsOf, recordsOf } from '../agent/agent-process.js';

const dayMs = 86_400_000;
const tokens: TestTokens = {
  admin: { token: 'admin', grants: [{ streams: '*', rights: ['append', 'read', 'admin'] }], cluster: ['pipelines'] },
  operator: { token: 'operator', grants: [{ streams: ['k8s.*', 'pods'], rights: ['admin'] }], cluster: ['pipelines'] },
  agent: { token: 'agent', grants: [{ streams: '*', rights: ['append'] }], agentGroups: ['kubernetes'] },
};

async function withApiServer(): Promise<MockApiServer> {
  const api = new MockApiServer();
  await api.listen();
  onTestFinished(() => api.close());
  return api;
}

async function withCluster() {
  const api = await withApiServer();
  const secured = await startSecuredNode(tokens);
  const address = secured.node.addresses.grpc;
  const [client, asAgent] = ['admin', 'agent'].map((token) => new LogboomClient({ address, token }));
  onTestFinished(async () => void (await Promise.all([client!.close(), asAgent!.close()])));
  const topics = async (): Promise<string[]> => {
    const names: string[] = [];
    for await (const { name } of client!.topics.list()) names.push(name);
    return names;
  };
  return {
    ...secured,
    api,
    address,
    client: client!,
    asAgent: asAgent!,
    topics,
    pipelines: async () => (await client!.pipelines.list()).map(({ name }) => name),
    verdictOf: (key: string) => () => {
      const [condition] = api.statusOf(key)?.conditions ?? [];
      return `${condition?.status} ${condition?.reason}: ${condition?.message}`;
    },
    start: (...flags: string[]) =>
      startOperator(['--group=kubernetes', `--api-server=${api.url}`, ...flags], {
        LOGBOOM_ADDRESS: address,
        LOGBOOM_TOKEN: 'operator',
      }),
  };
}

test('a resource collects from its namespace alone; deleting it stops that, and keeps the records', async () => {
  const { api, address, client, tokensFile, start, verdictOf, pipelines } = await withCluster();
  const linesOf = (topic: string) => async () => (await recordsOf(client, topic)).map(({ text }) => text).sort();
  api.apply('shop/web', { parser: 'logfmt', labels: { team: 'a' }, consumerGroup: 'billing' });
  // Named like the other's topic, and with a selector that would take everything.
  api.apply('bank/all', { topic: 'k8s.shop.web', containers: { include: { names: ['*'] } } });
  await start('--rest-topic=pods');
  await expect.poll(verdictOf('shop/web')).toMatch(/^False NoAgents/);
  expect(await client.topics.get('k8s.shop.web')).toMatchObject({ shardCount: 1, retentionAgeMs: 7 * dayMs });
  expect(await client.groups.checkpoints('k8s.shop.billing')).toMatchObject([{ topic: 'k8s.shop.web', nextSeq: 0 }]);
  await expect.poll(pipelines).toEqual(['kubernetes.bank_all', 'kubernetes.shop_web', 'kubernetes_rest']);

  writeFileSync(`${tokensFile}.agent`, 'agent');
  const { print } = startPodNode(address, { tokenFile: `${tokensFile}.agent` });
  for (const namespace of ['shop', 'bank', 'shop-2']) print(`${namespace}/app`, `from=${namespace}`);
  await expect.poll(verdictOf('shop/web')).toBe('True Collecting: 1 of 1 agents run it');
  expect(api.statusOf('shop/web')).toMatchObject({
    topic: 'k8s.shop.web',
    pipeline: 'kubernetes.shop_web',
    version: 1,
    group: 'kubernetes',
    agents: { total: 1, running: 1, failed: 0, silent: 0 },
  });
  await expect.poll(linesOf('pods')).toEqual(['from=shop-2']);
  await expect.poll(linesOf('k8s.bank.k8s.shop.web')).toEqual(['from=bank']);
  await expect.poll(linesOf('k8s.shop.web')).toEqual(['from=shop']);
  const [record] = await recordsOf(client, 'k8s.shop.web');
  expect(fieldsOf(record!)).toMatchObject({ namespace: 'shop', team: 'a', log_pipeline: 'shop/web', from: 'shop' });

  await client.groups.reset('k8s.shop.billing', { to: 'newest' });
  api.apply('shop/web', { containers: { paths: ['/app/*.log'] }, consumerGroup: 'billing' });
  await expect.poll(verdictOf('shop/web')).toMatch(/^False AgentsFailing: 1 of 1 agents cannot run it: .*not allowed/);
  expect(api.statusOf('shop/web')?.errors).toEqual([
    { host: 'web-1', message: expect.stringContaining('allowedPaths') as string },
  ]);

  api.delete('shop/web');
  const reported = async (): Promise<string[]> => {
    for await (const agent of client.agents.list()) return agent.pipelines.map(({ name }) => name);
    return [];
  };
  await expect.poll(reported).toEqual(['kubernetes.bank_all', 'kubernetes_rest']);
  print('shop/app', 'later');
  await expect.poll(linesOf('pods')).toEqual(['from=shop-2', 'later']);
  expect(await linesOf('k8s.shop.web')()).toEqual(['from=shop']);
  expect(await client.groups.checkpoints('k8s.shop.billing')).toMatchObject([{ nextSeq: 1 }]);
});

test('a refused resource says why, creates nothing, and holds up no other', async () => {
  const { api, client, start, verdictOf, pipelines, topics } = await withCluster();
  const refused: [object, RegExp][] = [
    [{ files: '/etc/*' }, /spec\.files: .*only the containers of its namespace/],
    [{ syslog: '127.0.0.1:0' }, /spec\.syslog: .*only the containers/],
    [{ containers: { include: { namespaces: ['*'] } } }, /spec\.containers\.include\.namespaces: .*only the/],
    [{ groups: ['web'] }, /spec\.groups: is unknown/],
    [{ topic: 'a#1' }, /spec\.topic: "a#1" is not a name/],
    [{ labels: { namespace: 'bank' } }, /spec\.labels\.namespace: is set for you/],
    [{ labels: { log_pipeline: 'a/b' } }, /spec\.labels\.log_pipeline: is set for you/],
    [{ labels: { big: 'x'.repeat(20_000) } }, /spec: has more than 15360 bytes/],
    [{ retention: { age: 'long' } }, /spec\.retention\.age: "long"/],
    [{ shards: 17 }, /spec\.shards: 17 is above the maximum of 16/],
    [{ parser: { module: '/x.mjs' } }, /spec\.parser: a module can be named only/],
    [{ parser: { regex: '(' } }, /spec\.parser\.regex: /],
  ];
  for (const [index, [spec]] of refused.entries()) api.apply(`ns-${index}/bad`, spec);
  for (const name of ['c', 'b', 'a']) api.apply(`shop/${name}`, { topic: 'web' });
  const operator = await start('--max-per-namespace=2');
  await expect.poll(verdictOf('shop/a')).toMatch(/^False LimitReached: a namespace has at most 2/);
  for (const [index, [, message]] of refused.entries()) {
    expect(verdictOf(`ns-${index}/bad`)()).toMatch(/^False Invalid: spec/);
    expect(verdictOf(`ns-${index}/bad`)()).toMatch(message);
  }
  expect(await pipelines()).toEqual(['kubernetes.shop_b', 'kubernetes.shop_c']);
  expect(await topics()).toEqual(['k8s.shop.web']);
  const metrics = async (): Promise<string> => (await operator.get('/metrics')).text();
  await expect.poll(metrics).toContain(`logboom_operator_resources{reason="Invalid"} ${refused.length}\n`);

  api.apply('shop/c', { topic: 'other', multiline: 'cobol' });
  await expect.poll(verdictOf('shop/c')).toMatch(/^False Invalid: spec\.multiline: .*the last good spec still runs/);
  expect(api.statusOf('shop/c')).toMatchObject({ topic: 'k8s.shop.web', version: 1 });
  expect(await client.pipelines.history('kubernetes.shop_c')).toHaveLength(1);
});

test('a resource that lost a conflict does not lower the retention when the winner is deleted', async () => {
  const { api, client, start, verdictOf } = await withCluster();
  const ageMs = async () => (await client.topics.get('k8s.shop.web')).retentionAgeMs;
  api.apply('shop/first', { topic: 'web', retention: { age: '30d' } });
  api.apply('shop/second', { topic: 'web', retention: { age: '1d' } });
  await start();
  await expect.poll(verdictOf('shop/second')).toMatch(/^False TopicConflict: .* first has/);
  api.delete('shop/first');
  await expect.poll(verdictOf('shop/second')).toMatch(/^False TopicConflict: .* would delete records/);
  expect(await ageMs()).toBe(30 * dayMs);
  api.apply('shop/second', { topic: 'web', retention: { age: '24h' } });
  await expect.poll(ageMs).toBe(dayMs);
});

test('a topic follows what its resources say of it, and nothing else', async () => {
  const { api, client, asAgent, start, verdictOf } = await withCluster();
  const topic = () => client.topics.get('k8s.shop.web');
  api.apply('shop/web', { shards: 2, retention: { age: '30d' } });
  await start();
  api.apply('shop/second', { topic: 'web', retention: { age: '1h' } });
  await expect.poll(verdictOf('shop/second')).toMatch(/^False TopicConflict: spec\.retention\.age: .* web has/);
  expect(await topic()).toMatchObject({ shardCount: 2, retentionAgeMs: 30 * dayMs });

  api.apply('shop/second', { topic: 'web', retention: { bytes: '1GiB' } });
  api.apply('shop/web', { shards: 3 });
  await expect.poll(topic).toMatchObject({ shardCount: 3, retentionAgeMs: 30 * dayMs, retentionBytes: 2 ** 30 });
  api.apply('shop/web', { shards: 1, retention: { age: 0 } });
  await expect.poll(topic).toMatchObject({ shardCount: 3, retentionAgeMs: 0 });
  await client.topics.update('k8s.shop.web', { protected: true });
  api.apply('shop/web', { retention: { age: '3s' } });
  await expect.poll(verdictOf('shop/web')).toMatch(/^False TopicConflict: spec\.retention: .* is protected/);
  expect(await topic()).toMatchObject({ retentionAgeMs: 0, protected: true });
  api.apply('shop/web', { shards: 1, retention: { age: 0 } });

  const beat = (id: string, report: object) =>
    asAgent.agents.heartbeat({
      group: 'kubernetes',
      id,
      host: id,
      pipelines: [{ name: 'kubernetes.shop_web', ...report }],
    });
  await beat('a', { version: 1 });
  await beat('b', { version: 0 });
  await expect.poll(verdictOf('shop/web')).toBe('False Starting: 1 of 2 agents run it');
  await beat('b', { failedVersion: 1, error: 'no' });
  await expect.poll(() => api.statusOf('shop/web')?.errors).toEqual([{ host: 'b', message: 'no' }]);
  await beat('b', { version: 1 });
  await expect.poll(verdictOf('shop/web')).toMatch(/^True/);
  expect(api.statusOf('shop/web')).not.toHaveProperty('errors');

  // Rounds that repair pipelines write no status that is the same.
  await expect.poll(() => api.statusOf('shop/second')?.agents?.total).toBe(2);
  const patches = api.patches;
  const orphan = { name: 'kubernetes.a_b', groups: ['kubernetes'], topic: 't', containers: 'all' };
  for (let round = 0; round < 2; round++) {
    await client.pipelines.apply([{ ...orphan, labels: { log_pipeline: 'a/b' } }]);
    await expect.poll(async () => (await client.pipelines.history(orphan.name))[0]?.deleted).toBe(true);
  }
  expect(api.patches).toBe(patches);
});

test('it makes up for its absence, and deletes nothing on a list that is not whole', async () => {
  const { api, client, start, verdictOf, pipelines, setTokens } = await withCluster();
  for (const name of ['a', 'b', 'c']) api.apply(`shop/${name}`);
  const first = await start('--rest-topic=pods');
  await expect.poll(pipelines).toHaveLength(4);
  await first.stop();
  const [a, b] = await client.pipelines.list();
  await client.pipelines.apply([
    { ...a!.definition!, name: 'kubernetes.copy' },
    { ...b!.definition!, containers: 'all' },
    { ...a!.definition!, name: 'other.shop_a', groups: ['other'] },
  ]);
  api.delete('shop/a');

  api.refusal = ({ url }) => (url!.includes('continue=') ? 403 : undefined);
  const operator = await start();
  await expect.poll(() => api.refusals).toBeGreaterThan(2);
  expect(operator.log()).toContain('must list and watch logpipelines');
  expect([(await operator.get('/readyz')).status, (await operator.get('/healthz')).status]).toEqual([503, 200]);
  expect(await pipelines()).toHaveLength(6);

  api.refusal = undefined;
  await expect.poll(async () => (await operator.get('/readyz')).status).toBe(200);
  expect(await pipelines()).toEqual(['kubernetes.copy', 'kubernetes.shop_b', 'kubernetes.shop_c', 'other.shop_a']);
  expect((await client.pipelines.history(b!.name))[0]?.definition).toEqual(b!.definition);

  api.expireWatches();
  api.delete('shop/c');
  await expect.poll(pipelines).not.toContain('kubernetes.shop_c');

  await setTokens({ admin: tokens['admin']! });
  await expect.poll(verdictOf('shop/b')).toMatch(/^Unknown ServerError: .*token/);
  expect(api.statusOf('shop/b')).toMatchObject({ topic: 'k8s.shop.b' });
  await expect.poll(async () => (await operator.get('/metrics')).text()).toContain('logboom_operator_failing 1\n');
});

test('the process waits for an API server that lacks the resource, and ends well on SIGTERM', async () => {
  const api = await withApiServer();
  api.refusal = () => 404;
  // Logboom is not asked before the resources are known.
  const child = startProcess(['operator', '--group=g', `--api-server=${api.url}`, `--address=${api.url.slice(7)}`]);
  onTestFinished(() => void child.kill('SIGKILL'));
  const exited = exitOf(child);
  await expect.poll(() => api.refusals).toBeGreaterThan(2);
  child.kill('SIGTERM');
  const { code, errors } = await exited;
  expect(errors.match(/install the custom resource definition/g)).toHaveLength(1);
  expect(code).toBe(0);
});

test.each([
  [['--group=a b'], '--group: "a b" is not a name'],
  [['--group=g', '--rest-topic=k8s.shop.web'], 'belongs to that namespace'],
  [['--group=g', '--interval=0'], '--interval is between'],
  [['--group=g', '--api-server=here'], '--api-server must be a URL'],
  [['--group=g'], 'this is not a pod'],
])('%j is refused', async (flags, message) => {
  const { code, errors } = await runHere(['operator', ...flags]);
  expect(errors).toContain(message);
  expect(code).toBe(2);
});
