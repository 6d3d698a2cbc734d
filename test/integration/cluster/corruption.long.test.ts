/** Three real nodes whose disks lose data: a follower's or a leader's batch, and then every copy of a segment. */
import { rmSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { filesBelow, rot } from '../../support/sealing/bit-rot.js';
import { patienceMs } from '../../support/patience.js';
import { isSoak } from '../../support/rounds.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { segmentFiles } from '../support/sealed-history.js';
import { patient, replicaOn, settingsWith, until } from '../support/written-cluster.js';

async function textsOf(client: LogboomClient, stream: string): Promise<string[]> {
  const texts: string[] = [];
  for await (const record of client.read(stream)) texts.push(record.lost ? 'lost' : record.text);
  return texts;
}

/** Leaderships would otherwise be balanced ten seconds after the start, and the damaged replica would no longer lead. */
async function keepLeaders(client: LogboomClient): Promise<void> {
  await expect.poll(() => client.cluster.setSetting('leader-return-delay-ms', '3600000').then(() => true)).toBe(true);
}

test(
  'a corrupt follower is rebuilt without leading, once the others can do without it',
  { timeout: 4 * patienceMs },
  async () => {
    const cluster = await ClusterHosts.make({ ...settingsWith(await temporaryDirectory()), partitions: 1 });
    await cluster.start();
    const client = cluster.client({ ...patient, codec: 'none' });
    await keepLeaders(client);
    const value = 'rotten '.repeat(5000);
    await expect.poll(() => client.streams.create('s', { ifNotExists: true })).toBeDefined();
    await client.append('s', [value], { producer: { id: 'p', firstRecordNumber: 0 } });
    await until(client, 'all is persisted', ({ replicas }) =>
      replicas.every((one) => one.persistedLsn === one.commitLsn),
    );
    const leader = await cluster.leaderOf(1, client);
    const [node, away] = [1, 2, 3].filter((id) => id !== leader) as [number, number];
    const { replicaId } = replicaOn((await client.cluster.partitions())[0]!, node)!;
    await cluster.node(away).process.kill();
    rot(cluster.node(node).dataDirectory, value);
    expect((await client.cluster.verifyPartition(1, { node })).damaged).toHaveLength(1);
    for (const untilMs = Date.now() + 2500; Date.now() < untilMs; await pause(100))
      expect(replicaOn((await client.cluster.partitions())[0]!, node)).toMatchObject({ replicaId, learner: false });

    await cluster.start();
    await until(client, 'the replica is rebuilt', (partition) => {
      const rebuilt = replicaOn(partition, node);
      return rebuilt !== undefined && rebuilt.replicaId > replicaId && !rebuilt.learner;
    });
    await expect.poll(() => client.cluster.transferLeadership(1, { node })).toBeDefined();
    expect(await textsOf(client, 's')).toEqual([value]);
  },
);

test('a corrupt leader is kept while it has the last copy of another batch', { timeout: 4 * patienceMs }, async () => {
  const cluster = await ClusterHosts.make({ ...settingsWith(await temporaryDirectory()), partitions: 1 });
  await cluster.start();
  const client = cluster.client({ ...patient, codec: 'none' });
  await keepLeaders(client);
  const values = { one: 'one '.repeat(9000), two: 'two '.repeat(9000) };
  for (const [name, value] of Object.entries(values)) {
    await expect.poll(() => client.streams.create(name, { ifNotExists: true })).toBeDefined();
    await client.append(name, [value], { producer: { id: 'p', firstRecordNumber: 0 } });
  }
  await until(client, 'all is persisted', ({ replicas }) =>
    replicas.every((one) => one.persistedLsn === one.commitLsn),
  );
  const leader = await cluster.leaderOf(1, client);
  const { replicaId } = replicaOn((await client.cluster.partitions())[0]!, leader)!;
  const others = [1, 2, 3].filter((id) => id !== leader);
  const [repair] = others.map((id) => rot(cluster.node(id).dataDirectory, values.two));
  rot(cluster.node(leader).dataDirectory, values.one);
  await expect(textsOf(client, 'one')).rejects.toMatchObject({ reason: 'DATA_CORRUPT' });

  // No read has met the followers' damage, so only the leader's request can have found it.
  const corruptNodes = async (): Promise<number[]> =>
    (await client.cluster.diagnose()).findings
      .flatMap(({ code, nodes }) => (code === 'REPLICA_CORRUPT' ? nodes : []))
      .sort();
  await expect.poll(corruptNodes, { interval: 200 }).toEqual([1, 2, 3]);
  expect(replicaOn((await client.cluster.partitions())[0]!, leader)).toMatchObject({ replicaId, role: 'leader' });
  expect(await textsOf(client, 'two')).toEqual([values.two]);

  repair!();
  await until(
    client,
    'the replica is rebuilt',
    (partition) => (replicaOn(partition, leader)?.replicaId ?? 0) > replicaId,
  );
  for (const [name, value] of Object.entries(values)) await expect.poll(() => textsOf(client, name)).toEqual([value]);
});

test.runIf(isSoak)(
  '--force declares no batch lost that a running follower has',
  { timeout: 4 * patienceMs },
  async () => {
    const repository = await temporaryDirectory();
    const trim = { delayMs: 0, marginEntries: 0 };
    const cluster = await ClusterHosts.make({ ...settingsWith(repository), partitions: 1, trim });
    await cluster.start();
    const client = cluster.client({ ...patient, codec: 'none' });
    await keepLeaders(client);
    const value = 'rotten '.repeat(5000);
    await expect.poll(() => client.streams.create('s', { ifNotExists: true })).toBeDefined();
    await client.append('s', [value], { producer: { id: 'p', firstRecordNumber: 0 } });
    const leader = await cluster.leaderOf(1, client);
    const { archivedLsn } = await client.cluster.createSnapshot(1);
    await expect.poll(async () => (await client.cluster.trim(1)).trimPoint).toBe(archivedLsn);
    // The trim point is stored with the next write.
    await client.streams.create('other', { ifNotExists: true });
    await until(client, 'all is persisted', ({ replicas }) =>
      replicas.every((one) => one.persistedLsn === one.commitLsn),
    );
    await cluster.node((leader % 3) + 1).process.kill();
    for (const file of filesBelow(repository)) if (file.includes('/1/chunks/')) rmSync(file);
    rot(cluster.node(leader).dataDirectory, value);
    await expect(textsOf(client, 's')).rejects.toMatchObject({ reason: 'DATA_CORRUPT' });

    const { recovered, givenUp } = await client.cluster.giveUpSegments(1, { force: true });
    expect([recovered.length, givenUp, await textsOf(client, 's')]).toEqual([1, [], [value]]);
  },
);

test.runIf(isSoak)(
  'a corrupt leader is rebuilt once the others can do without it, and a segment is declared lost once all have answered',
  { timeout: 4 * patienceMs },
  async () => {
    const repository = await temporaryDirectory();
    const sealing = { merge: false, segmentBatches: 2, intervalMs: 50 };
    const cluster = await ClusterHosts.make({
      ...settingsWith(repository),
      partitions: 1,
      sealing,
      retention: { checkIntervalMs: 100 },
    });
    await cluster.start();
    const client = cluster.client({ ...patient, codec: 'none' });
    await keepLeaders(client);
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
    rot(cluster.node(leader).dataDirectory, large);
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
