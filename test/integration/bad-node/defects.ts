/** The ways to spoil the odd node that take more than a restart with another setting. */
import { spawnSync } from 'node:child_process';
import { cpSync, readFileSync, renameSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, type TestContext } from 'vitest';
import { covers, type DiskMark } from '../../../src/server/cluster/rollback/marks-file.js';
import { eventually } from '../../support/patience.js';
import { rot } from '../../support/sealing/bit-rot.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { readStream } from '../support/contents.js';
import { freePorts } from '../support/free-ports.js';
import { ServerHost, type Settings } from '../support/server-process.js';
import { ShiftedClock } from '../support/shifted-clock.js';
import { mountSmallFileSystem } from '../support/small-file-system.js';
import { TcpProxy } from '../support/tcp-proxy.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { patient, replicaOn, settingsWith, streams, until } from '../support/written-cluster.js';
import { oddNode, searchedTopic, soundNodes, type Scene } from './scene.js';

/** Undoes a defect. */
export type Mend = () => Promise<void> | void;

const mib = 2 ** 20;

export async function restartWith(scene: Scene, settings: Settings, program?: readonly string[]): Promise<Mend> {
  await scene.restart(settings, program);
  return () => scene.restart();
}

/** Copies a node's data as a snapshot of its disk would, and lets the node go on from there. */
async function copyDisk({ written }: Scene, node: number): Promise<string> {
  const host = written.cluster.node(node);
  const copy = path.join(temporaryDirectory(), 'data');
  await host.process.kill();
  cpSync(host.dataDirectory, copy, { recursive: true });
  await written.cluster.start();
  await written.progress(20);
  return copy;
}

async function putBack({ odd }: Scene, backup: string): Promise<void> {
  await odd.process.kill();
  rmSync(odd.dataDirectory, { recursive: true });
  renameSync(backup, odd.dataDirectory);
  odd.spawn();
}

function marksIn(dataDirectory: string): { own: DiskMark; peers: Record<number, { mark: DiskMark }> } {
  return JSON.parse(readFileSync(path.join(dataDirectory, 'marks.json'), 'utf8')) as ReturnType<typeof marksIn>;
}

/** Returns a backup of the odd node, once node 3 has seen that node go beyond it. */
async function outdatedBackup(scene: Scene): Promise<string> {
  const backup = await copyDisk(scene, oddNode);
  const seen = (): DiskMark => marksIn(scene.written.cluster.node(3).dataDirectory).peers[oddNode]!.mark;
  await expect.poll(() => covers(marksIn(backup).own, seen())).toBe(false);
  return backup;
}

/** A rebuilt replica has a new id, and the first three belong to the founders. */
async function expectRebuilt({ admin }: Scene, partitionIds: readonly number[]): Promise<void> {
  await until(admin, 'the replicas are rebuilt', (partition) => {
    const replica = replicaOn(partition, oddNode);
    return !partitionIds.includes(partition.id) || (replica !== undefined && replica.replicaId > 3 && !replica.learner);
  });
}

export async function rollBack(scene: Scene): Promise<Mend> {
  await putBack(scene, await outdatedBackup(scene));
  return () => expectRebuilt(scene, [1, 2]);
}

/** Only node 2 keeps the last records. Node 3 lacks them, but has seen the odd node run since its backup. */
export async function rollBackBesideWitness(scene: Scene): Promise<Mend> {
  const { cluster } = scene.written;
  const backup = await outdatedBackup(scene);
  await cluster.node(3).process.stop();
  await scene.append();
  await cluster.killAll();
  await putBack(scene, backup);
  cluster.node(3).spawn();
  await scene.expectStatus([3], {
    headline: expect.stringMatching(/; node 1 .*something is blocked/) as string,
    first: { code: 'DISK_ROLLED_BACK', nodes: [oddNode], details: { waits_for: '2' } },
  });
  await cluster.node(2).start();
  return () => expectRebuilt(scene, [1, 2]);
}

export const startWithClock = (scene: Scene, clock: ShiftedClock): Promise<Mend> =>
  restartWith(scene, {}, ['--import', clock.module, ...scene.odd.program]);

async function lead({ admin }: Scene): Promise<void> {
  await eventually(() => admin.cluster.transferLeadership(1, { node: oddNode }));
}

export async function jumpClock(scene: Scene): Promise<Mend> {
  const clock = new ShiftedClock(0);
  await startWithClock(scene, clock);
  await lead(scene);
  clock.set(9);
  return () => clock.set(0);
}

/** The stranger has the same node id and the same streams, so it could take every append that goes astray. */
export async function advertiseStranger(scene: Scene): Promise<Mend> {
  const stranger = await ServerHost.make(settingsWith(temporaryDirectory()));
  await stranger.start();
  const client = stranger.client();
  for (const name of [...streams, searchedTopic]) await client.streams.create(name);
  await scene.restart({ advertisedAddresses: [stranger.address] });
  return async () => {
    await scene.restart();
    for await (const stream of client.streams.list()) expect(stream).toMatchObject({ nextSeq: 0 });
  };
}

/** Two clones get addresses and a repository of their own. Then an original restarts, which leaves its place open. */
export async function startClones(scene: Scene): Promise<Mend> {
  const disks = { 1: await copyDisk(scene, 1), 2: await copyDisk(scene, 2) };
  const staging = await ClusterHosts.make(settingsWith(temporaryDirectory()), 3, disks);
  await scene.odd.process.stop();
  await Promise.all([1, 2].map((node) => staging.node(node).start()));
  await scene.expectServing();
  await scene.odd.start();
  return () => staging.killAll();
}

/** The searched history leaves the disks first, so that a leader without the repository could not serve it. */
export async function changeRepository(scene: Scene, repository: string): Promise<Mend> {
  await scene.admin.topics.update(searchedTopic, { localAgeMs: 1000 });
  for (let batch = 0; batch < 25; batch++) await scene.append();
  await until(scene.admin, 'history has left the disks', ({ replicas }) =>
    replicas.every(({ sealing }) => (sealing?.remoteBytes ?? 0) > 0),
  );
  return restartWith(scene, settingsWith(repository));
}

export async function foreignRepository(): Promise<string> {
  const repository = temporaryDirectory();
  const owner = await ServerHost.make(settingsWith(repository));
  await owner.start();
  await owner.client(patient).cluster.createSnapshot(1);
  await owner.process.stop();
  return repository;
}

export function readOnlyView(directory: string, context: TestContext): string {
  const view = temporaryDirectory();
  const { status } = spawnSync('mount', ['--bind', '-o', 'ro', directory, view]);
  context.skip(status !== 0 && process.env['LOGBOOM_CI_MOUNT'] !== 'required', 'needs Linux and root, to mount');
  expect(status).toBe(0);
  onTestFinished(() => void spawnSync('umount', ['-l', view]));
  return view;
}

export async function damage(scene: Scene): Promise<Mend> {
  const client = scene.written.cluster.client({ ...patient, codec: 'none' });
  const value = 'rotten '.repeat(5000);
  const { shards } = await client.topics.create('damaged', { shards: 2, ifNotExists: true });
  const { name } = shards.find(({ partition }) => partition === 1)!;
  await client.append(name, [value], { producer: { id: 'p', firstRecordNumber: 0 } });
  await lead(scene);
  await eventually(() => rot(scene.odd.dataDirectory, value));
  await expect.poll(async () => (await client.cluster.verifyPartition(1, { node: oddNode })).damaged).toHaveLength(1);
  return async () => {
    await expectRebuilt(scene, [1]);
    expect((await readStream(client, name)).values.map(String)).toEqual([value]);
  };
}

/** Each peer connection of the odd node, whichever side opens it, goes through a proxy that delays the answers. */
export async function slowLink(scene: Scene): Promise<Mend> {
  const { odd, written } = scene;
  const linkPort = await freePorts(1);
  await odd.process.stop();
  const proxies = [await TcpProxy.start(linkPort, odd.port + 2)];
  const detours = new URLSearchParams();
  for (const node of soundNodes) {
    const port = written.cluster.node(node).port + 2;
    const proxy = await TcpProxy.start(port);
    detours.set(`${port}`, new URL(proxy.endpoint).port);
    proxies.push(proxy);
  }
  const preload = new URL(`detours.mjs?${detours.toString()}`, import.meta.url).href;
  await scene.restart({ cluster: { nodes: written.cluster.listed, linkPort } }, ['--import', preload, ...odd.program]);
  const delay = (ms: number): void => proxies.forEach((proxy) => (proxy.answerDelayMs = ms));
  delay(300);
  return () => delay(0);
}

/** Another program fills the disk while the node leads. */
export async function fillDisk(scene: Scene, context: TestContext): Promise<Mend> {
  const { dataDirectory } = scene.odd;
  const moved = path.join(temporaryDirectory(), 'data');
  await scene.odd.process.stop();
  renameSync(dataDirectory, moved);
  const refusal = mountSmallFileSystem(dataDirectory, 200 * mib);
  context.skip(refusal !== undefined, refusal);
  cpSync(moved, dataDirectory, { recursive: true });
  await scene.restart({ disk: { lowWaterMarkBytes: '32MiB', checkIntervalMs: 100 } });
  await lead(scene);
  const filler = path.join(dataDirectory, 'filler');
  const { bavail, bsize } = statfsSync(dataDirectory);
  writeFileSync(filler, Buffer.alloc(bavail * bsize - 8 * mib));
  return () => rmSync(filler);
}
