/** Snapshots of real processes in an S3 store that goes away: under load, while a replica fetches one; and two clusters in one place. */
import path from 'node:path';
import { expect, test } from 'vitest';
import type { LogboomClient, PartitionInfo } from '../../../src/client/index.js';
import { runHere, runProcess } from '../../cli/command-runner.js';
import { lineOf, recordsOf } from '../../released/support/contents.js';
import { ClusterHosts, pause } from '../support/cluster-hosts.js';
import { S3Server, s3ServerBinary } from '../support/s3-server.js';
import { hasReleased, segmentFiles, smallSegments } from '../support/sealed-history.js';
import { ServerHost } from '../support/server-process.js';
import type { Settings } from '../support/server-process.js';
import { patienceMs } from '../../support/patience.js';
import { isSoak, rounds } from '../../support/rounds.js';
import { SeededRandom, testSeed } from '../support/random.js';

const seeded = new SeededRandom(testSeed());

const patient = { retry: { attemptsMax: 200, delayMsMax: 100 } };
/** Each time that the store is away. */
const awayMs = rounds(5000, 180_000);
/** A snapshot comes due only after `logBytes`, which a busy machine may not append in five seconds. The soak checks the rate. */
const recordsMin = rounds(60, 0);

const settingsWith = (repository: string): Settings => ({
  partitions: 1,
  limits: { recordBytes: '128KiB', batchBytes: '256KiB' },
  wal: { segmentBytes: '1MiB', cacheBytes: '1MiB', spareSegments: 1 },
  stateStore: { flushBytes: '128KiB', dirtyBudgetBytes: '1MiB', flushAgeMs: 200 },
  disk: { lowWaterMarkBytes: 0 },
  snapshots: { repository, logBytes: '128KiB' },
  trim: { delayMs: 0 },
  ...smallSegments,
});

async function until(
  client: LogboomClient,
  what: string,
  isTrue: (partition: PartitionInfo) => boolean,
): Promise<PartitionInfo> {
  for (const untilMs = Date.now() + patienceMs; ; await pause(100)) {
    const [partition] = await client.cluster.partitions();
    if (partition !== undefined && isTrue(partition)) return partition;
    if (Date.now() > untilMs) throw new Error(`not in time: ${what}: ${JSON.stringify(partition)}`);
  }
}

const archivedOf = ({ replicas }: PartitionInfo): number => Math.max(...replicas.map((each) => each.archivedLsn ?? 0));

test.skipIf(s3ServerBinary === undefined)(
  'an S3 store that is away keeps nobody from appending, nor a replica from coming back; snapshots and trimming go on when it is back, and it restores the whole cluster',
  { timeout: 5 * patienceMs + 2 * awayMs },
  async () => {
    const server = await S3Server.start();
    const cluster = await ClusterHosts.make(settingsWith(server.repositoryUrl('logs')));
    await cluster.start();
    const client = cluster.client(patient);
    await client.streams.create('a', { ifNotExists: true });
    let next = 0;
    const append = async (records: number): Promise<void> => {
      for (let at = 0; at < records; at++, next++) {
        // Only a numbered append is sent again after an election.
        const options = { producer: { id: 'test', firstRecordNumber: next }, deadlineMs: patienceMs };
        await client.append('a', [`${next} ${seeded.bytes(4000).toString('hex')}`], options);
      }
    };
    await append(20);
    await hasReleased(cluster.hosts);
    /** For as long as the store is away; answers how many records. */
    const appendMeanwhile = async (): Promise<number> => {
      const first = next;
      for (const untilMs = Date.now() + awayMs; Date.now() < untilMs || next - first < recordsMin;) await append(5);
      return next - first;
    };
    const { archivedLsn: before } = await client.cluster.createSnapshot(1);

    await server.stop();
    expect(await appendMeanwhile()).toBeGreaterThan(20);
    const failed = await until(client, 'a snapshot fails', ({ replicas }) =>
      replicas.some(({ snapshotFailure }) => snapshotFailure.includes('ECONNREFUSED')),
    );
    const archived = archivedOf(failed);
    expect(archived).toBeGreaterThanOrEqual(before);
    await server.run();
    await until(client, 'a snapshot of what came meanwhile', (partition) => archivedOf(partition) > archived);

    // A node that needs a snapshot, and the store away for all that time: its leader streams what it has.
    const leader = await cluster.leaderOf(1, client);
    const away = cluster.node(leader === 3 ? 2 : 3);
    const awayId = leader === 3 ? 2 : 3;
    await away.process.kill();
    await append(60);
    const { archivedLsn } = await client.cluster.createSnapshot(1);
    const isTrimmed = ({ nodeId, trimPoint }: PartitionInfo['replicas'][number]): boolean =>
      nodeId === awayId || trimPoint >= archivedLsn;
    await until(client, 'the others trim past it', ({ replicas }) => replicas.every(isTrimmed));
    await server.stop();
    away.spawn();
    const imported = away.process.logged('state imported from another replica');
    const [appended] = await Promise.all([appendMeanwhile(), imported]);
    expect(appended).toBeGreaterThan(20);
    const isEqual = ({ replicas }: PartitionInfo): boolean =>
      new Set(replicas.map(({ appliedLsn, stateHash }) => `${appliedLsn} ${stateHash}`)).size === 1;
    const caughtUp = await until(client, 'it is up to date', isEqual);
    expect(caughtUp.replicas.find(({ nodeId }) => nodeId === awayId)!.firstLsn).toBeGreaterThan(archivedLsn);
    let seq = 0;
    for await (const { text } of away.client(patient).read('a')) expect(text.startsWith(`${seq++} `)).toBe(true);
    expect(seq).toBe(next);

    await server.run();
    await until(client, 'a snapshot of what came since', (partition) => archivedOf(partition) > archivedLsn);
    await expectRestored(cluster, client);
  },
);

/** All nodes lose their disks, and a new cluster has every record, the sealed ones in the same files. */
async function expectRestored(cluster: ClusterHosts, client: LogboomClient): Promise<void> {
  const records = (await recordsOf(client, 'a')).map(lineOf);
  for (const id of [0, 1]) await client.cluster.createSnapshot(id);
  await cluster.killAll();
  const [oldest] = segmentFiles(cluster.node(1));
  let join: string[] = [];
  for (const [at, host] of cluster.hosts.entries()) {
    cluster.wipe(at + 1);
    const config = path.join(host.directory, `server-${host.port}.json`);
    const restored = await runProcess(['snapshot', 'restore', '--config', config, '--output', 'json', ...join]);
    expect(restored.code, restored.errors).toBe(0);
    join = ['--join', (JSON.parse(restored.text.split('\n')[0]!) as { cluster_id: string }).cluster_id];
    expect(segmentFiles(host).map((file) => path.basename(file))).toContain(path.basename(oldest!));
  }
  await cluster.start();
  const { appliedLsn: minLsn } = await cluster.client(patient).readPage('a', { limit: 1 });
  for (const host of cluster.hosts) {
    expect((await recordsOf(host.client(patient), 'a', { minLsn })).map(lineOf)).toEqual(records);
  }
}

test.runIf(isSoak && s3ServerBinary !== undefined)('two clusters on one bucket and prefix do not meet', async () => {
  const repository = (await S3Server.start()).repositoryUrl('logs');
  const hosts = [await ServerHost.make(settingsWith(repository)), await ServerHost.make(settingsWith(repository))];
  const found: { id: string; manifests: string[] }[] = [];
  for (const [at, host] of hosts.entries()) {
    await host.start();
    const client = host.client(patient);
    await client.streams.create('a', { ifNotExists: true });
    await client.append('a', [`of ${at}`]);
    await client.cluster.createSnapshot(1);
  }
  for (const host of hosts) {
    const client = host.client(patient);
    const { snapshots, repositoryId } = await client.cluster.listSnapshots(1);
    found.push({ id: repositoryId, manifests: snapshots.map(({ manifest }) => manifest) });
  }
  const [one, other] = found as [(typeof found)[0], (typeof found)[0]];
  expect(one.id).toBe(other.id);
  expect([one.manifests.length, other.manifests.length]).toEqual([1, 1]);
  expect(one.manifests).not.toEqual(other.manifests);
  const verified = await runHere([
    'snapshot',
    'verify',
    '--repository',
    repository,
    '--partitions',
    '1',
    '--output',
    'json',
  ]);
  expect([verified.code, verified.errors]).toEqual([0, '']);
  const clusters = verified.text
    .trim()
    .split('\n')
    .map((line) => (JSON.parse(line) as { cluster: string }).cluster);
  const ids = await Promise.all(hosts.map(async (host) => (await host.client().cluster.describe()).clusterId));
  expect(clusters.toSorted()).toEqual(ids.toSorted());
});
