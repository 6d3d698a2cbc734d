import { expect, test } from 'vitest';
import type { Http2Session } from 'node:http2';
import { ManualClock } from '../../support/manual-clock.js';
import { defaultLinkOptions } from '../../../src/core/transport/common/options.js';
import { SessionWatch } from '../../../src/core/transport/http2/session-watch.js';
import type { SessionWatchExtras } from '../../../src/core/transport/http2/session-watch.js';

async function watchOver(extras: SessionWatchExtras, { startMs = 0, answers = true } = {}) {
  const clock = new ManualClock();
  await clock.advance(startMs);
  const seen = { pings: 0, answers, received: 0, dead: [] as string[] };
  const session = {
    destroyed: false,
    closed: false,
    socket: {
      get bytesRead() {
        return seen.received;
      },
    },
    ping: (callback: (error: Error | null) => void): boolean => {
      seen.pings += 1;
      if (seen.answers) callback(null);
      return seen.answers ? false : true;
    },
  } as unknown as Http2Session;
  const events = { onRoundTrip: () => {}, onDead: (detail: string) => void seen.dead.push(detail) };
  const options = { ...defaultLinkOptions, pingIntervalMs: 1000, pingTimeoutMs: 5000 };
  const watch = new SessionWatch(session, clock, options, events, extras);
  watch.run();
  const pass = async (seconds: number, each = (): void => {}): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      each();
      await clock.advance(1000);
    }
  };
  return { seen, pass };
}

test('a session of which something is heard is not asked; once it is silent, it is, and found dead', async () => {
  const { seen, pass } = await watchOver({});
  expect(seen.pings).toBe(1);
  await pass(20, () => (seen.received += 10));
  expect(seen.pings).toBe(1);
  await pass(3);
  expect(seen.pings).toBe(4);
  seen.answers = false;
  await pass(5);
  expect(seen.dead).toEqual([]);
  await pass(1);
  expect(seen.dead).toEqual(['no answer to a ping for 5000 ms']);
});

test('a session whose round trips are to be known is asked all the time', async () => {
  const { seen, pass } = await watchOver({ measuresRoundTrip: true });
  await pass(20, () => (seen.received += 10));
  expect(seen.pings).toBe(21);
});

test('a session whose ping waits behind arriving bytes is alive', async () => {
  const { seen, pass } = await watchOver({ measuresRoundTrip: true }, { answers: false });
  await pass(60, () => (seen.received += 10));
  expect(seen.dead).toEqual([]);
  await pass(5);
  expect(seen.dead).toEqual(['no answer to a ping for 5000 ms']);
});

test('a session that never answers has its time, also when the first look comes after half an interval', async () => {
  const { seen, pass } = await watchOver({}, { startMs: 500, answers: false });
  await pass(5);
  expect(seen.dead).toEqual([]);
  await pass(1);
  expect(seen.dead).toEqual(['no answer to a ping for 5000 ms']);
});
