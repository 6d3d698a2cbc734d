/** Lets a release write the data directories and the repository that stored-node.test.ts and stored-cluster.test.ts open. */
import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { ClusterHosts } from '../../integration/support/cluster-hosts.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import { eventually } from '../../support/patience.js';
import { fixtureSettings, readContents, streamPartitions, withRepository } from '../support/contents.js';
import type { Recorded } from '../support/contents.js';
import { start, thousandYearsMs } from './cluster.js';
import { archive, writeRecorded } from './release.js';

const clusterSettings = { 'moves-max': '1' };

const lines = (tag: string, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `${tag} ${index} GET /index.html 200 ${'-'.repeat(index)}`);

/** Bytes that do not compress. */
const noise = (tag: string, bytes: number): Buffer =>
  createHash('shake256', { outputLength: bytes }).update(tag).digest();

/** One round of every kind of batch and of change. Rounds end up in different places: tables, snapshots, the WAL alone. */
async function writeRound(client: LogboomClient, round: number): Promise<void> {
  const tag = `round-${round}`;
  const { streams } = client;
  // This is refused until a new cluster has raised its feature level.
  const { shards } = await eventually(() => client.topics.create(`sharded-${round}`, { shards: 2 }));
  for (const { name } of shards) await client.append(name, lines(tag, 2), { labels: { host: 'web-1' } });
  for (const name of ['web/access', 'orders', 'large']) await streams.create(name, { ifNotExists: true });

  await client.append('web/access', lines(`${tag} zstd`, 25), { codec: 'zstd' });
  await client.append('web/access', lines(`${tag} plain`, 3), { codec: 'none' });
  await client.append('web/access', [
    { value: 'grüße 🪵', timestampNanos: 1_700_000_000_123_456_789n, attributes: { level: 'warn', ort: 'Köln' } },
    { value: '', attributes: { empty: '' } },
    Buffer.from([0, 0xff, 0xfe, 0x0a]),
  ]);

  await client.append('orders', lines(tag, 4), { producer: { id: 'shop', firstRecordNumber: 4 * round } });
  const appender = await client.appender('orders', { producer: { id: 'billing', takeOver: true } });
  await Promise.all(lines(tag, 3).map((line) => appender.append(line)));
  await appender.close();

  // From 16 KiB on, a batch is stored in a blob file.
  await client.append('large', [noise(tag, 17_000), 'behind it'], { codec: 'none' });
  await client.append('large', [tag.repeat(20_000)], { codec: 'zstd' });

  await streams.create(`empty-${round}`);
  await streams.create(`fenced-${round}`, { fencingToken: 'first', retentionAgeMs: thousandYearsMs });
  await client.append(`fenced-${round}`, [tag], { fencingToken: 'first' });
  await streams.update(`fenced-${round}`, { fencingToken: 'second', retentionBytes: 2 ** 30 });

  for (const name of [`deleted-${round}`, `recreated-${round}`]) {
    await streams.create(name);
    await client.append(name, lines('gone', 5));
    await streams.delete(name);
  }
  await streams.create(`recreated-${round}`);
  await client.append(`recreated-${round}`, [tag]);

  const capped = `capped-${round}`;
  await streams.create(capped, { retentionBytes: 2500 });
  for (let batch = 0; batch < 5; batch++) await client.append(capped, [noise(`${batch}`, 1000)], { codec: 'none' });
  await expect.poll(async () => (await streams.get(capped)).firstSeq).toBe(3);
}

async function record(client: LogboomClient, name: string, settings: Recorded['settings']): Promise<void> {
  const page = await client.readPage('web/access', { limit: 10 });
  const recorded: Recorded = {
    clusterId: (await client.cluster.describe()).clusterId,
    settings,
    pageToken: { stream: 'web/access', token: page.nextPageToken, seq: page.recordCount },
    streams: await readContents(client),
  };
  writeRecorded(name, recorded);
}

/** A clean stop flushes every store. */
async function restart(cluster: ClusterHosts): Promise<LogboomClient> {
  for (const node of cluster.hosts) expect((await node.process.stop()).code).toBe(0);
  return start(cluster);
}

async function trimAndConfigure(client: LogboomClient): Promise<void> {
  for (const partition of [0, ...streamPartitions]) await client.cluster.trim(partition);
  for (const [name, value] of Object.entries(clusterSettings)) await client.cluster.setSetting(name, value);
}

/** Kills all nodes once every replica has a trimmed log, and entries that are in its WAL alone. */
async function crash(cluster: ClusterHosts, client: LogboomClient): Promise<void> {
  const notReady = async (): Promise<unknown[]> =>
    (await client.cluster.partitions({ withMetadata: true }))
      .flatMap(({ replicas }) => replicas)
      .filter(({ trimPoint, persistedLsn, appliedLsn }) => trimPoint === 0 || persistedLsn === appliedLsn);
  await expect.poll(notReady).toEqual([]);
  await cluster.killAll();
}

test('one node', async () => {
  const cluster = await ClusterHosts.alone(fixtureSettings);
  await writeRound(await start(cluster), 0);
  const client = await restart(cluster);
  await trimAndConfigure(client);
  await writeRound(client, 1);
  await record(client, 'node', clusterSettings);
  await crash(cluster, client);
  archive(cluster.node(1).dataDirectory, 'node');
});

test('three nodes and their repository', async () => {
  const repository = temporaryDirectory();
  const cluster = await ClusterHosts.make({ ...fixtureSettings, ...withRepository(repository) });
  let client = await start(cluster);
  // Twice, so that the newer snapshots share chunks with older ones.
  for (const round of [0, 1]) {
    await writeRound(client, round);
    for (const partition of [0, ...streamPartitions]) await client.cluster.createSnapshot(partition);
  }
  await record(client, 'repository', {});
  client = await restart(cluster);
  await trimAndConfigure(client);
  await writeRound(client, 2);
  await record(client, 'cluster', clusterSettings);
  await crash(cluster, client);
  for (const id of [1, 2, 3]) archive(cluster.node(id).dataDirectory, `cluster-node-${id}`);
  archive(repository, 'repository');
});
