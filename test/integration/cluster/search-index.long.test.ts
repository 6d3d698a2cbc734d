/** The search index in real processes: on followers, through kills and a snapshot's installation, and beside the released build. */
import { rmSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import type { PartitionInfo } from '../../../src/client/index.js';
import { buildOf, buildTimeoutMs } from '../../released/support/history.js';
import { patienceMs } from '../../support/patience.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { firstBatchOf } from '../support/first-batch.js';
import { testSeed } from '../support/random.js';
import type { ServerHost } from '../support/server-process.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { settingsWith, streams, until, WrittenCluster } from '../support/written-cluster.js';
import { derivedFilesIn } from '../../services/query/index/derived-files.js';

const query = { blockBytes: '8KiB', indexIntervalMs: 50 };
const rootOf = (host: ServerHost): string => path.join(host.dataDirectory, 'search-index');

/** Answers the blocks that the node has then. */
async function caughtUp(host: ServerHost): Promise<number> {
  const metric = async (name: string): Promise<number> => (await host.metrics()).sum(`logboom_index_${name}`);
  const before = await metric('rounds_total');
  await expect.poll(() => metric('rounds_total'), { timeout: patienceMs }).toBeGreaterThan(before + 1);
  expect(await metric('waiting_streams')).toBe(0);
  return metric('blocks');
}

test('every replica that is searched has an index, also one that was killed and has installed a snapshot', async () => {
  const running = await WrittenCluster.start({ ...settingsWith(temporaryDirectory()), query }, testSeed(), {
    pauseTimes: 3,
  });
  const { cluster } = running;
  await running.progress(200);
  const away = await running.follower();
  await running.trimPast(away);
  cluster.node(away).spawn();
  await running.settled();
  await Promise.all(running.writers.map((writer) => writer.stop()));
  const hasAll = ({ replicas }: PartitionInfo): boolean => new Set(replicas.map((each) => each.appliedLsn)).size === 1;
  await until(running.client, 'all replicas have applied the same', hasAll);

  for (const host of cluster.hosts) {
    // SQL reads the replicas of the node that is asked.
    for (const stream of streams) await host.client().sql.query(`SELECT max(line) FROM ${stream}`);
    expect(await caughtUp(host)).toBeGreaterThan(streams.length);
    const stamps = derivedFilesIn(host.dataDirectory).flatMap(({ slices }) => slices.map(({ stamp }) => stamp));
    expect(new Set(stamps).size).toBe(streams.length);
    // Less than a quarter of a block of each stream, whose records have about a kilobyte.
    expect((await host.metrics()).sum('logboom_index_unindexed_records')).toBeLessThan(80);
  }
  const client = cluster.node(away).client();
  const count = async (needle: string): Promise<number> => (await client.search.page(`{} |= "${needle}"`)).hits.length;
  await client.append('a', ['a rare id: 5f0c2d9e77b14a36', 'x'.repeat(9000)], firstBatchOf());
  for (const host of cluster.hosts) await caughtUp(host);
  expect([await count('5f0c2d9e77b14a36'), await count('5f0c2d9e77b14a37')]).toEqual([1, 0]);
});

test(
  'the released build opens a directory with an index, and what it appends is indexed afterwards',
  async () => {
    const release = await buildOf('718a50a');
    const cluster = await ClusterHosts.alone({ partitions: 1, disk: { lowWaterMarkBytes: 0 } });
    const host = cluster.node(1);
    const client = host.client({ codec: 'none' });
    const [today, { settings }] = [host.program, host];
    const runWith = async (program: readonly string[]): Promise<void> => {
      if (host.isRunning) await host.process.kill();
      host.program = program;
      host.settings = program === today ? { ...settings, query } : settings;
      await cluster.start();
    };
    const append = (id: string): Promise<unknown> => client.append('s', [`request ${id} `.repeat(400)]);
    const search = async (id: string): Promise<number[]> => {
      const { hits, stats } = await client.search.page(`{} |= "request ${id}"`);
      return [hits.length, stats.blocksSkipped];
    };

    await runWith(release.server);
    await client.streams.create('s', { ifNotExists: true });
    await client.cluster.setSetting('feature-level-max', '1');
    await append('7c1e04b9a2d35f68');
    await runWith(today);
    expect(await caughtUp(host)).toBe(1);
    await runWith(release.server);
    await append('e93b6a0f41c8d725');
    expect([...(await client.readPage('s', { fromSeq: 0 }))]).toHaveLength(2);
    await runWith(today);
    expect(await caughtUp(host)).toBe(2);
    expect(await search('e93b6a0f41c8d725')).toEqual([1, 1]);

    rmSync(rootOf(host), { recursive: true });
    expect((await search('7c1e04b9a2d35f68'))[0]).toBe(1);
    expect(await caughtUp(host)).toBe(2);
    expect(await search('7c1e04b9a2d35f68')).toEqual([1, 1]);
  },
  buildTimeoutMs,
);
