/** Lists, searches and statements with `stale`, on nodes in this process. */
import { renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient, type ClientOptions, type Gap, type Staleness } from '../../../../src/client/index.js';
import { shardName } from '../../../../src/lib/base/shards.js';
import { runHere, type CommandResult } from '../../../cli/command-runner.js';
import { freePorts } from '../../../integration/support/free-ports.js';
import { startLocalNode } from '../../../integration/support/local-node.js';
import { segmentFiles } from '../../../integration/support/sealed-history.js';
import { ServerHost } from '../../../integration/support/server-process.js';
import { smallSettings } from '../../../integration/support/small-settings.js';
import { temporaryDirectory } from '../../../integration/support/temporary-directory.js';
import { eventually } from '../../../support/patience.js';
import { startSecuredNode, type SecuredNode } from '../../../support/secured-node.js';

const tokens = {
  owner: {
    token: 'owner',
    grants: [{ streams: '*', rights: ['read', 'append', 'admin', 'erase'] }],
    cluster: ['admin'],
  },
  reader: {
    token: 'reader',
    grants: [
      { streams: 'web', rights: ['read'] },
      { streams: 'inbox', rights: ['append'] },
    ],
  },
} as const;

async function startNodes(count: number, partitions: number): Promise<SecuredNode[]> {
  const first = await freePorts(4 * count);
  const ports = Array.from({ length: count }, (_, index) => first + 4 * index);
  const listed = ports.map((port, index) => `${index + 1}@127.0.0.1:${port + 2}`);
  const flags = [`--cluster-nodes=${listed.join()}`, `--partitions=${partitions}`, '--api-enabled=true'];
  return Promise.all(
    ports.map((port, index) => startSecuredNode(tokens, [...flags, `--node-id=${index + 1}`, `--port=${port}`])),
  );
}

function clientOf({ node }: SecuredNode, options: ClientOptions = {}): LogboomClient {
  const client = new LogboomClient({ address: node.addresses.grpc, token: 'owner', ...options });
  onTestFinished(() => client.close());
  return client;
}

async function fill(client: LogboomClient, topic: string, shards: number, lines: string[]): Promise<void> {
  await eventually(() => client.topics.create(topic, { shards, ifNotExists: true }));
  for (let shard = 0; shard < shards; shard += 1) {
    const appender = await client.appender(shardName(topic, shard));
    await Promise.all(lines.map((line) => appender.append(line)));
    await appender.close();
  }
}

/** Stops all nodes but the last, and returns a function that runs a stale command with all addresses. */
async function leaveLast(nodes: SecuredNode[], token: string): Promise<(...args: string[]) => Promise<CommandResult>> {
  const env = { LOGBOOM_ADDRESS: nodes.map(({ node }) => node.addresses.grpc).join(), LOGBOOM_TOKEN: token };
  // A list makes each replica of the node catch up.
  await eventually(() => nodes.at(-1)!.node.api.call('ListStreams', {}, { authorization: 'Bearer owner' }));
  await Promise.all(nodes.slice(0, -1).map(({ stop }) => stop()));
  return (...args) => runHere([...args, '--stale'], { env });
}

test('permissions and erasures hold without a majority, as they do for a stale read', async () => {
  const nodes = await startNodes(3, 2);
  const owner = clientOf(nodes[2]!);
  await fill(owner, 'web', 1, ['before', 'hunter2', 'after']);
  for (const topic of ['inbox', 'secret']) await fill(owner, topic, 1, ['private']);
  await eventually(() => owner.erasures.erase('{topic="web"} |= "hunter2"'));
  const run = await leaveLast(nodes, 'reader');

  const showing = (topic: string): string[][] => [
    ['read', topic],
    ['search', topic, ''],
    ['search', topic, 'before', '-C', '5'],
    ['patterns', topic],
    ['sql', `SELECT line FROM ${topic}`],
  ];
  for (const command of [...showing('web'), ['query', '{}']]) {
    const { code, text, errors } = await run(...command);
    expect(code, errors).toBe(0);
    expect(text).toContain('after');
    if (command[0] !== 'read') expect(errors).toMatch(/^stale: from the replicas of node 3/);
    expect(text).not.toMatch(/hunter2|private/);
  }
  for (const command of [...showing('inbox'), ['topic', 'describe', 'secret'], ['stream', 'describe', 'secret']])
    expect((await run(...command)).errors).toContain('PERMISSION_DENIED');
  expect((await run('search', 'web', '', '-c')).text).toBe('2\n');
  expect((await run('stream', 'list')).text.match(/^\S+/gm)).toEqual(['NAME', 'inbox', 'web']);
  expect((await run('sql', 'SHOW TABLES', '-o', 'json')).text).toBe('{"schema":"public","name":"web"}\n');
  expect((await owner.search.labelValues('topic', { stale: true })).items).toEqual(['inbox', 'secret', 'web']);
  await expect(owner.topics.get('@erasures', { stale: true })).rejects.toThrow();
  await expect(owner.topics.get('wen', { stale: true })).rejects.toThrow('its replica may be behind');

  const routes = [
    'topics?',
    'topics/web?',
    'query?query={}&',
    'query/sources?',
    'query/patterns?',
    'query/why-empty?search=x&',
    'query/context?topic=web&shard=0&seq=0&',
  ];
  for (const route of routes) {
    const url = `${nodes[2]!.node.addresses.api}/v1/${route}stale=true`;
    const response = await fetch(url, { headers: { authorization: 'Bearer reader' } });
    const staleness: unknown = JSON.parse(response.headers.get('x-logboom-staleness') ?? '');
    expect(staleness).toMatchObject({ node_id: 3, missing_partitions: [] });
    expect(await response.json()).toMatchObject({ staleness });
  }
});

test('the last of five nodes answers with the shards that it has, and names what it lacks', async () => {
  const nodes = await startNodes(5, 5);
  const owner = clientOf(nodes[4]!);
  const topics = ['a', 'b', 'c', 'd', 'e'];
  await Promise.all(topics.map((topic) => fill(owner, topic, 6, ['line'])));
  const described = await Promise.all(topics.map((topic) => owner.topics.get(topic)));
  const placed = await owner.cluster.partitions();
  const lacking = placed
    .filter(({ id, replicas }) => id > 0 && !replicas.some(({ nodeId }) => nodeId === 5))
    .map(({ id }) => id);
  // The first shard has the topic's count of shards, so both cases must occur.
  expect(new Set(described.map(({ shards }) => lacking.includes(shards[0]!.partition))).size).toBe(2);
  const singles = await Promise.all([...'fghijk'].map((name) => owner.streams.create(name, { ifNotExists: true })));
  const elsewhere = singles.find(({ partition }) => lacking.includes(partition))!.name;
  const singlesHere = singles.filter(({ partition }) => !lacking.includes(partition)).map(({ name }) => name);
  const run = await leaveLast(nodes, 'owner');
  const stoppedMs = performance.now();

  let staleness: Staleness | undefined;
  const stale = clientOf(nodes[4]!, { queryDefaults: { stale: true, onStaleness: (told) => (staleness = told) } });
  for (const { name, shards } of described) {
    const here = shards.filter(({ partition }) => !lacking.includes(partition)).map((shard) => shard.name);
    const found: string[] = [];
    for await (const hit of stale.search.hits('{}', { topics: [name], pageSize: 2, allowPartial: true }))
      found.push(shardName(hit.topic, hit.shard));
    expect(found.sort()).toEqual(here);
    expect((await stale.topics.get(name)).shards.map((shard) => shard.name)).toEqual(here);
    const gaps: Gap[] = [];
    const { rows } = await stale.sql.query(`SELECT seq FROM ${name}`, { onGap: (gap) => gaps.push(gap) });
    expect(rows).toHaveLength(here.length);
    expect(gaps.length > 0).toBe(here.length < shards.length);
  }
  const outageMs = performance.now() - stoppedMs;
  await expect(stale.search.page('{}')).rejects.toThrow('node 5 has no usable replica');
  expect(staleness?.missingPartitions).toEqual(lacking);
  expect(staleness?.maxAgeMs).toBeGreaterThan(outageMs);
  await expect(owner.topics.list({ stale: true }).next()).rejects.toThrow('node 5 has no usable replica');

  const { text, errors } = await run('topic', 'list');
  expect(text.match(/^\S+/gm)).toEqual(['NAME', ...topics, ...singlesHere]);
  expect(errors).toContain(`incomplete: node 5 has no usable replica of partitions ${lacking.join(', ')}`);
  expect((await run('search', '*', 'absent')).code).toBe(2);
  await expect(stale.sql.query(`SELECT count(*) FROM ${elsewhere}`, { onGap: () => {} })).rejects.toThrow('no usable');
});

test('history in a repository that is down is a gap of a stale search or statement', async () => {
  const repository = path.join(temporaryDirectory(), 'repository');
  const host = await ServerHost.make({
    ...smallSettings,
    partitions: 1,
    sealing: { merge: false, segmentBatches: 2, intervalMs: 20 },
    retention: { checkIntervalMs: 100 },
    snapshots: { repository, maxAgeMs: '1h' },
  });
  const { client } = await startLocalNode(host.dataDirectory, host.settings);
  await client.topics.create('app', { localAgeMs: 1000 });
  for (const sealed of [2, 4]) {
    for (const letter of 'ab') await client.append('app', [letter.repeat(1000)]);
    await eventually(async () => expect((await client.streams.get('app')).sealedRecords).toBe(sealed));
  }
  await client.cluster.createSnapshot(1);
  await eventually(async () => expect(segmentFiles(host)).toEqual([]));
  renameSync(repository, `${repository}.away`);
  writeFileSync(repository, '');
  await client.append('app', ['new']);

  const gaps: Gap[] = [];
  const options = { stale: true, onGap: (gap: Gap) => void gaps.push(gap) };
  const [{ hits }, { rows }] = await Promise.all([
    client.search.page('{}', options),
    client.sql.query('SELECT line FROM app', options),
  ]);
  expect(hits.map(({ text }) => text)).toEqual(['new']);
  expect(rows).toEqual([{ line: 'new' }]);
  const gap = { reason: 'REPOSITORY_UNAVAILABLE', fromSeq: 0, toSeq: 4 };
  expect(gaps).toMatchObject([gap, gap]);
});
