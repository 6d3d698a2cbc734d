import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { IngestApi, type IngestApiParts } from '../../../src/server/api/ingest-api.js';
import { anyone } from '../../../src/server/auth/authenticator.js';
import { ManualClock } from '../../support/manual-clock.js';
import type { RequestContext } from '../../../src/server/api/api.js';
import type { OwnAppend } from '../../../src/server/api/streams/appends.js';

const never = () => new Promise<unknown>(() => {});

function world(type: 'local' | 'remote') {
  const clock = new ManualClock();
  const replica = { awaitLinearizable: vi.fn(never), machine: { streamByName: (name: string) => ({ name }) } };
  const leader = { append: vi.fn(never), close: vi.fn(never), takesAppends: true };
  const openAppendSession = vi.fn((_context: RequestContext) => ({ ...leader }));
  const caller = { ...anyone };
  const ingest = new IngestApi({
    environment: { clock, logger: noLogger },
    api: { openAppendSession },
    services: { router: { partitionOf: () => 1, replica: () => replica }, appender: leader },
    leaders: { routeOf: () => ({ type }), explained: (error: unknown) => error },
    authenticator: { enter: () => caller },
  } as unknown as IngestApiParts);
  const request = { stream: 't', batch: { compressed: Buffer.alloc(1) } } as OwnAppend;
  const append = (context: RequestContext = {}) =>
    ingest
      .append(request, { signal: new AbortController().signal, ...context })
      .catch(({ reason }: LogboomError) => reason);
  return { clock, replica, leader, openAppendSession, caller, ingest, append };
}

test.each(['local', 'remote'] as const)('an append to a silent %s leader ends with its context', async (type) => {
  const { clock, append } = world(type);
  const sender = new AbortController();
  const appends = [append({ deadlineUnixMs: clock.wallMs() + 50 }), append({ signal: sender.signal })];
  await clock.advance(50);
  sender.abort();
  expect(await Promise.all(appends)).toEqual(['DEADLINE_EXCEEDED', 'CANCELLED']);
});

test('a local append needs its permission', async () => {
  const { caller, leader, append } = world('local');
  caller.require = () => {
    throw new LogboomError('PERMISSION_DENIED', 'it was withdrawn');
  };
  expect([await append(), leader.append.mock.calls]).toEqual(['PERMISSION_DENIED', []]);
});

test('a session serves one token, is replaced when it has ended, and is closed in the end', async () => {
  const { clock, leader, openAppendSession, append } = world('remote');
  leader.append.mockResolvedValue({}).mockRejectedValueOnce(new LogboomError('STREAM_NOT_FOUND', 'it is gone'));
  for (const authorization of 'aa') await append({ authorization });
  Object.assign(openAppendSession.mock.results[0]?.value as object, { takesAppends: false });
  for (const authorization of 'abab') await append({ authorization });
  expect(openAppendSession.mock.calls.map(([{ authorization }]) => authorization)).toEqual(['a', 'a', 'b']);
  await clock.advance(10_000);
  expect(leader.close).toHaveBeenCalledTimes(3);
});

test('a session without responses is cancelled at the last deadline of its appends', async () => {
  const { clock, openAppendSession, append } = world('remote');
  for (const ms of [30_000, 20_000]) void append({ deadlineUnixMs: clock.wallMs() + ms });
  const signal = openAppendSession.mock.calls[0]?.[0].signal;
  await clock.advance(29_999);
  expect(signal?.aborted).toBe(false);
  await clock.advance(1);
  expect(signal?.aborted).toBe(true);
});

test('a follower describes streams only for a second after it was known to be current', async () => {
  const { clock, replica, ingest } = world('remote');
  const both = () => [ingest.recentStream('a')?.name, ingest.recentStream('b')?.name];
  replica.awaitLinearizable.mockResolvedValueOnce(undefined);
  expect(both()).toEqual([undefined, undefined]);
  await nextTurn();
  expect(both()).toEqual(['a', 'b']);
  expect(replica.awaitLinearizable).toHaveBeenCalledOnce();
  await clock.advance(1001);
  expect(both()).toEqual([undefined, undefined]);
});
