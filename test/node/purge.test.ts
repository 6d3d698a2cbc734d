/** A node removes from its own files what its partitions have hidden. */
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomClient } from '../../src/client/index.js';
import { asPartitionId } from '../../src/lib/base/ids.js';
import { nodeDisk } from '../../src/lib/platform/node-disk.js';
import { NodeStorage } from '../../src/node/node-storage.js';
import { eventually } from '../support/patience.js';
import { filesHolding } from '../support/purge/files-holding.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { startTestNode } from '../support/test-node.js';

const secret = 'hunter2-secret';
const partition = asPartitionId(1);
const namesIn = (directory: string): Promise<string[]> => readdir(directory).catch(() => []);

function directorySyncs() {
  const syncs = vi.spyOn(nodeDisk, 'syncDirectory');
  onTestFinished(() => syncs.mockRestore());
  return syncs;
}

async function start(directory: string) {
  const starts = vi.spyOn(NodeStorage.prototype, 'start');
  const node = await startTestNode({
    directory: `${directory}/data`,
    flags: [
      '--partitions=1',
      `--snapshots-repository=${directory}/repository`,
      '--snapshots-automatic=false',
      '--trim-mode=archived',
      '--trim-delay-ms=0',
      '--trim-margin-entries=0',
      '--sealing-segment-batches=10',
      '--sealing-interval-ms=10',
    ],
  });
  const storage = starts.mock.contexts.at(-1) as NodeStorage;
  starts.mockRestore();
  const client = new LogboomClient({ address: node.node.addresses.grpc });
  onTestFinished(() => client.close());
  const replica = storage.manager!.replicaOf(partition);
  await eventually(() => client.cluster.listSnapshots(1));
  /** Asks for all that is hidden now. */
  const purgeNow = () => {
    const lsn = replica.lsns.applied;
    const ask = () => storage.purge(new Map([[partition, lsn]]));
    const done = async (): Promise<void> => {
      await eventually(() => expect(replica.purgeArchive(lsn).waitsFor).toBe(''));
      await eventually(() => expect(ask()).toEqual({ isDone: true, waitsFor: '' }));
    };
    return { ask, done };
  };
  const read = async (stream: string): Promise<string[]> => {
    const lines: string[] = [];
    for await (const { text } of client.read(stream)) lines.push(text);
    return lines;
  };
  return { ...node, storage, client, replica, purgeNow, read };
}

test('a deleted topic leaves every file, also with a restart in between, and so does an abandoned import', async () => {
  const directory = await temporaryDirectory();
  const partitions = `${directory}/data/partitions`;
  const first = await start(directory);
  for (const name of ['leak', 'kept']) await first.client.streams.create(name);
  // These appends are not compressed.
  for (const line of [secret, secret.repeat(2000)]) {
    await first.append('leak', [line]);
    await first.append('kept', [`${line.length}`.padEnd(line.length)]);
  }
  const kept = await first.read('kept');
  await first.replica.flush();
  const kinds = (await filesHolding(partitions, secret)).map((path) => path.split('.').at(-1));
  expect(kinds.sort()).toEqual(['blob', 'ldb']);
  await first.client.streams.delete('leak');
  expect(first.purgeNow().ask().isDone).toBe(false);
  await first.stop();
  await mkdir(`${partitions}/1.staging`);
  await writeFile(`${partitions}/1.staging/000005.ldb`, secret);

  const second = await start(directory);
  const syncs = directorySyncs();
  await second.purgeNow().done();
  expect(syncs).toHaveBeenCalledWith(partitions);
  expect(await filesHolding(directory, secret)).toEqual([]);
  expect(await second.read('kept')).toEqual(kept);
});

test('the segments of a deleted topic go, and their pieces in the cache, while those of others stay', async () => {
  const directory = await temporaryDirectory();
  const [segments, cache] = [`${directory}/data/partitions/1.segments`, `${directory}/data/cold-cache`];
  const node = await start(directory);
  const streams = { 'local-leak': {}, 'cold-leak': { localBytes: 1 }, cold: { localBytes: 1 } };
  for (const [name, limits] of Object.entries(streams)) {
    await node.client.streams.create(name, limits);
    for (let line = 0; line < 10; line += 1) await node.append(name, [name === 'cold' ? 'harmless' : secret]);
  }
  await eventually(async () => expect(node.storage.sealing.statusOf(1)?.segments).toBe(3));
  await node.client.cluster.createSnapshot(1);
  await eventually(async () => {
    await node.replica.flush();
    expect(await namesIn(segments)).toHaveLength(1);
  });
  await node.read('cold');
  const keptPieces = await eventually(async () => {
    expect(await namesIn(cache)).toHaveLength(1);
    return namesIn(cache);
  });
  await node.read('cold-leak');
  await eventually(async () => expect(await namesIn(cache)).toHaveLength(2));

  const unpin = node.replica.segments.files.pin(node.replica.lsns.applied);
  for (const name of ['local-leak', 'cold-leak']) await node.client.streams.delete(name);
  await writeFile(`${segments}/7-0123456789abcdef.seg.part`, secret);
  const purge = node.purgeNow();
  await eventually(() => expect(purge.ask().waitsFor).toMatch(/partition 1 still has the file of segment \d+/));
  unpin();
  await purge.done();
  expect([await namesIn(segments), await namesIn(cache)]).toEqual([[], keptPieces]);
  expect(await filesHolding(directory, secret)).toEqual([]);
});

test('a diverged state, the directory of a removed replica and any other part hold it open, by name', async () => {
  const directory = await temporaryDirectory();
  const node = await start(directory);
  const syncs = directorySyncs();
  const ask = (id: number) => node.storage.purge(new Map([[id, 0]]));
  for (const [id, path] of [
    [1, `${directory}/data/diverged/1`],
    [5, `${directory}/data/partitions/5.segments`],
  ] as const) {
    await mkdir(path, { recursive: true });
    await eventually(() => expect(ask(id).waitsFor).toContain(path));
    syncs.mockClear();
    await rm(path, { recursive: true });
    await eventually(() => expect(ask(id).isDone).toBe(true));
    expect(syncs).toHaveBeenCalledWith(dirname(path));
  }
  expect(node.storage.purge(new Map([[1, 1e6]])).waitsFor).toMatch(/has applied LSN \d+, and not yet 1000000/);
  node.storage.addPurgedPart(() => ({ isDone: false, waitsFor: 'the index is being rebuilt' }));
  expect(ask(5)).toEqual({ isDone: false, waitsFor: 'the index is being rebuilt' });
});
