/** Repositories as careless copies leave them, and locations as careless hands type them. */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { FileObjectStore } from '../../../src/core/object-store/file.js';
import { folderLevels } from '../../../src/core/snapshot/index.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { runHere, type CommandResult } from '../../cli/command-runner.js';
import { readStream } from '../../integration/support/contents.js';
import { startLocalNode, type LocalNode } from '../../integration/support/local-node.js';
import { smallSettings } from '../../integration/support/small-settings.js';
import { mountSmallFileSystem } from '../../integration/support/small-file-system.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import { eventually } from '../../support/patience.js';
import { isSoak } from '../../support/rounds.js';

const start = (data: string, repository: string): Promise<LocalNode> =>
  startLocalNode(data, {
    ...smallSettings,
    partitions: 1,
    sealing: { merge: false, segmentBatches: 2, intervalMs: 20 },
    snapshots: { repository, maxAgeMs: '1h' },
  });
const verify = (repository: string, ...more: string[]): Promise<CommandResult> =>
  runHere(['snapshot', 'verify', '--repository', repository, '--partitions=1', ...more]);
const restore = (repository: string, data: string, ...more: string[]): Promise<CommandResult> =>
  runHere(['snapshot', 'restore', '--repository', repository, '--partitions=1', `--data-dir=${data}`, ...more]);
const newData = (): string => path.join(temporaryDirectory(), 'data');
const records = ['a', 'b', 'c', 'd'].map((letter) => letter.repeat(1000));

interface Stored extends LocalNode {
  readonly repository: string;
  /** The folder of the cluster in the repository. */
  readonly cluster: string;
}

/** A node with two snapshots, each of which has added a segment. */
async function stored(): Promise<Stored> {
  const repository = path.join(temporaryDirectory(), 'repository');
  const node = await start(newData(), repository);
  const { client } = node;
  await client.streams.create('app');
  for (const [at, record] of records.entries()) {
    await client.append('app', [record]);
    if (at % 2 === 0) continue;
    await expect.poll(async () => (await client.streams.get('app')).sealedRecords).toBe(at + 1);
    await client.cluster.createSnapshot(1);
  }
  return { ...node, repository, cluster: path.join(repository, (await client.cluster.describe()).clusterId) };
}

async function expectRestored(repository: string): Promise<void> {
  const data = newData();
  expect(await verify(repository)).toMatchObject({ code: 0, errors: '' });
  expect(await restore(repository, data)).toMatchObject({ code: 0 });
  const { client } = await start(data, repository);
  expect((await readStream(client, 'app')).values.map(String)).toEqual(records);
  await client.cluster.createSnapshot(1);
}

/** Moves a file or a folder elsewhere, and leaves a link to it. Returns the new place. */
function replaceByLink(place: string): string {
  const target = path.join(temporaryDirectory(), 'moved');
  renameSync(place, target);
  symlinkSync(target, place);
  return target;
}

test('a repository whose repository.json is damaged or gone is restored', async () => {
  const { repository, stop } = await stored();
  await stop();
  const identity = path.join(repository, 'repository.json');
  writeFileSync(identity, '');
  expect((await restore(repository, newData())).errors).toContain('put it back as it was, or delete it');
  rmSync(identity);
  expect(await restore(repository, newData(), '--dry-run')).toMatchObject({ code: 0 });
  expect(existsSync(identity)).toBe(false);
  await expectRestored(repository);
});

test('folders and objects behind symbolic links count, and a link without a target is no empty folder', async () => {
  const { repository, cluster, client, stop } = await stored();
  const segments = replaceByLink(path.join(cluster, '1/segments'));
  const manifests = path.join(cluster, '1/manifests');
  for (const name of readdirSync(manifests)) replaceByLink(path.join(manifests, name));
  replaceByLink(cluster);
  // A repeated `ln -s` leaves such a loop. This one sorts before every cluster.
  symlinkSync(repository, path.join(repository, '-loop'));
  await client.cluster.createSnapshot(1);
  await stop();

  renameSync(segments, `${segments}.away`);
  const refused = await restore(repository, newData(), '--allow-missing');
  expect([refused.code, refused.errors]).toEqual([1, expect.stringMatching(/link \S+segments is missing: mount it/)]);
  renameSync(`${segments}.away`, segments);
  await expectRestored(repository);
});

test('a purge deletes nothing through a link in a linked folder, and no foreign file there', async () => {
  const { repository, cluster, client, node, stop } = await stored();
  const chunks = replaceByLink(path.join(cluster, '1/chunks'));
  // Each repeated `ln -s` puts a link to the folder into the folder.
  for (const name of ['again', 'twice']) symlinkSync(chunks, path.join(chunks, name));
  writeFileSync(path.join(chunks, 'notes.txt'), 'not ours');
  await client.streams.create('secret');
  await client.append('secret', ['hunter2']);
  await client.streams.delete('secret');
  const env = { LOGBOOM_ADDRESS: node.addresses.grpc };
  expect(await runHere(['erase', 'purge', 'secret', '--wait'], { env })).toMatchObject({ code: 0 });
  await stop();
  expect(readdirSync(chunks)).toEqual(expect.arrayContaining(['again', 'twice', 'notes.txt']));
  await expectRestored(repository);
});

test('a purge waits for an object that is a link, because its target would keep the bytes', async () => {
  const { cluster, client } = await stored();
  const target = path.join(temporaryDirectory(), 'target');
  const link = path.join(cluster, `1/chunks/${'a'.repeat(64)}-${'a'.repeat(16)}`);
  writeFileSync(target, 'hunter2');
  symlinkSync(target, link);
  const { id } = await client.erasures.purge(['gone']);
  const listed = async () => (await client.erasures.list({ id }))[0];
  await eventually(async () => expect((await listed())?.waitsFor).toContain(`${link} is a symbolic link`));
  rmSync(link);
  await eventually(async () => expect((await listed())?.state).toBe('done'));
});

test('an object behind a link whose target is away is unavailable, and not missing', async () => {
  const directory = temporaryDirectory();
  const store = await FileObjectStore.open({ directory, ...nodeEnvironmentParts, linkLevels: folderLevels });
  const get = (name: string): Promise<Uint8Array> => store.get(name, { bytesMax: 1 });
  await expect(get('c/1/chunks/a')).rejects.toMatchObject({ code: 'NOT_FOUND' });
  for (const link of ['folder', 'object']) symlinkSync(path.join(directory, '.away'), path.join(directory, link));
  for (const name of ['folder/1/chunks/a', 'object'])
    await expect(get(name), name).rejects.toMatchObject({ code: 'UNAVAILABLE' });
});

test('a copy that ended between the confirmations and the manifests does not pass as whole', async () => {
  const { repository, cluster, stop } = await stored();
  await stop();
  const manifests = path.join(cluster, '1/manifests');
  const [newest = '', older = ''] = readdirSync(manifests).sort();
  // Garbage collection leaves the confirmation of an older manifest behind for a while.
  renameSync(path.join(manifests, older), path.join(repository, 'older'));
  expect(await verify(repository)).toMatchObject({ code: 0 });
  renameSync(path.join(repository, 'older'), path.join(manifests, older));

  rmSync(path.join(manifests, newest));
  const [verified, restored] = [await verify(repository), await restore(repository, newData())];
  expect([verified.code, restored.code]).toEqual([1, 0]);
  for (const { text, errors } of [verified, restored]) {
    expect(text).toContain(`${newest} of the snapshot repository is missing`);
    expect(errors).toContain('check that the copy is complete');
  }
});

test('--remove-damaged deletes nothing in a folder that was renamed', async () => {
  const { repository, cluster, stop } = await stored();
  await stop();
  renameSync(cluster, `${cluster}.old`);
  const { code, text } = await verify(repository, '--remove-damaged');
  expect([code, text]).toEqual([1, expect.stringContaining(`must be named ${path.basename(cluster)}/1/`)]);
  renameSync(`${cluster}.old`, cluster);
  await expectRestored(repository);
});

test('a restore from a wrong location creates nothing there, and names a near miss', async () => {
  const { repository, cluster, stop } = await stored();
  await stop();
  const above = path.dirname(repository);
  const before = readdirSync(above, { recursive: true });
  for (const [location, advice] of [
    [`${repository}-typo`, 'Check the path or URL'],
    [above, 'Its folder repository is one'],
    [cluster, 'give the location above it'],
  ] as const) {
    const { code, errors } = await restore(location, newData());
    expect([code, errors]).toEqual([1, expect.stringContaining(advice)]);
  }
  expect(readdirSync(above, { recursive: true })).toEqual(before);

  const link = path.join(temporaryDirectory(), 'link');
  symlinkSync(repository, link);
  for (const spelling of [`${repository}/`, `file://${above}//repository/`, `${cluster}/..`, `${link}/`])
    expect(await verify(spelling), spelling).toMatchObject({ code: 0 });
});

test('a URL that lacks a slash, or a word that no shell has expanded, does not become a local directory', async () => {
  const directory = temporaryDirectory();
  for (const typed of ['s3:/bucket/logs', 'gs:bucket', 'file:/mnt', 'nas:/export', '~/snapshots', '$BACKUP/logs'])
    expect((await verify(`${directory}/${typed}`)).errors, typed).toContain('looks mistyped');
  const { client } = await start(newData(), `${directory}/s3:/bucket`);
  await expect.poll(async () => JSON.stringify((await client.cluster.diagnose()).findings)).toContain('looks mistyped');
  expect(readdirSync(directory)).toEqual([]);

  // An earlier release may have stored the only copies there.
  mkdirSync(`${directory}/s3:`);
  await expect.poll(() => client.cluster.createSnapshot(1)).toMatchObject({ manifest: expect.any(String) as string });
});

test('a node says how to bring back a staging directory that a cleanup has deleted', async () => {
  const { repository, client, node } = await stored();
  rmSync(path.join(repository, '.staging'), { recursive: true });
  await client.append('app', ['more']);
  await expect(node.api.call('CreateSnapshot', { partition: 1 }, {})).rejects.toThrow(
    /\.staging is missing.*create it/,
  );
  mkdirSync(path.join(repository, '.staging'));
  await expect.poll(() => client.cluster.createSnapshot(1)).toMatchObject({ manifest: expect.any(String) as string });
});

test('a read-only repository is verified, and a restore says to copy it', async (context) => {
  const mounted = path.join(temporaryDirectory(), 'mounted');
  const refusal = mountSmallFileSystem(mounted, 2 ** 24);
  if (refusal !== undefined) return context.skip(refusal);
  const { repository, stop } = await stored();
  await stop();
  cpSync(repository, mounted, { recursive: true });
  expect(spawnSync('mount', ['-o', 'remount,ro', mounted]).status).toBe(0);
  expect(await verify(mounted)).toMatchObject({ code: 0 });
  expect(await restore(mounted, newData(), '--dry-run')).toMatchObject({ code: 0 });
  expect((await restore(mounted, newData())).errors).toContain('copy it to a writable place');
});

test('an erasure names the cluster from which this one was restored, until that is deleted', async () => {
  const { repository, cluster, stop } = await stored();
  await stop();
  const data = newData();
  expect(await restore(repository, data)).toMatchObject({ code: 0 });
  const { client, node } = await start(data, repository);
  const env = { LOGBOOM_ADDRESS: node.addresses.grpc };
  const erased = async (text: string): Promise<string> =>
    (await runHere(['erase', `{} |= "${text}"`, '--yes', '--wait'], { env })).text;
  expect(await erased('aaa')).toContain(`The prefix ${path.basename(cluster)}/ in `);
  // Each erasure takes seconds.
  if (!isSoak) return;
  rmSync(cluster, { recursive: true });
  expect(await erased('bbb')).toContain('is done: no node and no snapshot has the bytes');
  writeFileSync(path.join(repository, (await client.cluster.describe()).clusterId, 'restore.json'), '{');
  expect(await erased('ccc')).toMatch(/cannot be checked: .*restore\.json/);
}, 120_000);
