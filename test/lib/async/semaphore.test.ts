import { setImmediate } from 'node:timers/promises';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { InvariantViolation } from '../../../src/lib/base/assert.js';
import { Semaphore, waitingReads } from '../../../src/lib/async/semaphore.js';

describe('pages', () => {
  const { signal } = new AbortController();

  test('wait their turn, one larger than the budget goes alone, and too many waiters are refused', async () => {
    const budget = new Semaphore(100, waitingReads(2));
    const first = await budget.acquire(500, signal);
    const order: string[] = [];
    const small = budget.acquire(10, signal).then((release) => (order.push('small'), release));
    const large = budget.acquire(95, signal).then((release) => (order.push('large'), release));
    await expect(budget.acquire(1, signal)).rejects.toMatchObject({ reason: 'QUEUE_FULL' });
    expect(budget.used).toBe(500);
    first();
    const releaseSmall = await small;
    expect(order).toEqual(['small']);
    releaseSmall();
    (await large)();
    expect(order).toEqual(['small', 'large']);
    expect(budget.used).toBe(0);
  });

  test('of a caller that gave up are not read, and hold up nobody', async () => {
    const budget = new Semaphore(100, waitingReads(10));
    const first = await budget.acquire(90, signal);
    const gone = new AbortController();
    const waiting = budget.acquire(50, gone.signal);
    const behind = budget.acquire(10, signal);
    gone.abort(new Error('gone'));
    await expect(waiting).rejects.toThrow('gone');
    (await behind)();
    first();
    await expect(budget.acquire(1, gone.signal)).rejects.toThrow('gone');
    expect(budget.used).toBe(0);
  });

  test('never hold more than the budget, except for one page alone, whatever the order', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(fc.integer({ min: 1, max: 150 }), { maxLength: 30 }),
        fc.scheduler(),
        async (sizes, scheduler) => {
          const budget = new Semaphore(100, waitingReads(100));
          const held: number[] = [];
          const readers = sizes.map(async (bytes) => {
            const release = await budget.acquire(bytes, signal);
            held.push(bytes);
            const total = held.reduce((sum, each) => sum + each, 0);
            expect(total <= 100 || held.length === 1).toBe(true);
            await scheduler.schedule(Promise.resolve());
            held.splice(held.indexOf(bytes), 1);
            release();
          });
          await scheduler.waitFor(Promise.all(readers));
          expect(budget.used).toBe(0);
        },
      ),
    );
  });
});

test('a second release is a bug, and frees nothing', async () => {
  const semaphore = new Semaphore(2);
  const release = await semaphore.acquire(1);
  await semaphore.acquire(1);
  release();
  expect(release).toThrow(InvariantViolation);
  expect(semaphore.used).toBe(1);
});

test('a mutex begins a task after its call, and after the previous one has reported even a failure', async () => {
  const mutex = new Semaphore(1);
  const events: string[] = [];
  const failing = async (): Promise<void> => {
    events.push('first');
    await setImmediate();
    throw new Error('failed');
  };
  mutex.run(failing).catch((error: Error) => events.push(error.message));
  const second = mutex.run(() => events.push('second'));
  events.push('called');
  expect(await second).toBe(4);
  expect(events).toEqual(['called', 'first', 'failed', 'second']);
  expect(mutex.used).toBe(0);
});

test('drained waits for holders and waiters, also behind a full queue, and not for later ones', async () => {
  const semaphore = new Semaphore(2, waitingReads(1));
  const events: string[] = [];
  for (const name of ['a', 'b', 'c']) void semaphore.run(async () => events.push(await setImmediate(name)));
  const drained = semaphore.drained();
  void semaphore.acquire(1, undefined, { alwaysWaits: true });
  await drained;
  expect(events).toEqual(['a', 'b', 'c']);
  expect(semaphore.used).toBe(1);
});
