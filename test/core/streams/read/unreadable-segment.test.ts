/** Pages beside sealed segments whose files cannot be read. */
import { expect, test } from 'vitest';
import { isLogboomError } from '../../../../src/lib/base/errors.js';
import type { ReadPageRequest } from '../../../../src/core/streams/index.js';
import { pageRecords } from '../support/oracle.js';
import { SealedPartition } from '../support/sealed-partition.js';

/** Four segments of four records each, and four records in the store. */
async function partitionWithout(lost: readonly number[]): Promise<SealedPartition> {
  const partition = new SealedPartition();
  partition.create('s');
  for (let seq = 0; seq < 20; seq += 2) await partition.mustAppend('s', [`${seq}`, `${seq + 1}`]);
  const ids: number[] = [];
  while (ids.length < 4) ids.push((await partition.seal('s', 2)).id);
  await partition.release();
  for (const index of lost) partition.lacking.add(ids[index]!);
  return partition;
}

/** The records of all pages, and then why there are no more. */
async function readAll(partition: SealedPartition, first: ReadPageRequest): Promise<string[]> {
  const seen: string[] = [];
  for (let request = first; ;) {
    try {
      const page = await partition.pages.readPage(partition.history, 's', request);
      seen.push(...(await pageRecords(page, request.direction)).map(({ value }) => String(value)));
      if (page.end === 'stream') return [...seen, 'end'];
      expect(page.recordCount).toBeGreaterThan(0);
      request = { ...request, start: { type: 'token', token: page.nextPageToken } };
    } catch (error) {
      if (!isLogboomError(error, 'SEGMENT_UNAVAILABLE')) throw error;
      return [...seen, 'unavailable'];
    }
  }
}

function expected(lost: readonly number[], from: number, step: number): string[] {
  const seen: string[] = [];
  for (let seq = from; seq >= 0 && seq < 20; seq += step) {
    if (lost.includes(Math.floor(seq / 4))) return [...seen, 'unavailable'];
    seen.push(`${seq}`);
  }
  return [...seen, 'end'];
}

test.each([[[0]], [[1]], [[3]], [[1, 2]], [[0, 2]], [[1, 3]]])(
  'without the segments %j, a reader gets every record up to the first of them on its way, and then fails',
  async (lost) => {
    const partition = await partitionWithout(lost);
    for (const direction of ['forward', 'backward'] as const) {
      for (const limit of [1, 3, 100]) {
        for (let seq = 0; seq < 20; seq += 1) {
          const seen = await readAll(partition, { start: { type: 'seq', seq }, direction, limit });
          expect(seen, `${direction} from ${seq}, ${limit} a page`).toEqual(
            expected(lost, seq, direction === 'forward' ? 1 : -1),
          );
        }
      }
    }
  },
);
