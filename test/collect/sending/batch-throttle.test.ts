import { expect, test } from 'vitest';
import { Batcher } from '../../../src/collect/sending/batcher.js';
import { BufferPool } from '../../../src/collect/sending/buffer-pool.js';
import { BatchThrottle } from '../../../src/collect/sending/batch-throttle.js';
import { ByteBuffer } from '../../../src/lib/base/byte-buffer.js';
import { sleep } from '../../../src/lib/base/ports/clock.js';
import { RecordSetWriter } from '../../../src/lib/records/writer.js';
import { ManualClock } from '../../support/manual-clock.js';

/** A program writes a line every 10 ms of a simulated clock. */
function sender() {
  const manual = new ManualClock();
  const clock = Object.assign(manual, { setAwaitedTimer: manual.setTimer.bind(manual) });
  let answerMs = (): number => 0;
  let batches = 0;
  const batcher = new Batcher({
    writer: {
      limits: { batchBytes: 2 ** 23, batchRecords: 10_000, changeEntries: 100 },
      send: () => {
        batches += 1;
        return sleep(clock, answerMs());
      },
      close: () => {},
    },
    pool: new BufferPool(),
    clock,
    onStored: () => {},
    onFailure: (error) => expect.unreachable(String(error)),
  });
  /** Answers how many batches have left in four seconds. */
  return async (answer: () => number, lineBytes = 100): Promise<number> => {
    answerMs = answer;
    batches = 0;
    for (let step = 0; step < 400; step += 1) {
      const records = new RecordSetWriter(lineBytes);
      records.writeText(0, 'x'.repeat(lineBytes), lineBytes, new ByteBuffer(0));
      batcher.add({ records, edits: new Map() });
      await clock.advance(10);
    }
    return batches;
  };
}

test('small batches become fewer while the server is busy, and no longer', async () => {
  const run = sender();
  expect(await run(() => 10)).toBe(40);
  await run(() => 110);
  expect(await run(() => 110)).toBe(4);
  await run(() => 10);
  expect(await run(() => 10)).toBe(40);
});

test('neither distance nor one slow answer counts as busy', async () => {
  expect(await sender()(() => 250)).toBe(40);
  const times = [10, 10, 10, 900];
  expect(await sender()(() => times.shift() ?? 10)).toBe(40);
});

test('full batches are not held back', async () => {
  const run = sender();
  await run(() => 10);
  await run(() => 300);
  expect(await run(() => 300, 64_000)).toBeGreaterThanOrEqual(80);
});

test('a leader that is farther away counts as busy only for a while', () => {
  const throttle = new BatchThrottle();
  throttle.observeLatency(1);
  for (let answer = 0; answer < 2; answer += 1) throttle.observeLatency(80);
  expect(throttle.everyMs).toBeGreaterThan(700);
  for (let answer = 0; answer < 300; answer += 1) throttle.observeLatency(80);
  expect(throttle.everyMs).toBe(100);
});
