/** Retention by disk share on three nodes, for the row of the recovery table. */
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, type TestContext } from 'vitest';
import { runHere } from '../../cli/command-runner.js';
import { eventually } from '../../support/patience.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import type { TableRow } from '../support/doc-table.js';
import { mountSmallFileSystem } from '../support/small-file-system.js';
import { smallSettings } from '../support/small-settings.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const diskBytes = 300 * 2 ** 20;
/** One percent of the disk holds 31 of these records. They do not compress, so they stay unsealed. */
const valueOf = (at: number): Buffer => createHash('shake128', { outputLength: 100_000 }).update(`${at}`).digest();
const retentionAt = (diskPercent: number): object => ({ checkIntervalMs: 200, diskMinAgeMs: '1s', diskPercent });

export async function exceedDiskShare(row: TableRow, context: TestContext): Promise<void> {
  const disk = path.join(temporaryDirectory(), 'disk');
  const refusal = mountSmallFileSystem(disk, diskBytes);
  if (refusal !== undefined) return context.skip(refusal);
  writeFileSync(path.join(disk, 'foreign'), Buffer.alloc(diskBytes / 20));
  const directories = Object.fromEntries([1, 2, 3].map((id) => [id, path.join(disk, `${id}`)]));
  const cluster = await ClusterHosts.make(
    { ...smallSettings, partitions: 3, retention: retentionAt(0) },
    3,
    directories,
  );
  const [mistyped, corrected, unset] = [cluster.node(1), cluster.node(2), cluster.node(3)];
  mistyped.settings = { ...mistyped.settings, retention: retentionAt(1) };
  await cluster.start();
  const client = cluster.client({ codec: 'none' });
  const { address } = unset;

  const topics = ['kept', 'a', 'b', 'c', 'd'];
  for (const topic of topics) {
    await eventually(() => client.topics.create(topic, { ifNotExists: true, protected: topic === 'kept' }));
    for (let at = 0; at < 20; at++)
      await client.append(topic, [valueOf(at)], { producer: { id: 'test', firstRecordNumber: at } });
  }
  const firstSeqs = (): Promise<number[]> =>
    Promise.all(topics.map(async (topic) => (await client.streams.get(topic)).firstSeq));
  const problems = async (): Promise<unknown[]> =>
    (await client.cluster.describe()).nodes.map(({ diskShareProblem }) => diskShareProblem?.code);
  const outvoted = ['NOT_DELETED', undefined, undefined];
  await expect.poll(problems).toEqual(outvoted);
  expect(await firstSeqs()).toEqual([0, 0, 0, 0, 0]);
  await expect
    .poll(async () => (await runHere(['cluster', 'status', '--address', address])).text)
    .toMatch(/^ *1 .* needs attention /m);
  expect(await row.type({ address })).toContain('compare the nodes’ disk sizes and retention settings');

  await corrected.process.stop();
  corrected.settings = { ...corrected.settings, retention: retentionAt(2) };
  await row.type({ host: corrected });
  await corrected.process.started();
  // The larger of the two shares decides, and 61 records fit into 98% of it.
  await expect.poll(firstSeqs).toEqual([0, 20, 19, 0, 0]);
  await expect.poll(problems).toEqual(outvoted);
  await eventually(async () => {
    const events = [...(await client.readPage('logboom.audit', { fromSeq: 0 }))].map(
      ({ text }) => JSON.parse(text) as { cause?: string; before_seqs?: object },
    );
    const seqs = events
      .filter(({ cause }) => cause === 'disk-share')
      .flatMap((event) => Object.entries(event.before_seqs ?? {}));
    expect(seqs).toEqual(
      expect.arrayContaining([
        ['a', 20],
        ['b', 19],
      ]),
    );
  });
  const metrics = await Promise.all(cluster.hosts.map((host) => host.metrics()));
  expect(
    metrics.reduce((sum, each) => sum + each.sum('logboom_retention_disk_records_total'), 0),
  ).toBeGreaterThanOrEqual(39);
  expect(await firstSeqs()).toEqual([0, 20, 19, 0, 0]);
}
