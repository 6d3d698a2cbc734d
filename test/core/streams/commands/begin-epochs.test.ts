import { expect, test } from 'vitest';
import { encodeCommand, lastEpochsOf, type StreamsCommand } from '../../../../src/core/streams/index.js';
import { encodeLastEpochsValue } from '../../../../src/core/streams/format/epoch-values.js';
import { lastEpochsKey } from '../../../../src/core/streams/format/keys.js';
import { TestPartition } from '../support/partition.js';

async function threeRecords() {
  const partition = new TestPartition();
  partition.featureLevel = 6;
  const { id: streamId, epoch } = partition.create('s');
  await partition.mustAppend('s', ['a', 'b', 'c'], { producer: { id: 'p', epoch: 0, firstRecordNumber: 0 } });
  const command: StreamsCommand = { type: 'begin-epochs', salt: 77, cuts: [{ streamId, epoch, seq: 1 }], history: 'h' };
  return { partition, command, epoch };
}

test('the epoch ends at the cut, and records and producers stay, also over a restart', async () => {
  const { partition, command, epoch } = await threeRecords();
  const late = await partition.appendCommand('s', ['d'], { expectedEpoch: epoch });
  expect(partition.run(command)).toEqual({ type: 'epochs-begun', isOutdated: false });
  await partition.restart();
  expect(partition.view('s')).toMatchObject({ forks: [{ epoch, seq: 1 }], nextSeq: 3 });
  expect(partition.run(late)).toMatchObject({ facts: { fork_seq: 1 } });
  const producer = { id: 'p', epoch: 0, firstRecordNumber: 3 };
  expect(await partition.mustAppend('s', ['d'], { producer })).toMatchObject({ firstSeq: 3 });
});

test('an epoch ends no earlier than a deletion that has overtaken its cut', async () => {
  const { partition, command, epoch } = await threeRecords();
  partition.run({ type: 'set-first-seq', streamId: partition.view('s').id, firstSeq: 3, expectedEpoch: epoch });
  partition.run(command);
  expect(partition.view('s')).toMatchObject({ forks: [{ epoch, seq: 3 }], firstSeq: 3 });
});

test('a deletion that expects an epoch is refused once that has ended', async () => {
  const { partition, command, epoch } = await threeRecords();
  partition.run(command);
  const late = { type: 'set-first-seq', streamId: partition.view('s').id, firstSeq: 3, expectedEpoch: epoch } as const;
  expect(partition.run(late)).toMatchObject({ reason: 'STREAM_EPOCH_MISMATCH' });
  expect(partition.view('s').firstSeq).toBe(0);
});

test('a repeated command changes nothing', async () => {
  const { partition, command } = await threeRecords();
  partition.run(command);
  const view = partition.view('s');
  expect(partition.run(command)).toEqual({ type: 'epochs-begun', isOutdated: true });
  expect(partition.view('s')).toEqual(view);
  expect(lastEpochsOf(partition.store)).toEqual({ lsn: 3, history: 'h' });
});

test('a deleted stream does not hold up the others, and only a command with a history leaves a note', async () => {
  const { partition, command, epoch } = await threeRecords();
  const cuts = [{ streamId: 99, epoch: 1, seq: 0 }, ...command.cuts];
  expect(partition.run({ ...command, cuts, history: undefined })).toMatchObject({ isOutdated: false });
  expect(partition.view('s').epoch).not.toBe(epoch);
  expect(lastEpochsOf(partition.store)).toEqual({ lsn: 0, history: '' });
});

test('the note is part of a snapshot', async () => {
  const { partition, command } = await threeRecords();
  partition.run(command);
  const view = await partition.machine.logicalView(partition.store);
  expect(view.isLive(lastEpochsKey, partition.store.getIndex(lastEpochsKey)!)).toBe(true);
});

test('the command needs level 6, and its layouts are fixed', () => {
  const command = { type: 'begin-epochs', salt: 7, cuts: [{ streamId: 3, epoch: 4, seq: 5 }], history: 'h' } as const;
  expect(() => encodeCommand(command, { timeMs: 9, featureLevel: 5 })).toThrow('feature level');
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
  expect(hex(encodeCommand(command, { timeMs: 9, featureLevel: 6 }))).toMatch(/^0161.*950109079193030405a168$/);
  expect(hex(encodeLastEpochsValue({ lsn: 3, history: 'h' }))).toBe('010000000000000003000168');
});
