/** Whatever takes a stream back begins a new epoch at the cut, and the holders of positions act as after a restore. */
import { cpSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { eventually } from '../../support/patience.js';
import { isSoak, rounds } from '../../support/rounds.js';
import { ClusterHosts, pause } from '../support/cluster-hosts.js';
import { firstBatchOf } from '../support/first-batch.js';
import { copyOf } from '../support/local-node.js';
import { ServerHost, type Settings } from '../support/server-process.js';
import { smallSettings } from '../support/small-settings.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const twoPartitions = { ...smallSettings, partitions: 2 };

function withRepository(): Settings & { snapshots: { repository: string } } {
  return { ...twoPartitions, snapshots: { repository: path.join(temporaryDirectory(), 'repository') } };
}

function putBack(host: ServerHost, backup: string): void {
  rmSync(host.dataDirectory, { recursive: true });
  cpSync(backup, host.dataDirectory, { recursive: true });
}

const epochOf = async (client: LogboomClient, stream = 'app'): Promise<number> =>
  (await client.streams.get(stream)).epoch;

/** Returns where the epoch ends in `app`; undefined if it is the present one. */
function cutOf(client: LogboomClient, expectedEpoch: number): Promise<unknown> {
  return client.readPage('app', { expectedEpoch }).then(
    () => undefined,
    (error: { facts?: { fork_seq?: string } }) => Number(error.facts?.fork_seq),
  );
}

async function snapshotAll(client: LogboomClient): Promise<void> {
  for (const partition of [1, 2]) await eventually(() => client.cluster.createSnapshot(partition));
}

/** Collects texts in the background, and the error that ends them. */
function collect(records: AsyncIterable<{ readonly text: string }>): { texts: string[]; error?: unknown } {
  const seen: { texts: string[]; error?: unknown } = { texts: [] };
  void (async () => {
    for await (const { text } of records) seen.texts.push(text);
  })().catch((error: unknown) => (seen.error = error));
  return seen;
}

const openSum = (client: LogboomClient) =>
  client.replicatedState('stock', {
    name: 'v1',
    initial: () => 0,
    apply: (sum: number, record) => sum + Number(record.text),
    serialize: String,
    deserialize: (bytes) => Number(bytes.toString()),
    trim: true,
  });

/** The backup has two records in `app`. The node has been started again. */
async function backedUp(settings: Settings, before: (client: LogboomClient) => Promise<unknown> = async () => {}) {
  const host = await ServerHost.make(settings);
  await host.start();
  const client = host.client();
  await client.streams.create('app');
  await client.append('app', ['kept', 'kept'], firstBatchOf('p'));
  await before(client);
  const epoch = await epochOf(client);
  await host.process.stop();
  const backup = copyOf(host.dataDirectory);
  await host.start();
  const goBack = async (): Promise<void> => {
    await host.process.stop();
    putBack(host, backup);
  };
  return { host, client, epoch, backup, goBack };
}

const mismatch = { reason: 'STREAM_EPOCH_MISMATCH', facts: { fork_seq: '2' } };

test('a backup that the repository gives away has new epochs before it serves, and only once', async () => {
  const { host, client, epoch, goBack } = await backedUp(withRepository(), async (first) => {
    await first.streams.create('stock', { retentionAgeMs: 0 });
    await first.append('stock', ['10']);
    for await (const { text } of first.consume('app', { group: 'g', untilEnd: true })) expect(text).toBe('kept');
  });
  expect(await epochOf(client)).toBe(epoch);
  const { nextPageToken: atCut } = await client.readPage('app');
  const tail = collect(client.tail('app', { fromSeq: 0 }));
  const member = collect(client.consume('app', { group: 'g' }));
  const sum = await openSum(client);
  await sum.update(() => ['1000']);
  await client.append('app', ['lost'], { producer: { id: 'p', firstRecordNumber: 2 } });
  await expect.poll(() => [tail.texts.length, member.texts]).toEqual([3, ['lost']]);
  await snapshotAll(client);
  await goBack();
  await host.start();

  const appended = await client.append('app', ['new', 'new']);
  expect(appended.streamEpoch).not.toBe(epoch);
  await client.append('stock', ['-1', '-1']);
  await expect.poll(() => tail.error).toMatchObject(mismatch);
  await expect.poll(() => member.error).toMatchObject(mismatch);
  expect([tail.texts, member.texts]).toEqual([['kept', 'kept', 'lost'], ['lost']]);
  await expect(sum.read()).rejects.toMatchObject({ reason: 'STREAM_EPOCH_MISMATCH' });
  expect(await (await openSum(client)).read()).toBe(8);
  await expect(client.append('app', ['x'], { producer: { id: 'p', firstRecordNumber: 3 } })).rejects.toMatchObject({
    reason: 'PRODUCER_GAP',
    facts: { next_record_number: '2' },
  });
  expect([...(await client.readPage('app', { pageToken: atCut }))].map(({ text }) => text)).toEqual(['new', 'new']);
  const consumed: string[] = [];
  for await (const { text } of client.consume('app', { group: 'g', untilEnd: true })) consumed.push(text);
  expect(consumed).toEqual(['new', 'new']);

  await host.process.stop();
  await host.start();
  await eventually(() => client.cluster.forkHistory());
  await snapshotAll(client);
  expect(await epochOf(client)).toBe(appended.streamEpoch);
});

test('a fork cuts where the backup ended, although nothing has given it away and it has gone on', async () => {
  const { host, client, epoch, goBack } = await backedUp(withRepository());
  await client.append('app', ['lost']);
  await goBack();
  await host.start();
  expect(await client.append('app', ['new'])).toMatchObject({ streamEpoch: epoch });
  const tail = collect(client.tail('app', { fromSeq: 0 }));
  await expect.poll(() => tail.texts).toHaveLength(3);
  await client.cluster.forkHistory();
  expect(await cutOf(client, epoch)).toBe(2);
  await expect.poll(() => tail.error).toMatchObject(mismatch);

  const forked = await epochOf(client);
  await snapshotAll(client);
  await client.cluster.forkHistory();
  expect(await epochOf(client)).toBe(forked);
});

test.runIf(isSoak)('the end of the backup is remembered over restarts while the repository is away', async () => {
  const settings = withRepository();
  const { repository } = settings.snapshots;
  const { host, client, epoch, goBack } = await backedUp(settings);
  await client.append('app', ['lost']);
  await snapshotAll(client);
  await goBack();
  renameSync(repository, `${repository}.away`);
  writeFileSync(repository, '');
  await host.start();
  expect(await client.append('app', ['new', 'new'])).toMatchObject({ streamEpoch: epoch });
  await host.process.kill();
  rmSync(repository);
  renameSync(`${repository}.away`, repository);
  await host.start();
  await expect.poll(() => cutOf(client, epoch)).toBe(2);
});

test.each(rounds(['busy'], ['busy', 'idle']))(
  'an original (%s) that loses the prefix to its clone keeps its epochs until it forks',
  async (kind) => {
    const settings = withRepository();
    const { host, client, epoch } = await backedUp(settings);
    await client.append('app', ['archived']);
    await snapshotAll(client);
    if (kind === 'idle') {
      await host.process.stop();
      await host.start();
      // The leaders renew their claims a second after the start, and must do so before the copy is made.
      await pause(3000);
    }
    process.kill(host.process.pid, 'SIGSTOP');
    const clone = await ServerHost.make(settings, { dataDirectory: copyOf(host.dataDirectory) });
    process.kill(host.process.pid, 'SIGCONT');
    await client.append('app', ['only here']);
    await clone.start();
    await clone.client().append('app', ['only there']);
    await snapshotAll(clone.client());
    const { partition } = await client.streams.get('app');
    await expect(client.cluster.createSnapshot(partition)).rejects.toMatchObject({ reason: 'HISTORY_DIVERGED' });
    // The node looks for work once a second.
    await pause(1600);
    expect(await epochOf(client)).toBe(epoch);
    await client.cluster.forkHistory();
    expect(await cutOf(client, epoch)).toBe(3);
  },
);

async function threeNodes() {
  const cluster = await ClusterHosts.make(twoPartitions);
  await cluster.start();
  const client = cluster.client();
  await client.streams.create('app', { ifNotExists: true });
  await client.append('app', ['kept'], firstBatchOf('first'));
  return { cluster, client, epoch: await epochOf(client) };
}

test.runIf(isSoak)('an accepted rollback cuts at the end of the longest log that is left', async () => {
  const { cluster, client, epoch } = await threeNodes();
  await cluster.node(2).process.stop();
  const backup = copyOf(cluster.node(2).dataDirectory);
  await cluster.start();
  await cluster.node(1).process.stop();
  await eventually(() => client.append('app', ['kept'], firstBatchOf('p')));
  await cluster.start();
  await cluster.node(3).process.stop();
  await eventually(() => client.append('app', ['lost'], { producer: { id: 'p', firstRecordNumber: 1 } }));
  await cluster.killAll();
  putBack(cluster.node(2), backup);
  await Promise.all([2, 3].map((id) => cluster.node(id).spawn().started()));
  await eventually(() => client.cluster.acceptRollback(2));
  const appended = await eventually(() => client.append('app', ['new'], firstBatchOf('q')));
  expect(appended.firstSeq).toBe(2);
  expect(await cutOf(client, epoch)).toBe(2);

  // Neither the follower's note nor the returning witness adds an epoch.
  await cluster.start();
  const name = `${(await client.streams.get('app')).partition}`;
  const lost = await eventually(() => client.divergedStates.compare({ node: 1, name }));
  expect(lost.ranges).toMatchObject([{ stream: 'app', fromSeq: 2, toSeq: 3 }]);
  await client.divergedStates.delete({ node: 1, name });
  expect(await epochOf(client)).toBe(appended.streamEpoch);
});

test('a witness that returns to a majority without its records ends the epochs of just those streams', async () => {
  const { cluster, client, epoch } = await threeNodes();
  const { partition } = await client.streams.get('app');
  let quiet = await client.streams.create('quiet-0', { ifNotExists: true });
  for (let at = 1; quiet.partition !== partition; at += 1)
    quiet = await client.streams.create(`quiet-${at}`, { ifNotExists: true });
  await client.append(quiet.name, ['kept'], firstBatchOf('first'));
  await client.append('app', ['kept'], firstBatchOf('second'));
  await cluster.node(3).process.stop();
  await cluster.node(2).process.stop();
  const backup = copyOf(cluster.node(2).dataDirectory);
  await cluster.node(2).start();
  await eventually(() => client.append('app', ['lost'], firstBatchOf('p')));
  await cluster.node(1).process.stop();
  await cluster.killAll();
  putBack(cluster.node(2), backup);
  await Promise.all([2, 3].map((id) => cluster.node(id).spawn().started()));
  await cluster.ready([cluster.node(2), cluster.node(3)]);
  expect(await client.append('app', ['new', 'new'], firstBatchOf('q'))).toMatchObject({
    firstSeq: 2,
    streamEpoch: epoch,
  });
  await cluster.start();
  await expect.poll(() => cutOf(client, epoch)).toBe(2);
  expect(await epochOf(client, quiet.name)).toBe(quiet.epoch);
  const lost = await client.divergedStates.compare({ node: 1, name: `${partition}` });
  expect(lost.ranges).toMatchObject([{ stream: 'app', fromSeq: 2, toSeq: 3 }]);
});

test.runIf(isSoak)('a partition of one replica gets new epochs when a peer has seen a newer disk', async () => {
  const cluster = await ClusterHosts.make({ ...twoPartitions, cluster: { replicationFactor: 1 } });
  await cluster.start();
  const client = cluster.client();
  const { epoch, partition } = await client.streams.create('app', { ifNotExists: true });
  await client.append('app', ['kept', 'kept'], firstBatchOf('first'));
  const host = cluster.node(await cluster.leaderOf(partition, client));
  await host.process.stop();
  const backup = copyOf(host.dataDirectory);
  await cluster.start();
  await eventually(() => client.append('app', ['lost'], firstBatchOf('p')));
  await client.cluster.setSetting('moves-max', '3');
  await host.process.stop();
  putBack(host, backup);
  await cluster.start();
  await expect.poll(() => cutOf(client, epoch)).toBe(2);
});
