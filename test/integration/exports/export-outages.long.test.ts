/** An export through a store that is away for minutes, with failovers meanwhile, while retention wants to delete. */
import { expect, test } from 'vitest';
import { runHere } from '../../cli/command-runner.js';
import { eventually } from '../../support/patience.js';
import { rounds } from '../../support/rounds.js';
import { pause } from '../support/cluster-hosts.js';
import { s3ServerBinary } from '../support/s3-server.js';
import { ExportedCluster, exportName, readAll, s3Place, topic } from './exported-cluster.js';

const awayMs = rounds(10_000, 180_000);

test.runIf(s3ServerBinary !== undefined)(
  'retention waits while the store is away, the failure is shown, and afterwards every record is in one file',
  { timeout: 1_800_000 },
  async () => {
    const place = await s3Place();
    const running = await ExportedCluster.start(place, { retentionAgeMs: 1000 });
    const { cluster, client } = running;
    const status = async (): Promise<string> =>
      (await runHere(['status', '--address', cluster.hosts.map(({ address }) => address).join()])).text;
    const { nextPageToken: pageToken } = await client.readTopicPage(topic, { last: 0 });
    await eventually(async () => expect((await client.exports.describe(exportName)).objects).toBeGreaterThan(3));

    await place.server.stop();
    const backMs = Date.now() + awayMs;
    await eventually(async () => expect(await status()).toContain(`export ${exportName} fails`));
    await expect(client.exports.flush(exportName)).rejects.toMatchObject({ reason: 'EXPORT_FAILED' });
    await eventually(async () => {
      const pages = await Promise.all(cluster.hosts.map((host) => host.metrics()));
      const sum = (name: string): number => pages.reduce((total, page) => total + page.sum(name), 0);
      expect(sum('logboom_export_failing_shards')).toBeGreaterThan(0);
      expect(sum('logboom_export_lag_records')).toBeGreaterThan(0);
    });
    for (const host of cluster.hosts) {
      await host.process.kill();
      await cluster.start();
    }
    await pause(backMs - Date.now());
    await place.server.run();

    await running.check();
    await eventually(async () => expect(await status()).not.toContain(`export ${exportName}`));
    // Retention deletes again, and a token from before the outage goes on in the archive.
    await eventually(async () => {
      const { shards } = await client.topics.get(topic);
      expect(shards.map(({ firstSeq }) => firstSeq)).toEqual(shards.map(({ nextSeq }) => nextSeq));
    });
    const trimmed = { reason: 'RECORD_TRIMMED', facts: { archive: exportName } };
    await expect(readAll(client, { pageToken })).rejects.toMatchObject(trimmed);
    const [all, later] = [
      await readAll(client, { archive: exportName }),
      await readAll(client, { archive: exportName, pageToken }),
    ];
    expect(later.length).toBeGreaterThan(all.length / 2);
    expect(all).toEqual(expect.arrayContaining(later));
  },
);
