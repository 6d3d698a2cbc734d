/** Unpacks what a release stored, and checks it in today's build. pin/fixtures.pin.ts makes the fixtures. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import type { ClusterHosts } from '../../integration/support/cluster-hosts.js';
import { firstBatchOf } from '../../integration/support/first-batch.js';
import { hasReleased } from '../../integration/support/sealed-history.js';
import type { ServerHost } from '../../integration/support/server-process.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import { eventually } from '../../support/patience.js';
import { extractArchive } from './archive.js';
import { jsonLines, today } from './build.js';
import { lineOf, readContents, recordsOf, streamPartitions, type Recorded } from './contents.js';
import { pinnedFile, type Release } from './releases.js';

export const recordedIn = <Content = Recorded>(release: Release, name: string): Content =>
  JSON.parse(readFileSync(pinnedFile(release, `${name}.json`), 'utf8')) as Content;

export function extract(release: Release, name: string, directory = temporaryDirectory()): string {
  extractArchive(pinnedFile(release, `${name}.bin`), directory);
  return directory;
}

/** Lets the nodes' clocks go on from that time. Otherwise a fixture's sign-ins would end, and its rules would miss evaluations. */
export function setClocks(nodes: readonly ServerHost[], unixMs: number): void {
  const preload = path.join(temporaryDirectory(), 'clock.cjs');
  writeFileSync(preload, `const { now } = Date; Date.now = () => now() + ${unixMs - Date.now()};`);
  for (const node of nodes) node.program = ['--require', preload, ...node.program];
}

/** Fills the data directory of a node from its repository. */
export async function verifyAndRestore(node: ServerHost, flags: readonly string[] = []): Promise<void> {
  const config = path.join(node.directory, 'restore.json');
  writeFileSync(config, JSON.stringify({ ...node.settings, port: node.port, dataDir: node.dataDirectory }));

  const verified = jsonLines(
    await today.output(['snapshot', 'verify', '--config', config, '--output', 'json', ...flags]),
  );
  const length = 1 + Number(node.settings['partitions']);
  expect(verified).toMatchObject(Array.from({ length }, (_, partition) => ({ partition, is_well: true })));
  await today.output(['snapshot', 'restore', '--config', config, ...flags]);
}

export const sealEverything = {
  sealing: { merge: false, tailBatches: 0, segmentBatches: 7, intervalMs: 20 },
  stateStore: { flushAgeMs: 100 },
} as const;

/** Resolves when a node with `sealEverything` has deleted as many batches from its stores as its streams have. */
export async function sealedWhole(node: ServerHost): Promise<void> {
  const client = node.client();
  let batches = 0;
  for await (const { name } of client.streams.list())
    batches += new Set((await recordsOf(client, name)).map(({ lsn }) => lsn)).size;
  await hasReleased([node], batches);
}

export async function expectOpenedWhole(
  cluster: ClusterHosts,
  client: LogboomClient,
  recorded: Recorded,
): Promise<void> {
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
      // A node may be ready before the others know its address.
      const { damaged } = await eventually(() => client.cluster.verifyPartition(partition, { node: index + 1 }));
      expect(damaged).toEqual([]);
    }
    // A replica that discarded its files and fetched a snapshot would serve the same records.
    expect((await node.metrics()).sum('logboom_bootstraps_total')).toBe(0);
    expect(node.process.faults).toEqual([]);
  }
}

/** Readers, producers and writers continue where they were. */
export async function expectToGoOn(client: LogboomClient, { streams, pageToken }: Recorded): Promise<void> {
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
    await client.append(name, ['after the upgrade'], { fencingToken, expectedNextSeq: nextSeq, ...firstBatchOf() });
    const [appended] = await client.readPage(name, { fromSeq: nextSeq });
    expect(appended?.text).toBe('after the upgrade');
  }
}
