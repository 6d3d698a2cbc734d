import { expect, test } from 'vitest';
import { StepThrottle } from '../../../../src/core/snapshot/write/step-throttle.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { filled, TestRepository, type StoredPartition } from '../support.js';
import type { PartitionArchive, WriteSnapshotParts } from '../../../../src/core/snapshot/index.js';

const never = new AbortController().signal;

async function settled(promise: Promise<void>): Promise<() => boolean> {
  let isOver = false;
  void promise.then(() => (isOver = true));
  for (let turn = 0; turn < 20; turn += 1) await Promise.resolve();
  return () => isOver;
}

test('rests so long that its steps take their share of the time', async () => {
  const clock = new ManualClock();
  const pace = new StepThrottle(clock, () => 1 / 4);
  clock.nowMs += 20;
  const isOver = await settled(pace.pause(never));
  await clock.advance(59);
  expect(isOver()).toBe(false);
  await clock.advance(1);
  expect(isOver()).toBe(true);
});

test('does not count what was waiting already', async () => {
  const clock = new ManualClock();
  const pace = new StepThrottle(clock, () => 1 / 4);
  clock.nowMs += 1020;
  pace.waited(1000);
  const isOver = await settled(pace.pause(never));
  await clock.advance(60);
  expect(isOver()).toBe(true);
  clock.nowMs += 20;
  const isNextOver = await settled(pace.pause(never));
  await clock.advance(59);
  expect(isNextOver()).toBe(false);
});

test('puts rests that are too short for a timer together', async () => {
  const clock = new ManualClock();
  const pace = new StepThrottle(clock, () => 1 / 4);
  for (const workedMs of [0.1, 0.2]) {
    clock.nowMs += workedMs;
    expect((await settled(pace.pause(never)))()).toBe(true);
  }
  clock.nowMs += 0.2;
  const isOver = await settled(pace.pause(never));
  await clock.advance(1.4);
  expect(isOver()).toBe(false);
  await clock.advance(0.2);
  expect(isOver()).toBe(true);
});

test('a rest that ends a fraction of a moment early is over', async () => {
  // A simulated clock has times that a sum of floating-point numbers does not reach.
  let [nowMs, timers] = [0, 0];
  const clock = {
    wallMs: () => nowMs,
    monotonicMs: () => nowMs,
    setTimer(delayMs: number, callback: () => void) {
      if ((timers += 1) > 5) throw new Error('it never ends');
      nowMs += delayMs * (1 - 1e-9);
      queueMicrotask(callback);
      return { cancel: () => {} };
    },
  };
  const pace = new StepThrottle(clock, () => 1 / 8);
  nowMs += 10;
  await pace.pause(never);
  expect(timers).toBe(1);
});

test('ends its rest when there is nothing to give way to any more, or when it is aborted', async () => {
  const clock = new ManualClock();
  let share = 1 / 1000;
  const pace = new StepThrottle(clock, () => share);
  clock.nowMs += 1000;
  const isOver = await settled(pace.pause(never));
  await clock.advance(100);
  expect(isOver()).toBe(false);
  share = 1;
  await clock.advance(100);
  expect(isOver()).toBe(true);

  share = 1 / 1000;
  clock.nowMs += 1000;
  const abort = new AbortController();
  const isEnded = await settled(pace.pause(abort.signal));
  expect(isEnded()).toBe(false);
  abort.abort();
  await clock.advance(0);
  expect(isEnded()).toBe(true);
});

const putMs = 10;

/** How long it takes when each chunk takes 10 ms to be stored, and nothing else takes any. */
async function writtenMs(
  stored: StoredPartition,
  options: Partial<WriteSnapshotParts>,
  graceMs = 1e9,
): Promise<{ readonly ms: number; readonly chunks: number; readonly storedBytes: number }> {
  const repository = new TestRepository();
  const { clock, store } = repository;
  clock.setTimer = (delayMs, callback) => {
    clock.aheadMs += delayMs;
    queueMicrotask(callback);
    return { cancel: () => {} };
  };
  const archive: PartitionArchive = await repository.archive(1, { graceMs });
  const put = store.putIfAbsent.bind(store);
  store.putIfAbsent = (name, ...rest) => {
    if (name.includes('/chunks/')) clock.aheadMs += putMs;
    return put(name, ...rest);
  };
  const startedMs = clock.aheadMs;
  const { chunks } = (await stored.write(archive, options)).manifest;
  const storedBytes = chunks.reduce((sum, chunk) => sum + chunk.storedBytes, 0);
  return { ms: clock.aheadMs - startedMs, chunks: chunks.length, storedBytes };
}

test('a snapshot works for its share of the time, and does not rest for what its bandwidth makes it wait', async () => {
  const { stored } = await filled(30);
  const { ms: wholeMs, chunks } = await writtenMs(stored, {});
  expect(wholeMs).toBe(chunks * putMs);
  expect(chunks).toBeGreaterThan(5);
  const { ms } = await writtenMs(stored, { share: () => 1 / 5 });
  expect(ms).toBeCloseTo(5 * wholeMs);
  const { ms: slowMs, storedBytes } = await writtenMs(stored, { share: () => 1 / 5, bytesPerSecondMax: 1000 });
  expect(slowMs).toBeGreaterThan(storedBytes * 0.9);
  expect(slowMs).toBeLessThanOrEqual(storedBytes + 5 * wholeMs);
});

test('a snapshot gives way for the first half of its time only, and so does not expire for it', async () => {
  const { stored } = await filled(30);
  const { ms: wholeMs } = await writtenMs(stored, {});
  const graceMs = 8 * wholeMs;
  const { ms } = await writtenMs(stored, { share: () => 1 / 1000 }, graceMs);
  expect(ms).toBeGreaterThanOrEqual(graceMs / 4);
  expect(ms).toBeLessThan(graceMs / 2);
});
