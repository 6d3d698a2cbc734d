/** The leader takes marked records out of the tail and out of the segments' files. */
import { expect, test } from 'vitest';
import { historyReader, isRewritten, readBatches } from '../../../src/core/streams/index.js';
import { decodeValues } from '../streams/support/records.js';
import { SealingNode } from './support/sealing-node.js';

/** Two records to a batch, and two batches to a segment. Plain files have the text as it is. */
async function started(batches: number, options = {}, indexDisabled = true) {
  const node = await SealingNode.start(options);
  const { partition } = node;
  const { id: streamId } = partition.create('app');
  const unchanged = { fencingToken: undefined, expectedFencingToken: undefined };
  partition.run({ type: 'update-stream', streamId, indexDisabled, ...unchanged });
  for (let seq = 0; seq < 2 * batches; seq += 2) await partition.mustAppend('app', [`<${seq}>`, `<${seq + 1}>`]);
  await node.tick(5);
  const erase = (...ranges: number[]) => partition.run({ type: 'erase-records', streamId, ranges });
  const inFiles = async () => {
    const files = await Promise.all(node.sealed.map((segment) => node.segments.files.readChecked(segment)));
    const found =
      Buffer.concat(files as Uint8Array[])
        .toString('latin1')
        .match(/(?<=<)\d+(?=>)/g) ?? [];
    return found.map(Number).sort((a, b) => a - b);
  };
  const finish = async () => {
    await node.tick(10);
    expect(isRewritten(partition.machine, partition.log.length)).toBe(true);
    expect(await node.fileNames()).toHaveLength(node.sealed.length);
  };
  return { node, partition, streamId, erase, inFiles, finish };
}

test('only marked segments are written anew, and the tail is sealed although it is small', async () => {
  const { node, partition, streamId, erase, inFiles, finish } = await started(7);
  const before = [...partition.machine.segments.of(streamId)];
  erase(5, 7, 13, 14);
  await finish();
  expect(await inFiles()).toEqual([0, 1, 2, 3, 4, 7, 8, 9, 10, 11, 12]);
  const after = [...partition.machine.segments.of(streamId)];
  expect(after.map(({ generation }) => generation)).toEqual([0, 1, 0, 0]);
  expect([after[0], after[2]]).toEqual([before[0], before[2]]);
  expect(after[1]).toMatchObject({ fromSeq: 4, toSeq: 8, bytesThrough: before[1]!.bytesThrough });
  expect(node.status).toMatchObject({
    problem: '',
    fileBytes: after.reduce((sum, { fileBytes }) => sum + fileBytes, 0),
  });
  await partition.restart();
  expect([...partition.machine.segments.of(streamId)]).toEqual(after);
});

test.each([true, false])('readers get the same from the new files, without marks (plain: %s)', async (isPlain) => {
  const { node, partition, streamId, erase, finish } = await started(4, {}, isPlain);
  erase(1, 2, 4, 8);
  await finish();
  await partition.release();
  partition.run({ type: 'forget-erased', streamId, lsn: partition.log.length });
  const reader = historyReader({ machine: partition.machine, reader: partition.store, segments: node.segments });
  const batches = await readBatches(partition.machine, reader, streamId, { fromSeq: 0, toSeq: 8, storedBytesMax: 1e6 });
  expect(batches.flatMap(({ payload }) => decodeValues(payload))).toEqual(['<0>', '', '<2>', '<3>', '', '', '', '']);
});

test('records that retention has deleted go too', async () => {
  const { partition, streamId, erase, inFiles, finish } = await started(4);
  partition.run({ type: 'set-first-seq', streamId, firstSeq: 2, bytesBefore: 14 });
  erase();
  await finish();
  expect(await inFiles()).toEqual([2, 3, 4, 5, 6, 7]);
});

test('an erasure seals even where sealing is switched off', async () => {
  const { node, erase, inFiles, finish } = await started(6, { isEnabled: false });
  expect(node.sealed).toEqual([]);
  erase(2, 3);
  await finish();
  expect(await inFiles()).toEqual([0, 1, 3]);
});

test.each([1, 2])('an erasure that arrives while %i batches are loaded is not missed', async (batches) => {
  const { node, erase, inFiles, finish } = await started(batches);
  const draft = node.codec.draft.bind(node.codec);
  node.codec.draft = (layout) => {
    node.codec.draft = draft;
    queueMicrotask(() => erase(1, 2));
    return draft(layout);
  };
  erase(0, 1);
  await finish();
  expect(await inFiles()).toEqual(batches === 1 ? [] : [2, 3]);
});

test('a segment that cannot be written anew shows in the status, until it can', async () => {
  const { node, erase, inFiles, finish } = await started(2);
  const { sha256 } = node.environment;
  node.environment.sha256 = () => Promise.reject(new Error('broken'));
  erase(0, 1);
  await node.tick(5);
  expect(node.status.problem).toMatch(/cannot be written anew for an erasure: broken/);
  node.environment.sha256 = sha256;
  await node.tick(30);
  await finish();
  expect([node.status.problem, await inFiles()]).toEqual(['', [1, 2, 3]]);
});

test('a history that has left the disks is written anew in parts, each of which leaves again', async () => {
  const { node, partition, streamId, erase } = await started(80, { segmentBytes: 200 });
  const unchanged = { fencingToken: undefined, expectedFencingToken: undefined };
  partition.run({ type: 'update-stream', streamId, localBytes: 1, ...unchanged });
  await node.tick(5);
  await partition.release();
  await node.archive();
  await node.tick(5);
  expect(await node.fileNames()).toEqual([]);
  erase(0, 160);
  let mostFiles = 0;
  for (let round = 0; round < 50 && !isRewritten(partition.machine, partition.log.length); round++) {
    await node.tick(3);
    mostFiles = Math.max(mostFiles, (await node.fileNames()).length);
    if (node.wantedLsn > node.archivedLsn) await node.archive();
  }
  expect(isRewritten(partition.machine, partition.log.length)).toBe(true);
  expect(mostFiles).toBeLessThan(0.6 * node.sealed.length);
});
