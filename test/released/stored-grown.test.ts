/** Today's build opens a release's state of feature level 5, its disk marks and its moved agent. pin/grown.pin.ts wrote them. */
import { appendFileSync } from 'node:fs';
import { beforeEach, describe, expect, test } from 'vitest';
import type { LogboomClient } from '../../src/client/index.js';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import { configurationOf } from '../integration/support/doc-table.js';
import { firstBatchOf } from '../integration/support/first-batch.js';
import type { ServerHost } from '../integration/support/server-process.js';
import { patient } from '../integration/support/written-cluster.js';
import { startWebhook, type Webhook } from '../services/alerts/delivery/webhook.js';
import { startAgent } from './support/agent.js';
import { today } from './support/build.js';
import { streamPartitions } from './support/contents.js';
import { claimFixedDirectory, fixedDirectory } from './support/fixed-directory.js';
import {
  agentLog,
  appendPayment,
  batchOrders,
  deletedLines,
  firstLine,
  grownSettings,
  idAt,
  joiningAgent,
  openStock,
  orderAt,
  readGrown,
  segmentBatches,
  textsByShard,
  type RecordedGrown,
} from './support/grown.js';
import { hasGrowth, releases, type Release } from './support/releases.js';
import { textsOf } from './support/services.js';
import { extract, recordedIn, setClocks } from './support/stored.js';

beforeEach(({ skip }) => skip(process.platform !== 'linux', `the fixtures need ${fixedDirectory} on Linux`));

describe.each(releases.filter(hasGrowth))('the grown cluster of $version', (release) => {
  const recorded = recordedIn<RecordedGrown>(release, 'grown');

  test('opens whole on three nodes, rebuilds the one whose disk went back in time, and goes on', async () => {
    const webhook = await startWebhook();
    const cluster = await ClusterHosts.make(grownSettings(extract(release, 'grown-repository'), webhook.url));
    for (const id of [1, 2, 3]) extract(release, `grown-node-${id}`, cluster.node(id).dataDirectory);
    setClocks(cluster.hosts, recorded.writtenUnixMs);
    await cluster.start();

    const client = cluster.client(patient);
    await expectOpenedWhole(client, recorded);
    await expectRecoveryToFinish(client, recorded);
    await expectToGoOn(client, webhook);
    await expectAgentToResume(release, cluster.node(1), recorded);
    await expectOnlyOlderDiskToBeRebuilt(cluster, client);
    await expectNoDamage(client, cluster.hosts.slice(0, 2));
  });

  test('is restored by the plan that the release made from a survivor, and goes on', async () => {
    const webhook = await startWebhook();
    const cluster = await ClusterHosts.alone(grownSettings(extract(release, 'grown-repository'), webhook.url));
    const node = cluster.node(1);
    await today.output(['snapshot', 'restore', '--config', configurationOf(node), '--join', recorded.plannedClusterId]);
    setClocks([node], recorded.writtenUnixMs);
    await cluster.start();

    const client = cluster.client(patient);
    expect((await client.cluster.describe()).clusterId).toBe(recorded.plannedClusterId);
    await expectOpenedWhole(client, recorded);
    await expectToGoOn(client, webhook);
    await expectAgentToResume(release, node, recorded);
    await expectNoDamage(client, [node]);
  });
});

async function expectOpenedWhole(client: LogboomClient, { state }: RecordedGrown): Promise<void> {
  expect(await readGrown(client)).toMatchObject(state);
  const orders = Array.from({ length: segmentBatches * batchOrders }, (_, seq) => orderAt(seq));
  expect(await client.streams.get('orders')).toMatchObject({ sealedRecords: orders.length });
  expect(await textsOf(client, 'orders')).toEqual(orders);
  const search = (filter: string) => client.search.page(`{topic="orders"} ${filter}`);
  for (const filter of [`|= "${idAt(100)}"`, `| json | order="${idAt(100)}"`])
    expect((await search(filter)).hits, filter).toMatchObject([{ text: orders[100] }]);
  expect((await search(`|= anywhere "${idAt(-1)}"`)).stats).toMatchObject({ blocksScanned: 0, blocksSkipped: 1 });
}

async function expectRecoveryToFinish(client: LogboomClient, { deletedUnixMs }: RecordedGrown): Promise<void> {
  const plan = await client.recovery.plan('recovered', { beforeUnixMs: deletedUnixMs });
  expect(plan).toMatchObject({ copiedRecords: 3, records: 3 });
  await client.recovery.run(plan);
  const deleted = [0, 1].flatMap((shard) => deletedLines(shard).map((line) => `#${shard} ${line}`));
  expect(await textsByShard(client, 'recovered')).toEqual(deleted);
}

async function expectToGoOn(client: LogboomClient, webhook: Webhook): Promise<void> {
  await expectTopicsToKeepTheirRules(client);
  await expectMasksToGoOn(client);
  await expectStockToGoOn(client);
  await expectDashboardToRollBack(client);
  await expectSilencesToHold(client, webhook);
}

async function expectTopicsToKeepTheirRules(client: LogboomClient): Promise<void> {
  const { topics } = client;
  for (const name of ['payments', 'compacted'])
    await expect(topics.delete(name)).rejects.toMatchObject({ reason: 'TOPIC_PROTECTED' });
  await topics.update('compacted', { protected: false });
  await expect(topics.update('compacted', { retentionBytes: 1 })).rejects.toMatchObject({ reason: 'INVALID_ARGUMENT' });
  for (const { name, nextSeq } of (await topics.get('grown')).shards)
    expect(await client.append(name, ['after the upgrade'], firstBatchOf())).toMatchObject({ firstSeq: nextSeq });
}

async function expectMasksToGoOn(client: LogboomClient): Promise<void> {
  // Only the earlier masks show that this batch is the stored one.
  expect(await appendPayment(client)).toMatchObject({ firstSeq: 0, repeated: true });
  await client.append('payments', ['pin=5678'], { producer: { id: 'till', firstRecordNumber: 1 } });
  expect(await textsOf(client, 'payments')).toEqual(['paid with card=*** pin=1234', 'pin=***']);
}

async function expectStockToGoOn(client: LogboomClient): Promise<void> {
  const stock = await openStock(client);
  expect(await stock.read()).toBe(40);
  await stock.update(() => ['+1']);
  await stock.snapshot();
  expect(await textsOf(client, 'stock')).toEqual([]);
  expect(await (await openStock(client)).read()).toBe(41);
}

async function expectDashboardToRollBack({ views }: LogboomClient): Promise<void> {
  const [present, ...earlier] = await views.history('dashboard', 'Shop');
  await views.apply([{ ...earlier.at(-1)!.view, version: present.view.version }]);
  const descriptions = (await views.history('dashboard', 'Shop')).map(({ view }) => view.description);
  expect(descriptions).toEqual(['First.', 'Third.', 'Second.', 'First.']);
}

/** The receiver is a new one, so it hears of every alert that fires and is not silenced. */
async function expectSilencesToHold({ alerts }: LogboomClient, webhook: Webhook): Promise<void> {
  const heard = (): Set<string> =>
    new Set(
      webhook.posts.flatMap(({ body }) => body.alerts.map(({ labels }) => `${labels['alertname']} ${labels['host']}`)),
    );
  await expect.poll(heard).toContain('Panic web-2');
  expect(heard()).toEqual(new Set(['Panic web-2']));
  expect(await alerts.endSilence({ namespace: 'shop', group: 'web', rule: 'Slow' })).toBe(true);
  await expect.poll(heard).toContain('Slow web-1');
  expect(heard()).toEqual(new Set(['Panic web-2', 'Slow web-1']));
}

/** The first line of the third record is before the agent's position, so it must come from the encrypted checkpoint. */
async function expectAgentToResume(release: Release, node: ServerHost, { homeShard }: RecordedGrown): Promise<void> {
  await claimFixedDirectory();
  extract(release, 'grown-agent', fixedDirectory);
  appendFileSync(agentLog, '  and its end\n4 after the upgrade\n5 unfinished\n');
  const agent = startAgent(today, joiningAgent(node.address));
  const client = node.client(patient);
  await expect.poll(async () => (await textsByShard(client, 'app')).join()).toContain('4 after the upgrade');
  expect((await agent.stop()).code).toBe(0);
  expect(await textsByShard(client, 'app')).toEqual([
    `#0 ${firstLine}`,
    `#${homeShard} 2 during the move`,
    `#${homeShard} 3 unfinished with pin=***\n  and its end`,
    `#${homeShard} 4 after the upgrade`,
  ]);
}

/** Only the marks of the release show which disk is older than its peers know it. */
async function expectOnlyOlderDiskToBeRebuilt(cluster: ClusterHosts, client: LogboomClient): Promise<void> {
  const wentBack = cluster.hosts.map(({ process }) => process.log.includes('the data directory went back in time'));
  expect(wentBack).toEqual([false, false, true]);
  const rollbacks = async (): Promise<unknown[]> =>
    (await client.cluster.diagnose()).findings.filter(({ code }) => code === 'DISK_ROLLED_BACK');
  await expect.poll(rollbacks).toMatchObject([{ details: { stage: 'REBUILT' } }]);
}

async function expectNoDamage(client: LogboomClient, nodes: readonly ServerHost[]): Promise<void> {
  for (const [index, node] of nodes.entries()) {
    for (const partition of streamPartitions)
      expect((await client.cluster.verifyPartition(partition, { node: index + 1 })).damaged).toEqual([]);
    // A replica that had dropped its files and fetched a snapshot would serve the same records.
    expect((await node.metrics()).sum('logboom_bootstraps_total')).toBe(0);
    expect(node.process.faults).toEqual([]);
  }
}
