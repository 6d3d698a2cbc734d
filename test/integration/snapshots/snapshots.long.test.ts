/**
 * Snapshots, trimming, and replicas that begin with a snapshot, at real processes that are killed at random moments.
 * In each round a leader dies, and a node that fetches a snapshot dies twice.
 */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { exitOf, runHere, startProcess } from '../../cli/command-runner.js';
import { ClusterHosts, pause } from '../support/cluster-hosts.js';
import { firstBatchOf } from '../support/first-batch.js';
import { freeDevPorts } from '../support/free-ports.js';
import { SeededRandom, testSeed } from '../support/random.js';
import { S3Server, s3ServerBinary } from '../support/s3-server.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { leftovers, patient, replicaOn, settingsWith, until, WrittenCluster } from '../support/written-cluster.js';
import { isSoak, rounds } from '../../support/rounds.js';

/** The leader dies somewhere on the way of a snapshot; it is asked for again, of the next one. */
async function killLeader(running: WrittenCluster, random: SeededRandom): Promise<void> {
  const { cluster, client } = running;
  const partition = 1 + random.below(2);
  const leader = await cluster.leaderOf(partition, client);
  const snapshot = client.cluster.createSnapshot(partition, { deadlineMs: 30_000 });
  await pause(random.below(500));
  await cluster.node(leader).process.kill();
  expect((await running.during(snapshot)).archivedLsn).toBeGreaterThan(0);
  await cluster.node(leader).start();
  await running.settled();
}

/** A node comes back too late for the log, and is killed again at some moment of its import, or right behind it. */
async function killFetcher(running: WrittenCluster, random: SeededRandom): Promise<void> {
  const away = await running.follower();
  const host = running.cluster.node(away);
  const had = await running.trimPast(away);
  await host.spawn().logged('required Raft entries were trimmed; installing a snapshot');
  await pause(random.below(400));
  await host.process.kill();
  await host.start();
  // Its log begins behind what it had: only a snapshot leads over that gap.
  for (const partition of await running.settled()) {
    expect(replicaOn(partition, away)!.firstLsn).toBeGreaterThan(had.get(partition.id)! + 1);
  }
}

test('three nodes with one repository trim their logs, and replicas that were away begin with a snapshot, whoever is killed when', async () => {
  const random = new SeededRandom(testSeed());
  const repository = temporaryDirectory();
  const running = await WrittenCluster.start(settingsWith(repository), random.seed);
  const { cluster, client } = running;

  // By itself: nobody asked for these.
  await running.during(
    until(client, 'every replica has trimmed its log', ({ replicas }) =>
      replicas.every(({ trimPoint, archivedLsn }) => trimPoint > 0 && (archivedLsn ?? 0) >= trimPoint),
    ),
  );
  const { archivedLsn, manifest } = await running.during(client.cluster.createSnapshot(1));
  const listed = await client.cluster.listSnapshots(1);
  expect(listed.snapshots.map((snapshot) => snapshot.manifest)).toContain(manifest);
  expect(listed.snapshots[0]!.lsn).toBeGreaterThanOrEqual(archivedLsn);
  // Partition 0, the metadata, as well.
  expect((await client.cluster.createSnapshot(0)).archivedLsn).toBeGreaterThan(0);

  for (let round = 0; round < rounds(1, 2); round++) {
    await killLeader(running, random);
    await killFetcher(running, random);
  }

  await running.check();
  for (const host of cluster.hosts) expect(await host.process.stop()).toEqual({ code: 0, signal: null });
});

test.runIf(isSoak).each([
  { wipes: 2, pauseTimes: 1 },
  // With slower writers, or the state would outgrow the imports.
  { wipes: 10, pauseTimes: 10 },
])(
  'a node that loses its disk $wipes times comes back each time, and leaves nothing behind',
  async ({ wipes, pauseTimes }) => {
    // In an S3 store where there is one: directories have the other tests.
    const repository =
      s3ServerBinary === undefined ? temporaryDirectory() : (await S3Server.start()).repositoryUrl('wipes');
    const running = await WrittenCluster.start(settingsWith(repository), testSeed(), { pauseTimes });
    const { cluster, client } = running;
    await running.progress(200);
    for (let wipe = 0; wipe < wipes; wipe++) {
      const away = await running.follower();
      await running.snapshotAndTrim();
      const host = await running.during(cluster.beginAnew(away, client));
      await running.settled();
      expect(await host.process.logged('snapshot imported')).toMatchObject({ level: 'info' });
      await expect.poll(() => leftovers(host)).toEqual([]);
    }
    // The import of a large state may have to begin anew, for the log has been trimmed meanwhile.
    await running.check();
  },
);

test('three nodes with a directory each take snapshots, trim nothing, and say why', async () => {
  const cluster = await ClusterHosts.make(settingsWith(''));
  for (const host of cluster.hosts) host.settings = { ...host.settings, ...settingsWith(temporaryDirectory()) };
  await cluster.start();
  const client = cluster.client(patient);
  await client.streams.create('a', { ifNotExists: true });
  await client.append('a', ['one'], firstBatchOf());
  for (const id of [1, 2]) expect((await client.cluster.createSnapshot(id)).archivedLsn).toBeGreaterThan(0);
  const unproven = /^replicas \d, \d: the node has not proved that it sees this leader's snapshot repository$/;
  await until(client, 'trimming is held', ({ replicas }) =>
    replicas.some(({ role, trimHeldBecause }) => role === 'leader' && unproven.test(trimHeldBecause)),
  );
  expect((await client.cluster.trim(1)).heldBecause).toMatch(unproven);
  await pause(2000);
  for (const { replicas } of await client.cluster.partitions()) {
    expect(replicas.map(({ trimPoint, groupTrimPoint }) => [trimPoint, groupTrimPoint])).toEqual([
      [0, 0],
      [0, 0],
      [0, 0],
    ]);
  }
  const env = { LOGBOOM_ADDRESS: cluster.node(1).address };
  const explained = async (): Promise<unknown[]> => {
    const { text } = await runHere(['trim', 'explain', '--output', 'json'], { env });
    return text
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as unknown);
  };
  // A leader decides once a second what holds its log, so the reason comes a moment after an election or a first snapshot.
  await expect.poll(explained).toMatchObject([
    // The metadata; there may be no snapshot of them yet.
    { partition: 0, trim_point: 0, held: [{}] },
    { partition: 1, trim_point: 0, held: [{ kind: 'REPOSITORY_NOT_PROVED' }] },
    { partition: 2, trim_point: 0, held: [{ kind: 'REPOSITORY_NOT_PROVED' }] },
  ]);
});

test('`logboom dev` takes a snapshot on demand, and trims by what it has flushed', async () => {
  const directory = path.join(temporaryDirectory(), 'data');
  const port = await freeDevPorts();
  const flags = ['--partitions=2', '--disk-low-water-mark-bytes=0', '--state-store-flush-age-ms=200'];
  const child = startProcess(['dev', '--data-dir', directory, '--port', String(port), ...flags]);
  onTestFinished(() => void child.kill('SIGKILL'));
  const exited = exitOf(child);
  await new Promise<void>((resolve) => child.stdout!.on('data', (text: Buffer) => text.includes('ready') && resolve()));
  const env = { LOGBOOM_ADDRESS: `127.0.0.1:${port}` };
  const run = (args: string[], stdin?: string): ReturnType<typeof runHere> =>
    runHere(args, { env, ...(stdin === undefined ? {} : { stdin }) });
  expect((await run(['append', 'a'], 'one\ntwo\n')).code).toBe(0);
  const created = await run(['snapshot', 'create', '--all']);
  expect([created.code, created.errors]).toEqual([0, '']);
  expect(created.text).toMatch(/^partition 1: ok, .*\npartition 2: ok, .*\n$/);
  expect(existsSync(path.join(directory, 'snapshots', 'repository.json'))).toBe(true);
  const listed = await run(['snapshot', 'list', '--output', 'json']);
  expect(
    listed.text
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as unknown),
  ).toMatchObject([
    { partition: 1, archived: true },
    { partition: 2, archived: true },
  ]);
  const trimmed = JSON.parse((await run(['trim', '1', '--output', 'json'])).text) as Record<string, unknown>;
  expect(trimmed).toMatchObject({ mode: 'persisted', held: [] });
  expect(trimmed['trim_point']).toBeGreaterThan(0);
  child.kill('SIGTERM');
  expect((await exited).code).toBe(0);
});
