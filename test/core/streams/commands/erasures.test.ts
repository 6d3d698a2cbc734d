/** Marks hide records from every read at once, and sealing takes their bytes out of the state. */
import { expect, test } from 'vitest';
import { erasureLimits, isRewritten, readBatches } from '../../../../src/core/streams/index.js';
import { recordSetOf } from '../../../../src/core/streams/format/stored-records.js';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { hasErasedRecord, withErased } from '../../../../src/lib/records/erased.js';
import { LabelledRecords } from '../../../../src/lib/records/windows.js';
import { crc, decodeValues, testCompressor } from '../support/records.js';
import { SealedPartition } from '../support/sealed-partition.js';

const producer = (firstRecordNumber: number) => ({ producer: { id: 'p', epoch: 1, firstRecordNumber } });

async function filled(codec: Codec = Codec.none) {
  const partition = new SealedPartition();
  const { id: streamId } = partition.create('app');
  for (const first of [0, 3, 6]) {
    const texts = [first, first + 1, first + 2].map((seq) => `line ${seq}`);
    await partition.append('app', texts, producer(first), codec);
  }
  const erase = (...ranges: number[]) => partition.run({ type: 'erase-records', streamId, ranges });
  const forget = () => partition.run({ type: 'forget-erased', streamId, lsn: partition.log.length });
  const batches = () =>
    readBatches(partition.machine, partition.history, streamId, { fromSeq: 0, toSeq: 9, storedBytesMax: 1e6 });
  const seqs = async () => {
    const sets = await Promise.all((await batches()).map((batch) => recordSetOf(batch, testCompressor)));
    return sets
      .flatMap(decodeValues)
      .map((value) => value.at(-1) ?? '-')
      .join('');
  };
  return { partition, streamId, erase, forget, batches, seqs };
}

test.each([Codec.none, Codec.zstd])(
  'marked records of codec %i are empty, also after a restart and in a snapshot',
  async (codec) => {
    const { partition, erase, batches, seqs } = await filled(codec);
    await partition.seal('app', 1);
    await partition.release();
    erase(1, 2, 2, 4);
    erase(3, 5, 8, 9);
    expect(await seqs()).toBe('0----567-');
    for (const batch of await batches()) expect(crc(await recordSetOf(batch, testCompressor))).toBe(batch.contentCrc);
    await partition.restart();
    expect(await seqs()).toBe('0----567-');
    await partition.install();
    expect(await seqs()).toBe('0----567-');
  },
);

test('a mark cannot be forgotten while the state has its bytes', async () => {
  const { partition, erase, forget, seqs } = await filled();
  const { storedBytes } = partition.view('app');
  erase(4, 5);
  const lsn = partition.log.length;
  await partition.seal('app', 1);
  expect(forget()).toMatchObject({ reason: 'ERASURE_PENDING' });
  expect(isRewritten(partition.machine, lsn)).toBe(false);
  await partition.seal('app', 1);
  expect(isRewritten(partition.machine, lsn)).toBe(true);
  await partition.release();
  expect(forget()).toEqual({ type: 'erased-forgotten' });
  await partition.restart();
  expect(partition.view('app')).toMatchObject({ storedBytes, erasures: { lastLsn: lsn, marks: [] } });
  expect(await seqs()).toBe('0123-5678');
});

test('a segment that was begun before an erasure holds it open, even if it has only expired records', async () => {
  const { partition, streamId, erase } = await filled();
  const seal = await partition.build('app', 2);
  partition.run({ type: 'set-first-seq', streamId, firstSeq: 3 });
  erase();
  const lsn = partition.log.length;
  expect(isRewritten(partition.machine, lsn)).toBe(false);
  expect(partition.run(seal)).toEqual({ type: 'segment-sealed' });
  expect(isRewritten(partition.machine, lsn)).toBe(false);
});

test('a repeat of a batch with an erased record gets its first answer, and other batches still conflict', async () => {
  const { partition, erase, forget } = await filled();
  erase(4, 5);
  await partition.seal('app');
  await partition.release();
  forget();
  const again = async (first: number, texts: string[]) =>
    partition.propose(await partition.appendCommand('app', texts, producer(first)));
  expect(await again(3, ['line 3', 'line 4', 'line 5'])).toMatchObject({ repeated: true, firstSeq: 3, lastSeq: 5 });
  expect(await again(0, ['a', 'b', 'c'])).toMatchObject({ reason: 'PRODUCER_CONFLICT' });
  expect(partition.view('app').nextSeq).toBe(9);
});

test.each([
  { ranges: [1], reason: 'INVALID_ARGUMENT' },
  { ranges: [2, 2], reason: 'INVALID_ARGUMENT' },
  { ranges: [4, 6, 5, 7], reason: 'INVALID_ARGUMENT' },
  { ranges: [8, 10], reason: 'SEQ_BEYOND_END' },
])('the ranges $ranges are refused', async ({ ranges, reason }) => {
  const { erase, seqs } = await filled();
  expect(erase(...ranges)).toMatchObject({ type: 'refused', reason });
  expect(await seqs()).toBe('012345678');
});

test('a stream has a limit of marks, and they go with it', async () => {
  const { partition, streamId, erase } = await filled();
  const command = { type: 'erase-records', streamId, ranges: [0, 1] } as const;
  partition.group(Array.from({ length: erasureLimits.marksMax }, () => command));
  expect(erase(1, 2)).toMatchObject({ reason: 'ERASURE_PENDING' });
  partition.run({ type: 'delete-stream', streamId, expectedEpoch: undefined });
  expect(await partition.store.scanIndex({ from: Uint8Array.of(0x1c), to: Uint8Array.of(0x1e), limit: 1 })).toEqual([]);
});

test('labels go with the last record that has them', () => {
  const field = (tag: number, ...bytes: number[]) => [tag, bytes.length, ...bytes];
  const labels = (value: string) =>
    field(0x12, ...field(0x1a, ...field(0x0a, 0x6b), ...field(0x12, ...Buffer.from(value))));
  const record = (value: string, set: number) => field(0x0a, ...field(0x0a, ...Buffer.from(value)), 0x20, set);
  const bytes = Uint8Array.from(
    [labels('secret'), record('a', 1), labels('kept'), record('b', 2), record('c', 2)].flat(),
  );
  const shape = { recordCount: 3, hasLabelSets: true };
  const erased = withErased(bytes, shape, (index) => index < 2);
  expect([...erased]).toEqual([0x0a, 2, 0x28, 1, 0x0a, 2, 0x28, 1, ...labels('kept'), ...record('c', 1)]);
  expect(new LabelledRecords(erased, 3).expanded(2, 3)).toEqual(new LabelledRecords(bytes, 3).expanded(2, 3));
  expect([hasErasedRecord(bytes, shape), hasErasedRecord(erased, shape)]).toEqual([false, true]);
});
