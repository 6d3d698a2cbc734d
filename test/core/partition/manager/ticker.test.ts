import { expect, test } from 'vitest';
import { Ticker } from '../../../../src/core/partition/manager/ticker.js';
import { ManualClock } from '../../../support/manual-clock.js';

function makeTicker() {
  const clock = new ManualClock();
  const state = { isAtRest: false, onTick: (): void => {} };
  /** When, from the start, and how many. */
  const ticked: [number, number][] = [];
  const startMs = clock.monotonicMs();
  const ticker = new Ticker({
    clock,
    tickMs: 50,
    ticksAtRest: 3,
    isAtRest: () => state.isAtRest,
    onTicks: (count) => {
      ticked.push([clock.monotonicMs() - startMs, count]);
      state.onTick();
    },
  });
  ticker.run();
  const pass = async (ms: number): Promise<void> => {
    for (let at = 0; at < ms; at += 10) await clock.advance(10);
  };
  return { ticker, ticked, state, pass };
}

test('one tick after another; several at once at rest', async () => {
  const { ticker, ticked, state, pass } = makeTicker();
  await pass(100);
  state.isAtRest = true;
  await pass(200);
  state.isAtRest = false;
  await pass(200);
  expect(ticked).toEqual([
    [50, 1],
    [100, 1],
    // What was waited for when the rest began.
    [150, 1],
    [300, 3],
    [450, 3],
    [500, 1],
  ]);
  ticker.stop();
  await pass(500);
  expect(ticked).toHaveLength(6);
});

test.each([
  { wokenAfterMs: 20, next: [100, 1] },
  { wokenAfterMs: 70, next: [150, 2] },
  { wokenAfterMs: 120, next: [200, 3] },
])('woken after $wokenAfterMs ms of rest, the next tick comes at its time', async ({ wokenAfterMs, next }) => {
  const { ticker, ticked, state, pass } = makeTicker();
  state.isAtRest = true;
  await pass(50);
  await pass(wokenAfterMs);
  state.isAtRest = false;
  ticker.wake();
  ticker.wake();
  await pass(200);
  expect(ticked.slice(0, 3)).toEqual([[50, 1], next, [next[0]! + 50, 1]]);
  // Nobody has to be woken for what comes by itself.
  ticker.wake();
  await pass(50);
  expect(ticked.at(-1)?.[1]).toBe(1);
});

test('whoever is woken by a tick waits for the next one', async () => {
  const { ticker, ticked, state, pass } = makeTicker();
  state.isAtRest = true;
  state.onTick = () => {
    state.isAtRest = false;
    ticker.wake();
  };
  await pass(200);
  expect(ticked).toEqual([
    [50, 1],
    [100, 1],
    [150, 1],
    [200, 1],
  ]);
  state.onTick = () => ticker.stop();
  await pass(200);
  expect(ticked).toHaveLength(5);
});
