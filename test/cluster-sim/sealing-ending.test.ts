/** The tails whose seal the simulator demands, against what the server's estimate makes of them. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { leastEstimateOf } from '../../cluster-sim/faults/sealing-ending.js';
import { SimulatedCompressor } from '../../cluster-sim/simulated-compressor.js';
import { TailSizes } from '../../src/core/sealing/tail-sizes.js';
import { SealedPartition } from '../core/streams/support/sealed-partition.js';
import { ManualClock } from '../support/manual-clock.js';
import { rounds } from '../support/rounds.js';

const least = (counts: readonly number[]): number => leastEstimateOf(counts.map((recordCount) => ({ recordCount })));

/** The server measures the batches `gone` and `kept`. Answers its estimate when the tail has become `kept` and `added`. */
async function estimate(gone: number[], kept: number[], added: number[]): Promise<number> {
  const partition = new SealedPartition();
  partition.create('app');
  for (const count of [...gone, ...kept, ...added]) await partition.mustAppend('app', Array<string>(count).fill('x'));
  const streamId = [...partition.machine.streams()].find(({ name }) => name === 'app')!.id;
  const sum = (counts: number[]): number => counts.reduce((total, count) => total + count, 0);
  const sizes = new TailSizes(new SimulatedCompressor(new ManualClock()));
  await sizes.measure(partition.store, { streamId, fromSeq: 0, records: sum([...gone, ...kept]), storedBytes: 0 });
  const tail = { streamId, fromSeq: sum(gone), records: sum([...kept, ...added]), storedBytes: 0 };
  return (sizes.known(tail) ?? (await sizes.measure(partition.store, tail)))!.batches;
}

test('no seal is demanded of small batches that hide behind a large one', async () => {
  const [kept, added] = [
    [40, 2],
    [1, 4, 1, 1, 2, 1],
  ];
  expect(await estimate([], kept, added)).toBeCloseTo(1.3);
  expect(least([...kept, ...added])).toBeLessThan(1.3);
});

test('a seal is demanded of many small batches beside a large one', () => {
  expect(least([40, ...Array<number>(200).fill(1)])).toBeCloseTo(121.5);
});

test('of equal batches, a seal is demanded nearly as soon as it is due', async () => {
  const kept = Array<number>(80).fill(2);
  expect(least(kept)).toBe(60);
  // Two samples lie in the batch that is gone.
  expect(await estimate([39], kept, [])).toBeCloseTo(61, 0);
});

test.each([3, 7, 10, 49])('batches of %i records each are counted exactly', async (records) => {
  const batches = (count: number): number[] => Array<number>(count).fill(records);
  expect(await estimate([], batches(20), [])).toBe(20);
  expect(await estimate([], batches(49), batches(7))).toBe(56);
});

test('the server never estimates fewer batches than the simulator holds it to', async () => {
  const batches = (minLength: number, maxLength: number) =>
    fc.array(fc.constantFrom(1, 1, 1, 2, 4, 40), { minLength, maxLength });
  await fc.assert(
    fc.asyncProperty(batches(0, 2), batches(1, 12), batches(0, 8), async (gone, kept, added) => {
      expect(await estimate(gone, kept, added)).toBeGreaterThanOrEqual(least([...kept, ...added]));
    }),
    { numRuns: rounds(200, 2000) },
  );
});
