import { expect, test } from 'vitest';
import type { StreamView } from '../../../../src/core/streams/index.js';
import type { LogboomError } from '../../../../src/lib/base/errors.js';
import { noMetrics } from '../../../../src/lib/base/ports/metrics.js';
import { formatRate, parseRate } from '../../../../src/lib/base/units.js';
import { RateLimits, type LimitedAppend } from '../../../../src/server/api/streams/rate-limits.js';
import { ManualClock } from '../../../support/manual-clock.js';

const streamOf = (config: object, more: object = {}): StreamView =>
  ({ name: 'web', epoch: 1, config, ...more }) as StreamView;

function setUp(stream = streamOf({ rateLimit: 1000 })) {
  const clock = new ManualClock();
  const rateLimits = new RateLimits({ clock, metrics: noMetrics }, 100_000);
  /** The throttle time, or the negated delay of a refusal. */
  const send = (bytes: number, more: Partial<LimitedAppend> = {}): number | undefined => {
    const plain = { stream, sender: undefined, producerId: undefined, isPaced: false, isRepeat: () => false };
    const append = { ...plain, bytes, ...more };
    const limits = rateLimits.limitsOf(append.stream, append.sender);
    try {
      return limits && rateLimits.charge(limits, append).throttleMs();
    } catch (error) {
      return -(error as LogboomError).retryAfterMs!;
    }
  };
  return { clock, send };
}

test('the burst is one second, and a larger batch gets through and is paid for afterwards', () => {
  const { clock, send } = setUp();
  expect([send(1000), send(50_000), send(1)]).toEqual([0, 50_000, -50_000]);
  clock.nowMs += 49_999;
  expect(send(1)).toBe(-1);
  clock.nowMs += 3_600_000;
  expect([send(1000), send(1)]).toEqual([0, 1]);
});

test('senders that never pause get the limit together, and one on credit starves no other', () => {
  const { clock, send } = setUp();
  const senders = [
    { producerId: 'small', bytes: 100, isPaced: false },
    { producerId: 'large', bytes: 5000, isPaced: false },
    { producerId: 'paced', bytes: 3000, isPaced: true },
    { producerId: 'paced too', bytes: 2000, isPaced: true },
  ].map((sender) => ({ ...sender, nextMs: 0, batches: 0 }));
  for (const endMs = clock.nowMs + 300_000; clock.nowMs < endMs; clock.nowMs += 100) {
    for (const sender of senders.filter(({ nextMs }) => nextMs <= clock.nowMs)) {
      const waitMs = send(sender.bytes, sender)!;
      if (waitMs >= 0) sender.batches += 1;
      if (sender.isPaced) sender.nextMs = clock.nowMs + waitMs;
    }
  }
  const bytes = senders.reduce((sum, sender) => sum + sender.bytes * sender.batches, 0);
  expect(bytes / 300_000).toBeCloseTo(1, 1);
  for (const { batches } of senders) expect(batches).toBeGreaterThan(25);
});

test('credit ends, and a repeat is never refused', () => {
  const { send } = setUp();
  const paced = { isPaced: true };
  expect([send(61_000, paced), send(60_000, paced), send(1, paced)]).toEqual([60_000, 120_000, -120_000]);
  expect(send(0, { isRepeat: () => true })).toBeGreaterThan(0);
});

test('shards share the limit of their topic, topics that of a token, and a change forgives the debt', () => {
  const { send } = setUp();
  expect(send(500, { stream: streamOf({ rateLimit: 1000 }, { sharding: { shardCount: 4, plannedShards: 8 } }) })).toBe(
    1000,
  );
  expect(send(500, { stream: streamOf({ rateLimit: 1000, rateShares: 4 }, { epoch: 2 }) })).toBe(1000);
  expect(send(500)).toBe(0);
  const [one, other] = [streamOf({}, { epoch: 3 }), streamOf({}, { epoch: 4, name: 'other' })];
  const sender = { name: 'shipper', rateLimit: 100 };
  expect([send(300, { stream: one, sender }), send(1, { stream: other, sender })]).toEqual([2000, -2000]);
  expect(send(1, { stream: other, sender: { name: 'another' } })).toBeUndefined();
});

test('a rate is read and written as people write it', () => {
  expect(['5MB/s', '64 KiB / sec', '1000', 'none', '0'].map(parseRate)).toEqual([5e6, 65_536, 1000, 0, 0]);
  for (const text of ['5MB/min', '5Mbit/s', '-1', '']) expect(parseRate(text)).toHaveProperty('problem');
  expect([5e6, 65_536, 1500, 1e5].map(formatRate)).toEqual(['5MB/s', '64KiB/s', '1500B/s', '100kB/s']);
});
