/** The less common ways in which a data directory goes back in time. bad-node.long.test.ts has the common ones. */
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import path from 'node:path';
import { expect, test } from 'vitest';
import { covers, type DiskMark } from '../../../src/server/cluster/rollback/marks-file.js';
import { eventually } from '../../support/patience.js';
import { runHere } from '../../cli/command-runner.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { firstBatchOf } from '../support/first-batch.js';
import { copyOf } from '../support/local-node.js';
import { smallSettings } from '../support/small-settings.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

/** Node 2 is backed up after the record `a`, and killed after `b`. */
async function backedUp(count: number) {
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 1 }, count);
  await cluster.start();
  const client = cluster.client();
  const host = cluster.node(2);
  const leadWith = (node: number) => eventually(() => client.cluster.transferLeadership(1, { node }));
  const replica = async () => (await client.cluster.partitions())[0]!.replicas.findLast(({ nodeId }) => nodeId === 2)!;
  await client.streams.create('app', { ifNotExists: true });
  await client.append('app', ['a'], firstBatchOf('a'));
  await host.process.stop();
  const backup = copyOf(host.dataDirectory);
  await cluster.start();
  await leadWith(1);
  const { lsn } = await client.append('app', ['b'], firstBatchOf('b'));
  await expect.poll(async () => (await replica()).appliedLsn).toBeGreaterThanOrEqual(lsn);
  const oldId = (await replica()).replicaId;
  await host.process.stop();

  const stage = async () =>
    (await client.cluster.diagnose()).findings.find(({ code }) => code === 'DISK_ROLLED_BACK')?.details['stage'];
  const putBack = (directory = backup) => {
    cluster.wipe(2);
    cpSync(directory, host.dataDirectory, { recursive: true });
  };
  const expectWhole = async () => {
    await cluster.start();
    await leadWith(2);
    await client.append('app', ['c'], firstBatchOf('c'));
    expect([...(await client.readPage('app'))].map(({ text }) => text)).toEqual(['a', 'b', 'c']);
  };
  const isRebuilt = async () => (await replica()).replicaId !== oldId;
  return { cluster, host, backup, stage, putBack, expectWhole, isRebuilt };
}

const marksIn = (directory: string) => path.join(directory, 'marks.json');

test('one node of two catches up from the other', async () => {
  const { putBack, expectWhole, stage } = await backedUp(2);
  putBack();
  await expectWhole();
  await expect.poll(stage).toBe('KEPT');
});

test('a heartbeat shows a rollback that no mark does', async () => {
  const { host, backup, putBack, expectWhole, isRebuilt } = await backedUp(3);
  cpSync(marksIn(host.dataDirectory), marksIn(backup));
  putBack();
  await expectWhole();
  expect(await isRebuilt()).toBe(true);
});

test('a node with damaged marks is rebuilt', async () => {
  const { host, expectWhole, isRebuilt } = await backedUp(3);
  writeFileSync(marksIn(host.dataDirectory), '{"formatVersion":1,');
  await expectWhole();
  expect(await isRebuilt()).toBe(true);
});

test('a waiting node goes on at once when it gets its newest disk back', async () => {
  const { cluster, host, putBack, expectWhole, stage, isRebuilt } = await backedUp(3);
  const newest = copyOf(host.dataDirectory);
  await cluster.node(3).process.stop();
  putBack();
  host.spawn();
  await expect.poll(stage).toBe('WAITING');
  await host.process.stop();
  putBack(newest);
  await host.spawn().started();
  await cluster.ready([host]);
  await expectWhole();
  expect(await isRebuilt()).toBe(false);
});

test('the same backup is noticed a second time', async () => {
  const { cluster, host, putBack, expectWhole, stage } = await backedUp(3);
  putBack();
  await cluster.start();
  await expect.poll(stage).toBe('REBUILT');
  await host.process.stop();
  putBack();
  await expectWhole();
  await expect.poll(stage).toBe('REBUILT');
});

test('the repository stands in for a witness that is down', async () => {
  const snapshots = { repository: path.join(temporaryDirectory(), 'repository') };
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 1, snapshots });
  await cluster.start();
  const client = cluster.client();
  await client.streams.create('app', { ifNotExists: true });
  await cluster.node(3).process.stop();
  await cluster.node(2).process.stop();
  const backup = copyOf(cluster.node(2).dataDirectory);
  await cluster.node(2).start();
  await cluster.ready([cluster.node(2)]);
  await client.append('app', ['a'], firstBatchOf('a'));
  await eventually(() => client.cluster.createSnapshot(1));
  await cluster.killAll();
  cluster.wipe(2);
  cpSync(backup, cluster.node(2).dataDirectory, { recursive: true });
  await Promise.all([2, 3].map((id) => cluster.node(id).spawn().started()));
  const rollbacks = async () => (await client.cluster.describe()).nodes.map(({ rollback }) => rollback?.details);
  await expect.poll(rollbacks).toContainEqual({ witness: 'repository', waits_for: '1' });
  await cluster.start();
  await expect.poll(rollbacks).toEqual([undefined, { witness: '1', waits_for: '' }, undefined]);
  expect([...(await client.readPage('app'))].map(({ text }) => text)).toEqual(['a']);
});

/** Nodes 2 and 3 go on without one change of the metadata and these records. Resolves when node 1 is back and ready. */
async function loseUnnoticed(records: string[]) {
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 2 });
  await cluster.start();
  const client = cluster.client();
  await client.streams.create('app', { ifNotExists: true });
  for (const partition of [0, 1, 2]) await eventually(() => client.cluster.transferLeadership(partition, { node: 2 }));
  await cluster.node(3).process.stop();
  process.kill(cluster.node(2).process.pid, 'SIGSTOP');
  const backup = copyOf(cluster.node(2).dataDirectory);
  process.kill(cluster.node(2).process.pid, 'SIGCONT');
  // Changes of the metadata advance the mark, and leave the record as the only loss of its partition.
  const marks = (directory: string) =>
    JSON.parse(readFileSync(marksIn(directory), 'utf8')) as { own: DiskMark; peers: { 2: { mark: DiskMark } } };
  await eventually(async () => {
    await client.cluster.setSetting('moves-max', '3');
    expect(covers(marks(backup).own, marks(cluster.node(1).dataDirectory).peers[2].mark)).toBe(false);
  });
  for (const record of records) await client.append('app', [record], firstBatchOf(record));
  await cluster.killAll();
  cluster.wipe(2);
  cpSync(backup, cluster.node(2).dataDirectory, { recursive: true });
  await Promise.all([2, 3].map((id) => cluster.node(id).spawn().started()));
  await cluster.ready([cluster.node(2), cluster.node(3)]);
  await cluster.start();
  return client;
}

test('a node is rebuilt if its lost table has the very version of the table that orders the rebuild', async () => {
  const client = await loseUnnoticed([]);
  const kept = async () => (await client.cluster.describe()).nodes[0]!.divergedStates;
  await expect.poll(kept).toContainEqual({ partition: 0, name: '0' });
});

test('a record that was acknowledged just before a kill is kept, although nobody has stored its commit', async () => {
  const client = await loseUnnoticed(['last']);
  const name = `${(await client.streams.get('app')).partition}`;
  const lost = await eventually(() => client.divergedStates.compare({ node: 1, name }));
  expect(lost.ranges).toMatchObject([{ stream: 'app', fromSeq: 0, toSeq: 1 }]);
});

test('a node whose state is deleted while it runs goes on forwarding, and its status names it', async () => {
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 1, stateStore: { flushAgeMs: 200 } });
  await cluster.start();
  const client = cluster.client();
  await client.streams.create('app', { ifNotExists: true });
  await eventually(() => client.cluster.transferLeadership(1, { node: 3 }));
  await client.append('app', ['a'], firstBatchOf('a'));
  const replicaOnThird = async () => (await client.cluster.partitions())[0]!.replicas[2]!;
  await expect.poll(async () => (await replicaOnThird()).persistedLsn).toBeGreaterThan(0);
  // The node may add a file meanwhile, and only `rm` lists the files again when it retries.
  await rm(path.join(cluster.node(3).dataDirectory, 'partitions', '1'), { recursive: true, maxRetries: 10 });
  await eventually(async () => {
    await client.append('app', ['b'.repeat(20_000)]);
    const { role, fault } = await replicaOnThird();
    expect(role, fault).toBe('stopped');
  });
  const throughThird = cluster.client({ addresses: [cluster.node(3).address] });
  await eventually(async () => {
    const { cluster: seen, findings } = await throughThird.cluster.diagnose();
    expect(seen).toMatchObject({ answeredBy: 3, leaders: [{ partition: 1 }] });
    expect(findings[0]).toMatchObject({ code: 'REPLICA_FAULT', nodes: [3] });
  });
});

test('a node whose replicas were moved while it was down keeps the records that only it has', async () => {
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 1 });
  await cluster.start();
  const client = cluster.client();
  await client.streams.create('app', { ifNotExists: true });
  await client.append('app', ['a'], firstBatchOf('a'));
  await cluster.node(3).process.stop();
  await cluster.node(2).process.stop();
  const backup = copyOf(cluster.node(2).dataDirectory);
  await cluster.node(2).start();
  await cluster.ready([cluster.node(2)]);
  await client.append('app', ['lost'], firstBatchOf('lost'));
  await cluster.node(1).process.stop();
  await cluster.node(2).process.kill();
  cluster.wipe(2);
  cpSync(backup, cluster.node(2).dataDirectory, { recursive: true });
  await Promise.all([cluster.node(2).start(), cluster.node(3).start()]);
  await cluster.ready(cluster.hosts.slice(1));
  await client.append('app', ['b'], firstBatchOf('b'));

  await (await cluster.place()).start();
  await client.cluster.setSetting('dead-node-delay-ms', '1000');
  const holders = async () => (await client.cluster.partitions())[0]!.replicas.map(({ nodeId }) => nodeId).sort();
  await expect.poll(holders).toEqual([2, 3, 4]);
  await client.cluster.setSetting('dead-node-delay-ms', undefined);

  await cluster.node(1).start();
  const kept = async () =>
    (await client.cluster.describe()).nodes.flatMap(({ divergedStates }) => divergedStates.map(({ name }) => name));
  await expect.poll(kept).toContain('1');
  await cluster.ready();
  const run = (...words: string[]) => runHere([...words, '--address', cluster.node(2).address]);
  expect(await run('status')).toMatchObject({ code: 1 });
  expect(await run('partition', 'salvage', '--topic', 'saved')).toMatchObject({ code: 0 });
  expect([...(await client.readPage('saved', { fromSeq: 0 }))].map(({ text }) => text)).toEqual(['lost']);
});
