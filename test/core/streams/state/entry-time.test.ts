/** Append times under clocks that are wrong, and the way back. */
import { expect, test } from 'vitest';
import { decodeCommand } from '../../../../src/core/streams/commands/codec.js';
import { decodeNumberValue } from '../../../../src/core/streams/format/index-values.js';
import { entryTimeKey, timeResetsKey } from '../../../../src/core/streams/format/keys.js';
import { encodeCommand, expiredProducers, getProducer, retentionCommand } from '../../../../src/core/streams/index.js';
import { TestPartition } from '../support/partition.js';

const nowMs = Date.UTC(2026, 0, 1);
const yearMs = 365 * 86_400_000;

function partitionAt(featureLevel: number): TestPartition {
  const partition = new TestPartition();
  partition.featureLevel = featureLevel;
  partition.timeMs = nowMs;
  partition.create('a', { retentionAgeMs: 1000 });
  partition.create('b');
  return partition;
}

async function appendAt(partition: TestPartition, name: string, timeMs: number): Promise<number> {
  partition.timeMs = timeMs;
  return (await partition.mustAppend(name, ['x'])).appendTimeMs;
}

function resetAt(partition: TestPartition, timeMs: number, callerTimeMs = timeMs): void {
  partition.timeMs = timeMs;
  partition.run({ type: 'reset-time', streamId: partition.view('a').id, callerTimeMs });
}

async function timesSince(partition: TestPartition, timeMs: number): Promise<number[]> {
  const request = { start: { type: 'since', timeMs }, direction: 'forward' } as const;
  return (await partition.pages.readPage(partition.store, 'a', request)).slices.map((one) => one.appendTimeMs - nowMs);
}

test('a clock that was ahead affects only the stream that was appended to, also after a restart', async () => {
  const partition = partitionAt(2);
  await appendAt(partition, 'a', nowMs + yearMs);
  expect(await appendAt(partition, 'b', nowMs + 1)).toBe(nowMs + 1);
  await partition.restart();
  // A leader that does not know the level yet.
  partition.featureLevel = 1;
  expect(await appendAt(partition, 'b', nowMs + 2)).toBe(nowMs + 2);
  expect(partition.create('c').createdMs).toBe(nowMs + 2);
  expect(await appendAt(partition, 'a', nowMs + 3)).toBe(nowMs + yearMs);
});

test('at level 1 the partition has one time and writes what 0.1.0 reads; level 2 frees the other streams', async () => {
  const partition = partitionAt(1);
  await appendAt(partition, 'a', nowMs + yearMs);
  partition.timeMs = nowMs;
  expect(partition.create('c').createdMs).toBe(nowMs + yearMs);
  expect(decodeNumberValue(partition.store.getIndex(entryTimeKey)!)).toBe(nowMs + yearMs);
  expect(() => resetAt(partition, nowMs)).toThrow('needs feature level 2');
  partition.featureLevel = 2;
  expect(await appendAt(partition, 'c', nowMs)).toBe(nowMs);
  expect(() => decodeNumberValue(partition.store.getIndex(entryTimeKey)!)).toThrow('version 2, expected 1');
});

test('a jump ahead is followed, and a clock that was never set is not', async () => {
  const partition = partitionAt(2);
  expect(await appendAt(partition, 'a', nowMs + yearMs)).toBe(nowMs + yearMs);
  expect(await appendAt(partition, 'b', 5000)).toBe(nowMs + yearMs);
  resetAt(partition, 5000);
  expect(partition.view('a').lastAppendMs).toBe(nowMs + yearMs);
});

test('a reset brings reads, retention, repeats and producers back to the present', async () => {
  const partition = partitionAt(2);
  const producer = { id: 'p', epoch: 1, firstRecordNumber: 0 };
  await appendAt(partition, 'a', nowMs + 10);
  partition.timeMs = nowMs + yearMs;
  await partition.mustAppend('a', ['x'], { producer });
  await appendAt(partition, 'a', nowMs + 20);
  resetAt(partition, nowMs + 30);
  await partition.restart();
  expect(await appendAt(partition, 'a', nowMs + 40)).toBe(nowMs + 40);

  expect(await timesSince(partition, 0)).toEqual([10, 30, 30, 40]);
  expect(await timesSince(partition, nowMs + 31)).toEqual([40]);
  const context = await partition.pages.getContext(partition.store, 'a', {
    seq: 1,
    before: 1,
    after: 1,
    scope: 'stream',
  });
  expect(context.slices.map((one) => one.appendTimeMs - nowMs)).toEqual([10, 30, 30]);
  expect(await partition.mustAppend('a', ['x'], { producer })).toMatchObject({
    repeated: true,
    appendTimeMs: nowMs + 30,
  });
  expect(getProducer(partition.store, partition.view('a'), 'p')?.lastAppendMs).toBe(nowMs + 30);

  for (const [atMs, firstSeq] of [
    [1030, 1],
    [1031, 3],
  ] as const) {
    const command = await retentionCommand(partition.store, partition.view('a'), nowMs + atMs);
    expect(partition.run(command!)).toMatchObject({ firstSeq });
  }
  partition.timeMs = nowMs + 2000;
  const { command } = await expiredProducers(partition.store, partition.view('a'), nowMs + 2000, {
    producerIdleMs: 1000,
  });
  expect(partition.run(command!)).toMatchObject({ count: 1 });
});

test('one clock that is behind sets nothing back, and times ascend over several resets', async () => {
  const partition = partitionAt(2);
  await appendAt(partition, 'a', nowMs + yearMs);
  resetAt(partition, nowMs - yearMs, nowMs + 50);
  resetAt(partition, nowMs + 50, nowMs - yearMs);
  await appendAt(partition, 'a', nowMs + yearMs);
  resetAt(partition, nowMs + 70);
  await appendAt(partition, 'a', nowMs + 80);
  expect(await timesSince(partition, 0)).toEqual([50, 70, 80]);
  resetAt(partition, nowMs + 60);
  expect(await timesSince(partition, 0)).toEqual([50, 60, 60]);

  const { id: streamId } = partition.view('a');
  expect(Buffer.from(partition.store.getIndex(timeResetsKey(streamId))!).toString('hex')).toBe(
    '01' + '00000000000000010000019b76daa832' + '00000000000000030000019b76daa83c',
  );
  partition.run({ type: 'delete-stream', streamId, expectedEpoch: undefined });
  expect(partition.store.getIndex(timeResetsKey(streamId))).toBeUndefined();
});

test('the entry of a reset, byte for byte', () => {
  const command = { type: 'reset-time', streamId: 3, callerTimeMs: 9 } as const;
  const entry = encodeCommand(command, { timeMs: 7, featureLevel: 2 });
  expect(Buffer.from(entry).toString('hex')).toBe('0148000000059401070309');
  expect(decodeCommand(entry)).toEqual({ timeMs: 7, isTimePerStream: true, command });
});
