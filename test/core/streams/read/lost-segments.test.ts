/** Segments that were declared lost: their records keep their seqs, and everything else goes on around them. */
import { expect, test } from 'vitest';
import {
  expectResult,
  firstSeqCommand,
  retentionCommand,
  type ReadPageRequest,
} from '../../../../src/core/streams/index.js';
import { pageRecords } from '../support/oracle.js';
import { SealedPartition } from '../support/sealed-partition.js';

/** Three segments of three batches each, and one batch in the store. The second segment is lost. */
async function partitionWithLoss(batchRecords = 2) {
  const partition = new SealedPartition();
  partition.featureLevel = 4;
  partition.create('s');
  for (let batch = 0; batch < 10; batch += 1)
    await partition.mustAppend(
      's',
      Array.from({ length: batchRecords }, (_, at) => `${batch * batchRecords + at}`),
    );
  const segments = [await partition.seal('s', 3), await partition.seal('s', 3), await partition.seal('s', 3)];
  const { id, streamId } = segments[1]!;
  partition.lacking.add(id);
  await partition.release();
  partition.machine.segments.takeChanges();
  const lose = { type: 'lose-segment', streamId, id } as const;
  expectResult(partition.run(lose), 'segment-lost');
  return { partition, segments, streamId, lose };
}

async function readAll(partition: SealedPartition, first: ReadPageRequest): Promise<string[]> {
  const seen: string[] = [];
  for (let request = first; ;) {
    const page = await partition.pages.readPage(partition.history, 's', request);
    const lsns = page.slices.flatMap(({ lsn, windowCount }) => Array<number>(windowCount).fill(lsn));
    const records = await pageRecords(page, request.direction);
    seen.push(...records.map(({ value }, at) => (lsns[at] === 0 ? 'lost' : String(value))));
    if (page.end === 'stream') return seen;
    request = { ...request, start: { type: 'token', token: page.nextPageToken } };
  }
}

const all = (batchRecords: number): string[] =>
  Array.from({ length: 10 * batchRecords }, (_, seq) =>
    Math.floor(seq / (3 * batchRecords)) === 1 ? 'lost' : `${seq}`,
  );

test('readers pass a lost segment from every seq, while the store releases its batches and after a snapshot', async () => {
  const { partition } = await partitionWithLoss();
  for (const change of [
    () => Promise.resolve(),
    () => partition.release(1),
    () => partition.release(),
    () => partition.install(),
  ]) {
    await change();
    for (let seq = 0; seq < 20; seq += 1) {
      const request = { start: { type: 'seq', seq }, limit: 3 } as const;
      expect(await readAll(partition, { ...request, direction: 'forward' })).toEqual(all(2).slice(seq));
      expect(await readAll(partition, { ...request, direction: 'backward' })).toEqual(
        all(2)
          .slice(0, seq + 1)
          .reverse(),
      );
    }
  }
});

test('a large lost segment is read in several batches', async () => {
  const { partition } = await partitionWithLoss(2500);
  expect(await readAll(partition, { start: { type: 'edge' }, direction: 'forward', limit: 10_000 })).toEqual(all(2500));
});

test('a loss retires the file, needs feature level 4, and happens once', async () => {
  const { partition, segments, streamId, lose } = await partitionWithLoss();
  const { segments: table } = partition.machine;
  expect(table.takeChanges().retiredIds).toEqual([lose.id]);
  expect(partition.run(lose)).toMatchObject({ type: 'refused' });
  await partition.release();
  expect(partition.machine.clearing.storedFrom(streamId)).toBe(18);
  await partition.install();
  expect([...partition.machine.segments.all()].map(({ id }) => id)).toEqual([segments[0]!.id, segments[2]!.id]);
  expect(partition.machine.segments.lostOf(streamId)).toMatchObject([{ fromSeq: 6, toSeq: 12 }]);
  partition.featureLevel = 3;
  expect(() => partition.run(lose)).toThrow('needs feature level 4');
});

test('an erasure has nothing to rewrite in a lost segment', async () => {
  const { partition, streamId } = await partitionWithLoss();
  const { lsn } = expectResult(partition.run({ type: 'erase-records', streamId, ranges: [7, 9] }), 'records-erased');
  expect(partition.run({ type: 'forget-erased', streamId, lsn })).toEqual({ type: 'erased-forgotten' });
});

test('retention goes on from a seq at which only the lost file had a batch', async () => {
  const { partition, streamId } = await partitionWithLoss();
  await partition.release();
  expectResult(partition.run({ type: 'set-first-seq', streamId, firstSeq: 8, bytesBefore: 0 }), 'first-seq-set');
  const stream = partition.view('s');
  const aged = { ...stream, config: { ...stream.config, retentionAgeMs: 1 } };
  const command = await retentionCommand(partition.history, aged, stream.lastAppendMs + 2);
  expect(command).toMatchObject({ firstSeq: 20 });
  expectResult(partition.run(await firstSeqCommand(partition.history, stream, 10)), 'first-seq-set');
  expectResult(partition.run(command!), 'first-seq-set');
  expect(partition.machine.segments.lostOf(streamId)).toEqual([]);
});

test('batches that are declared lost unsealed count as an erasure, so that copies of them are dropped', async () => {
  const { partition, streamId } = await partitionWithLoss();
  const { segment } = await partition.build('s', 1);
  const lost = { ...segment, sha256: '0'.repeat(64), fileBytes: 0, search: undefined, isLost: true } as const;
  expectResult(partition.run({ type: 'seal-segment', segment: lost }), 'segment-sealed');
  const lsn = partition.store.appliedLsn;
  const lastErasure = (): number | undefined => partition.machine.streamById(streamId)?.erasures.lastLsn;
  expect(lastErasure()).toBe(lsn);
  await partition.install();
  expect(lastErasure()).toBe(lsn);
});
