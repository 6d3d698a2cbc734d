import { expect, test } from 'vitest';
import { FairQueue, FairShare } from '../../../src/lib/async/fair-queue.js';

/** One turn, and the names of those who had it. */
function line() {
  const queue = new FairQueue(1);
  const served: string[] = [];
  const piece = async (name: string, share: FairShare | undefined, costMs: number): Promise<void> => {
    const release = await queue.acquire(share);
    served.push(name);
    await Promise.resolve();
    release(costMs);
  };
  const pieces = (name: string, count: number, share?: FairShare): Promise<unknown> =>
    Promise.all(Array.from({ length: count }, () => piece(name, share, 30)));
  return { queue, served, piece, pieces };
}

test('small work passes a burst of large work', async () => {
  const { served, piece, pieces } = line();
  const large = Array.from({ length: 30 }, () => pieces('large', 10, new FairShare()));
  const share = new FairShare();
  for (let count = 0; count < 3; count++) await piece('small', share, 15);
  await Promise.all(large);
  expect(served.lastIndexOf('small')).toBeLessThan(8);
});

test('the oldest has half of the service while newcomers keep coming', async () => {
  const { served, piece, pieces } = line();
  let isDone = false;
  const large = pieces('large', 20, new FairShare()).then(() => (isDone = true));
  const flood = async (): Promise<void> => {
    while (!isDone) await piece('small', new FairShare(), 5);
  };
  await Promise.all([large, flood(), flood(), flood()]);
  const smallMs = 5 * served.filter((name) => name === 'small').length;
  expect(smallMs / (20 * 30)).toBeCloseTo(1, 0);
});

test('past its allowance a share gets only what is left', async () => {
  const { served, pieces } = line();
  const first = Object.assign(new FairShare(), { servedMs: 5000 });
  const spent = Object.assign(new FairShare(), { servedMs: 600, allowanceMs: 500 });
  await Promise.all([pieces('first', 5, first), pieces('spent', 1, spent)]);
  expect(served.indexOf('spent')).toBe(5);
});

test('callers without a share keep their order, and one that leaves takes no turn', async () => {
  const { queue, served, piece } = line();
  const names = Array.from({ length: 20 }, (_, index) => String(index));
  const all = names.map((name) => piece(name, undefined, 30));
  const left = new AbortController();
  const leaving = queue.acquire(new FairShare(), left.signal);
  left.abort('gone');
  await expect(leaving).rejects.toBe('gone');
  await Promise.all(all);
  expect(served).toEqual(names);
  expect(queue.tryAcquire()).toBeDefined();
});
