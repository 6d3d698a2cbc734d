/** Three real nodes whose disks lose data: a leader's batch, and then every copy of a segment. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { patienceMs } from '../../support/patience.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { segmentFiles } from '../support/sealed-history.js';
import { patient, replicaOn, settingsWith, until } from '../support/written-cluster.js';

async function textsOf(client: LogboomClient, stream: string): Promise<string[]> {
  const texts: string[] = [];
  for await (const record of client.read(stream)) texts.push(record.lost ? 'lost' : record.text);
  return texts;
}

function filesBelow(directory: string): string[] {
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true });
  return entries.filter((entry) => entry.isFile()).map((entry) => path.join(entry.parentPath, entry.name));
}

test(
  'a corrupt leader is rebuilt once the others can do without it, and a segment is given up once all have answered',
  { timeout: 4 * patienceMs },
  async () => {
    const repository = await temporaryDirectory();
    const sealing = { segmentBatches: 2, intervalMs: 50 };
    const cluster = await ClusterHosts.make({
      ...settingsWith(repository),
      partitions: 1,
      sealing,
      retention: { checkIntervalMs: 100 },
    });
    await cluster.start();
    const client = cluster.client({ ...patient, codec: 'none' });
    for (const name of ['tail', 'sealed'])
      await expect.poll(() => client.streams.create(name, { ifNotExists: true })).toBeDefined();
    const large = 'rotten '.repeat(5000);
    await client.append('tail', [large], { producer: { id: 'p', firstRecordNumber: 0 } });
    await until(client, 'all is persisted', ({ replicas }) =>
      replicas.every((one) => one.persistedLsn === one.commitLsn),
    );

    const leader = await cluster.leaderOf(1, client);
    const away = cluster.node((leader % 3) + 1);
    await away.process.kill();
    const [blob] = filesBelow(path.join(cluster.node(leader).dataDirectory, 'partitions', '1')).filter((file) =>
      readFileSync(file).includes(large),
    );
    const bytes = readFileSync(blob!);
    bytes.write('R', bytes.indexOf(large));
    writeFileSync(blob!, bytes);
    await expect(textsOf(client, 'tail')).rejects.toMatchObject({ reason: 'DATA_CORRUPT' });
    const { findings, partitions } = await client.cluster.diagnose();
    expect(findings).toContainEqual(
      expect.objectContaining({ code: 'REPLICA_CORRUPT', severity: 'blocked', nodes: [leader] }),
    );
    const { replicaId } = replicaOn(partitions[1]!, leader)!;
    // The group needs the corrupt replica for as long as the third node is away.
    for (const untilMs = Date.now() + 2500; Date.now() < untilMs;)
      expect(replicaOn((await client.cluster.partitions())[0]!, leader)).toMatchObject({ replicaId, role: 'leader' });

    await cluster.start();
    await until(client, 'the replica is rebuilt', (partition) => {
      const rebuilt = replicaOn(partition, leader);
      return (
        rebuilt !== undefined && rebuilt.replicaId > replicaId && !rebuilt.learner && partition.replicas.length === 3
      );
    });
    await expect.poll(() => client.cluster.transferLeadership(1, { node: leader })).toBeDefined();
    expect(await textsOf(client, 'tail')).toEqual([large]);

    for (const [firstRecordNumber, line] of ['a', 'b', 'c'].entries())
      await client.append('sealed', [line], { producer: { id: 'p', firstRecordNumber } });
    await until(client, 'all have the file', () => cluster.hosts.every((host) => segmentFiles(host).length === 1));
    await until(client, 'it is sealed', ({ replicas }) => replicas.every((one) => one.sealing?.segments === 1));
    const { archivedLsn } = await client.cluster.createSnapshot(1);
    await until(client, 'the log is trimmed', ({ replicas }) =>
      replicas.every(({ trimPoint }) => trimPoint >= archivedLsn),
    );
    await away.process.kill();
    // A replica that has not released the batches yet builds the file again.
    const examine = (): ReturnType<LogboomClient['cluster']['giveUpSegments']> => {
      const objects = filesBelow(repository).filter((file) => file.includes('/1/segments/'));
      for (const file of [...objects, ...cluster.hosts.flatMap(segmentFiles)]) rmSync(file, { force: true });
      return client.cluster.giveUpSegments(1);
    };
    await expect.poll(examine, { interval: 200 }).toMatchObject({ givenUp: [], inDoubt: [{ stream: 'sealed' }] });
    await cluster.start();
    await expect
      .poll(examine, { interval: 200 })
      .toMatchObject({ givenUp: [{ stream: 'sealed', fromSeq: 0, toSeq: 2 }] });
    expect(await textsOf(client, 'sealed')).toEqual(['lost', 'lost', 'c']);
    await client.cluster.createSnapshot(1);
  },
);
