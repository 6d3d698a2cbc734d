/** Today's build opens a released node's data whole, and goes on with it. */
import { describe, expect, test } from 'vitest';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import { fixtureSettings, readContents } from './support/contents.js';
import { releases } from './support/releases.js';
import { expectOpenedWhole, expectToGoOn, extract, recordedIn } from './support/stored.js';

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
});
