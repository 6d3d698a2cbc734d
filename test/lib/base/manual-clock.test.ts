import { expect, test } from 'vitest';
import { ManualClock } from '../../support/manual-clock.js';

test('the clock of tests does not fire a timer that another has cancelled', async () => {
  const clock = new ManualClock();
  const fired: number[] = [];
  const timers = [40, 30, 20].map((ms) => clock.setTimer(ms, () => fired.push(ms)));
  clock.setTimer(10, () => timers.slice(0, 2).forEach((timer) => timer.cancel()));
  await clock.advance(30);
  await clock.advance(30);
  expect(fired).toEqual([20]);
});
