/** Today's build opens a released node's data whole, and goes on with it. */
import { describe, expect, test } from 'vitest';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import { fixtureSettings, readContents } from './support/contents.js';
import { isSoak } from '../support/rounds.js';
import { hasSealing, releases } from './support/releases.js';
import { expectOpenedWhole, expectToGoOn, extract, recordedIn, sealEverything, sealedWhole } from './support/stored.js';

describe.each(releases)('what $version stored', (release) => {
  test('the data directory of a node that was killed opens whole, takes appends, and opens again', async () => {
    const recorded = recordedIn(release, 'node');
    const cluster = await ClusterHosts.alone(fixtureSettings);
    const node = cluster.node(1);
    extract(release, 'node', node.dataDirectory);

    expect((await node.start()).replayedEntries).toBeGreaterThan(0);
    const client = node.client();
    await expectOpenedWhole(cluster, client, recorded);
    await expectToGoOn(client, recorded);

    // Now the directory has files of both builds.
    const contents = await readContents(client);
    expect((await node.process.stop()).code).toBe(0);
    await node.start();
    expect(await readContents(node.client())).toEqual(contents);
  });

  // Later releases could seal by themselves, so CI leaves their second pass over this directory to the soak.
  test.runIf(isSoak || !hasSealing(release))(
    'the data directory of a node is sealed, gives the same answers from its segments, and takes appends',
    async () => {
      const recorded = recordedIn(release, 'node');
      const cluster = await ClusterHosts.alone({ ...fixtureSettings, ...sealEverything });
      const node = cluster.node(1);
      extract(release, 'node', node.dataDirectory);

      await node.start();
      await sealedWhole(node);
      const streams = recorded.streams.map((stream) => ({
        ...stream,
        info: { ...stream.info, sealedRecords: stream.records.length, diskBytes: expect.any(Number) as number },
      }));
      await expect.poll(() => readContents(node.client())).toMatchObject(streams);
      await expectOpenedWhole(cluster, node.client(), { ...recorded, streams });
      await expectToGoOn(node.client(), recorded);
    },
  );
});
