/** The commands of sealing, and what a replica deletes after them. */
import { describe, expect, test } from 'vitest';
import { decodeCommand } from '../../../../src/core/streams/commands/codec.js';
import { Keyspace } from '../../../../src/core/streams/format/keys.js';
import {
  decodeSegmentValue,
  encodeCommand,
  encodeSegmentValue,
  findSealedRepeat,
  firstSeqCommand,
  retentionCommand,
  seqAtTime,
} from '../../../../src/core/streams/index.js';
import { SealedPartition } from '../support/sealed-partition.js';

/** Batches of two records by one producer, a second apart. */
async function filled(batches: number, config = {}) {
  const partition = new SealedPartition();
  partition.create('app', config);
  const commands = [];
  for (let at = 0; at < batches; at += 1) {
    partition.timeMs += 1000;
    const producer = { id: 'p', epoch: 1, firstRecordNumber: 2 * at };
    commands.push(await partition.appendCommand('app', [`a${at % 10}`, `b${at % 10}`], { producer }));
    partition.run(commands.at(-1));
  }
  return { partition, commands };
}

const keysOf = (partition: SealedPartition, keyspace: number): number =>
  partition.store.dump().filter((entry) => parseInt(entry.slice(0, 2), 16) === keyspace).length;

describe('sealing', () => {
  test('leaves one key for a segment, and a fully sealed stream goes on with its seqs after a restart', async () => {
    const { partition } = await filled(20);
    const before = partition.view('app');
    await partition.seal('app');
    await partition.release();
    expect(partition.store.records.size).toBe(0);
    const keyspaces = [Keyspace.batch, Keyspace.producerBatch, Keyspace.begunSegment, Keyspace.segment];
    expect(keyspaces.map((keyspace) => keysOf(partition, keyspace))).toEqual([0, 0, 0, 1]);
    await partition.restart();
    expect(partition.view('app')).toEqual(before);
    expect((await partition.mustAppend('app', ['next'])).firstSeq).toBe(40);
  });

  test('is refused for a segment that was aborted, is sealed already, overlaps, leaves a gap, or has other batches', async () => {
    const { partition } = await filled(12);
    const [aborted, first, overlapping] = [
      await partition.build('app', 4),
      await partition.build('app', 4),
      await partition.build('app', 6),
    ];
    const [second, third] = [await partition.build('app', 4, 8), await partition.build('app', 4, 16)];
    partition.run({ type: 'abort-segments', ids: [aborted.segment.id] });
    const other = { ...second, segment: { ...second.segment, last: { ...second.segment.last, lsn: 2 } } };
    const types = [aborted, second, first, first, overlapping, third, other, second].map(
      (command) => partition.run(command).type,
    );
    expect(types.map((type) => type === 'segment-sealed')).toEqual([
      false,
      false,
      true,
      false,
      false,
      false,
      false,
      true,
    ]);
    await partition.restart();
    expect([...partition.machine.segments.begun]).toEqual([overlapping.segment.id, third.segment.id]);
  });

  test('needs feature level 3, as do the fields that speak of segments', async () => {
    const { partition, commands } = await filled(1);
    const newer = [
      await partition.build('app'),
      { type: 'begin-segment', streamId: 1 },
      { type: 'abort-segments', ids: [1] },
      { type: 'set-first-seq', streamId: 1, firstSeq: 2, bytesBefore: 9 },
      { ...commands[0], repeat: { producerLsn: 2, belowSeq: 2, batch: undefined } },
    ];
    for (const command of newer) {
      expect(() => encodeCommand(command, { timeMs: 1, featureLevel: 2 })).toThrow(/needs feature level 3/);
      expect(decodeCommand(encodeCommand(command, { timeMs: 1, featureLevel: 3 })).command).toEqual(command);
    }
  });
});

describe('a replica keeps its batches', () => {
  test('until the seal is persisted', async () => {
    const { partition } = await filled(6);
    await partition.seal('app');
    await partition.release(Infinity, partition.store.appliedLsn - 1);
    expect(partition.store.records.size).toBe(6);
  });

  test('from the first segment on whose file it lacks, and reads them without the files', async () => {
    const { partition } = await filled(9);
    const segments = [await partition.seal('app', 3), await partition.seal('app', 3), await partition.seal('app', 3)];
    partition.lacking.add(segments[1].id);
    await partition.release();
    expect(partition.store.records.size).toBe(6);
    const page = await partition.pages.readPage(partition.history, 'app', {
      start: { type: 'edge' },
      direction: 'forward',
    });
    expect(page.recordCount).toBe(18);
    expect([...partition.opened]).toEqual([segments[0].id]);
    partition.lacking.clear();
    await partition.release();
    expect(partition.store.records.size).toBe(0);
  });
});

describe('a repeat of a sealed batch', () => {
  test('is judged by the command alone, whether or not the replica still has the batch', async () => {
    const { partition, commands } = await filled(4);
    await partition.seal('app');
    expect(partition.run(commands[1])).toEqual({ type: 'maybe-sealed', producerLsn: 2, lastSeq: 7 });
    expect(await partition.propose(commands[1])).toMatchObject({
      type: 'appended',
      firstSeq: 2,
      lsn: 3,
      repeated: true,
    });
  });

  test('is looked up again if its batch was sealed after the look', async () => {
    const { partition, commands } = await filled(4);
    await partition.seal('app', 1);
    await partition.seal('app', 3);
    const stale = { producerLsn: 2, belowSeq: 2, batch: undefined };
    expect(partition.run({ ...commands[2], repeat: stale }).type).toBe('maybe-sealed');
  });

  test('overlaps if retention has deleted the batch after the look', async () => {
    const { partition, commands } = await filled(4);
    await partition.seal('app');
    const repeat = await findSealedRepeat(partition.history, 1, { producerLsn: 2, lastSeq: 7 }, 0);
    partition.run(await firstSeqCommand(partition.history, partition.view('app'), 2));
    expect(partition.run({ ...commands[0], repeat })).toMatchObject({ reason: 'PRODUCER_OVERLAP' });
  });
});

describe('retention', () => {
  test('is refused inside of a segment that was sealed after it was decided', async () => {
    const { partition } = await filled(4);
    const command = await firstSeqCommand(partition.history, partition.view('app'), 2);
    await partition.seal('app');
    expect(partition.run(command)).toMatchObject({ reason: 'SEGMENT_UNAVAILABLE' });
    expect(partition.view('app').firstSeq).toBe(0);
  });

  test('deletes a segment that cannot be read with its last batch, and no sooner', async () => {
    const { partition } = await filled(8, { retentionAgeMs: 1 });
    const segment = await partition.seal('app', 4);
    await partition.release();
    partition.lacking.add(segment.id);
    const firstSeqAt = async (nowMs: number) =>
      (await retentionCommand(partition.history, partition.view('app'), nowMs))?.firstSeq;
    expect(await firstSeqAt(segment.last.appendTimeMs)).toBeUndefined();
    expect(await firstSeqAt(segment.last.appendTimeMs + 2)).toBe(8);
    await expect(seqAtTime(partition.history, partition.view('app'), segment.last.appendTimeMs)).rejects.toThrow(
      'no file',
    );
  });

  test('and the deletion of a stream leave no descriptor behind, also across a restart', async () => {
    const { partition } = await filled(12);
    for (let count = 0; count < 12; count += 1) await partition.seal('app', 1);
    partition.machine.segments.takeChanges();
    const ids = Array.from(partition.machine.segments.of(1), ({ id }) => id);
    partition.run({ type: 'set-first-seq', streamId: 1, firstSeq: 10 });
    expect(partition.machine.segments.takeChanges().retiredIds).toEqual(ids.slice(0, 5));
    await partition.release();
    expect(keysOf(partition, Keyspace.segment)).toBe(7);
    partition.run({ type: 'delete-stream', streamId: 1, expectedEpoch: undefined });
    expect(partition.machine.segments.count).toBe(0);
    await partition.restart();
    await partition.release();
    expect(partition.store.dump([Keyspace.entryTime])).toEqual([]);
  });
});

test('a search by time reads one file', async () => {
  const { partition } = await filled(40);
  const segments = [];
  for (let count = 0; count < 10; count += 1) segments.push(await partition.seal('app', 4));
  await partition.release();
  expect(await seqAtTime(partition.history, partition.view('app'), segments[6].firstAppendTimeMs + 1)).toBe(50);
  expect([...partition.opened]).toEqual([segments[6].id]);
});

test('a descriptor has these bytes, and every truncation is found', () => {
  const segment = {
    id: 1,
    sealLsn: 2,
    generation: 3,
    streamId: 4,
    fromSeq: 5,
    toSeq: 6,
    batchCount: 7,
    bytesBefore: 8,
    bytesThrough: 9,
    appendTimeMsMax: 10,
    last: { lsn: 11, recordCount: 12, storedBytes: 13, appendTimeMs: 14 },
    fileBytes: 15,
    firstAppendTimeMs: 16,
    search: { version: 17, blockBytes: 18, blockCount: 19, weight: 20, minNanos: -1n, maxNanos: 22n },
    sha256: 'a'.repeat(64),
  };
  const sizes = [8, 8, 4, 8, 8, 8, 4, 8, 8, 8, 8, 4, 4, 8, 8, 8, 1, 4, 4, 8];
  const numbers = sizes.map((bytes, at) => (at + 1).toString(16).padStart(2 * bytes, '0')).join('');
  const bytes = encodeSegmentValue(segment);
  expect(Buffer.from(bytes).toString('hex')).toBe(`01${numbers}0040${'61'.repeat(64)}00022d3100023232`);
  expect(decodeSegmentValue(bytes)).toEqual(segment);
  for (let length = 0; length < bytes.length; length += 1) {
    expect(() => decodeSegmentValue(bytes.subarray(0, length))).toThrow(/damaged/);
  }
});
