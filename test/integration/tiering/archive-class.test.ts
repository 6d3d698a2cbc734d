/** A lifecycle rule has moved objects of the repository to a class that must be restored before a read. */
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { FileObjectStore } from '../../../src/core/object-store/file.js';
import { ObjectStoreError } from '../../../src/core/object-store/types.js';
import { runHere } from '../../cli/command-runner.js';
import { eventually } from '../../support/patience.js';
import { startLocalNode } from '../support/local-node.js';
import { restlessSettings } from '../support/server-process.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

/** Returns the names of the objects in the archive class. A new content is in the ordinary class. */
function withArchiveClass(): Set<string> {
  const moved = new Set<string>();
  const { prototype } = FileObjectStore;
  const real = Object.create(null, Object.getOwnPropertyDescriptors(prototype)) as FileObjectStore;
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(prototype, 'get').mockImplementation(async function (this: FileObjectStore, name, options) {
    if (moved.has(name)) throw new ObjectStoreError('NEEDS_RESTORE', 'the object is in an archive class');
    return real.get.call(this, name, options);
  });
  vi.spyOn(prototype, 'list').mockImplementation(async function (this: FileObjectStore, ...given) {
    const entries = await real.list.apply(this, given);
    return entries.map((entry) => (moved.has(entry.name) ? { ...entry, needsRestore: true as const } : entry));
  });
  vi.spyOn(prototype, 'putIfAbsent').mockImplementation(function (this: FileObjectStore, name, parts, options) {
    if (options?.isRepair) moved.delete(name);
    return real.putIfAbsent.call(this, name, parts, options);
  });
  return moved;
}

test('such an object is stored again from the disk, and without a file it is a finding and no retry', async () => {
  const moved = withArchiveClass();
  const directory = temporaryDirectory();
  const repository = path.join(directory, 'repository');
  const sealing = { merge: false, segmentBatches: 2, intervalMs: 20 };
  const trim = { delayMs: 0, marginEntries: 0 };
  const settings = { ...restlessSettings, partitions: 1, sealing, trim, snapshots: { repository } };
  const { node, client } = await startLocalNode(path.join(directory, 'data'), settings);
  const run = (line: string) => runHere(line.split(' '), { env: { LOGBOOM_ADDRESS: node.addresses.grpc } });
  const objectsIn = (folder: string): string[] =>
    readdirSync(repository, { recursive: true, encoding: 'utf8' }).filter((name) => name.includes(`/1/${folder}/`));
  const snapshot = async (): Promise<void> => {
    await client.topics.create(`other-${performance.now()}`);
    await client.cluster.createSnapshot(1);
  };
  await client.topics.create('web');
  for (const line of ['one', 'two']) await client.append('web', [line]);
  await eventually(async () => expect((await client.streams.get('web')).sealedRecords).toBe(2));
  await eventually(snapshot);

  const [segment] = objectsIn('segments') as [string];
  for (const name of [segment, ...objectsIn('chunks')]) moved.add(name);
  await eventually(snapshot);
  await eventually(() => expect(moved).not.toContain(segment));

  await run('topic update web --local-bytes 1B');
  await eventually(async () => {
    await snapshot();
    expect(readdirSync(path.join(directory, 'data', 'partitions', '1.segments'))).toEqual([]);
  });
  // The log must not have the records, or the segment would be rebuilt from it.
  await eventually(async () => expect((await client.cluster.trim(1)).trimPoint).toBeGreaterThan(0));
  await snapshot();
  moved.add(segment);
  await eventually(async () => {
    await snapshot();
    const { code, text } = await run('status');
    expect([code, text]).toEqual([
      1,
      expect.stringMatching(/seqs 0 to 1 of topic web cannot be read.*archive\s+class/s),
    ]);
  });
  await expect(client.readPage('web', { fromSeq: 0 })).rejects.toMatchObject({
    retryable: false,
    message: expect.stringContaining('archive class') as string,
  });

  moved.clear();
  expect([...(await client.readPage('web', { fromSeq: 0 }))].map(({ text }) => text)).toEqual(['one', 'two']);
});
