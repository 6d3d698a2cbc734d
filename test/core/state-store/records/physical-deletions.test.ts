import { expect, test } from 'vitest';

import { noStoreFaults, SimulatedStoreProvider } from '../../../../cluster-sim/simulated-ordered-store.js';
import { asLsn, type Lsn } from '../../../../src/lib/base/ids.js';
import { Semaphore } from '../../../../src/lib/async/semaphore.js';
import { PhysicalDeletions } from '../../../../src/core/state-store/records/physical-deletions.js';
import { RecordsStore } from '../../../../src/core/state-store/records/records-store.js';
import { recordsKey } from '../../../../src/core/state-store/common/sealed-values.js';
import { bytes, crc32, realClock, seededRandom } from '../support.js';
import { eventually } from '../../../support/patience.js';

async function deletionsOf(
  records: number[],
  {
    requested = [],
    reclaimBytesMin = 1 << 20,
    value = 'v',
  }: { requested?: number[]; reclaimBytesMin?: number; value?: string } = {},
) {
  const sweepDeletionsMin = 4;
  const faults = { ...noStoreFaults, flushMsMin: 0, flushMsMax: 1 };
  const provider = new SimulatedStoreProvider({ clock: realClock, random: seededRandom(1), faults });
  const store = await provider.open('/records', { writeBufferBytes: 1 << 20, tableBytes: 1, blockCacheBytes: 0 });
  await store.write(records.map((lsn) => ({ type: 'put', key: recordsKey(asLsn(lsn)), value: bytes(value) })));
  await store.flush();
  const removedRequests: Lsn[] = [];
  const deletions = new PhysicalDeletions({
    records: await RecordsStore.open({ directory: '', provider: { open: () => Promise.resolve(store) }, crc32 }),
    gate: new Semaphore(1),
    clock: realClock,
    sweepDeletionsMin,
    reclaimBytesMin,
    requested: requested.map(asLsn),
    onDone: (lsns) => void removedRequests.push(...lsns),
    onSwept: () => {},
    onFailure: (error) => {
      throw error;
    },
  });
  const left = (): number[] => records.filter((lsn) => store.get(recordsKey(asLsn(lsn))) !== undefined);
  return { deletions, left, removedRequests };
}

const moment = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 20));

test('only what a completed flush covers is carried out', async () => {
  const { deletions, left, removedRequests } = await deletionsOf([1, 2, 3, 4]);
  deletions.requested([asLsn(1), asLsn(2)]);
  deletions.flushStarted(0);
  deletions.requested([asLsn(3)]);
  deletions.flushCompleted(true);
  await eventually(() => expect(left()).toEqual([3, 4]));
  await eventually(() => expect(removedRequests).toHaveLength(2));
  expect([1, 2, 3].map((lsn) => deletions.has(asLsn(lsn)))).toEqual([false, false, true]);
});

test('a flush does not cover the requests that were held in memory when it began', async () => {
  const { deletions, left } = await deletionsOf([1, 2, 3]);
  deletions.requested([asLsn(1)]);
  deletions.requested([asLsn(2), asLsn(3)]);
  deletions.flushStarted(2);
  deletions.flushCompleted(true);
  await eventually(() => expect(left()).toEqual([2, 3]));
  await moment();
  expect(left()).toEqual([2, 3]);
});

test('few wait for an idle moment, many do not', async () => {
  const { deletions, left } = await deletionsOf([1, 2, 3, 4, 5]);
  deletions.requested([1, 2, 3].map(asLsn));
  deletions.flushStarted(0);
  deletions.flushCompleted(false);
  await moment();
  expect(left()).toEqual([1, 2, 3, 4, 5]);
  deletions.requested([asLsn(4)]);
  deletions.flushStarted(0);
  deletions.flushCompleted(false);
  await eventually(() => expect(left()).toEqual([5]));
});

test('what an open found is covered already', async () => {
  const { deletions, left } = await deletionsOf([1, 2], { requested: [1] });
  deletions.flushStarted(0);
  deletions.flushCompleted(true);
  await eventually(() => expect(left()).toEqual([2]));
  await deletions.close();
});

test('few that are large were left lying for a minute beside a busy stream', async () => {
  const value = 'v'.repeat(1000);
  const { deletions, left } = await deletionsOf([1, 2, 3, 4, 5], { reclaimBytesMin: 1500, value });
  deletions.requested([asLsn(4)]);
  deletions.flushStarted(0);
  deletions.flushCompleted(false);
  await moment();
  expect(left()).toEqual([1, 2, 3, 4, 5]);
  deletions.requested([asLsn(2)]);
  deletions.flushStarted(0);
  deletions.flushCompleted(false);
  await eventually(() => expect(left()).toEqual([1, 3, 5]));
});

test('what a flush covered during a sweep was forgotten until the next flush, which might never come', async () => {
  const { deletions, left } = await deletionsOf([1, 2, 3]);
  for (const lsn of [1, 2]) {
    deletions.requested([asLsn(lsn)]);
    deletions.flushStarted(0);
    deletions.flushCompleted(true);
  }
  await eventually(() => expect(left()).toEqual([3]));
});
