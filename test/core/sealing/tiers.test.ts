/** When a replica evicts the files of its segments, and when it fetches them again. */
import { expect, test } from 'vitest';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { SegmentUnreadable } from '../../../src/lib/base/ports/segment-codec.js';
import { SealingNode } from './support/sealing-node.js';

async function withSegments(count: number, options = {}): Promise<SealingNode> {
  const node = await SealingNode.start(options);
  node.partition.create('app');
  await node.append('app', 2 * count);
  await node.tick(5 * count);
  expect(node.sealed).toHaveLength(count);
  return node;
}

async function archived(count: number, options = {}): Promise<SealingNode> {
  const node = await withSegments(count, options);
  await node.partition.release();
  await node.archive();
  return node;
}

async function limit(node: SealingNode, limits: { localAgeMs?: number; localBytes?: number }): Promise<void> {
  const result = node.partition.run({ type: 'update-stream', streamId: node.partition.view('app').id, ...limits });
  expect(result.type).toBe('stream-updated');
  await node.tick(5);
}

/** For each segment, oldest first, whether its file is on the disk. */
async function onDisk(node: SealingNode): Promise<boolean[]> {
  const names = await node.fileNames();
  return node.sealed.map(({ id }) => names.some((name) => name.startsWith(`${id}-`)));
}

const bytesOf = (segments: readonly { fileBytes: number }[]): number =>
  segments.reduce((sum, { fileBytes }) => sum + fileBytes, 0);

test('keeps the newest files that fit, and all files of a stream without limits', async () => {
  const node = await archived(4);
  await node.tick(40);
  expect(await onDisk(node)).toEqual([true, true, true, true]);
  const localBytes = bytesOf(node.sealed.slice(2));
  await limit(node, { localBytes });
  expect(await onDisk(node)).toEqual([false, false, true, true]);
  const bytes = { localBytes, remoteBytes: bytesOf(node.sealed.slice(0, 2)) };
  expect(node.status).toMatchObject({ ...bytes, returningBytes: 0, missing: [] });
  expect(node.sealing.bytesOf(1, node.partition.view('app').id)).toEqual(bytes);

  // The tail takes space too.
  await node.append('app', 1);
  await node.tick(5);
  expect(await onDisk(node)).toEqual([false, false, false, true]);
});

test('evicts a file when its last record is old enough', async () => {
  const node = await archived(2);
  await node.clock.advance(Math.max(0, node.sealed[1]!.last.appendTimeMs - node.clock.wallMs()));
  await limit(node, { localAgeMs: node.clock.wallMs() - node.sealed[0]!.last.appendTimeMs + 60_000 });
  expect(await onDisk(node)).toEqual([true, true]);
  await node.tick(70);
  expect(await onDisk(node)).toEqual([false, false]);
});

test('evicts nothing before the store has let go of the batches, a snapshot names it, and the object is there', async () => {
  const node = await withSegments(2);
  await node.archive();
  await limit(node, { localBytes: 1 });
  expect(await onDisk(node)).toEqual([true, true]);

  node.archivedLsn = 0;
  await node.partition.release();
  await node.tick(5);
  expect(await onDisk(node)).toEqual([true, true]);

  await node.archive();
  node.objects.delete(node.sealed[1]!.id);
  await node.tick(40);
  expect(await onDisk(node)).toEqual([false, true]);
});

test('evicts nothing while the repository is away, and goes on afterwards', async () => {
  const node = await archived(2);
  const { isKept } = node.remote;
  node.remote.isKept = () => Promise.reject(new LogboomError('REPOSITORY_UNAVAILABLE', 'away'));
  await limit(node, { localBytes: 1 });
  await node.tick(40);
  expect(await onDisk(node)).toEqual([true, true]);
  node.remote.isKept = isKept;
  await node.tick(40);
  expect(await onDisk(node)).toEqual([false, false]);
});

test('keeps a file if the limit is removed while its object is read back', async () => {
  const node = await archived(1);
  node.remote.isKept = async () => {
    node.partition.run({ type: 'update-stream', streamId: node.partition.view('app').id, localBytes: 0 });
    node.objects.clear();
    return true;
  };
  await limit(node, { localBytes: 1 });
  expect(await onDisk(node)).toEqual([true]);
});

test('fetches the files again when the limit is raised or removed, also after a restart', async () => {
  const node = await archived(3);
  await limit(node, { localBytes: 1 });
  await node.partition.restart();
  await node.tick(5);
  expect(await onDisk(node)).toEqual([false, false, false]);
  expect(node.status).toMatchObject({ localBytes: 0, missing: [] });

  await limit(node, { localBytes: node.sealed[2]!.fileBytes });
  expect(await onDisk(node)).toEqual([false, false, true]);
  await limit(node, { localBytes: 0 });
  expect(await onDisk(node)).toEqual([true, true, true]);
  expect(node.status).toMatchObject({ localBytes: bytesOf(node.sealed), remoteBytes: 0, returningBytes: 0 });
});

test('files that return do not fill the disk, and one that cannot be fetched is reported', async () => {
  const node = await archived(2);
  await limit(node, { localBytes: 1 });
  const freeBytes = node.disk.freeBytes.bind(node.disk);
  node.disk.freeBytes = async () => -1;
  await limit(node, { localBytes: 0 });
  const returnProblem: unknown = expect.stringContaining('nearly full');
  expect(node.status).toMatchObject({ returningBytes: bytesOf(node.sealed), returnProblem, missing: [] });

  node.disk.freeBytes = freeBytes;
  node.objects.delete(node.sealed[1]!.id);
  await node.tick(70);
  expect(await onDisk(node)).toEqual([true, false]);
  const missing = [{ segment: node.sealed[1], problem: expect.stringContaining('no copy') as unknown }];
  expect(node.status).toMatchObject({ returningBytes: 0, returnProblem: '', missing });
});

test('files wait for a repository that is away, and do not count as damage', async () => {
  const node = await archived(2);
  await limit(node, { localBytes: 1 });
  const [objects, { isKept }] = [[...node.objects], node.remote];
  node.objects.clear();
  node.remote.isKept = () => Promise.reject(new LogboomError('REPOSITORY_UNAVAILABLE', 'it is away'));
  await limit(node, { localBytes: 0 });
  await node.tick(100);
  const returnProblem: unknown = expect.stringContaining('cannot be fetched');
  expect(node.status).toMatchObject({ returningBytes: bytesOf(node.sealed), returnProblem, missing: [] });

  for (const [id, bytes] of objects) node.objects.set(id, bytes);
  node.remote.isKept = isKept;
  await node.tick(70);
  expect(await onDisk(node)).toEqual([true, true]);
  expect(node.status).toMatchObject({ returningBytes: 0, returnProblem: '', missing: [] });
});

test('seals a stream that is too short-lived for segments, if it has local limits', async () => {
  const node = await SealingNode.start();
  node.partition.create('app');
  node.partition.run({ type: 'update-stream', streamId: node.partition.view('app').id, retentionAgeMs: 60_000 });
  await node.append('app', 4);
  await node.tick(10);
  expect(node.sealed).toEqual([]);
  await limit(node, { localBytes: 1 });
  await node.tick(10);
  expect(node.sealed).toHaveLength(2);
});

test('files do not return because a tail has shrunk by being sealed', async () => {
  const node = await archived(2);
  const localBytes = 4 * bytesOf(node.sealed);
  await limit(node, { localBytes });
  await node.partition.mustAppend('app', ['x'.repeat(localBytes)]);
  await node.tick(5);
  expect(await onDisk(node)).toEqual([false, false]);
  await node.append('app', 1);
  await node.tick(10);
  await limit(node, { localAgeMs: 0 });
  expect(await onDisk(node)).toEqual([false, false, true]);
  await limit(node, { localBytes: localBytes + 1 });
  expect(await onDisk(node)).toEqual([true, true, true]);
});

test('a damaged file whose object is lost stays, and does not keep the later files on the disk', async () => {
  const node = await archived(3);
  const [first] = node.sealed;
  node.objects.delete(first!.id);
  node.segments.files.noteDamage(first!, 'it has another hash');
  node.remote.lost.set(first!.id, 'it has no copy');
  await limit(node, { localBytes: 1 });
  expect(await onDisk(node)).toEqual([true, false, false]);
});

test('while the disk is short, files that are beyond the limits again no longer count as returning', async () => {
  const node = await archived(3);
  await limit(node, { localBytes: 1 });
  node.disk.freeBytes = async () => -1;
  await limit(node, { localBytes: 0 });
  const { fileBytes } = node.sealed[2]!;
  await limit(node, { localBytes: fileBytes });
  await node.tick(40);
  expect(node.status).toMatchObject({ returningBytes: fileBytes, remoteBytes: bytesOf(node.sealed) });
});

test.each([false, true])(
  'a rewritten file that waits for a snapshot holds up no newer one (restart: %s)',
  async (restarts) => {
    const node = await archived(4);
    await limit(node, { localBytes: bytesOf(node.sealed.slice(2)) });
    node.partition.run({ type: 'erase-records', streamId: node.partition.view('app').id, ranges: [0, 1] });
    await node.tick(10);
    if (restarts) await node.partition.restart();
    await limit(node, { localBytes: 1 });
    expect(await onDisk(node)).toEqual([true, false, false, false]);
    expect(node.status.remoteBytes).toBe(bytesOf(node.sealed.slice(1)));
    await node.archive();
    await node.tick(5);
    expect([await onDisk(node), node.status.localBytes]).toEqual([[false, false, false, false], 0]);
  },
);

/** These files are too small for a real overview to be kept, so their first bytes stand in for it. */
async function withCache(count: number): Promise<SealingNode> {
  const node = await archived(count);
  node.coldOptions = { ...node.coldOptions, cacheBytes: 2 ** 20 };
  node.codec.overview = async () => [{ offset: 0, length: 16 }];
  await node.restart();
  return node;
}

/** A rewrite also caches the whole of the old file, which only a purge removes at once. */
async function overviewIds({ disk }: SealingNode): Promise<number[]> {
  const ids: number[] = [];
  for (const name of (await disk.exists('/data/cold-cache')) ? await disk.list('/data/cold-cache') : []) {
    const file = await disk.open(`/data/cold-cache/${name}`, 'read');
    if ((await file.read(new Uint8Array(17), 0)) === 16) ids.push(parseInt(name));
    await file.close();
  }
  return ids.sort((a, b) => a - b);
}

const idsOf = (node: SealingNode): number[] => node.sealed.map(({ id }) => id);

test('the cache lets go of the overview of a segment that is rewritten or deleted, and not of a live one', async () => {
  const node = await withCache(3);
  await limit(node, { localBytes: 1 });
  const ids = idsOf(node);
  expect(await overviewIds(node)).toEqual(ids);
  const streamId = node.partition.view('app').id;
  node.partition.run({ type: 'erase-records', streamId, ranges: [0, 1] });
  await node.tick(10);
  expect(idsOf(node)).not.toContain(ids[0]);
  await node.tick(35);
  expect(await overviewIds(node)).toEqual(ids.slice(1));
  node.partition.run({ type: 'set-first-seq', streamId, firstSeq: 4 });
  await node.tick(35);
  expect(await overviewIds(node)).toEqual(ids.slice(2));
});

test('the overview of a segment that an erasure rewrites during its eviction does not reach the cache', async () => {
  const node = await withCache(1);
  const [before] = idsOf(node);
  const { files } = node.segments;
  const read = files.read.bind(files);
  let resume: (() => void) | undefined;
  files.read = async (segment, offset, length) => {
    const bytes = await read(segment, offset, length);
    if (length === 16) await new Promise<void>((resolve) => (resume = resolve));
    return bytes;
  };
  await limit(node, { localBytes: 1 });
  node.partition.run({ type: 'erase-records', streamId: node.partition.view('app').id, ranges: [0, 1] });
  await node.tick(10);
  expect(idsOf(node)).not.toContain(before);
  resume!();
  await node.tick(2);
  expect(await overviewIds(node)).toEqual([]);
});

test('a full disk or an unreadable overview does not hold up an eviction', async () => {
  const node = await withCache(2);
  const overview = node.codec.overview.bind(node.codec);
  node.codec.overview = (path) =>
    path.includes(`/${idsOf(node)[0]}-`) ? Promise.reject(new SegmentUnreadable('damaged')) : overview(path);
  node.disk.freeBytes = async () => -1;
  await limit(node, { localBytes: 1 });
  expect([await onDisk(node), await overviewIds(node)]).toEqual([[false, false], []]);
});
