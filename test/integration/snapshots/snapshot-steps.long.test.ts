/**
 * kill -9 at named steps of a snapshot, of what follows from it, and of an import, with a directory or an S3 store: at some of
 * them that the seed decides, and in the soak at every one.
 */
import { expect, test } from 'vitest';
import { runHere } from '../../cli/command-runner.js';
import { pause } from '../support/cluster-hosts.js';
import { DeadlySteps, halfSent, type DeadlyStep } from '../support/deadly-steps.js';
import { collectingAfter } from '../support/edited-build.js';
import { SeededRandom, testSeed } from '../support/random.js';
import { S3Server, s3ServerBinary } from '../support/s3-server.js';
import type { ServerHost } from '../support/server-process.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { leftovers, settingsWith, WrittenCluster } from '../support/written-cluster.js';
import { patienceMs } from '../../support/patience.js';
import { isSoak, rounds } from '../../support/rounds.js';

const step = (name: string, file: string, before: string): DeadlyStep => ({ name, file, before });

/** Of a leader. */
const leading: readonly DeadlyStep[] = [
  step(
    'the checkpoint is taken',
    'core/partition/archive/archiver.js',
    'const { state, lsn, term, confState } = checkpoint;',
  ),
  step('a segment is uploaded', 'core/snapshot/write/writer.js', 'this.#fresh.segments.add(segment.name);'),
  step('a chunk or the manifest is stored', 'core/snapshot/write/writer.js', 'this.#uploadedBytes += bytes.length;'),
  step('the manifest is stored', 'core/partition/archive/archiver.js', 'metrics.uploaded(written.uploadedBytes,'),
  step(
    'a quorum has agreed',
    'core/partition/archive/archiver.js',
    'await archive.confirm(manifest, name, { signal });',
  ),
  step('it is confirmed', 'core/partition/archive/archiver.js', 'await committed.propose({ archivedLsn: lsn,'),
  step(
    'a trim is decided',
    'core/partition/archive/trim-proposer.js',
    'await this.#parts.committed.propose({ ...relied,',
  ),
  step('the log is to be trimmed', 'core/partition/replica/replica.js', 'log.setTrimPoint(trimPoint,'),
];

/** Of a leader, too. */
const collecting: readonly DeadlyStep[] = [
  step(
    'a manifest is collected',
    'core/snapshot/gc/collector.js',
    'await run.delete([`${archive.prefixes.manifests}${name}`]);',
  ),
  step(
    'confirmations are collected',
    'core/snapshot/gc/collector.js',
    'await this.delete(names.map((name) => `${this.#archive.prefixes.confirmations}${name}`));',
  ),
  step(
    'chunks are collected',
    'core/snapshot/gc/collector.js',
    'await run.delete(deleted.slice(at, at + deletionObjects).map(objectOf));',
  ),
];

/** Of a replica that fetches, each on the way on which the one before has died. */
const fetching: readonly DeadlyStep[] = [
  step('a snapshot is found', 'core/partition/install/bootstrap.js', 'await restore(archive, manifest, {'),
  step('a segment is fetched', 'core/partition/install/snapshot-import.js', 'await files.store(segment,'),
  step('a segment is on the disk', 'core/snapshot/restore/restorer.js', 'this.#advance(item.fileBytes);'),
  step('a chunk is fetched', 'core/snapshot/read/archived-objects.js', 'return this.#getNamed(this.objectOf(chunk),'),
  step(
    'the store is built',
    'core/partition/install/snapshot-import.js',
    'await prepareInstallation(environment.disk,',
  ),
  step('the import is decided', 'core/partition/install/snapshot-import.js', 'await markReady(environment.disk,'),
  step(
    'it is renamed',
    'core/partition/install/installation.js',
    'await disk.syncDirectory(parentOf(directory));\n}\nexport async function finishInstallation',
  ),
  step('the log is to begin anew', 'core/partition/install/installation.js', 'await resetLog(log, start, held);'),
  step(
    'the old store is to go',
    'core/partition/install/installation.js',
    'await disk.removeTree(directory);\n    await disk.syncDirectory(parent);',
  ),
  step('it is to take its name', 'core/partition/install/installation.js', 'await disk.rename(ready, directory);'),
  step('it has its name', 'core/partition/install/installation.js', 'await settle(disk, directory);\n    return true;'),
];

/** A snapshot may take half of it. */
const graceMs = rounds(15_000, 30_000);
const sealing = { merge: false, segmentBatches: 50, intervalMs: 200 };
const random = new SeededRandom(testSeed());

const namesOf = (steps: readonly DeadlyStep[]): string[] => steps.map(({ name }) => name);

/** Names of some, in their order. */
function someOf(steps: readonly DeadlyStep[], count: number): readonly string[] {
  const left = namesOf(steps);
  while (left.length > count) left.splice(random.below(left.length), 1);
  return left;
}

/** Answers who died of it. */
async function death(running: WrittenCluster, name: string): Promise<ServerHost> {
  const died = Promise.any(running.cluster.hosts.map(async (host) => ({ host, exit: await host.process.exited })));
  // A chunk is collected a grace period after its manifest, which has waited for one too.
  const late = pause(patienceMs + 3 * graceMs).then(() =>
    Promise.reject(new Error(`nobody has come to where ${name}`)),
  );
  const { host, exit } = await running.during(Promise.race([died, late]));
  expect(exit, host.process.log).toEqual({ code: null, signal: 'SIGKILL' });
  return host;
}

/** Archives segments that the stopped node cannot have. It may have copied one of each partition that was not sealed yet. */
async function sealWithout(running: WrittenCluster, away: number): Promise<void> {
  const node = (away % 3) + 1;
  const sealed = async (): Promise<number> => {
    const found = await Promise.all([1, 2].map((id) => running.client.cluster.verifyPartition(id, { node })));
    return found.reduce((sum, { segments }) => sum + segments, 0);
  };
  const before = await sealed();
  await expect
    .poll(() => running.during(sealed()), { interval: 1000, timeout: patienceMs })
    .toBeGreaterThan(before + 2);
  await running.snapshotAndTrim(away);
}

/** Leaders die at the steps `names`, then a replica at the steps `importNames`. */
async function dying(repository: string, names: readonly string[], importNames: readonly string[]): Promise<void> {
  const steps = new DeadlySteps([...leading, ...collecting, ...fetching], collectingAfter(graceMs));
  const running = await WrittenCluster.start({ ...settingsWith(repository), sealing }, random.seed, {
    programOf: () => steps.program,
    // What is written while a node restarts must fit into a snapshot of half the short grace period, also on a busy machine.
    pauseTimes: 20,
  });
  const { cluster } = running;
  for (const name of names) {
    steps.arm(name);
    const host = await death(running, name);
    host.spawn();
    await running.settled();
    await running.snapshotAndTrim();
  }

  const away = await running.follower();
  await running.trimPast(away);
  if (importNames.some((name) => name.includes('segment'))) await sealWithout(running, away);
  const host = cluster.node(away);
  for (const name of importNames) {
    steps.arm(name);
    host.spawn();
    expect(await death(running, name)).toBe(host);
  }
  // Before it serves it has finished what it found; another import may be on its way already, and hide what was left.
  await host.start();
  const left = (): string[] => leftovers(host).filter((name) => name.endsWith('.json'));
  await expect.poll(left, { interval: 10 }).toEqual([]);
  await running.check();
  await cluster.killAll();
  const verified = await runHere(['snapshot', 'verify', '--repository', repository, '--partitions', '2']);
  expect([verified.code, verified.errors], verified.text).toEqual([0, '']);
}

const timeout = 1_800_000;

test.skipIf(isSoak)(
  'nodes die at steps of a snapshot, a trim, a collection and an import, and nothing is lost',
  { timeout },
  () => dying(temporaryDirectory(), someOf([...leading, ...collecting], 1), someOf(fetching, 2)),
);

// Each case has its own cluster. The writers never stop, so one cluster for all would grow to gigabytes, and each step slower.
test.runIf(isSoak).for([
  ['a snapshot and a trim', 'a directory', namesOf(leading), []],
  ['an upload', 'an S3 store', [halfSent], []],
  ['a collection', 'an S3 store', namesOf(collecting), []],
  ['an import', 'an S3 store', [], namesOf(fetching)],
] as const)(
  'nodes die at every step of %s, with %s, and nothing is lost',
  { timeout },
  async ([, store, names, importNames], context) => {
    const isS3 = store === 'an S3 store';
    context.skip(isS3 && s3ServerBinary === undefined);
    await dying(isS3 ? (await S3Server.start()).repositoryUrl('steps') : temporaryDirectory(), names, importNames);
  },
);
