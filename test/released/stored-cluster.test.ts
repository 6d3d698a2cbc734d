/** Today's build opens a released cluster's data and snapshots whole, and goes on with them. */
import { describe, expect, test } from 'vitest';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import {
  fixtureSettings,
  readContents,
  streamPartitions,
  withRepository,
  type StreamContents,
} from './support/contents.js';
import { releases } from './support/releases.js';
import { expectOpenedWhole, expectToGoOn, extract, recordedIn, verifyAndRestore } from './support/stored.js';

describe.each(releases)('what $version stored', (release) => {
  test('the data directories of three nodes that were killed open whole, take appends and a snapshot', async () => {
    const recorded = recordedIn(release, 'cluster');
    const cluster = await ClusterHosts.make({ ...fixtureSettings, ...withRepository(extract(release, 'repository')) });
    for (const id of [1, 2, 3]) extract(release, `cluster-node-${id}`, cluster.node(id).dataDirectory);

    await cluster.start();
    const client = cluster.client();
    await expectOpenedWhole(cluster, client, recorded);
    await expectToGoOn(client, recorded);

    // A snapshot counts only when the replicas agree on the hash of their state.
    for (const partition of streamPartitions) {
      const before = (await client.cluster.listSnapshots(partition)).snapshots.map(({ lsn }) => lsn);
      expect(before).toHaveLength(2);
      expect((await client.cluster.createSnapshot(partition)).archivedLsn).toBeGreaterThan(Math.max(...before));
    }
  });

  test('the snapshot repository verifies, and is restored to a node that takes appends', async () => {
    const recorded = recordedIn(release, 'repository');
    const cluster = await ClusterHosts.alone({ ...fixtureSettings, ...withRepository(extract(release, 'repository')) });
    const node = cluster.node(1);
    await verifyAndRestore(node);
    await cluster.start();

    const client = node.client();
    const restored = await readContents(client);
    expect(restored).toMatchObject(recorded.streams.map(withAnyEpoch));
    for (const [index, { info }] of restored.entries()) {
      expect(info.epoch, 'a restore gives every stream a new epoch').not.toBe(recorded.streams[index]!.info.epoch);
    }
    await expectToGoOn(client, recorded);
  });
});

function withAnyEpoch({ info, producers, records }: StreamContents): object {
  const anyNumber: unknown = expect.any(Number);
  const states = Object.entries(producers).map(([id, state]) => [id, { ...state, streamEpoch: anyNumber }] as const);
  return { info: { ...info, epoch: anyNumber }, producers: Object.fromEntries(states), records };
}
