import { createHash } from 'node:crypto';
import { appendFileSync, rmSync, statfsSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { eventually, patienceMs } from '../../support/patience.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { readStream } from '../support/contents.js';
import { restlessSettings } from '../support/server-process.js';
import { mountSmallFileSystem } from '../support/small-file-system.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const mib = 2 ** 20;
const lineOf = (at: number): string => createHash('shake128', { outputLength: 1500 }).update(`${at}`).digest('base64');

test(
  'a node fills up while the others go on, and catches up when it has room',
  { timeout: 3 * patienceMs },
  async (context) => {
    const root = temporaryDirectory();
    const [small, filler] = [path.join(root, 'small'), path.join(root, 'small', 'filler')];
    const refusal = mountSmallFileSystem(small, 240 * mib);
    if (refusal !== undefined) return context.skip(refusal);
    const freeBytes = (): number => statfsSync(small).bavail * statfsSync(small).bsize;
    const settings = {
      ...restlessSettings,
      partitions: 1,
      // The test chooses the leader, and a busy machine must not elect another.
      cluster: { electionTimeoutMs: 3000 },
      // The WAL has room for all that is sent, so only the follower's floor of 4 MiB stops the node.
      wal: { segmentBytes: '12MiB' },
      disk: { lowWaterMarkBytes: '8MiB', checkIntervalMs: 100 },
      query: { indexIntervalMs: 100 },
      snapshots: { repository: path.join(root, 'repository'), automatic: false, throttle: false },
      trim: { delayMs: 0 },
    };
    const cluster = await ClusterHosts.make(settings, 3, { 3: path.join(small, 'data') });
    await cluster.start();
    const full = cluster.node(3);
    const [admin, client] = [cluster.client(), full.client({ codec: 'none' })];
    const sent: string[] = [];
    const append = async (batches: number): Promise<void> => {
      for (let batch = 0; batch < batches; batch++) {
        const lines = Array.from({ length: 100 }, (_, at) => lineOf(sent.length + at));
        await client.append('app', lines, { producer: { id: 'test', firstRecordNumber: sent.length } });
        sent.push(...lines);
      }
    };
    const replicas = async () => (await admin.cluster.partitions()).find(({ id }) => id === 1)!.replicas;
    const archiveAndTrim = async (): Promise<void> => {
      const lsn = Math.max(...(await replicas()).map(({ appliedLsn }) => appliedLsn));
      await eventually(() => admin.cluster.createSnapshot(1));
      await eventually(async () =>
        expect((await replicas()).filter(({ trimPoint }) => trimPoint >= lsn)).toHaveLength(2),
      );
    };
    await admin.topics.create('app', { ifNotExists: true });
    await eventually(() => admin.cluster.transferLeadership(1, { node: 3 }));
    await append(5);
    const indexBytes = async (): Promise<number> => (await full.metrics()).sum('logboom_index_bytes');
    await eventually(async () => expect(await indexBytes()).toBeGreaterThan(0));

    // The index goes while the node still leads and accepts appends.
    appendFileSync(filler, Buffer.alloc(freeBytes() - 100 * mib));
    await eventually(async () => expect(await indexBytes()).toBe(0));
    expect((await full.metrics()).sum('logboom_disk_full')).toBe(0);

    appendFileSync(filler, Buffer.alloc(freeBytes() - 3.5 * mib));
    await eventually(async () => expect(await cluster.leaderOf(1, admin)).not.toBe(3));
    await append(30);
    await archiveAndTrim();
    await eventually(async () => {
      const { findings } = await admin.cluster.diagnose();
      expect(findings.find(({ code }) => code === 'REPLICA_BOOTSTRAPPING')?.action).toMatch(/Free space on that node/);
    });
    // The replica that waits for room does not keep the others from trimming.
    await append(1);
    await archiveAndTrim();
    expect(freeBytes()).toBeGreaterThan(mib);

    rmSync(filler);
    await eventually(async () => {
      const states = (await replicas()).map(({ appliedLsn, stateHash }) => [appliedLsn, stateHash]);
      expect(states).toEqual(Array(3).fill(states[0]));
    });
    await eventually(() => admin.cluster.transferLeadership(1, { node: 3 }));
    expect((await readStream(client, 'app')).values.map(String)).toEqual(sent);
    expect(cluster.hosts.flatMap((host) => host.process.faults)).toEqual([]);
  },
);
