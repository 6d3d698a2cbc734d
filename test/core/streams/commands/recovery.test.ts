import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { decodeCommand } from '../../../../src/core/streams/commands/codec.js';
import { decodeStreamValue, encodeStreamValue } from '../../../../src/core/streams/format/index-values.js';
import { streamKey } from '../../../../src/core/streams/format/keys.js';
import { encodeCommand } from '../../../../src/core/streams/index.js';
import { RecoveringPartition } from '../support/recovering-partition.js';

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

async function fourBatches(): Promise<RecoveringPartition> {
  const partition = new RecoveringPartition();
  // No time can be reset to one before 2020.
  partition.timeMs = 1_800_000_000_000;
  partition.create('s');
  for (let seq = 0; seq < 4; seq += 1)
    await partition.write(1, { producer: { id: 'p', epoch: 7, firstRecordNumber: seq } });
  return partition;
}

test('commands and stored streams are those of the golden file, and need feature level 6', async () => {
  const partition = await fourBatches();
  const { batches } = partition;
  const log: string[] = [];
  const streams: string[] = [];
  const note = (): void => {
    log.push(hex(partition.log.at(-1)!));
    streams.push(hex(partition.store.getIndex(streamKey(partition.stream.id))!));
  };
  partition.run({ type: 'reset-time', streamId: partition.stream.id, callerTimeMs: (partition.timeMs -= 1) });
  const entries = await partition.producerEntries();
  partition.deleteAndRecover();
  note();
  partition.putBack(batches.slice(1));
  note();
  partition.putBack(batches.slice(0, 1), { isLost: true });
  note();
  partition.finish(entries);
  note();
  partition.deleteThrough(batches[2]!);
  partition.lowerTo(batches[2]!);
  note();

  const file = new URL('../golden/recovery.json', import.meta.url);
  const golden = JSON.parse(readFileSync(file, 'utf8')) as { log: string[]; streams: string[] };
  expect({ log, streams }).toEqual(golden);
  for (const entry of golden.log) {
    const { command, timeMs } = decodeCommand(Buffer.from(entry, 'hex'));
    expect(hex(encodeCommand(command, { timeMs, featureLevel: 6 }))).toBe(entry);
    expect(() => encodeCommand(command, { timeMs, featureLevel: 5 })).toThrow(/needs feature level 6/);
  }
  const values = golden.streams.map((value) => decodeStreamValue(Buffer.from(value, 'hex')));
  expect(values.map(encodeStreamValue).map(hex)).toEqual(golden.streams);
  expect(golden.streams.map((value) => Buffer.from(value, 'hex')[0])).toEqual([12, 12, 12, 12, 12]);
  expect(values.map(({ firstSeq, recovery }) => [firstSeq, recovery])).toEqual(
    [4, 1, 0, 0, 2].map((seq, at) => [seq, { belowSeq: 4, beganMs: partition.timeMs, manifest: at < 3 ? 'm' : '' }]),
  );
});

test('a recovered stream is hidden until it has its producers, also over a restart', async () => {
  const partition = await fourBatches();
  const { epoch, storedBytes, lastAppendMs } = partition.stream;
  const entries = await partition.producerEntries();
  partition.deleteAndRecover();
  partition.putBack(partition.batches);
  await partition.restart();
  expect(partition.machine.streamByName('s')).toBeUndefined();
  expect(() => partition.view('s')).toThrow('is being recovered');
  expect(() => partition.create('s')).toThrow('is being recovered');

  partition.run({ type: 'recover-producers', streamId: partition.stream.id, entries, isLast: false });
  partition.finish(entries);
  const forks = [{ epoch, seq: 4 }];
  expect(partition.view('s')).toMatchObject({ firstSeq: 0, forks, storedBytes, lastAppendMs, producerCount: 1 });
  expect(partition.finish(entries)).toMatchObject({ reason: 'SEQ_MISMATCH' });
});

test('records that do not fit are refused, and change nothing', async () => {
  const partition = await fourBatches();
  const [first, second, third, fourth] = partition.batches;
  partition.deleteThrough(first!);
  await partition.seal('s');
  partition.deleteThrough(third!);
  const before = partition.stream;
  const results = [
    ...[first!, fourth!].map((batch) => partition.lowerTo(batch)),
    ...[first!, third!, fourth!].map((batch) => partition.putBack([batch])),
  ];
  expect(results).toMatchObject(results.map(() => ({ reason: 'SEQ_MISMATCH' })));
  expect(partition.stream).toEqual(before);
  expect(partition.lowerTo(second!)).toMatchObject({ stream: { firstSeq: 1 } });
  expect(partition.putBack([first!])).toMatchObject({ stream: { firstSeq: 0 } });
});
