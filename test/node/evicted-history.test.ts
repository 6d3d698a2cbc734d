/** A single node whose history leaves its disk for a repository in a directory. */
import { cp, mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../src/client/index.js';
import { rounds } from '../support/rounds.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { startTestNode } from '../support/test-node.js';

const linesOf = (from: number, to: number): string[] =>
  Array.from({ length: to - from }, (_, at) => `line ${from + at}`);
const namesIn = (directory: string): Promise<string[]> => readdir(directory).catch(() => []);
/** Many rounds of the task that evicts files. */
const someRounds = (): Promise<void> => pause(700);

async function start(directory: string, repository: string) {
  const node = await startTestNode({
    directory: `${directory}/data`,
    flags: [
      '--partitions=1',
      `--snapshots-repository=${repository}`,
      '--snapshots-automatic=false',
      '--trim-mode=archived',
      '--trim-delay-ms=0',
      '--trim-margin-entries=0',
      '--sealing-segment-batches=10',
      '--sealing-interval-ms=10',
      '--state-store-flush-age-ms=100',
    ],
  });
  const client = new LogboomClient({ address: node.node.addresses.grpc, retry: { attemptsMax: 1 } });
  onTestFinished(() => client.close());
  const replica = async () => (await client.cluster.partitions())[0]!.replicas[0]!;
  const files = async (): Promise<string[]> =>
    (await namesIn(`${directory}/data/partitions/1.segments`)).filter((name) => name.endsWith('.seg'));
  const { clusterId } = await client.cluster.describe();
  await expect.poll(() => client.cluster.listSnapshots(1)).toBeDefined();
  return {
    client,
    stop: node.stop,
    replica,
    files,
    prefix: `${clusterId}/1`,
    snapshot: () => client.cluster.createSnapshot(1),
    /** One batch a line, in whole segments. */
    async seal(from: number, to: number): Promise<void> {
      await client.streams.create('s', { localBytes: 1, ifNotExists: true });
      for (const line of linesOf(from, to)) await client.append('s', [line]);
      await expect.poll(async () => (await replica()).sealing?.segments).toBe(to / 10);
    },
    async read(): Promise<string[]> {
      const lines: string[] = [];
      for await (const { text } of client.read('s')) lines.push(text);
      return lines;
    },
  };
}

async function withEvictedFiles() {
  const directory = await temporaryDirectory();
  const repository = `${directory}/repository`;
  const node = await start(directory, repository);
  await node.seal(0, 30);
  await node.snapshot();
  await expect.poll(node.files).toEqual([]);
  return { directory, repository, node };
}

test('while uploads fail, no file goes, however far it is beyond the limits', async () => {
  const directory = await temporaryDirectory();
  const node = await start(directory, `${directory}/repository`);
  const folder = `${directory}/repository/${node.prefix}/segments`;
  await mkdir(`${directory}/repository/${node.prefix}`, { recursive: true });
  await writeFile(folder, 'a file in the place of the folder');
  await node.seal(0, 30);
  await expect(node.snapshot()).rejects.toThrow('segments');
  await someRounds();
  expect([(await node.files()).length, await node.read()]).toEqual([3, linesOf(0, 30)]);

  await rm(folder);
  await node.snapshot();
  await expect.poll(node.files).toEqual([]);
  expect(await node.read()).toEqual(linesOf(0, 30));
});

test('after a restart without any file, the stream begins and ends where it did', async () => {
  const { directory, repository, node } = await withEvictedFiles();
  const { storedBytes } = await node.client.streams.get('s');
  await node.stop();
  const again = await start(directory, repository);
  expect(await again.client.streams.get('s')).toMatchObject({ firstSeq: 0, nextSeq: 30, storedBytes });
  expect(await again.client.append('s', ['line 30'])).toMatchObject({ firstSeq: 30 });
  expect(await again.read()).toEqual(linesOf(0, 31));
  await someRounds();
  expect(await again.files()).toEqual([]);
});

test.each([
  ['an empty place', undefined],
  ['a copy that lacks the segments', '/segments'],
])('a node that is pointed at %s says what to copy, and evicts and trims nothing until then', async (_, leftOut) => {
  const { directory, repository, node: before } = await withEvictedFiles();
  await before.stop();
  const moved = `${directory}/moved`;
  const copy = (without = 'repository.json'): Promise<void> =>
    cp(repository, moved, {
      recursive: true,
      force: false,
      filter: (name) => !name.endsWith('repository.json') && !name.endsWith(without),
    });
  if (leftOut !== undefined) await copy(leftOut);
  const node = await start(directory, moved);
  const { archivedLsn } = await node.replica();
  await node.seal(30, 50);
  const unarchived = await node.files();
  expect(unarchived).toHaveLength(2);
  if (leftOut === undefined) {
    await expect(node.snapshot()).rejects.toMatchObject({ reason: 'REPOSITORY_MISMATCH' });
    await node.client.cluster.adoptRepository({ allowEmpty: true });
  }
  await expect(node.snapshot()).rejects.toThrow(new RegExp(`copy its ${node.prefix}/ here.*Moving the repository`));
  await expect(node.read()).rejects.toThrow('seqs 0 to 9');
  await someRounds();
  const stuck = await node.replica();
  // The segment that the read has missed may have been rebuilt from the log as well.
  expect(await node.files()).toEqual(expect.arrayContaining(unarchived));
  expect(stuck.archivedLsn).toBe(archivedLsn);
  expect(stuck.trimPoint).toBeLessThanOrEqual(archivedLsn!);

  await copy();
  await rename(repository, `${repository}.gone`);
  expect(await node.read()).toEqual(linesOf(0, 50));
  const snapshot = await node.snapshot();
  await expect.poll(node.files).toEqual([]);
  await expect.poll(async () => (await node.replica()).trimPoint).toBe(snapshot.archivedLsn);
  await node.stop();
  expect(await (await start(directory, moved)).read()).toEqual(linesOf(0, 50));
});

const findingsOf = async ({ client }: { client: LogboomClient }) =>
  (await client.cluster.diagnose()).findings.filter(({ code }) => /^(REPOSITORY|SEGMENT)_/.test(code));

test('a node that starts before its mount gives nothing to the empty directory, and resumes when it is there', async () => {
  const { directory, repository, node: before } = await withEvictedFiles();
  await before.stop();
  await rename(repository, `${directory}/unmounted`);
  const node = await start(directory, repository);
  const { archivedLsn } = await node.replica();
  await node.seal(30, 50);
  await expect(node.snapshot()).rejects.toMatchObject({ reason: 'REPOSITORY_MISMATCH' });
  await expect(node.read()).rejects.toMatchObject({ reason: 'REPOSITORY_UNAVAILABLE' });
  await expect(node.client.cluster.adoptRepository()).rejects.toThrow('has no snapshot of this cluster');
  await someRounds();
  expect(await findingsOf(node)).toMatchObject([{ code: 'REPOSITORY_MISMATCH', severity: 'degraded', nodes: [1] }]);
  expect([(await node.files()).length, (await node.replica()).archivedLsn]).toEqual([2, archivedLsn]);
  expect(await namesIn(`${repository}/${node.prefix}`)).toEqual([]);

  await cp(`${directory}/unmounted`, repository, { recursive: true });
  // The usual check of the repository comes only once a minute.
  await expect.poll(() => findingsOf(node)).toEqual([]);
  await node.snapshot();
  await expect.poll(node.files).toEqual([]);
  expect(await node.read()).toEqual(linesOf(0, 50));
});

test('a repository that is swapped under a running node takes no snapshot, and no segment counts as lost', async () => {
  const { directory, repository, node } = await withEvictedFiles();
  await rename(repository, `${directory}/unmounted`);
  await mkdir(`${repository}/.staging`, { recursive: true });
  await node.seal(30, 40);
  await expect(node.snapshot()).rejects.toMatchObject({ reason: 'REPOSITORY_MISMATCH' });
  await expect(node.read()).rejects.toMatchObject({ reason: 'REPOSITORY_UNAVAILABLE' });
  expect([(await node.files()).length, await namesIn(`${repository}/${node.prefix}`)]).toEqual([1, []]);
});

test('during a move, history is read from the copy before the cluster has adopted it', async () => {
  const { directory, repository, node: before } = await withEvictedFiles();
  await before.stop();
  await rm(`${repository}/repository.json`);
  const node = await start(directory, repository);
  expect(await node.read()).toEqual(linesOf(0, 30));
  const { repositoryId, previousRepositoryId } = await node.client.cluster.adoptRepository();
  expect(previousRepositoryId).toMatch(/^[0-9a-f]{32}$/);
  expect(repositoryId).not.toBe(previousRepositoryId);
  expect(await node.client.cluster.adoptRepository()).toEqual({ repositoryId, previousRepositoryId: repositoryId });
  await node.snapshot();
  expect(await findingsOf(node)).toEqual([]);
});

test('a requested snapshot ends a move to a copy, but does not go back to the location before it', async () => {
  const { directory, repository, node: before } = await withEvictedFiles();
  await before.stop();
  const moved = `${directory}/moved`;
  await cp(repository, moved, { recursive: true, filter: (name) => !name.endsWith('repository.json') });
  const node = await start(directory, moved);
  await node.seal(30, 40);
  expect(await findingsOf(node)).toMatchObject([{ code: 'REPOSITORY_MISMATCH' }]);
  await node.snapshot();
  await expect.poll(node.files).toEqual([]);
  expect([await findingsOf(node), await node.read()]).toEqual([[], linesOf(0, 40)]);
  await node.stop();

  await expect((await start(directory, repository)).snapshot()).rejects.toMatchObject({
    reason: 'REPOSITORY_MISMATCH',
  });
});

test('a move ends with a copy that lacks the newest snapshot, also before any segment is sealed', async () => {
  const directory = await temporaryDirectory();
  const [repository, moved] = [`${directory}/repository`, `${directory}/moved`];
  const before = await start(directory, repository);
  // A new cluster pins its repository within a second, which is longer than this node lives.
  await before.client.cluster.adoptRepository({ allowEmpty: true });
  await before.snapshot();
  await cp(repository, moved, { recursive: true, filter: (name) => !/repository\.json|\.staging|probe/.test(name) });
  const { archivedLsn } = await before.snapshot();
  await before.stop();
  const node = await start(directory, moved);
  expect((await node.snapshot()).archivedLsn).toBeGreaterThan(archivedLsn);
  await node.stop();

  await expect((await start(directory, repository)).snapshot()).rejects.toMatchObject({
    reason: 'REPOSITORY_MISMATCH',
  });
});

test('a trickle into many streams makes no small objects, although its records are beyond the limits', async () => {
  const directory = await temporaryDirectory();
  const node = await start(directory, `${directory}/repository`);
  const names = Array.from({ length: rounds(200, 3000) }, (_, at) => `quiet-${at}`);
  for (let from = 0; from < names.length; from += 100) {
    const some = names.slice(from, from + 100);
    await Promise.all(some.map((name) => node.client.streams.create(name, { localAgeMs: 1, localBytes: 1 })));
    for (const line of linesOf(0, 3)) await Promise.all(some.map((name) => node.client.append(name, [line])));
  }
  await node.seal(0, 10);
  await someRounds();
  await node.snapshot();
  const objects = await readdir(`${directory}/repository/${node.prefix}`, { recursive: true });
  expect(objects.filter((name) => name.startsWith('segments/'))).toHaveLength(1);
  expect(objects.length).toBeLessThan(names.length / 10);
});
