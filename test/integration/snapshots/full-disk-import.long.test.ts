/** A node on a new disk that becomes full while the node imports a snapshot; a real file system. */
import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import type { ReplicaInfo } from '../../../src/client/index.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { readStream } from '../support/contents.js';
import { firstBatchOf } from '../support/first-batch.js';
import { fillUp, mountSmallFileSystem } from '../support/small-file-system.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { leftovers, patient, replicaOn, settingsWith, until } from '../support/written-cluster.js';

const mib = 2 ** 20;
const node = 3;

test('a disk that is full in the middle of an import: the node says so, and goes on when there is room', async (context) => {
  const mountPoint = path.join(temporaryDirectory(), 'small');
  // The WAL leaves 128 MiB free, and the records are in the log, the store and the search index.
  const refusal = mountSmallFileSystem(mountPoint, 384 * mib);
  if (refusal !== undefined) return context.skip(refusal);
  const settings = settingsWith(temporaryDirectory(), { logBytes: '1GiB', bytesPerSecond: '1MiB' });
  const cluster = await ClusterHosts.make({ ...settings, partitions: 1 }, 3, {
    [node]: path.join(mountPoint, 'data'),
  });
  await cluster.start();
  const client = cluster.client({ ...patient, codec: 'none' });
  await client.streams.create('a', { ifNotExists: true });
  const texts: string[] = [];
  while (texts.length < 240) {
    const batch = [randomBytes(60_000).toString('hex')];
    await client.append('a', batch, firstBatchOf());
    texts.push(...batch);
  }
  const { archivedLsn } = await client.cluster.createSnapshot(1, { deadlineMs: 60_000 });
  await until(client, 'the log is trimmed', ({ replicas }) =>
    replicas.every(({ trimPoint }) => trimPoint === archivedLsn),
  );
  const filler = path.join(mountPoint, 'filler');
  const replica = async (what: string, isTrue: (replica: ReplicaInfo) => boolean): Promise<ReplicaInfo> => {
    const isThere = (found: ReplicaInfo | undefined): boolean => found !== undefined && isTrue(found);
    const [partition] = await until(client, what, (each) => isThere(replicaOn(each, node)));
    return replicaOn(partition!, node)!;
  };

  const host = await cluster.beginAnew(node, client);
  await replica('it imports', ({ bootstrap }) => (bootstrap?.progress?.bytesDone ?? 0) > mib);
  fillUp(filler);
  const { bootstrap } = await replica('it fails', (found) => {
    fillUp(filler);
    return /no space|ENOSPC|DISK_FULL|are free/i.test(found.bootstrap?.problem ?? '');
  });
  console.log(`full disk during import: ${bootstrap!.problem}`);
  expect(host.process.hasExited).toBe(false);
  await client.append('a', ['meanwhile'], firstBatchOf());
  rmSync(filler);
  await until(
    client,
    'all replicas are equal',
    ({ replicas }) => new Set(replicas.map(({ appliedLsn, stateHash }) => `${appliedLsn} ${stateHash}`)).size === 1,
  );
  expect((await readStream(host.client(patient), 'a')).values.map(String)).toEqual([...texts, 'meanwhile']);
  expect(leftovers(host)).toEqual([]);
});
