/** Real processes that are killed at the steps of sealing, and whose sealed files are damaged or deleted. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { eventually } from '../../support/patience.js';
import { isSoak, rounds } from '../../support/rounds.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { DeadlySteps, type DeadlyStep } from '../support/deadly-steps.js';
import { testSeed } from '../support/random.js';
import { hasReleased, segmentFiles, smallSegments } from '../support/sealed-history.js';
import type { ServerHost, Settings } from '../support/server-process.js';
import { StreamChecker } from '../support/stream-checker.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { patient, settingsWith } from '../support/written-cluster.js';
import { Writer } from '../support/writers.js';

const sealer = 'core/sealing/sealer.js';
const steps = {
  unnamed: { file: 'core/partition/segments/segment-files.js', before: 'await disk.rename(part, path);' },
  built: { file: sealer, before: 'await copyToQuorum(parts, segment, signal);' },
  copied: { file: sealer, before: 'await commitSegment(parts, segment);' },
  sealed: { file: sealer, before: 'this.backlog.sealed();' },
  merged: { file: 'core/sealing/rewriter.js', before: 'await commitMerge(this.#parts, merged, partIds);' },
  released: { file: 'core/retention/retention-task.js', before: 'step.done();' },
} satisfies Record<string, Omit<DeadlyStep, 'name'>>;
type Step = keyof typeof steps;
const allSteps = Object.keys(steps) as Step[];
const sealingSteps = allSteps.filter((step) => step !== 'merged');
const stream = 'a';

/** Kills whichever node comes to each step first, under load, and answers what checks the stream. */
async function killAt(cluster: ClusterHosts, names: readonly Step[]): Promise<(host: ServerHost) => Promise<void>> {
  const deadly = new DeadlySteps(allSteps.map((name) => ({ name, ...steps[name] })));
  for (const host of cluster.hosts) host.program = deadly.program;
  await cluster.start();
  const client = cluster.client(patient);
  await client.streams.create(stream, { ifNotExists: true });
  const pace = { stream, valueBytesMax: 1024, batchRecordsMax: 5, pendingRecordsMax: 10, pauseMs: 30 };
  const writers = [
    new Writer(client, { ...pace, index: 0, kind: 'producer', codec: 'zstd' }, testSeed()),
    new Writer(client, { ...pace, index: 1, kind: 'unary', codec: 'none' }, testSeed()),
  ];
  const failure = Promise.race(writers.map((writer) => (writer.run(), writer.failure)));
  for (const name of names) {
    await Promise.race([failure, hasReleased(cluster.hosts)]);
    deadly.arm(name);
    const exit = await Promise.race([failure, ...cluster.hosts.map((host) => host.process.exited)]);
    expect(exit, name).toEqual({ code: null, signal: 'SIGKILL' });
    await cluster.start();
  }
  await Promise.all(writers.map((writer) => writer.stop()));

  // What the kills have left behind is gone in the end: the files are a row without a gap, the same on every node.
  await expect.poll(() => filesAreAsSealed(cluster, client)).toBe(true);
  return async (host) => {
    // A transfer is refused while its successor lags.
    if (cluster.hosts.length > 1)
      await eventually(() => client.cluster.transferLeadership(1, { node: cluster.hosts.indexOf(host) + 1 }));
    await new StreamChecker(stream, writers).check(host.client(patient));
  };
}

async function filesAreAsSealed({ hosts }: ClusterHosts, client: LogboomClient): Promise<boolean> {
  const { replicas } = (await client.cluster.partitions())[0]!;
  const counts = hosts.map((host) => segmentFiles(host).length);
  return replicas.every((replica, at) => replica.sealing?.segments === counts[at]);
}

/** Deletes the oldest file and changes the next. Answers what waits until both are as they were. */
function harm(host: ServerHost, damage: (bytes: Buffer) => void): () => Promise<void> {
  const files = segmentFiles(host).slice(0, 2);
  const originals = files.map((file) => readFileSync(file));
  const damaged = Buffer.from(originals[1]!);
  damage(damaged);
  rmSync(files[0]!);
  writeFileSync(files[1]!, damaged);
  return () => expect.poll(() => files.every((file, at) => readFileSync(file).equals(originals[at]!))).toBe(true);
}

const settings = (repository: string): Settings => ({
  ...settingsWith(repository, { automatic: false }),
  ...smallSegments,
  partitions: 1,
});
const times = (names: readonly Step[], count: number): Step[] => Array.from({ length: count }, () => names).flat();

test.runIf(isSoak)(
  'a single node is killed at each step; a reader has its lost and damaged files fetched from the repository',
  async () => {
    const cluster = await ClusterHosts.alone(settings(temporaryDirectory()));
    // Without other replicas, nothing lies between a file that is built and one that is copied.
    const check = await killAt(cluster, times(['unnamed', 'copied', 'sealed', 'released'], 5));
    const host = cluster.node(1);
    await host.client(patient).cluster.createSnapshot(1);
    const repaired = harm(host, (bytes) => bytes.fill(0));
    await check(host);
    await repaired();
  },
);

test('the leader of three is killed while it seals; the scrub has lost and damaged files fetched from a peer', async () => {
  const scrubbed = { sealing: { ...smallSegments.sealing, scrubIntervalMs: 1000 } };
  const cluster = await ClusterHosts.make({ ...settings(''), ...scrubbed });
  const check = await killAt(cluster, rounds<Step[]>(['copied', 'sealed'], times(sealingSteps, 4)));
  const host = cluster.node(1);
  await harm(host, (bytes) => (bytes[bytes.length >> 1]! ^= 1))();
  for (const each of cluster.hosts) await check(each);
});

test.runIf(isSoak)(
  'the leader of three is killed while it merges, and every node has all records afterwards',
  async () => {
    const sealing = { ...smallSegments.sealing, segmentBatches: 3, merge: true, mergeIntervalMs: 50 };
    const cluster = await ClusterHosts.make({ ...settings(''), sealing });
    const check = await killAt(cluster, times(['merged', 'sealed'], 2));
    for (const each of cluster.hosts) await check(each);
  },
);
