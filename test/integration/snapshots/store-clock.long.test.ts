/**
 * An S3 store whose clock is hours ahead of one node's, hours behind another's, and other hours a moment later; and of which lists
 * say that objects are older, or younger, than they are. Nothing of what becomes of a snapshot goes by it.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, utimesSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { exitOf, runHere, startProcess } from '../../cli/command-runner.js';
import { S3ObjectStore } from '../../../src/core/object-store/s3.js';
import { parseObjectStoreLocation } from '../../../src/core/object-store/index.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { pause } from '../support/cluster-hosts.js';
import { collectingAfter, editedBuild } from '../support/edited-build.js';
import { testSeed } from '../support/random.js';
import { S3Server, s3ServerBinary } from '../support/s3-server.js';
import type { ServerHost } from '../support/server-process.js';
import { ShiftedClock } from '../support/shifted-clock.js';
import { StreamChecker } from '../support/stream-checker.js';
import { patient, settingsWith, streams, WrittenCluster } from '../support/written-cluster.js';
import { patienceMs } from '../../support/patience.js';
import { isSoak } from '../../support/rounds.js';

const graceMs = 10_000;
const hourMs = 3_600_000;
const skewed = 'RequestTimeTooSkewed';

interface Planted {
  readonly name: string;
  readonly atMs: number;
}

/** Chunks that no manifest names, each of a name that was never there, and by what the store says of them hours old, or of a time to come. */
async function plant(server: S3Server, repository: string, clusterId: string): Promise<readonly Planted[]> {
  const location = parseObjectStoreLocation('repository', repository, '/');
  if (location.kind !== 's3') throw new Error(`${repository} is no S3 store`);
  const store = new S3ObjectStore({ location, ...nodeEnvironmentParts });
  const planted: Planted[] = [];
  for (const partition of [1, 2]) {
    for (const hours of [-10, 10]) {
      const name = `${clusterId}/${partition}/chunks/${'0'.repeat(64)}-${randomBytes(8).toString('hex')}`;
      const atMs = performance.now();
      await store.putIfAbsent(name, [new Uint8Array(10)]);
      const modified = new Date(Date.now() + hours * hourMs);
      utimesSync(server.pathOf(`logs/${name}`), modified, modified);
      const [entry] = await store.list(name, { limit: 1 });
      expect(Math.abs(entry!.modifiedUnixMs - modified.getTime())).toBeLessThan(2000);
      planted.push({ name, atMs });
    }
  }
  await store.close();
  return planted;
}

/** How long after it was put each of them was taken away. */
async function lives(server: S3Server, planted: readonly Planted[]): Promise<readonly number[]> {
  const lived = new Map<string, number>();
  for (const untilMs = performance.now() + patienceMs; lived.size < planted.length; await pause(50)) {
    if (performance.now() > untilMs)
      throw new Error(`never collected: ${JSON.stringify(planted.filter(({ name }) => !lived.has(name)))}`);
    for (const { name, atMs } of planted) {
      if (!lived.has(name) && !existsSync(server.pathOf(`logs/${name}`))) lived.set(name, performance.now() - atMs);
    }
  }
  return [...lived.values()];
}

/** With the settings of the node, and its clock. */
async function restore(host: ServerHost, clock: ShiftedClock, ...more: string[]): Promise<string> {
  const config = path.join(host.directory, `server-${host.port}.json`);
  const child = startProcess(['snapshot', 'restore', '--config', config, '--output', 'json', ...more], {
    NODE_OPTIONS: `--import ${clock.module}`,
  });
  let output = '';
  child.stdout!.on('data', (text: Buffer) => (output += text.toString()));
  const { code, errors } = await exitOf(child);
  expect(code, errors).toBe(0);
  return (JSON.parse(output.slice(0, output.indexOf('\n'))) as { cluster_id: string }).cluster_id;
}

test.runIf(isSoak && s3ServerBinary !== undefined)(
  'a store whose clock is hours off: snapshots are taken, fetched and restored; what is in use is not collected, what is not, is',
  async () => {
    const server = await S3Server.start();
    const repository = server.repositoryUrl('logs');
    const clocks = [5, -5, 0].map((hours) => new ShiftedClock(hours));
    const build = editedBuild(collectingAfter(graceMs));
    const program = (node: number): readonly string[] => ['--import', clocks[node - 1]!.module, ...build];
    const running = await WrittenCluster.start(settingsWith(repository), testSeed(), {
      programOf: program,
      // A snapshot may take half of `graceMs`, on a slow machine too.
      pauseTimes: 10,
    });
    const { cluster, client } = running;
    const { clusterId } = await client.cluster.describe();
    await running.snapshotAndTrim();
    // Each of the two nodes was refused once at least, and has found the time of the store.
    expect(server.refused(skewed)).toBeGreaterThanOrEqual(2);

    for (const life of await running.during(lives(server, await plant(server, repository, clusterId))))
      expect(life).toBeGreaterThanOrEqual(graceMs);

    const before = server.refused(skewed);
    const planted = await plant(server, repository, clusterId);
    for (const [at, hours] of [-30, 0, 30].entries()) clocks[at]!.set(hours);
    for (const life of await running.during(lives(server, planted))) expect(life).toBeGreaterThanOrEqual(graceMs);
    await running.snapshotAndTrim();
    expect(server.refused(skewed)).toBeGreaterThan(before);

    const host = await running.during(cluster.beginAnew(await running.follower(), client));
    await running.settled();
    expect(await host.process.logged('snapshot imported')).toMatchObject({ level: 'info' });
    await running.check();

    for (const id of [0, 1, 2]) await client.cluster.createSnapshot(id);
    await cluster.killAll();
    const verified = await runHere(['snapshot', 'verify', '--repository', repository, '--partitions', '2']);
    expect([verified.code, verified.errors]).toEqual([0, '']);
    for (const id of [1, 2, 3]) cluster.wipe(id);
    const [first, ...others] = cluster.hosts as [ServerHost, ...ServerHost[]];
    const joined = await restore(first, clocks[0]!);
    for (const [at, other] of others.entries()) await restore(other, clocks[at + 1]!, '--join', joined);
    await cluster.start();
    for (const name of streams) {
      for (const each of cluster.hosts) await new StreamChecker(name, running.writers).check(each.client(patient));
    }
  },
);
