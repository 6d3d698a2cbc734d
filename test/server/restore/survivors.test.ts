/** `snapshot restore` with `--survivor` and `--before`. The recovery table's test and the simulator have clusters of several nodes. */
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { FencedReplicas } from '../../../src/core/partition/index.js';
import type { ManifestEntry, PartitionArchive } from '../../../src/core/snapshot/index.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { asPartitionId, asReplicaId } from '../../../src/lib/base/ids.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { excludedHistory, takenBefore } from '../../../src/server/restore/histories.js';
import { runHere, type CommandResult } from '../../cli/command-runner.js';
import { filesBelow } from '../../support/sealing/bit-rot.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode, type TestNode } from '../../support/test-node.js';

const command = ({ node }: TestNode, ...args: string[]): Promise<CommandResult> =>
  runHere(args, { env: { LOGBOOM_ADDRESS: node.addresses.grpc } });
const snapshot = ({ node }: TestNode): Promise<unknown> => node.api.call('CreateSnapshot', { partition: 1 }, {});
const contentsOf = (directory: string): string[] =>
  filesBelow(directory).map((file) => `${file} ${statSync(file).mtimeMs} ${crc32(readFileSync(file))}`);

/** Appends a record for each letter, and waits until each pair of them is a segment. */
async function write(node: TestNode, letters: string): Promise<void> {
  for (const letter of letters) await node.append('s', [letter]);
  const unsealed = async (): Promise<number> => {
    const stream = JSON.parse((await command(node, 'stream', 'describe', 's', '-o', 'json')).text) as Record<
      string,
      number
    >;
    return stream['next_seq']! - stream['sealed_records']!;
  };
  await expect.poll(unsealed).toBeLessThan(2);
}

function dispute(directory: string): Promise<void> {
  return FencedReplicas.load(nodeEnvironmentParts, `${directory}/partitions`).then((fenced) =>
    fenced.add(asPartitionId(1), asReplicaId(1), new LogboomError('STATE_DISPUTED', 'no state has a majority')),
  );
}

/** Starts a node in `old`, with the records `ab` and a snapshot of them. */
async function site({ hasRepository = true } = {}) {
  const root = await temporaryDirectory();
  const repository = `${root}/repository`;
  const old = `${root}/old`;
  const data = `${root}/new`;
  mkdirSync(repository);
  const flags = [
    '--partitions=1',
    '--wal-segment-bytes=4MiB',
    '--limits-batch-bytes=1536KiB',
    '--sealing-segment-batches=2',
    '--sealing-interval-ms=20',
    '--sealing-merge=false',
    '--state-store-flush-age-ms=100',
    '--trim-delay-ms=0',
    '--trim-margin-entries=0',
    ...(hasRepository ? [`--snapshots-repository=${repository}`] : []),
  ];
  const start = (directory: string): Promise<TestNode> => startTestNode({ flags, directory });
  const restore = (...args: string[]): Promise<CommandResult> =>
    runHere(['snapshot', 'restore', `--repository=${repository}`, ...args, ...flags], {
      env: { LOGBOOM_DATA_DIR: data },
    });
  /** Returns the report, and the letters that the restored node has. */
  const restored = async (...args: string[]): Promise<[string, string]> => {
    rmSync(data, { recursive: true, force: true });
    const { code, text, errors } = await restore(...args);
    expect(code, errors).toBe(0);
    if (!hasRepository)
      for (const name of readdirSync(repository)) rmSync(`${repository}/${name}`, { recursive: true });
    const started = await start(data);
    const read = await command(started, 'read', 's', '-o', 'raw', '--partial');
    await started.stop();
    return [text + errors, read.text.replaceAll('\n', '')];
  };
  const copy = (name: string): string => {
    cpSync(old, `${root}/${name}`, { recursive: true });
    return `${root}/${name}`;
  };
  const node = await start(old);
  await node.call('createStream', { name: 's' });
  await write(node, 'ab');
  if (hasRepository) await snapshot(node);
  const { clusterId } = await node.node.api.call('DescribeCluster', {}, {});
  return { root, repository, old, data, node, clusterId, start, restore, restored, copy };
}

const says = (words: string): unknown => expect.stringContaining(words);

test('a survivor gives its newer records, and neither it nor the old history changes', async () => {
  const { root, repository, old, data, node, clusterId, start, restore, restored } = await site();
  await write(node, 'cde');
  await node.stop();
  const originals = (): string[] => [old, `${repository}/${clusterId}`].flatMap(contentsOf);
  const before = originals();
  const all = contentsOf(root);
  expect((await restore('--survivor', old, '--dry-run')).text).toContain(
    `from the store and the log of node 1, in ${old}`,
  );
  expect(contentsOf(root)).toEqual(all);
  for (const inside of [old, `${old}/new`, root])
    expect((await restore('--survivor', old, `--data-dir=${inside}`)).errors).toContain('Move the survivor');
  expect((await restore('--survivor', `${root}/typo`)).errors).toContain('holds no member');
  expect((await restore('--survivor', repository)).errors).toContain('use a copy outside');
  expect((await restore('--survivor', old, '--cluster', 'another')).errors).toContain(
    `belongs to cluster ${clusterId}`,
  );
  expect(await restored('--survivor', old)).toEqual([says('last append'), 'abcde']);
  expect(originals()).toEqual(before);

  // The snapshot that the restore has made is the new cluster's, so a purge reaches it.
  const uploaded = filesBelow(repository).filter((file) => /chunks|segments/.test(file) && !file.includes(clusterId));
  const next = await start(data);
  await next.call('deleteStream', { name: 's' });
  expect(await command(next, 'erase', 'purge', 's', '--wait')).toMatchObject({ code: 0 });
  expect(uploaded).not.toEqual([]);
  expect(filesBelow(repository).filter((file) => uploaded.includes(file))).toEqual([]);
});

test('damage in a survivor costs only the records that nothing else has', async () => {
  const { node, restored, copy } = await site();
  await write(node, 'cde');
  await node.stop();
  const harmed = (name: string, pattern: RegExp): string => {
    const directory = copy(name);
    for (const file of filesBelow(directory)) if (pattern.test(file)) writeFileSync(file, 'rot');
    return `--survivor=${directory}`;
  };
  expect(await restored(harmed('store', /\.(ldb|seg)$/))).toEqual([says('from the log of node 1'), 'abcde']);
  expect(await restored(harmed('log', /\.wal$/))).toEqual([says('from the store of node 1'), 'abcde']);
  expect(await restored(harmed('both', /\.(wal|ldb)$/))).toEqual([
    expect.stringMatching(/from the repository.*damaged.*WARNING/s),
    'ab',
  ]);
});

test('an old survivor undoes no erasure, and one with another history is not mixed in', async () => {
  const { old, node, start, restore, restored, copy } = await site();
  await node.stop();
  const backup = copy('backup');
  const later = await start(old);
  await write(later, 'c');
  await snapshot(later);
  expect(await command(later, 'erase', '{topic="s"} |= "a"', '--yes', '--wait')).toMatchObject({ code: 0 });
  await later.stop();
  expect(await restored('--survivor', backup)).toEqual([says('not newer than the snapshot'), 'bc']);

  const rival = await start(backup);
  await write(rival, 'x');
  await expect.poll(async () => (await command(rival, 'status', '-o', 'json')).text).toContain('HISTORY_DIVERGED');
  await rival.stop();
  await (await start(backup)).stop();
  const { errors } = await restore('--survivor', backup, '--dry-run');
  const [, manifest = ''] = /another history.*--without (\S+\.json)/s.exec(errors) ?? [];
  expect((await restored('--survivor', backup, '--without', manifest))[1]).toBe('abx');
});

test('a cluster without a repository is restored through an empty directory, and a dispute needs a choice', async () => {
  const { old, node, restore, restored } = await site({ hasRepository: false });
  await write(node, 'cde');
  await node.stop();
  expect((await restored('--survivor', old))[1]).toBe('abcde');
  await dispute(old);
  expect(await restored('--survivor', old)).toEqual([says('disputed, and its store is not used'), 'abcde']);
  rmSync(`${old}/wal`, { recursive: true });
  expect((await restore('--survivor', old, '--dry-run')).errors).toContain('--trust');
  expect(await restored('--survivor', old, '--trust', old)).toEqual([says('because of --trust'), 'abcde']);
});

test('a lost repository, and the history that only it had, take --allow-missing', async () => {
  const { repository, old, node, restore, restored } = await site();
  expect(await command(node, 'topic', 'update', 's', '--local-bytes=1')).toMatchObject({ code: 0 });
  await snapshot(node);
  await expect.poll(() => readdirSync(`${old}/partitions/1.segments`)).toEqual([]);
  await write(node, 'c');
  await node.stop();
  expect((await restored('--survivor', old))[1]).toBe('abc');
  for (const lost of [repository, `${old}/wal`]) rmSync(lost, { recursive: true });
  mkdirSync(repository);
  expect((await restore('--survivor', old, '--dry-run')).errors).toContain('is not the repository of cluster');
  expect((await restore('--survivor', old, '--dry-run', '--allow-missing')).text).toContain('seqs 0 to 1 of topic s');
  expect(await restored('--survivor', old, '--allow-missing')).toEqual([says('seqs 0 to 1 of topic s'), 'c']);
});

test('--before takes the newest earlier snapshot, and names an erasure that it undoes', async () => {
  const { root, repository, data, node, restore, restored } = await site();
  await write(node, 'c');
  await snapshot(node);
  await write(node, 'd');
  const time = new Date().toISOString();
  cpSync(repository, `${root}/earlier`, { recursive: true });
  expect(await command(node, 'erase', '{topic="s"} |= "a"', '--yes', '--wait')).toMatchObject({ code: 0 });
  await node.stop();
  expect((await restore('--before', time)).errors).toMatch(/partition 1 has no snapshot from before .*its oldest/s);
  // An erasure that is not finished has not deleted the earlier snapshots yet.
  cpSync(`${root}/earlier`, repository, { recursive: true });
  expect(await restored('--before', time)).toEqual([says('ERASURE_ROLLED_BACK'), 'abc']);

  // A restore writes this file last, so without it the restore counts as interrupted.
  rmSync(`${data}/node.json`);
  for (const other of [[], ['--before', '2d']])
    expect((await restore(...other)).errors).toContain(`unfinished restore with --before ${time}`);
});

test('a restore reads few of thousands of manifests', async () => {
  const entries = Array.from(
    { length: 4000 },
    (_, at) => ({ name: `${4000 - at}`, lsn: 4000 - at, term: 1 }) as ManifestEntry,
  );
  let reads = 0;
  const read = async (name: string): Promise<object> => {
    reads += 1;
    return { createdUnixMs: Number(name), nodeId: 1, softwareVersion: '0.4.0' };
  };
  const archive = { read } as unknown as PartitionArchive;
  const options = { without: [], allowMissing: false, beforeUnixMs: 1234, signal: new AbortController().signal };
  expect((await excludedHistory(archive, entries, options)).size).toBe(0);
  expect((await takenBefore(archive, entries, options))[0]?.lsn).toBe(1233);
  expect(reads).toBeLessThan(30);
});
