import { expect, test } from 'vitest';
import { PeriodicTask } from '../../../src/lib/async/periodic-task.js';
import { ManualClock } from '../../support/manual-clock.js';

test('one round after another, at multiples of the pause, until it is stopped', async () => {
  const clock = new ManualClock();
  let begun = 0;
  let end = (): void => {};
  const rounds = new PeriodicTask(clock, 100, () => {
    begun += 1;
    return new Promise<void>((resolve) => (end = resolve));
  });
  rounds.run();
  expect(begun).toBe(1);
  await clock.advance(1030);
  expect(begun).toBe(1);
  end();
  await clock.advance(0);
  await clock.advance(69);
  expect(begun).toBe(1);
  await clock.advance(1);
  expect(begun).toBe(2);
  // The next multiple would come too soon.
  await clock.advance(60);
  end();
  await clock.advance(0);
  await clock.advance(139);
  expect(begun).toBe(2);
  await clock.advance(1);
  expect(begun).toBe(3);
  let hasStopped = false;
  const stopped = rounds.stop().then(() => (hasStopped = true));
  await clock.advance(1000);
  expect(hasStopped).toBe(false);
  end();
  await stopped;
  await clock.advance(1000);
  expect(begun).toBe(3);
});

test('a pause may be another after each round', async () => {
  const clock = new ManualClock();
  let [begun, pauseMs] = [0, 100];
  const rounds = new PeriodicTask(
    clock,
    () => pauseMs,
    () => void (begun += 1),
  );
  rounds.run();
  await clock.advance(100);
  expect(begun).toBe(2);
  pauseMs = 500;
  await clock.advance(100);
  expect(begun).toBe(3);
  await clock.advance(299);
  expect(begun).toBe(3);
  await clock.advance(1);
  expect(begun).toBe(4);
  await rounds.stop();
});

test('a round hears of the stop, and what it throws is told by it', async () => {
  const clock = new ManualClock();
  let heard: AbortSignal | undefined;
  const rounds = new PeriodicTask(clock, 100, (signal) => {
    heard = signal;
  });
  rounds.run();
  expect(heard?.aborted).toBe(false);
  await rounds.stop();
  expect(heard?.aborted).toBe(true);
  const failing = new PeriodicTask(clock, 100, () => Promise.reject(new Error('broken')));
  failing.run();
  await expect(failing.stop()).rejects.toThrow('broken');
});
