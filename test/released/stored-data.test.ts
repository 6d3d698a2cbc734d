/** What a release stored, today's build opens whole and goes on with. The fixtures are made by pin/fixtures.pin.ts. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import type { LogboomClient } from '../../src/client/index.js';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import { temporaryDirectory } from '../integration/support/temporary-directory.js';
import { extractArchive } from './support/archive.js';
import { jsonLines, today } from './support/build.js';
import {
  fixtureSettings,
  lineOf,
  readContents,
  recordsOf,
  streamPartitions,
  withRepository,
} from './support/contents.js';
import type { Recorded, StreamContents } from './support/contents.js';
import { pinnedFile, releases } from './support/releases.js';

describe.each(releases)('what $version stored', (release) => {
  const recordedIn = (name: string): Recorded =>
    JSON.parse(readFileSync(pinnedFile(release, `${name}.json`), 'utf8')) as Recorded;
  const extract = (name: string, directory = temporaryDirectory()): string => {
    extractArchive(pinnedFile(release, `${name}.bin`), directory);
    return directory;
  };

  test('the data directory of a node that was killed opens whole, takes appends, and opens again', async () => {
    const recorded = recordedIn('node');
    const cluster = await ClusterHosts.alone(fixtureSettings);
    const node = cluster.node(1);
    extract('node', node.dataDirectory);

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

  test('the data directories of three nodes that were killed open whole, take appends and a snapshot', async () => {
    const recorded = recordedIn('cluster');
    const cluster = await ClusterHosts.make({ ...fixtureSettings, ...withRepository(extract('repository')) });
    for (const id of [1, 2, 3]) extract(`cluster-node-${id}`, cluster.node(id).dataDirectory);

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
    const recorded = recordedIn('repository');
    const cluster = await ClusterHosts.alone({ ...fixtureSettings, ...withRepository(extract('repository')) });
    const node = cluster.node(1);
    const config = path.join(node.directory, 'restore.json');
    writeFileSync(config, JSON.stringify({ ...node.settings, port: node.port, dataDir: node.dataDirectory }));

    const verified = jsonLines(await today.output(['snapshot', 'verify', '--config', config, '--output', 'json']));
    expect(verified).toMatchObject([0, ...streamPartitions].map((partition) => ({ partition, is_well: true })));
    await today.output(['snapshot', 'restore', '--config', config]);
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

async function expectOpenedWhole(cluster: ClusterHosts, client: LogboomClient, recorded: Recorded): Promise<void> {
  // Later builds may tell more fields of a stream. Lists must be equal in length.
  expect(await readContents(client)).toMatchObject(recorded.streams);
  expect((await client.cluster.describe()).clusterId).toBe(recorded.clusterId);
  const { members, settings } = await client.cluster.membership();
  expect(members).toHaveLength(cluster.hosts.length);
  expect(Object.fromEntries(settings.map(({ name, value }) => [name, String(value)]))).toMatchObject(recorded.settings);

  for (const [index, node] of cluster.hosts.entries()) {
    // A read with a bound is answered by the replica of the node that is asked.
    const own = node.client();
    for (const { info, records } of recorded.streams) {
      const { appliedLsn } = await client.readPage(info.name, { limit: 1 });
      expect((await recordsOf(own, info.name, { minLsn: appliedLsn })).map(lineOf)).toEqual(records);
    }
    for (const partition of [0, ...streamPartitions]) {
      expect((await client.cluster.verifyPartition(partition, { node: index + 1 })).damaged).toEqual([]);
    }
    // A replica that gave up its files and fetched a snapshot would serve the same records.
    expect((await node.metrics()).sum('logboom_bootstraps_total')).toBe(0);
    expect(node.process.logLines.filter(({ level }) => level === 'error')).toEqual([]);
  }
}

/** Readers, producers and writers continue where they were. */
async function expectToGoOn(client: LogboomClient, { streams, pageToken }: Recorded): Promise<void> {
  const [next] = await client.readPage(pageToken.stream, { pageToken: pageToken.token, limit: 1 });
  expect(next?.seq).toBe(pageToken.seq);

  for (const { info, producers } of streams) {
    const { name, fencingToken } = info;
    let { nextSeq } = info;
    if (fencingToken !== '') {
      const stale = client.append(name, ['refused'], { fencingToken: 'first' });
      await expect(stale).rejects.toMatchObject({ reason: 'FENCING_TOKEN_MISMATCH' });
    }
    for (const [id, { epoch, nextRecordNumber }] of Object.entries(producers)) {
      const append = (firstRecordNumber: number): Promise<unknown> =>
        client.append(name, ['of a producer'], { producer: { id, epoch, firstRecordNumber } });
      await expect(append(nextRecordNumber + 1)).rejects.toMatchObject({ reason: 'PRODUCER_GAP' });
      expect(await append(nextRecordNumber)).toMatchObject({ firstSeq: nextSeq++, repeated: false });
    }
    await client.append(name, ['after the upgrade'], { fencingToken, expectedNextSeq: nextSeq });
    const [appended] = await client.readPage(name, { fromSeq: nextSeq });
    expect(appended?.text).toBe('after the upgrade');
  }
}
