/** The care of a replica's files: repair, deletion and the scrub. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { encodeSegmentValue } from '../../../src/core/streams/index.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { asReplicaId } from '../../../src/lib/base/ids.js';
import { DiskError } from '../../../src/lib/base/ports/disk.js';
import { never, SealingNode } from './support/sealing-node.js';

async function withSegments(counts: Record<string, number>, options = {}): Promise<SealingNode> {
  const node = await SealingNode.start(options);
  for (const [name, count] of Object.entries(counts)) {
    node.partition.create(name);
    await node.append(name, 2 * count);
  }
  await node.tick(20);
  await node.partition.release();
  return node;
}

test('the only copy of a file is sound again after an error that has passed', async () => {
  const node = await withSegments({ app: 1 });
  const segment = node.sealed[0]!;
  node.simulated.intercept = ({ kind }) => (kind === 'read' ? { kind: 'fail', code: 'EIO' } : undefined);
  expect(await node.segments.files.readChecked(segment)).toBeUndefined();
  await node.tick(2);
  expect(node.status.missing).toHaveLength(1);

  node.simulated.intercept = undefined;
  await node.tick(30);
  expect(node.status.missing).toEqual([]);
  expect(await node.segments.load(segment, new AbortController().signal)).toHaveLength(segment.fileBytes);
});

test('the log has the path at which a file that cannot be fetched belongs', async () => {
  const node = await withSegments({ app: 1 });
  const warn = vi.spyOn(node.environment.logger, 'warn');
  onTestFinished(() => warn.mockRestore());
  const path = node.segments.files.pathOf(node.sealed[0]!);
  await node.disk.removeFile(path);
  await node.segments.files.noteMissing(() => node.sealed);
  await node.tick(5);
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('cannot be fetched'), expect.objectContaining({ path }));
});

test('the files of a deleted stream go while the repair of another waits for a peer', async () => {
  const node = await withSegments({ kept: 1, deleted: 2 });
  const streamId = node.partition.view('deleted').id;
  const lost = node.sealed.find((segment) => segment.streamId !== streamId)!;
  node.voters = [1, 2];
  node.ask = vi.fn(never);
  await node.disk.removeFile(node.segments.files.pathOf(lost));
  await node.segments.files.noteMissing(() => [lost]);
  await node.tick();
  expect(node.ask).toHaveBeenCalled();

  node.partition.run({ type: 'delete-stream', streamId, expectedEpoch: undefined });
  await node.tick(2);
  expect(await node.fileNames()).toEqual([]);
});

test('a file goes if its segment was retired while its name was synced', async () => {
  const node = await withSegments({ app: 1 });
  const segment = node.sealed[0]!;
  const { files } = node.segments;
  const other = { ...segment, sha256: 'f'.repeat(64) };
  vi.spyOn(node.disk, 'syncDirectory').mockImplementationOnce(async () => {
    await files.sweep(() => ({ appliedLsn: other.id, persistedLsn: 0, sealed: () => [other], isBegun: () => false }));
    files.markForSweep(other);
  });
  await files.store(other, { bytes: async () => Uint8Array.of(1) });
  expect(await node.fileNames()).toHaveLength(2);
  await node.tick(2);
  expect(await node.fileNames()).toHaveLength(1);
});

test('a copy for which the leader waits no more releases its place in the queue', async () => {
  const node = await withSegments({ app: 1 });
  const leader = new AbortController();
  const warnings = vi.spyOn(process, 'emitWarning');
  const cancelled: number[] = [];
  for (let id = 100; id < 106; id++) {
    const descriptor = encodeSegmentValue({ ...node.sealed[0]!, id });
    node.segments.onCopy!(descriptor, asReplicaId(2), leader.signal).catch(() => cancelled.push(id));
  }
  await node.tick();
  leader.abort();
  await node.tick();
  // Four are being fetched, and may still be of use.
  expect(cancelled).toEqual([104, 105]);
  expect(warnings).not.toHaveBeenCalled();
});

test('each file is checked within the interval of the scrub, also one that was sealed later', async () => {
  const node = await SealingNode.start({ scrubIntervalMs: 100_000 });
  node.partition.create('app');
  const checks = vi.spyOn(node.segments.files, 'readChecked');
  const soundAt = new Map<number, number>();
  let [longest, checked] = [0, 0];
  for (let second = 0; second < 500; second++) {
    if (second < 200 && second % 10 === 0) await node.append('app', 2);
    await node.tick();
    for (const [{ id }] of checks.mock.calls.slice(checked)) soundAt.set(id, second);
    checked = checks.mock.calls.length;
    for (const { id } of node.sealed) if (!soundAt.has(id)) soundAt.set(id, second);
    longest = Math.max(longest, second - Math.min(...soundAt.values()));
  }
  expect(soundAt.size).toBe(20);
  expect(longest).toBeLessThanOrEqual(100);
  expect(checked).toBeLessThan(1.2 * 5 * 20);
});

test('a start finds a file of another history under a live id, however many files there are', async () => {
  const node = await withSegments({ app: 1 });
  const segment = node.sealed[0]!;
  const { files } = node.segments;
  await files.evict(segment);
  const ids = Array.from({ length: 40 }, (_, at) => 2000 - at);
  for (const id of [...ids, segment.id])
    await files.store({ ...segment, id, sha256: '0'.repeat(64) }, { bytes: async () => Uint8Array.of(1) });
  const sealed = (some: Iterable<number>) => Array.from(some, (id) => ({ ...segment, id, sha256: '0'.repeat(64) }));
  await files.sweep(() => ({ appliedLsn: 2000, persistedLsn: 0, sealed, isBegun: () => false }));
  expect(files.ids()).toEqual([segment.id, ...ids.toReversed()]);

  await node.partition.restart();
  await node.tick(4);
  expect(await node.fileNames()).toHaveLength(40);
  expect(node.status.missing).toMatchObject([{ segment: { id: segment.id } }]);
});

test('a missing file is noticed although the round that took its change has failed', async () => {
  const node = await withSegments({ app: 1 });
  await node.segments.files.evict(node.sealed[0]!);
  await node.partition.restart();
  vi.spyOn(node.partition.machine.segments, 'summaries').mockImplementationOnce(() => {
    throw new LogboomError('STATE_STORE_FAILED', 'too many open files');
  });
  await node.tick(3);
  expect(node.status.missing).toHaveLength(1);
});

test('a damaged file is named again at once after a restart, until it is repaired', async () => {
  const node = await withSegments({ app: 5 }, { scrubIntervalMs: 86_400_000 });
  const segment = node.sealed[3]!;
  const path = node.segments.files.pathOf(segment);
  const intact = await node.disk.readFile(path);
  node.simulated.putFile(path, new Uint8Array(intact.length));
  await node.segments.files.readChecked(segment);
  await node.tick(2);
  for (let restarts = 0; restarts < 2; restarts++) {
    await node.restart();
    await node.tick(3);
    expect(node.status.missing).toMatchObject([{ segment: { id: segment.id } }]);
  }

  node.simulated.putFile(path, intact);
  await node.restart();
  await node.tick(3);
  expect(node.status.missing).toEqual([]);
  expect(await node.fileNames()).toHaveLength(5);
});

test('a damaged file that cannot be opened after a restart does not stop the scrub', async () => {
  const node = await withSegments({ app: 3 }, { scrubIntervalMs: 8000 });
  const segment = node.sealed[1]!;
  const path = node.segments.files.pathOf(segment);
  node.simulated.putFile(path, new Uint8Array(segment.fileBytes));
  await node.segments.files.readChecked(segment);
  await node.tick(2);

  await node.restart();
  const { files } = node.segments;
  const readChecked = files.readChecked.bind(files);
  const checks = vi
    .spyOn(files, 'readChecked')
    .mockImplementation((each) =>
      each.id === segment.id ? Promise.reject(new DiskError('EACCES', path, 'open')) : readChecked(each),
    );
  await node.tick(20);
  expect(new Set(checks.mock.calls.map(([{ id }]) => id)).size).toBe(3);
});

test('frequent restarts do not keep the scrub from any file', async () => {
  const node = await withSegments({ app: 10 }, { scrubIntervalMs: 200_000 });
  const checked = new Set<number>();
  for (const endMs = node.clock.monotonicMs() + 200_000; node.clock.monotonicMs() < endMs;) {
    await node.restart();
    const checks = vi.spyOn(node.segments.files, 'readChecked');
    await node.tick(10);
    for (const [{ id }] of checks.mock.calls) checked.add(id);
  }
  expect(checked.size).toBe(10);
});
