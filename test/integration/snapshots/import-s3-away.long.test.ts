/** An S3 store that goes away while a replica fetches a snapshot from it. */
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { ClusterHosts, pause } from '../support/cluster-hosts.js';
import { readStream } from '../support/contents.js';
import { firstBatchOf } from '../support/first-batch.js';
import { S3Server, s3ServerBinary } from '../support/s3-server.js';
import { leftovers, patient, replicaOn, settingsWith, until } from '../support/written-cluster.js';
import { patienceMs } from '../../support/patience.js';
import { isSoak } from '../../support/rounds.js';

const mib = 2 ** 20;
const node = 3;
const awayMs = 180_000;

test.runIf(isSoak && s3ServerBinary !== undefined)(
  'an import whose store is away in the middle of it ends all the same, with everything',
  { timeout: 5 * patienceMs + awayMs },
  async () => {
    const server = await S3Server.start();
    const settings = settingsWith(server.repositoryUrl('logs'), { logBytes: '1GiB', bytesPerSecond: '2MiB' });
    const cluster = await ClusterHosts.make({ ...settings, partitions: 1 });
    await cluster.start();
    const client = cluster.client({ ...patient, codec: 'none' });
    await client.streams.create('a', { ifNotExists: true });
    const texts: string[] = [];
    const append = async (): Promise<void> => {
      texts.push(randomBytes(60_000).toString('hex'));
      await client.append('a', texts.slice(-1), firstBatchOf());
    };
    while (texts.length < 160) await append();
    const { archivedLsn } = await client.cluster.createSnapshot(1, { deadlineMs: 60_000 });
    await until(client, 'the log is trimmed', ({ replicas }) =>
      replicas.every(({ trimPoint }) => trimPoint === archivedLsn),
    );

    const host = await cluster.beginAnew(node, client);
    const [partition] = await until(client, 'it has some of the snapshot', (each) => {
      return (replicaOn(each, node)?.bootstrap?.progress?.bytesDone ?? 0) > mib;
    });
    await server.stop();
    const { bytesDone, bytesTotal } = replicaOn(partition!, node)!.bootstrap!.progress!;
    expect(bytesDone).toBeLessThan(bytesTotal);
    for (const untilMs = Date.now() + awayMs; Date.now() < untilMs; await pause(100)) await append();
    await server.run();

    await until(
      client,
      'all replicas are equal',
      ({ replicas }) => new Set(replicas.map(({ appliedLsn, stateHash }) => `${appliedLsn} ${stateHash}`)).size === 1,
    );
    expect((await readStream(host.client(patient), 'a')).values.map(String)).toEqual(texts);
    expect(host.process.hasExited).toBe(false);
    expect(leftovers(host)).toEqual([]);
  },
);
