import { expect, test } from 'vitest';
import { orAborted } from '../../../src/lib/async/abort.js';
import { Lanes } from '../../../src/lib/async/lanes.js';
import { Semaphore } from '../../../src/lib/async/semaphore.js';
import { ManualClock } from '../../support/manual-clock.js';

const { signal } = new AbortController();

function lanesOf() {
  const [clock, quick, slow] = [new ManualClock(), new Semaphore(2), new Semaphore(1)];
  const lanes = new Lanes(clock, quick, slow);
  let wake = (): void => {};
  const woken = new Promise<void>((resolve) => (wake = resolve));
  const begun: string[] = [];
  const hanging = async (name: string, own = signal): Promise<string> => {
    const { result, release } = await lanes.run(1, own, (stop) => {
      begun.push(name);
      return orAborted(woken, stop).then(() => name);
    });
    release();
    return result;
  };
  return { clock, lanes, begun, hanging, wake, used: () => [quick.used, slow.used] };
}

test('reads that hang make room for one that does not, and are answered in the end', async () => {
  const { clock, lanes, begun, hanging, wake, used } = lanesOf();
  const cold = Promise.all([hanging('a'), hanging('b')]);
  await clock.advance(0);
  await clock.advance(250);
  await clock.advance(250);
  // Nobody needs the memory of the second, so it keeps its work.
  expect([begun, used()]).toEqual([
    ['a', 'b'],
    [1, 1],
  ]);
  const local = lanes.run(2, signal, async () => 'local');
  await clock.advance(250);
  const { result, release } = await local;
  expect([result, used()]).toEqual(['local', [2, 1]]);
  release();
  wake();
  expect([await cold, begun, used()]).toEqual([
    ['a', 'b'],
    ['a', 'b', 'b'],
    [0, 0],
  ]);
});

test('a read that fails or is called off holds nothing, and is not repeated', async () => {
  const { clock, lanes, begun, hanging, used } = lanesOf();
  const error = new Error('no');
  for (const isSlow of [false, true])
    await expect(lanes.run(1, signal, () => Promise.reject(error), isSlow)).rejects.toBe(error);
  const caller = new AbortController();
  const read = hanging('a', caller.signal);
  await clock.advance(0);
  await clock.advance(250);
  caller.abort(error);
  await expect(read).rejects.toBe(error);
  expect([begun, used()]).toEqual([['a'], [0, 0]]);
});
