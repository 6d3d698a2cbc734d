import { expect, test } from 'vitest';
import { NodeSendQueue, type BusyCall } from '../../../src/client/append/node-send-queue.js';
import { ManualClock } from '../../support/manual-clock.js';

/** Four crowds wait for a node whose round trips were 2 ms, and are `roundTripMs` now. */
async function queued(roundTripMs: number, idle: readonly number[] = []) {
  const clock = new ManualClock();
  const sendQueue = new NodeSendQueue(clock, queueMicrotask);
  sendQueue.answered(2, 0);
  for (let answer = 0; answer < 100; answer += 1) sendQueue.answered(roundTripMs, 0);
  const gone: number[] = [];
  const callOf = (id: number): BusyCall => ({ go: () => !idle.includes(id) && gone.push(id) > 0 });
  const crowds = [callOf(0), callOf(1), callOf(2), callOf(3)] as const;
  for (const crowd of crowds) sendQueue.queue(crowd);
  await clock.advance(0);
  return { clock, sendQueue, crowds, gone };
}

test.each([
  [2, [0, 1, 2, 3]],
  [4, [0, 1]],
  [100, [0]],
])('at round trips of %d ms, where 2 is the shortest, crowds %j go', async (roundTripMs, expected) => {
  expect((await queued(roundTripMs)).gone).toEqual(expected);
});

test('one that is answered goes to the back, and one that waits keeps its place', async () => {
  const { clock, sendQueue, crowds, gone } = await queued(100);
  sendQueue.queue(crowds[1]);
  for (const crowd of crowds) {
    sendQueue.queue(crowd);
    await clock.advance(0);
  }
  expect(gone).toEqual([0, 1, 2, 3, 0]);
});

test('nobody waits for one that has nothing to send, has left, or gets no answer', async () => {
  const { clock, sendQueue, crowds, gone } = await queued(100, [0]);
  expect(gone).toEqual([1]);
  sendQueue.leave(crowds[1]);
  await clock.advance(0);
  expect(gone).toEqual([1, 2]);
  await clock.advance(500);
  expect(gone).toEqual([1, 2, 3]);
});
