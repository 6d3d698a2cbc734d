import { expect, test } from 'vitest';
import { NodeTurns, type Crowd } from '../../../src/client/append/node-turns.js';
import { ManualClock } from '../../support/manual-clock.js';

/** Four crowds wait for a node whose round trips were 2 ms, and are `roundTripMs` now. */
async function queued(roundTripMs: number, idle: readonly number[] = []) {
  const clock = new ManualClock();
  const turns = new NodeTurns(clock, queueMicrotask);
  turns.answered(2, 0);
  for (let answer = 0; answer < 100; answer += 1) turns.answered(roundTripMs, 0);
  const gone: number[] = [];
  const crowdOf = (id: number): Crowd => ({ go: () => !idle.includes(id) && gone.push(id) > 0 });
  const crowds = [crowdOf(0), crowdOf(1), crowdOf(2), crowdOf(3)] as const;
  for (const crowd of crowds) turns.queue(crowd);
  await clock.advance(0);
  return { clock, turns, crowds, gone };
}

test.each([
  [2, [0, 1, 2, 3]],
  [4, [0, 1]],
  [100, [0]],
])('at round trips of %d ms, where 2 is the shortest, crowds %j go', async (roundTripMs, expected) => {
  expect((await queued(roundTripMs)).gone).toEqual(expected);
});

test('one that is answered goes to the back, and one that waits keeps its place', async () => {
  const { clock, turns, crowds, gone } = await queued(100);
  turns.queue(crowds[1]);
  for (const crowd of crowds) {
    turns.queue(crowd);
    await clock.advance(0);
  }
  expect(gone).toEqual([0, 1, 2, 3, 0]);
});

test('nobody waits for one that has nothing to send, has left, or gets no answer', async () => {
  const { clock, turns, crowds, gone } = await queued(100, [0]);
  expect(gone).toEqual([1]);
  turns.leave(crowds[1]);
  await clock.advance(0);
  expect(gone).toEqual([1, 2]);
  await clock.advance(500);
  expect(gone).toEqual([1, 2, 3]);
});
