/** A real node reports its oldest unarchived record, also after a kill, and archives early when its disk is running out. */
import { randomBytes } from 'node:crypto';
import { statfsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { runHere } from '../../cli/command-runner.js';
import { eventually } from '../../support/patience.js';
import { restlessSettings, ServerHost } from '../support/server-process.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const ageMetric = 'logboom_partition_unarchived_age_seconds';

async function statusOf({ address }: ServerHost, ...args: string[]): Promise<string> {
  return (await runHere(['status', ...args], { env: { LOGBOOM_ADDRESS: address } })).text;
}

test('the age of the oldest unarchived record survives a kill, and ends with the next snapshot', async () => {
  const repository = temporaryDirectory();
  const host = await ServerHost.make({ ...restlessSettings, partitions: 1, snapshots: { repository } });
  await host.start();
  const client = host.client();
  await client.streams.create('app', { ifNotExists: true });
  await client.append('app', ['a record']);
  const appendedMs = Date.now();
  await eventually(async () => {
    const [replica] = (await client.cluster.partitions())[0]!.replicas;
    expect(replica!.persistedLsn).toBe(replica!.appliedLsn);
  });
  await host.process.kill();

  const waitedMs = Date.now() - appendedMs;
  await host.start();
  const askedMs = Date.now();
  const { partitions } = JSON.parse(await statusOf(host, '--output', 'json')) as {
    partitions: { id: number; replicas: { unarchived_age_ms: number; snapshot_max_age_ms: number }[] }[];
  };
  const [replica] = partitions.find(({ id }) => id === 1)!.replicas;
  expect(replica!.unarchived_age_ms).toBeGreaterThanOrEqual(askedMs - appendedMs);
  expect(replica!.snapshot_max_age_ms).toBe(300_000);
  expect(await statusOf(host)).toMatch(/^recovery point +none yet: [^;\n]+$/m);
  await eventually(async () => expect((await host.metrics()).sum(ageMetric)).toBeGreaterThan(waitedMs / 1000));
  await host.process.stop();

  await host.start({ snapshots: { repository, maxAgeMs: '1s' } });
  await eventually(async () => {
    expect(await statusOf(host)).toMatch(/^recovery point .* would lose nothing$/m);
    expect((await host.metrics()).sum(ageMetric)).toBe(0);
  });
});

test('a node near its low-water mark archives and trims while it still accepts appends', async () => {
  const repository = temporaryDirectory();
  const { bavail, bsize } = statfsSync(repository);
  const host = await ServerHost.make({
    ...restlessSettings,
    partitions: 1,
    snapshots: { repository, maxAgeMs: '1h' },
    disk: { lowWaterMarkBytes: Math.floor(0.7 * bavail * bsize) },
  });
  await host.start();
  const client = host.client();
  await client.streams.create('app', { ifNotExists: true });
  for (let count = 0; count < 20; count += 1) await client.append('app', [randomBytes(200_000)]);
  await eventually(async () => {
    const [replica] = (await client.cluster.partitions())[0]!.replicas;
    expect(replica!.trimPoint).toBeGreaterThan(0);
  });
  expect((await host.metrics()).sum('logboom_disk_full')).toBe(0);
});

test('status says when only the metadata is in no snapshot, and how to save it', async () => {
  const host = await ServerHost.make({ partitions: 1, snapshots: { repository: temporaryDirectory() } });
  await host.start();
  await host.client().topics.create('app');
  const create = (which: string) => runHere(['snapshot', 'create', which], { env: { LOGBOOM_ADDRESS: host.address } });
  await eventually(async () => {
    await create('--all');
    expect(await statusOf(host)).toContain('of metadata, which `logboom snapshot create 0` saves');
  });
  await eventually(async () => {
    await create('--all');
    await create('0');
    expect(await statusOf(host)).toContain('would lose nothing');
  });
});
