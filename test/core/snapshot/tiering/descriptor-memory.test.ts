/** What a replica keeps in memory for a segment that only the repository has. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { rounds } from '../../../support/rounds.js';
import { descriptorOf, StoredTable } from '../../streams/support/stored-table.js';

const count = rounds(40_000, 200_000);

function heapBytes(): number {
  setFlagsFromString('--expose-gc');
  // The second collection waits until the buffers of the first are freed.
  for (let round = 0; round < 2; round += 1) (runInNewContext('gc') as () => void)();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

test('a segment takes less than 50 bytes, also after all descriptors were read', async () => {
  const stored = await StoredTable.with(
    Array.from({ length: count }, (_, seq) => descriptorOf({ id: seq + 1, fromSeq: seq })),
  );
  for (let group = 0; group < 64; group += 1) stored.commit();
  const first = stored.table;

  const before = heapBytes();
  await stored.load();
  let records = 0;
  for (const { fromSeq, toSeq } of stored.table.all()) records += toSeq - fromSeq;
  expect((heapBytes() - before) / count).toBeLessThan(50);
  expect([records, first.count, stored.table.count]).toEqual([count, count, count]);
});
