/** Lets a release write the fixtures that stored-grown.test.ts opens. */
import { appendFileSync, cpSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { decryptState, isEncrypted } from '../../../src/collect/agent/processing/state-cipher.js';
import { shardName, shardOfKey } from '../../../src/lib/base/shards.js';
import { joinGroup } from '../../../src/services/protocols/kafka/groups/messages.js';
import { filesWith } from '../../integration/erasure/traces.js';
import { ClusterHosts, pause } from '../../integration/support/cluster-hosts.js';
import { configurationOf } from '../../integration/support/doc-table.js';
import { freePorts } from '../../integration/support/free-ports.js';
import { segmentFiles } from '../../integration/support/sealed-history.js';
import { ServerHost, type Settings } from '../../integration/support/server-process.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import { startWebhook } from '../../services/alerts/delivery/webhook.js';
import { joinRequest } from '../../services/protocols/kafka/groups/support.js';
import { KafkaClient } from '../../services/protocols/kafka/support/kafka-client.js';
import { eventually } from '../../support/patience.js';
import { startAgent } from '../support/agent.js';
import { recordsOf, takeSnapshots } from '../support/contents.js';
import { claimFixedDirectory, fixedDirectory } from '../support/fixed-directory.js';
import {
  agentLog,
  appendPayment,
  batchOrders,
  deletedLines,
  firstLine,
  grownSettings,
  joiningAgent,
  openStock,
  orderAt,
  readGrown,
  segmentBatches,
  textsByShard,
  type RecordedGrown,
} from '../support/grown.js';
import { dashboards, fileWith } from '../support/secured.js';
import { inFixture, textsOf } from '../support/services.js';
import { host, start } from './cluster.js';
import { archive, release, writeRecorded } from './release.js';
import { derivedVersionOf, formatOf } from './segment-versions.js';

const dayMs = 86_400_000;

const jsonIn = (...parts: string[]): unknown => JSON.parse(readFileSync(path.join(...parts), 'utf8'));

async function sealOrders(cluster: ClusterHosts, client: LogboomClient): Promise<void> {
  await client.topics.create('orders');
  for (let batch = 0; batch < segmentBatches; batch++) {
    const orders = Array.from({ length: batchOrders }, (_, at) => orderAt(batch * batchOrders + at));
    await client.append('orders', orders);
  }
  await expect.poll(() => client.streams.get('orders')).toMatchObject({ sealedRecords: segmentBatches * batchOrders });
  const versionsIn = (node: ServerHost): number[][] =>
    segmentFiles(node).map((file) => [formatOf(file), derivedVersionOf(file)]);
  for (const node of cluster.hosts) await expect.poll(() => versionsIn(node)).toEqual([[4, 3]]);
}

/** Leaves the recovery of the second shard to the build that opens the fixture. Returns the time before the deletion. */
async function deleteAndRecoverHalf(client: LogboomClient): Promise<number> {
  await client.topics.create('recovered', { shards: 2 });
  for (const shard of [0, 1]) await client.append(shardName('recovered', shard), deletedLines(shard));
  await takeSnapshots(client);
  await pause(10);
  const beforeUnixMs = Date.now();
  await client.topics.delete('recovered');
  const plan = await client.recovery.plan('recovered', { beforeUnixMs });
  await client.recovery.run({ ...plan, ranges: plan.ranges.slice(0, 1) });
  expect(await client.recovery.plan('recovered', { beforeUnixMs })).toMatchObject({ copiedRecords: 3, records: 3 });
  return beforeUnixMs;
}

async function changeMasks(client: LogboomClient): Promise<void> {
  const apply = (mask: string[]): Promise<unknown> =>
    client.ingestRules.apply([{ name: 'secrets', topics: ['payments', 'app'], allWriters: true, mask }]);
  await apply(['card=(?<value>[0-9]+)']);
  await client.topics.create('payments', { protected: true });
  await appendPayment(client);
  await apply(['(card|pin)=(?<value>[0-9]+)']);
  expect(await textsOf(client, 'payments')).toEqual(['paid with card=*** pin=1234']);
  expect(await appendPayment(client)).toMatchObject({ repeated: true });
}

/** Of three alerts that fire, one is silenced with its whole rule and one by its fingerprint. */
async function silenceAlerts(client: LogboomClient): Promise<void> {
  await client.topics.create('web');
  const labels = { host: '{{ $labels.host }}' };
  const rules = [
    { alert: 'Panic', expr: '{topic="web"} |= "panic"', keepFiringForMs: dayMs, labels },
    { alert: 'Slow', expr: '{topic="web"} |= "slow"', keepFiringForMs: dayMs, labels },
  ];
  await client.alerts.apply('shop', [{ name: 'web', intervalMs: 1000, rules }]);
  await client.alerts.silence({ namespace: 'shop', group: 'web', rule: 'Slow' }, dayMs);
  await client.append('web', ['panic', 'slow'], { labels: { host: 'web-1' } });
  await client.append('web', ['panic'], { labels: { host: 'web-2' } });
  await expect.poll(() => recordsOf(client, 'logboom.alerts')).toHaveLength(3);
  const { alerts } = await client.alerts.list({ rule: 'Panic' });
  await client.alerts.silence(
    alerts.find((alert) => alert.labels['host'] === 'web-1')!,
    dayMs,
  );
}

async function applyDashboard(address: string, description: string): Promise<void> {
  const file = fileWith(dashboards.replace('Look here first.', description));
  await release.output(['dashboard', 'apply', file, '--address', address]);
}

/** Only the snapshot has the first two updates, because their records are trimmed. */
async function writeStock(client: LogboomClient): Promise<void> {
  await client.streams.create('stock');
  const stock = await openStock(client);
  for (const change of ['+50', '-8']) await stock.update(() => [change]);
  await stock.snapshot();
  await stock.update(() => ['-2']);
  expect(await textsOf(client, 'stock')).toEqual(['-2']);
}

/** A worker of Kafka Connect reserves its group's name. Only the node that coordinates the groups lets it join. */
async function joinAsConnect(kafkaPorts: readonly number[]): Promise<void> {
  const errorCodes: number[] = [];
  for (const port of kafkaPorts) {
    const kafka = await KafkaClient.connect(`${host}:${port}`);
    const request = { ...joinRequest('connect'), protocolType: 'connect' };
    errorCodes.push((await kafka.call(joinGroup, request, 3)).errorCode);
  }
  expect(errorCodes).toContain(0);
}

/** Sends over 1 MB/s until the topic grows by itself, and then deletes those records, which would only slow the tests. */
async function growByLoad(client: LogboomClient, apiPort: number): Promise<void> {
  const send = async (body: string): Promise<void> => {
    const response = await fetch(`http://${host}:${apiPort}/v1/topics/grown/records`, { method: 'POST', body });
    expect(response.status, await response.text()).toBe(200);
  };
  do {
    await Promise.all([send('-'.repeat(250_000)), pause(180)]);
  } while ((await client.topics.get('grown')).shardCount === 1);
  const { shards } = await client.topics.get('grown');
  for (const { name, nextSeq } of shards) if (nextSeq > 0) await client.streams.deleteBefore(name, nextSeq);
  await send('after the growth');
  await expect.poll(async () => (await textsOf(client, 'logboom.audit')).join()).toContain('"cause":"load"');
}

/** Leaves the agent in another shard than the first, with an unfinished record in its checkpoint. Returns that shard. */
async function moveAgent(client: LogboomClient, address: string): Promise<number> {
  mkdirSync(inFixture('logs'));
  appendFileSync(agentLog, `${firstLine}\n2 during the move\n`);
  const agent = startAgent(release, joiningAgent(address));
  await expect.poll(() => textsByShard(client, 'app')).toEqual([`#0 ${firstLine}`]);
  const { id } = (await recordsOf(client, 'app'))[0]!.producer!;
  let shards = 2;
  while (shardOfKey(id, shards) === 0) shards++;
  const home = shardOfKey(id, shards);
  await client.topics.update('app', { shards });
  const entriesIn = async (shard: number): Promise<ReadonlyMap<string, Buffer>> =>
    (await client.checkpoints.read(shardName('app', shard), id)).entries;
  await expect.poll(async () => String((await entriesIn(0)).get('@logboom/away'))).toBe(`left for ${home}`);

  appendFileSync(agentLog, '3 unfinished with pin=1234\n');
  await expect.poll(() => textsByShard(client, 'app')).toContain(`#${home} 2 during the move`);
  expect((await agent.stop()).code).toBe(0);
  const entries = await entriesIn(home);
  expect([entries.has('@logboom/stay'), entries.has('@logboom/away')]).toEqual([true, false]);
  const key = Buffer.from(readFileSync(inFixture('agent-state/checkpoint.key'), 'utf8'), 'hex');
  const decrypted = [...entries.values()].filter(isEncrypted).map((state) => decryptState(state, key).toString());
  expect(decrypted).toEqual([expect.stringContaining('3 unfinished')]);
  expect([...entries.values()].join()).not.toContain('3 unfinished');
  return home;
}

async function everyReplicaIsCurrent(client: LogboomClient): Promise<void> {
  const lsnCounts = async (): Promise<number[]> =>
    (await client.cluster.partitions()).map(({ replicas }) => new Set(replicas.map((one) => one.appliedLsn)).size);
  await expect.poll(lsnCounts).toEqual([1, 1, 1]);
}

/** Both peers must have seen a run of node 3 that its older directory lacks, or they could not tell that it went back. */
function expectMarksToShowRollback(cluster: ClusterHosts, olderDirectory: string): void {
  const { own } = jsonIn(olderDirectory, 'marks.json') as { own: { runs: object[] } };
  expect(own.runs).not.toEqual([]);
  for (const id of [1, 2]) {
    const { peers } = jsonIn(cluster.node(id).dataDirectory, 'marks.json') as {
      peers: Record<string, { mark: typeof own }>;
    };
    expect(peers['3']!.mark.runs.length).toBeGreaterThan(own.runs.length);
  }
}

/** Plans a cluster of one node from a survivor, and returns its id. A plan names its survivors by their paths. */
async function planFromSurvivor(survivor: ServerHost, settings: Settings, repository: string): Promise<string> {
  cpSync(survivor.dataDirectory, inFixture('survivor'), { recursive: true });
  const before = readdirSync(repository);
  const config = configurationOf(await ServerHost.make(settings));
  await release.output(['snapshot', 'restore', '--config', config, '--survivor', inFixture('survivor')]);
  const clusterId = readdirSync(repository).find((name) => !before.includes(name))!;
  const fromSurvivor = { snapshot: { survivor: { nodeId: 1 } } };
  expect(jsonIn(repository, clusterId, 'restore.json')).toMatchObject({
    formatVersion: 2,
    partitions: [fromSurvivor, fromSurvivor, fromSurvivor],
  });
  return clusterId;
}

test('three nodes with the state of feature level 5, an agent that has moved, and a plan from a survivor', async () => {
  await claimFixedDirectory();
  const repository = temporaryDirectory();
  const settings = grownSettings(repository, (await startWebhook()).url);
  const cluster = await ClusterHosts.make(settings);
  const address = `${host}:${cluster.node(1).port}`;
  const client = await start(cluster);
  await expect.poll(async () => (await client.cluster.membership()).featureLevel).toBeGreaterThanOrEqual(5);
  await eventually(() => client.topics.create('compacted', { keepAll: true }));
  await client.append('compacted', ['kept']);
  await sealOrders(cluster, client);
  await changeMasks(client);
  for (const description of ['First.', 'Second.']) await applyDashboard(address, description);
  await writeStock(client);
  const deletedUnixMs = await deleteAndRecoverHalf(client);
  for (const node of cluster.hosts) expect((await node.process.stop()).code).toBe(0);
  const olderDirectory = temporaryDirectory();
  cpSync(cluster.node(3).dataDirectory, olderDirectory, { recursive: true });

  // The commands from here on stay in the WAL alone.
  const apiPort = await freePorts(4);
  const kafkaPorts = [1, 2, 3].map((id) => apiPort + id);
  for (const [index, node] of cluster.hosts.entries()) {
    node.settings = {
      ...node.settings,
      sealing: { enabled: false },
      newTopics: { maxShards: 3 },
      kafka: { enabled: true, port: kafkaPorts[index] },
      api: { enabled: index === 0, port: apiPort },
    };
  }
  await cluster.start();
  await growByLoad(client, apiPort);
  await client.topics.update('compacted', { protected: true });
  await silenceAlerts(client);
  await applyDashboard(address, 'Third.');
  await joinAsConnect(kafkaPorts);
  await client.topics.create('app');
  const homeShard = await moveAgent(client, address);
  const state = await readGrown(client);
  await everyReplicaIsCurrent(client);
  await cluster.killAll();

  expect(state).toMatchObject({
    'topic payments': { protected: true },
    'topic compacted': { keepAll: true, protected: true },
    'topic grown': { shardCount: 3 },
    rules: [
      { silences: [{ fingerprint: expect.stringMatching(/\w/) as string }] },
      { silences: [{ fingerprint: '' }] },
    ],
    dashboard: ['Third.', 'Second.', 'First.'].map((description) => ({ view: { description } })),
    groups: ['connect'],
  });
  for (const field of ['@earlier-masks', '"authors"', '"isReserved"'])
    expect(await filesWith(field, [cluster.node(1).dataDirectory]), field).not.toEqual([]);
  expectMarksToShowRollback(cluster, olderDirectory);
  const writtenUnixMs = Date.now();
  const plannedClusterId = await planFromSurvivor(cluster.node(1), settings, repository);

  writeRecorded('grown', { state, homeShard, deletedUnixMs, plannedClusterId, writtenUnixMs } satisfies RecordedGrown);
  for (const id of [1, 2]) archive(cluster.node(id).dataDirectory, `grown-node-${id}`);
  archive(olderDirectory, 'grown-node-3');
  // Without the node's claim, the repository is as a restore leaves it that was interrupted after its plan.
  archive(repository, 'grown-repository', (file) => file !== `${plannedClusterId}/restored/1.json`);
  archive(fixedDirectory, 'grown-agent', (file) => !file.startsWith('survivor'));
});
