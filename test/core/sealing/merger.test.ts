/** Merging on one node: what it keeps, what bounds it, and its races. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { Candidates } from '../../../src/core/sealing/merger.js';
import type { SealingOptions } from '../../../src/core/sealing/types.js';
import { UnarchivedFiles } from '../../../src/core/sealing/unarchived-files.js';
import {
  encodeSegmentValue,
  firstSeqCommand,
  historyReader,
  readBatches,
  retentionCommand,
  type StreamsCommand,
} from '../../../src/core/streams/index.js';
import { decodeValues } from '../streams/support/records.js';
import { never, SealingNode } from './support/sealing-node.js';

const hourMs = 3_600_000;

/** Each batch becomes a segment. Nothing is merged until `upgrade` raises the feature level. */
async function start(count: number, options: Partial<SealingOptions> = {}, config: object = {}) {
  const node = await SealingNode.start({ merge: true, segmentBatches: 1, ...options });
  const { partition, segments } = node;
  const { id: streamId } = partition.create('app');
  const run = (command: object): unknown => partition.run({ streamId, ...command } as StreamsCommand);
  run({ type: 'update-stream', ...config });
  const sent: string[] = [];
  const append = async (batches: number): Promise<void> => {
    for (let batch = 0; batch < batches; batch += 1) {
      partition.timeMs = node.clock.wallMs();
      sent.push(`line ${sent.length}`);
      await partition.mustAppend('app', sent.slice(-1));
      await node.tick();
    }
    await partition.release();
  };
  const upgrade = (): Promise<void> => {
    node.featureLevel = partition.featureLevel = 4;
    return node.tick(5);
  };
  const read = async (): Promise<string[]> => {
    const reader = historyReader({ machine: partition.machine, reader: partition.store, segments });
    const range = { fromSeq: partition.view('app').firstSeq, toSeq: sent.length, storedBytesMax: 1e6 };
    const batches = await readBatches(partition.machine, reader, streamId, range);
    return batches.flatMap(({ payload }) => decodeValues(payload));
  };
  const counts = (): number[] => Array.from(partition.machine.segments.of(streamId), ({ batchCount }) => batchCount);
  const evict = async (): Promise<void> => {
    await node.archive();
    await node.tick(3);
  };
  /** Runs the command when the next file is built and not yet sealed. */
  const duringBuild = (command: object): void => {
    const { sha256 } = node.environment;
    vi.spyOn(node.environment, 'sha256').mockImplementationOnce((bytes) => (run(command), sha256(bytes)));
  };
  await append(count);
  return { node, sent, run, append, upgrade, read, counts, evict, duringBuild };
}

test.each([false, true])('segments are merged from feature level 4 on (index off: %s)', async (indexDisabled) => {
  const { node, sent, upgrade, read, counts } = await start(9, {}, { indexDisabled });
  const [first, last, view] = [node.sealed[0]!, node.sealed[8]!, node.partition.view('app')];
  await upgrade();
  const { toSeq, bytesThrough, appendTimeMsMax } = last;
  const range = { fromSeq: 0, firstAppendTimeMs: first.firstAppendTimeMs, toSeq, bytesThrough, appendTimeMsMax };
  expect(node.sealed).toMatchObject([{ ...range, last: last.last, generation: 1 }]);
  expect(node.sealed[0]!.search === undefined).toBe(indexDisabled);
  expect(await node.fileNames()).toHaveLength(1);
  expect(node.partition.view('app')).toEqual(view);
  await node.partition.install();
  expect([counts(), await read()]).toEqual([[9], sent]);
});

test('a merge builds no index after it was switched off', async () => {
  const { node, sent, run, append, upgrade, read } = await start(1);
  expect(node.sealed[0]!.search).toBeDefined();
  run({ type: 'update-stream', indexDisabled: true });
  await append(8);
  await upgrade();
  expect([node.sealed.map(({ search }) => search), await read()]).toEqual([[undefined], sent]);
});

test('new segments are merged while archived ones wait for a snapshot, and the wait is logged once', async () => {
  const { node, sent, append, upgrade, read, counts } = await start(8);
  await node.archive();
  await append(8);
  const wait = vi.spyOn(UnarchivedFiles.prototype, 'awaitedLsn').mockResolvedValue(1);
  const info = vi.spyOn(node.environment.logger, 'info');
  onTestFinished(() => wait.mockRestore());
  onTestFinished(() => info.mockRestore());
  await upgrade();
  expect(counts()).toEqual([1, 1, 1, 1, 1, 1, 1, 1, 8]);
  expect(info.mock.calls.filter(([message]) => message.includes('waits for a snapshot'))).toHaveLength(1);
  wait.mockRestore();
  await node.tick(5);
  expect([counts(), await read()]).toEqual([[8, 8], sent]);
});

test('sealing.merge switches it off', async () => {
  const { upgrade, counts } = await start(9, { merge: false });
  await upgrade();
  expect(counts()).toHaveLength(9);
});

test('no merge is sealed without a quorum', async () => {
  const { node, upgrade, counts } = await start(8);
  node.voters = [1, 2, 3];
  await upgrade();
  expect([counts().length, (await node.fileNames()).length]).toEqual([8, 9]);
});

test.each([{ retentionAgeMs: 8000 }, { retentionBytes: 130 }])('a segment takes a quarter of %o', async (config) => {
  const { upgrade, counts, run } = await start(7);
  run({ type: 'update-stream', ...config });
  await upgrade();
  expect(counts()).toEqual([3, 3, 1]);
});

test('a merge across a time reset keeps the greatest time', async () => {
  const { node, append, upgrade, run } = await start(3, {}, { retentionAgeMs: hourMs });
  node.clock.leapMs = 1_700_000_000_000;
  await append(1);
  const { appendTimeMsMax } = node.sealed[3]!;
  node.clock.leapMs -= 24 * hourMs;
  node.partition.timeMs = node.clock.wallMs();
  run({ type: 'reset-time', callerTimeMs: 0 });
  await append(7);
  await upgrade();
  const last = { appendTimeMs: node.partition.timeMs };
  expect(node.sealed).toMatchObject([{ batchCount: 3 }, { batchCount: 8, appendTimeMsMax, last }]);
});

test('settled and unchanged segments are not looked at again', async () => {
  const { node, append, upgrade, counts } = await start(13, { segmentBytes: 1024 });
  await upgrade();
  expect(counts()).toEqual([4, 4, 4, 1]);
  const looks = vi.spyOn(Candidates.prototype, 'of');
  await append(1);
  await node.tick(5);
  expect(looks.mock.calls.map(([, segments]) => segments.length)).toEqual([2]);
});

test('a record that is erased during a merge leaves the merged file too', async () => {
  const { node, sent, upgrade, duringBuild, run, read, counts } = await start(8);
  duringBuild({ type: 'erase-records', ranges: [2, 3] });
  await upgrade();
  await node.tick(5);
  expect(run({ type: 'forget-erased', lsn: node.partition.log.length })).toEqual({ type: 'erased-forgotten' });
  expect([counts(), await read(), (await node.fileNames()).length]).toEqual([[8], sent.with(2, ''), 1]);
});

test('a merge is refused if a part expires meanwhile, and its file is deleted', async () => {
  const { node, sent, upgrade, duringBuild, read, counts } = await start(9);
  duringBuild({ type: 'set-first-seq', firstSeq: 1 });
  await upgrade();
  expect([counts(), await read(), (await node.fileNames()).length]).toEqual([[8], sent.slice(1), 1]);
});

test('a segment whose first records have expired is not merged, and those after it are', async () => {
  const { node, sent, run, upgrade, read, counts } = await start(20, { segmentBatches: 2 });
  const { partition, segments } = node;
  const reader = historyReader({ machine: partition.machine, reader: partition.store, segments });
  run(await firstSeqCommand(reader, partition.view('app'), 1));
  await upgrade();
  expect([counts(), await read()]).toEqual([[2, 18], sent.slice(1)]);
});

test('a part that is declared lost meanwhile stays lost, and the others are merged around it', async () => {
  const { node, sent, upgrade, duringBuild, read, counts } = await start(11);
  duringBuild({ type: 'lose-segment', id: node.sealed[2]!.id });
  await upgrade();
  expect([counts(), await read()]).toEqual([[2, 1, 8], sent.with(2, '')]);
});

test('a merged file that no snapshot has is rebuilt from the objects of its first parts and the log', async () => {
  const { node, sent, append, upgrade, read, counts } = await start(3);
  await node.archive();
  await append(5);
  await upgrade();
  await node.disk.removeFile(node.segments.files.pathOf(node.sealed[0]!));
  await expect(read()).rejects.toThrow();
  await node.tick(10);
  expect([counts(), await read(), node.status.missing]).toEqual([[8], sent, []]);
});

test('a lost segment is taken out of the file into which another history has merged it, unless it can still be read', async () => {
  const other = await start(8, {}, { localBytes: 1 });
  await other.upgrade();
  await other.evict();
  const merged = other.node.sealed[0]!;
  expect(merged.batchCount).toBe(8);

  const { node, sent, evict, read } = await start(8, {}, { localBytes: 1 });
  await evict();
  const { id } = node.sealed[3]!;
  node.snapshots.length = 0;
  node.objects.set(merged.id, other.node.objects.get(merged.id)!);
  node.leftValues = [encodeSegmentValue(merged)];
  node.remote.lost.set(id, 'it is missing');
  await node.tick(5);
  expect(node.sealed[3]).toMatchObject({ id, generation: 0 });

  node.objects.delete(id);
  await node.tick(35);
  expect([await read(), node.status.lost]).toEqual([sent, []]);
});

test('remote segments are merged within the budget, and leave the disk again', async () => {
  const options = { segmentBytes: 1024, mergeFetchesPerHour: 5 };
  const { node, sent, upgrade, evict, read, counts } = await start(9, options, { localBytes: 1 });
  await evict();
  const [wholes, ranges] = [vi.spyOn(node.remote, 'readWhole'), vi.spyOn(node.remote, 'readRange')];
  await upgrade();
  expect([counts(), wholes.mock.calls.length]).toEqual([[4, 1, 1, 1, 1, 1], 4]);
  await node.clock.advance(hourMs);
  await node.tick(3);
  expect([counts(), wholes.mock.calls.length, ranges.mock.calls.length]).toEqual([[4, 4, 1], 8, 0]);
  await evict();
  expect([await node.fileNames(), await read()]).toEqual([[], sent]);
});

test('a repository that hangs in a merge does not hold up sealing', async () => {
  const { node, append, upgrade, evict, counts } = await start(8, { builds: 1 }, { localBytes: 1 });
  await evict();
  const reads = vi
    .spyOn(node.remote, 'readWhole')
    .mockImplementation((...args: unknown[]) => never(args[1] as AbortSignal));
  await upgrade();
  await append(2);
  expect([reads.mock.calls.length, counts().length]).toEqual([1, 10]);
});

test('segments beyond the local age are not merged with newer ones', async () => {
  const { node, append, upgrade, counts } = await start(8, {}, { localAgeMs: hourMs });
  await node.clock.advance(hourMs);
  await append(8);
  await upgrade();
  expect(counts()).toEqual([8, 8]);
});

test.each([{ localAgeMs: hourMs }, { localBytes: 25 }])("a dead topic's tail leaves the disk by %o", async (config) => {
  const { node, sent, append, upgrade, evict, read, counts } = await start(2, { segmentBatches: 1000 }, config);
  await upgrade();
  expect(counts()).toEqual([]);
  await append(1);
  await node.clock.advance(hourMs);
  await node.tick(2);
  await node.partition.release();
  await evict();
  expect([counts(), await node.fileNames(), node.partition.store.records.size]).toEqual([[3], [], 0]);
  expect(await read()).toEqual(sent);
});

test('sealing.tailBatches bounds a partition of many short tails', async () => {
  const { node, upgrade } = await start(0, { segmentBatches: 1000, tailBatches: 50 });
  for (let topic = 0; topic < 30; topic += 1) {
    node.partition.create(`topic-${topic}`);
    await node.append(`topic-${topic}`, 1 + (topic % 5));
  }
  await node.tick(3);
  expect(node.sealed).toEqual([]);
  await upgrade();
  await node.partition.release();
  expect(node.partition.store.records.size).toBe(48);
});

test('merging goes on around a damaged file that has no other copy', async () => {
  const { node, upgrade, read, counts } = await start(11);
  await node.disk.removeFile(node.segments.files.pathOf(node.sealed[2]!));
  await expect(read()).rejects.toThrow();
  await upgrade();
  expect(counts()).toEqual([2, 1, 8]);
});

test.each(['repaired', 'fetched'])('a file that a pass has gone around is merged once it is %s', async (how) => {
  const { node, upgrade, read, counts, sent } = await start(9, { segmentBytes: 1024 }, { indexDisabled: true });
  const { files, reads } = node.segments;
  const odd = node.sealed[1]!;
  const obstacle =
    how === 'repaired'
      ? vi.spyOn(files, 'problemOf').mockImplementation(({ id }) => (id === odd.id ? 'it is cut short' : undefined))
      : vi.spyOn(reads, 'isRemote').mockImplementation(({ id }) => id === odd.id);
  await upgrade();
  expect(counts()).toEqual([1, 1, 4, 1, 1, 1]);
  obstacle.mockRestore();
  await node.tick(5);
  expect(counts()).toEqual([2, 4, 1, 1, 1]);
  expect(await read()).toEqual(sent);
});

test('archived history is not rewritten far ahead of the snapshots', async () => {
  const { node, upgrade, evict, counts } = await start(121, { segmentBytes: 1024 });
  await node.archive();
  await upgrade();
  await node.tick(10);
  const waiting = counts().length;
  expect(waiting).toBeGreaterThan(31);
  await evict();
  expect(counts().length).toBeLessThan(waiting);
});

test.each(['retentionAgeMs', 'retentionBytes'])('%s moves through a merged segment with few reads', async (limit) => {
  const { node, upgrade, run } = await start(80);
  await upgrade();
  const { partition, segments } = node;
  const reader = historyReader({ machine: partition.machine, reader: partition.store, segments });
  const [tables, known] = [vi.spyOn(segments.reads, 'table'), new Map()];
  let readingRounds = 0;
  for (let left = 78; left > 0; left -= 1) {
    run({
      type: 'update-stream',
      [limit]: limit === 'retentionAgeMs' ? 1000 * left : partition.view('app').storedBytes - 1,
    });
    const stream = partition.view('app');
    const expected = await firstSeqCommand(reader, stream, stream.firstSeq + 1);
    tables.mockClear();
    const command = await retentionCommand(reader, stream, partition.timeMs, known);
    expect(command).toEqual(stream.firstSeq === 0 ? { ...expected, bytesBefore: undefined } : expected);
    readingRounds += Math.min(1, tables.mock.calls.length);
    run(expected);
  }
  expect(readingRounds).toBe(3);
});
