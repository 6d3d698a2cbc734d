/** What other systems with two tiers of storage have lost or repeated when a leader changed. */
import { expect, test } from 'vitest';
import { firstSeqCommand, retentionCommand } from '../../../src/core/streams/index.js';
import { SealedPartition } from './support/sealed-partition.js';

const batches = 12;

async function filled(partition: SealedPartition, config = {}): Promise<SealedPartition> {
  partition.create('a', config);
  for (let at = 0; at < batches; at += 1) await partition.append('a', [`line ${at}`.padEnd(100, '.')]);
  return partition;
}

async function retain(partition: SealedPartition): Promise<void> {
  const [reader, stream] = [partition.history, partition.view('a')];
  const due = await retentionCommand(reader, stream, partition.timeMs);
  if (due !== undefined) partition.run(await firstSeqCommand(reader, stream, due.firstSeq));
}

function pageOf(partition: SealedPartition) {
  const request = { start: { type: 'edge' }, direction: 'forward', limit: 100, maxBytes: 1 << 20, acceptCodecs: [] };
  return partition.pages.readPage(partition.history, 'a', request as never);
}

test('a new leader counts records once that are in both its store and a file, and deletes none below the size limit', async () => {
  const { storedBytes } = (await filled(new SealedPartition())).view('a');
  const partition = await filled(new SealedPartition(), { retentionBytes: storedBytes + 1 });
  await partition.seal('a');
  await partition.restart();
  await retain(partition);
  expect(partition.view('a')).toMatchObject({ firstSeq: 0, storedBytes });
  for (let at = 0; at < 3; at += 1) await partition.append('a', ['more'.padEnd(100, '.')]);
  await retain(partition);
  expect(partition.view('a')).toMatchObject({ firstSeq: 3, storedBytes });
});

test.each(['restart', 'install'] as const)(
  'a stream whose store has no batch left begins and ends where it did (%s)',
  async (event) => {
    const partition = await filled(new SealedPartition());
    const [view, page] = [partition.view('a'), await pageOf(partition)];
    await partition.seal('a', 5);
    await partition.seal('a');
    await partition.release();
    expect(partition.store.records.size).toBe(0);
    await partition[event]();
    expect([partition.view('a'), await pageOf(partition)]).toEqual([view, page]);
  },
);

test.each([
  [8, 5],
  [5, 8],
  [5, 5],
])(
  'of two leaders that build the first %d and %d batches, only one seals, and no record is read twice',
  async (first, second) => {
    const partition = await filled(new SealedPartition());
    const page = await pageOf(partition);
    const [won, lost] = [await partition.build('a', first), await partition.build('a', second)];
    expect([partition.run(won).type, partition.run(lost).type]).toEqual(['segment-sealed', 'refused']);
    const rest = await partition.seal('a');
    await partition.release();
    expect([...partition.machine.segments.all()].map(({ id }) => id)).toEqual([won.segment.id, rest.id]);
    expect(await pageOf(partition)).toEqual(page);
    expect(partition.opened).toEqual(new Set([won.segment.id, rest.id]));
  },
);
