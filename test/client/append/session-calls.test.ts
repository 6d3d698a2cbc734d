import { writeFile } from 'node:fs/promises';
import path from 'node:path';
import fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { LogboomClient } from '../../../src/client/index.js';
import type { Appender, AppenderOptions } from '../../../src/client/index.js';
import { appendSessionRequest } from '../../../src/lib/proto/hot-messages.js';
import { messagesOf } from '../../../src/client/append/session-calls.js';
import { Drop, FakeServer, Refusal } from '../fake-server.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { eventually } from '../../support/patience.js';
import { rounds } from '../../support/rounds.js';

let server: FakeServer;
let client: LogboomClient;
const streams = ['a', 'b', 'c', 'd', 'e'];

beforeEach(async () => {
  server = await new FakeServer().start();
  server.appendsMax = 3;
  server.cluster = () => ({ nodes: [{ id: 1, advertisedAddresses: [server.address] }], slotPartitions: [1] });
  for (const name of streams) server.add(name);
  const retry = { attemptsMax: 6, initialDelayMs: 5, delayMsMax: 20 };
  client = new LogboomClient({ address: server.address, codec: 'none', retry });
});
afterEach(async () => {
  await client.close().catch(() => {});
  await server.stop();
});

const appenders = (options: AppenderOptions = {}): Promise<Appender[]> =>
  Promise.all(streams.map((stream) => client.appender(stream, options)));

/** All have their place in a call. */
async function warm(options?: AppenderOptions): Promise<Appender[]> {
  const all = await appenders(options);
  await Promise.all(all.map((appender) => appender.append('warm')));
  return all;
}

/** Nothing of sessions is answered before the returned function is called. */
function hold(): () => void {
  let release = (): void => {};
  const held = new Promise<void>((resolve) => (release = resolve));
  server.before = (method) => (method === 'AppendSession' ? held : undefined);
  return release;
}

test('many streams of two partitions, which take turns at their node, store every record in order', async () => {
  server.appendsMax = 256;
  server.cluster = () => ({ nodes: [{ id: 1, advertisedAddresses: [server.address] }], slotPartitions: [1, 2] });
  const names = Array.from({ length: 48 }, (_, index) => `s${index}`);
  for (const name of names) server.add(name);
  const all = await Promise.all(names.map((name) => client.appender(name)));
  const values = ['1', '2', '3', '4'];
  await Promise.all(
    all.map(async (appender) => {
      for (const value of values) await appender.append(value);
    }),
  );
  expect(server.sessions).toBe(2);
  expect(Math.max(...server.sessionMessages)).toBeGreaterThanOrEqual(16);
  for (const name of names) expect(server.values(name)).toEqual(values);
});

describe('streams of one partition', () => {
  test('share a call; once the server has said that it takes them, what leaves in one turn is in as few messages as may be', async () => {
    const all = await appenders();
    await Promise.all(all.map((appender) => appender.append('1')));
    expect(server.sessions).toBe(1);
    expect(server.sessionMessages).toEqual([1, 1, 1, 1, 1]);
    const results = await Promise.all(all.map((appender) => appender.append('2')));
    expect(server.sessionMessages.slice(5)).toEqual([3, 2]);
    expect(results.map(({ seq }) => seq)).toEqual([1, 1, 1, 1, 1]);
    for (const stream of streams) expect(server.values(stream)).toEqual(['1', '2']);
  });

  test('send one append a message to a server that says nothing', async () => {
    server.appendsMax = 0;
    const all = await appenders();
    for (const value of ['1', '2', '3']) await Promise.all(all.map((appender) => appender.append(value)));
    expect(server.sessionMessages).toEqual(Array.from({ length: 15 }, () => 1));
    expect(server.sessions).toBe(1);
  });

  test('gather records while what left before has no answer, and go together', async () => {
    const [first, ...others] = await warm({ inFlightBatchesMax: 1 });
    const release = hold();
    const held = first!.append('held');
    await eventually(() => expect(server.count('AppendSession')).toBe(6));
    const promises = [];
    for (const value of ['1', '2', '3']) {
      promises.push(...others.map((appender) => appender.append(value)));
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
    release();
    await Promise.all([held, ...promises]);
    for (const stream of streams.slice(1))
      expect(server.stream(stream).batches.map(({ records }) => records.length)).toEqual([1, 3]);
    expect(server.sessionMessages).toEqual([1, 1, 1, 1, 1, 1, 3, 1]);
  });

  test('do not wait for ever for the answer of another one', async () => {
    const [first, second] = await warm({ giveUpAfterMs: 300 });
    const release = hold();
    const held = first!.append('held').catch(() => {});
    await eventually(() => expect(server.count('AppendSession')).toBe(6));
    // It is sent, or its time would not run.
    await expect(second!.append('other')).rejects.toThrow('no append was answered');
    release();
    await held;
  });

  test('keep apart what is refused: the others go on through the same call', async () => {
    const all = await appenders();
    server.before = (method, request: { stream: string } | undefined) => {
      if (method === 'AppendSession' && request?.stream === 'b') throw new Refusal('PRODUCER_FENCED');
    };
    for (const value of ['1', '2']) {
      const outcomes = await Promise.allSettled(all.map((appender) => appender.append(value)));
      expect(outcomes.map(({ status }) => status)).toEqual([
        'fulfilled',
        'rejected',
        'fulfilled',
        'fulfilled',
        'fulfilled',
      ]);
    }
    expect(server.sessions).toBe(1);
  });

  test('one that is aborted leaves the answers of the others where they belong', async () => {
    const all = await warm();
    const release = hold();
    const outcomes = Promise.allSettled(all.map((appender, index) => appender.append(`${index}`)));
    await eventually(() => expect(server.count('AppendSession')).toBe(6));
    all[1]!.abort();
    release();
    const results = (await outcomes).map((outcome) => (outcome.status === 'fulfilled' ? outcome.value.seq : 'aborted'));
    expect(results).toEqual([1, 'aborted', 1, 1, 1]);
    expect(await all[2]!.append('next')).toMatchObject({ seq: 2 });
  });

  test('store every record once, in order, when the call breaks again and again', async () => {
    server.after = (method, _request, count) => {
      if (method === 'AppendSession' && count % 7 === 0) throw new Drop('after storing');
    };
    const all = await appenders({ inFlightBatchesMax: 2 });
    const values = Array.from({ length: 40 }, (_, index) => String(index));
    await Promise.all(
      all.map(async (appender, index) => {
        const promises = [];
        for (const value of values) {
          promises.push(appender.append(value));
          if (Number(value) % (index + 1) === 0) await new Promise((resolve) => setImmediate(resolve));
        }
        await Promise.all(promises);
      }),
    );
    for (const stream of streams) expect(server.values(stream)).toEqual(values);
    expect(server.sessions).toBeGreaterThan(1);
  });

  test('one with large batches has a call of its own, and the shared one ends with its last stream', async () => {
    const [first, second] = await appenders();
    await Promise.all([first!.append('small'), second!.append('small')]);
    await first!.append('large'.repeat(10_000));
    expect([server.sessions, server.openSessions]).toEqual([2, 2]);
    await first!.append('small');
    expect(server.values('a').map(({ length }) => length)).toEqual([5, 50_000, 5]);
    await second!.close();
    await eventually(() => expect(server.openSessions).toBe(1));
  });

  test('one whose first large batch comes behind a small one in flight moves to a call of its own too', async () => {
    const [first] = await warm({ batchRecordsMax: 1 });
    await Promise.all([first!.append('small'), first!.append('large'.repeat(10_000)), first!.flush()]);
    expect(server.sessions).toBe(2);
    expect(server.values('a').map(({ length }) => length)).toEqual([4, 5, 50_000]);
  });

  test('a quiet one gets its turn beside one that always has something in flight', async () => {
    const [busy, quiet] = await warm({ inFlightBatchesMax: 1, batchRecordsMax: 1 });
    for (let index = 0; index < 50; index++) busy!.enqueue('busy');
    await Promise.all([busy!.flush(), quiet!.append('quiet')]);
    const sent = server.requests.filter(({ method }) => method === 'AppendSession').slice(streams.length);
    expect(sent.slice(0, 3).map(({ request }) => (request as { stream: string }).stream)).toContain('b');
  });

  test.each(['onInterruption', 'onResumption'])(
    'an %s that throws is logged, and costs nobody an answer',
    async (name) => {
      const logged: unknown[] = [];
      await client.close();
      client = new LogboomClient({
        address: server.address,
        logger: { ...noLogger, error: (_message, fields) => void logged.push(fields?.['error']) },
      });
      const error = new Error('of the application');
      const all = await warm({
        giveUpAfterMs: 5000,
        [name]: () => {
          throw error;
        },
      });
      server.before = (method, _request, count) => {
        // Long enough to be told.
        if (method === 'AppendSession' && count <= 2 * streams.length) throw new Refusal('QUEUE_FULL', {}, 1100);
      };
      await Promise.all(all.map((appender) => appender.append('1')));
      for (const stream of streams) expect(server.values(stream)).toEqual(['warm', '1']);
      expect(logged).toEqual(streams.map(() => error));
    },
  );

  test('do not join a call that was opened with a token since replaced', async () => {
    const tokenFile = path.join(await temporaryDirectory(), 'token');
    await writeFile(tokenFile, 'old');
    await client.close();
    client = new LogboomClient({ address: server.address, tokenFile });
    const [first, second, third] = await appenders();
    await first!.append('1');
    await writeFile(tokenFile, 'new');
    await second!.append('1');
    expect(server.sessions).toBe(2);
    // The end of the old call leaves the new one to be shared.
    await first!.close();
    await third!.append('1');
    expect(server.sessions).toBe(2);
  });
});

test('streams of different partitions have different calls', async () => {
  server.cluster = () => ({ nodes: [], slotPartitions: [1, 2, 1, 2, 1, 2, 1, 2] });
  const all = await appenders();
  await Promise.all(all.map((appender) => appender.append('1')));
  expect(server.sessions).toBe(2);
});

describe('messages', () => {
  const requests = fc.array(fc.tuple(fc.nat(), fc.integer({ min: 0, max: 40_000 })), { maxLength: 30 });

  test('have all requests in order, no more than allowed, and not much more than 64 KiB', () => {
    fc.assert(
      fc.property(requests, fc.integer({ min: 0, max: 8 }), (sizes, appendsMax) => {
        const encoded = sizes.map(([requestId, size]) =>
          appendSessionRequest.encode({ requestId, append: { stream: 'x'.repeat(size) } as never }),
        );
        const messages = messagesOf(encoded, appendsMax).map((bytes) => ({
          bytes,
          ...appendSessionRequest.decode(bytes),
        }));
        const ids = messages.flatMap(({ requestId, appends }) =>
          appends.length === 0 ? [requestId] : appends.map((append) => append.requestId),
        );
        expect(ids).toEqual(sizes.map(([requestId]) => requestId));
        for (const { bytes, appends } of messages) {
          expect(appends.length).toBeLessThanOrEqual(appendsMax < 2 ? 0 : appendsMax);
          expect(bytes.length).toBeLessThanOrEqual(64 * 1024);
        }
      }),
      { numRuns: rounds(10, 50) },
    );
  });
});
