import { getEventListeners } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { isClientError, isLogboomError, LogboomClient } from '../../../src/client/index.js';
import type { Appender, ClientOptions } from '../../../src/client/index.js';
import { nodePorts } from '../../../src/client/common/ports.js';
import { ManualClock } from '../../support/manual-clock.js';
import { Drop, FakeServer, Refusal } from '../fake-server.js';
import { eventually } from '../../support/patience.js';
import { SeededRandom, testSeed } from '../../integration/support/random.js';

const seeded = new SeededRandom(testSeed());

let server: FakeServer;
let client: LogboomClient;
const quickRetry = { attemptsMax: 6, initialDelayMs: 5, delayMsMax: 20 };

const connect = (options: ClientOptions = {}): LogboomClient =>
  (client = new LogboomClient({ address: server.address, codec: 'none', retry: quickRetry, ...options }));

beforeEach(async () => {
  server = await new FakeServer().start();
  server.add('s');
  connect();
});
afterEach(async () => {
  await client.close().catch(() => {});
  await server.stop();
});

const numbers = (count: number): string[] => Array.from({ length: count }, (_, index) => `r${index}`);

describe('batching', () => {
  test('records of one turn go out in one batch, and each learns its own position', async () => {
    const appender = await client.appender('s');
    const results = await Promise.all(numbers(100).map((value) => appender.append(value)));
    expect(results.map((result) => result.seq)).toEqual(Array.from({ length: 100 }, (_, index) => index));
    expect(server.count('AppendSession')).toBe(1);
    expect(appender.appendedRecords).toBe(100);
    expect([appender.firstSeq, appender.lastSeq]).toEqual([0, 99]);
  });

  test('what is pending while the limit of batches is in flight goes out together in the next', async () => {
    let release = (): void => {};
    const held = new Promise<void>((resolve) => (release = resolve));
    server.before = (method) => (method === 'AppendSession' ? held : undefined);
    const appender = await client.appender('s', { inFlightBatchesMax: 1 });
    const promises = [appender.append('first')];
    await eventually(() => expect(server.count('AppendSession')).toBe(1));
    for (const value of numbers(50)) {
      promises.push(appender.append(value));
      await Promise.resolve();
    }
    release();
    await Promise.all(promises);
    expect(server.stream('s').batches.map((batch) => batch.records.length)).toEqual([1, 50]);
  });

  const appendWhileFirstIsHeld = async (
    values: readonly string[],
    limits: { readonly gatherBytes?: number } = {},
  ): Promise<number[]> => {
    let release = (): void => {};
    const held = new Promise<void>((resolve) => (release = resolve));
    server.before = (method, _request, count) => (method === 'AppendSession' && count === 1 ? held : undefined);
    const appender = await client.appender('s', { inFlightBatchesMax: 4, ...limits });
    const promises = [appender.append('first')];
    await eventually(() => expect(server.count('AppendSession')).toBe(1));
    for (const value of values) {
      promises.push(appender.append(value));
      await new Promise((resolve) => setImmediate(resolve));
    }
    release();
    await Promise.all(promises);
    expect(server.values('s')).toEqual(['first', ...values]);
    return server.stream('s').batches.map((batch) => batch.records.length);
  };

  test('small batches gather behind one that waits long for its answer', async () => {
    expect(await appendWhileFirstIsHeld(numbers(20))).toEqual([1, 20]);
  });

  test('they go along with it when they are large enough, as many as may be in flight', async () => {
    const [first, second, third, fourth, ...rest] = await appendWhileFirstIsHeld(numbers(20), { gatherBytes: 1 });
    expect([first, second, third, fourth]).toEqual([1, 1, 1, 1]);
    expect(rest).toEqual([17]);
  });

  test('a flush does not wait for more to gather', async () => {
    let release = (): void => {};
    const held = new Promise<void>((resolve) => (release = resolve));
    server.before = (method, _request, count) => (method === 'AppendSession' && count === 1 ? held : undefined);
    const appender = await client.appender('s');
    appender.enqueue('first');
    await eventually(() => expect(server.count('AppendSession')).toBe(1));
    appender.enqueue('second');
    const flushed = appender.flush();
    appender.enqueue('third');
    release();
    await flushed;
    await appender.flush();
    expect(server.stream('s').batches.map((batch) => batch.records.length)).toEqual([1, 1, 1]);
    expect(server.values('s')).toEqual(['first', 'second', 'third']);
  });

  test('batches are cut at their limits of bytes and records, of the server too', async () => {
    server.limits = { ...server.limits, batchRecords: 10 };
    const appender = await client.appender('s', { batchBytesMax: 100 });
    await Promise.all([
      ...numbers(25).map((v) => appender.append(v)),
      appender.append('x'.repeat(300)),
      appender.append('y'),
    ]);
    const sizes = server.stream('s').batches.map((batch) => batch.records.length);
    expect(Math.max(...sizes)).toBeLessThanOrEqual(10);
    expect(server.values('s')).toEqual([...numbers(25), 'x'.repeat(300), 'y']);
  });

  test('values, timestamps and attributes arrive as they were given', async () => {
    const appender = await client.appender('s');
    const bytes = Buffer.from([0, 255, 10, 13, 128]);
    await Promise.all([
      appender.append('grüße 😀'),
      appender.append(bytes),
      appender.append(''),
      appender.append({ value: 'v', timestampNanos: -5n, attributes: { host: 'a', ключ: 'ü' } }),
      appender.append({ value: bytes, timestampNanos: 1_700_000_000_123_456_789n }),
    ]);
    const records = [];
    for await (const record of client.read('s')) records.push(record);
    expect(records.map((record) => record.value)).toEqual([
      Buffer.from('grüße 😀'),
      bytes,
      Buffer.alloc(0),
      Buffer.from('v'),
      bytes,
    ]);
    expect(records[3]!.timestampNanos).toBe(-5n);
    expect(records[3]!.attributes).toEqual([
      { key: 'host', value: 'a' },
      { key: 'ключ', value: 'ü' },
    ]);
    expect(records[0]!.timestampNanos).toBeUndefined();
  });

  test.each([
    ['text', { backlogBatchBytesMax: 8200 }, [2, 2, 8, 2]],
    ['noise', { backlogBatchBytesMax: 8200 }, [2, 2, 2, 2, 2, 2, 2]],
    ['text', {}, [2, 2, 2, 2, 2, 2, 2]],
  ])('batches that wait anyway grow by what compression saves: %s, %o', async (kind, limits, expected) => {
    connect({ codec: 'zstd' });
    const appender = await client.appender('s', { batchBytesMax: 2100, inFlightBatchesMax: 2, ...limits });
    const values = numbers(14).map((text) => (kind === 'text' ? Buffer.alloc(1000, text) : seeded.bytes(1000)));
    await Promise.all(values.map((value) => appender.append(value)));
    expect(server.stream('s').batches.map((batch) => batch.records.length)).toEqual(expected);
    expect(server.values('s')).toEqual(values.map(String));
  });

  test('large batches are compressed, small ones and incompressible ones are not', async () => {
    connect({ codec: 'zstd' });
    const appender = await client.appender('s', { batchBytesMax: 200_000 });
    await appender.append('short');
    await appender.append('a log line that repeats itself '.repeat(50));
    await Promise.all(numbers(5000).map((value) => appender.append(`line ${value} of many that are alike`)));
    const noise = seeded.bytes(2000);
    await appender.append(noise);
    expect(server.codecs[0]).toBe(0);
    expect(server.codecs[1]).toBe(1);
    expect(server.codecs.at(-1)).toBe(0);
    expect(server.codecs.slice(2, -1).every((codec) => codec === 1)).toBe(true);
    expect(server.values('s').slice(2, -1)).toEqual(
      numbers(5000).map((value) => `line ${value} of many that are alike`),
    );
  });
});

describe('exactly once', () => {
  test('answers that are lost with the connection do not make repeats', async () => {
    server.after = (method, _request, count) => {
      if (method === 'AppendSession' && count % 3 === 0) throw new Drop('after storing');
    };
    const appender = await client.appender('s', { batchRecordsMax: 7 });
    const results = await Promise.all(numbers(200).map((value) => appender.append(value)));
    expect(server.values('s')).toEqual(numbers(200));
    expect(results.map((result) => result.seq)).toEqual(Array.from({ length: 200 }, (_, index) => index));
    expect(results.some((result) => result.repeated)).toBe(true);
    expect(server.sessions).toBeGreaterThan(1);
  });

  test('a server that restarts again and again under load loses and repeats nothing', async () => {
    const appender = await client.appender('s', { batchRecordsMax: 5 });
    const promises: Promise<unknown>[] = [];
    for (let round = 0; round < 8; round += 1) {
      for (const value of numbers(40)) promises.push(appender.append(`${round}-${value}`));
      await new Promise((resolve) => setTimeout(resolve, round % 3));
      if (round % 2 === 1) await server.restart();
    }
    await Promise.all(promises);
    const expected = Array.from({ length: 8 }, (_, round) => numbers(40).map((value) => `${round}-${value}`)).flat();
    expect(server.values('s')).toEqual(expected);
  });

  test('batches refused for now, and those that then miss their predecessor, are sent again in order', async () => {
    server.before = (method, _request, count) => {
      if (method === 'AppendSession' && (count === 2 || count === 9)) throw new Refusal('QUEUE_FULL', {}, 5);
    };
    const appender = await client.appender('s', { batchRecordsMax: 3, inFlightBatchesMax: 4 });
    await Promise.all(numbers(60).map((value) => appender.append(value)));
    expect(server.values('s')).toEqual(numbers(60));
    expect(server.sessions).toBe(1);
  });

  test('a retry hint of the server is waited for', async () => {
    const times: number[] = [];
    server.before = (method, _request, count) => {
      if (method !== 'AppendSession') return;
      times.push(performance.now());
      if (count === 1) throw new Refusal('DISK_FULL', {}, 150);
    };
    const appender = await client.appender('s');
    await appender.append('x');
    expect(times[1]! - times[0]!).toBeGreaterThanOrEqual(149);
  });

  test('an interruption is told once, when it lasts, and so is its end', async () => {
    const told: string[] = [];
    const appender = await client.appender('s', {
      onInterruption: (error) => told.push(isLogboomError(error) ? error.reason : error.message),
      onResumption: () => told.push('resumed'),
    });
    let refuseUntilMs = performance.now() + 200;
    server.before = (method) => {
      if (method === 'AppendSession' && performance.now() < refuseUntilMs) throw new Refusal('QUEUE_FULL', {}, 100);
    };
    await appender.append('a short one');
    expect(told).toEqual([]);
    refuseUntilMs = performance.now() + 1800;
    await appender.append('a long one');
    expect(told).toEqual(['QUEUE_FULL', 'resumed']);
  });

  test('a named producer goes on where the server has it, and fences its former self when asked to', async () => {
    const first = await client.appender('s', { producer: { id: 'p' } });
    await first.append('a');
    const second = await client.appender('s', { producer: { id: 'p', takeOver: true } });
    expect(second.nextRecordNumber).toBe(1);
    expect(second.producer!.epoch).toBeGreaterThan(first.producer!.epoch);
    await second.append('b');
    await expect(first.append('c')).rejects.toSatisfy((error) => isLogboomError(error, 'PRODUCER_FENCED'));
    expect(server.values('s')).toEqual(['a', 'b']);
  });

  test('of two that take over a new producer at the same time one is fenced', async () => {
    let draws = 0;
    connect({ random: () => (draws++ % 2 === 0 ? 0.2 : 0.7) });
    const takeOver = (): Promise<Appender> => client.appender('s', { producer: { id: 'p', takeOver: true } });
    const both = await Promise.all([takeOver(), takeOver()]);
    const [lower, higher] = both.sort((one, other) => one.producer!.epoch - other.producer!.epoch);
    await higher.append('a');
    await expect(lower.append('a')).rejects.toSatisfy((error) => isLogboomError(error, 'PRODUCER_FENCED'));
  });
});

describe('without a producer', () => {
  test('an append whose answer is lost is reported as unknown, and later ones go on', async () => {
    server.after = (method, _request, count) => {
      if (method === 'AppendSession' && count === 1) throw new Drop();
    };
    const appender = await client.appender('s', { producer: false });
    await expect(appender.append('a')).rejects.toSatisfy((error) => isClientError(error, 'OUTCOME_UNKNOWN'));
    expect((await appender.append('b')).seq).toBe(1);
    expect(server.values('s')).toEqual(['a', 'b']);
  });

  test('what was certainly refused is sent again', async () => {
    server.before = (method, _request, count) => {
      if (method === 'AppendSession' && count < 3) throw new Refusal('QUEUE_FULL', {}, 1);
    };
    const appender = await client.appender('s', { producer: false, batchRecordsMax: 2 });
    await Promise.all(numbers(9).map((value) => appender.append(value)));
    expect(server.values('s')).toEqual(numbers(9));
  });

  test('the unknown outcome of enqueued records is told by the next flush, once', async () => {
    server.after = (method, _request, count) => {
      if (method === 'AppendSession' && count === 1) throw new Drop();
    };
    const appender = await client.appender('s', { producer: false });
    appender.enqueue('a');
    await expect(appender.flush()).rejects.toSatisfy((error) => isClientError(error, 'OUTCOME_UNKNOWN'));
    appender.enqueue('b');
    await appender.flush();
  });

  test('the loss of an enqueued record is told by the flush, also when one behind it in the batch had a promise', async () => {
    server.after = (method, _request, count) => {
      if (method === 'AppendSession' && count === 1) throw new Drop();
    };
    const appender = await client.appender('s', { producer: false });
    appender.enqueue('a');
    const isUnknown = (error: unknown): boolean => isClientError(error, 'OUTCOME_UNKNOWN');
    await expect(appender.append('b')).rejects.toSatisfy(isUnknown);
    await expect(appender.flush()).rejects.toSatisfy(isUnknown);
  });
});

describe('failure', () => {
  test('a final refusal fails everything behind it, so that nothing overtakes', async () => {
    server.before = (method, _request, count) => {
      if (method === 'AppendSession' && count === 2) throw new Refusal('FENCING_TOKEN_MISMATCH', { stream: 's' });
    };
    const appender = await client.appender('s', { batchRecordsMax: 1 });
    const outcomes = await Promise.allSettled(numbers(10).map((value) => appender.append(value)));
    expect(outcomes.map((outcome) => outcome.status)).toEqual(['fulfilled', ...Array<string>(9).fill('rejected')]);
    await expect(appender.append('more')).rejects.toSatisfy((error) => isLogboomError(error, 'FENCING_TOKEN_MISMATCH'));
    await expect(appender.flush()).rejects.toThrow(/FENCING_TOKEN_MISMATCH/);
    await expect(appender.close()).rejects.toThrow();
  });

  const refuse = (): void => {
    server.before = (method) => {
      if (method === 'AppendSession') throw new Refusal('FENCING_TOKEN_MISMATCH', { stream: 's' });
    };
  };

  test('an appender that failed is let go once somebody knows, and goes on to say why', async () => {
    refuse();
    const { signal } = new AbortController();
    const appender = await client.appender('s', { signal });
    expect(getEventListeners(signal, 'abort')).toHaveLength(1);
    await expect(appender.append('a')).rejects.toThrow(/FENCING_TOKEN_MISMATCH/);
    expect(getEventListeners(signal, 'abort')).toHaveLength(0);
    const refused = await client.appender('s');
    refused.enqueue('a');
    await eventually(() => expect(() => refused.enqueue('b')).toThrow(/FENCING_TOKEN_MISMATCH/));
    // It has none left to close.
    await client.close();
    await expect(appender.flush()).rejects.toThrow(/FENCING_TOKEN_MISMATCH/);
    await expect(appender.close()).rejects.toThrow(/FENCING_TOKEN_MISMATCH/);
  });

  test('a failure that nobody was told of is told by the end of the client', async () => {
    refuse();
    const appender = await client.appender('s');
    appender.enqueue('a');
    await eventually(() => expect(appender.pendingRecords).toBe(0));
    await expect(client.close()).rejects.toThrow(/FENCING_TOKEN_MISMATCH/);
  });

  test('a record over the limit is refused alone', async () => {
    server.limits = { ...server.limits, recordBytes: 100 };
    const appender = await client.appender('s');
    const good = appender.append('a');
    await expect(appender.append('x'.repeat(101))).rejects.toSatisfy((error) =>
      isLogboomError(error, 'RECORD_TOO_LARGE'),
    );
    await Promise.all([good, appender.append('b')]);
    expect(server.values('s')).toEqual(['a', 'b']);
  });

  test('a record with too many or too large attributes is refused alone', async () => {
    server.limits = { ...server.limits, attributesPerRecord: 2, attributeBytesPerRecord: 10 };
    const appender = await client.appender('s');
    const good = appender.append({ value: 'a', attributes: { one: '1', two: '23' } });
    for (const attributes of [{ one: '1', two: '2', three: '3' }, { one: '12345678' }])
      await expect(appender.append({ value: 'x', attributes })).rejects.toSatisfy((error) =>
        isLogboomError(error, 'ATTRIBUTES_TOO_LARGE'),
      );
    await Promise.all([good, appender.append('b')]);
    expect(server.values('s')).toEqual(['a', 'b']);
  });

  test('no progress for too long gives up with the last error', async () => {
    const appender = await client.appender('s', { giveUpAfterMs: 150 });
    await appender.append('a');
    await server.stop();
    await expect(appender.append('b')).rejects.toSatisfy(
      (error) => isClientError(error, 'UNREACHABLE') || isClientError(error, 'CONNECTION_LOST'),
    );
  });

  test('a connection that was lost while the machine was suspended is made anew, however long that was', async () => {
    vi.useFakeTimers({ toFake: ['Date', 'performance'] });
    onTestFinished(() => void vi.useRealTimers());
    server.before = (method, _request, count) => {
      if (method !== 'AppendSession' || count > 1) return;
      vi.advanceTimersByTime(3_600_000);
      throw new Drop();
    };
    const appender = await client.appender('s');
    await appender.append('a');
    expect(server.values('s')).toEqual(['a']);
  });

  test('a process that stood still with a batch under way waits for its answer', async () => {
    vi.useFakeTimers({ toFake: ['performance'] });
    onTestFinished(() => void vi.useRealTimers());
    server.before = async (method) => {
      if (method !== 'AppendSession') return;
      vi.advanceTimersByTime(3_600_000);
      await new Promise((resolve) => setTimeout(resolve, 300));
    };
    const appender = await client.appender('s', { giveUpAfterMs: 100 });
    await appender.append('a');
    expect(server.values('s')).toEqual(['a']);
  });

  test('a server that takes batches and never answers is given up on', async () => {
    server.before = (method) => (method === 'AppendSession' ? new Promise(() => {}) : undefined);
    const appender = await client.appender('s', { giveUpAfterMs: 100 });
    await expect(appender.append('a')).rejects.toSatisfy((error) => isLogboomError(error, 'DEADLINE_EXCEEDED'));
  });

  test('a stream waits for its turn while the batches of another are stored late', async () => {
    const manual = new ManualClock();
    const clock = Object.assign(manual, { setAwaitedTimer: manual.setTimer.bind(manual) });
    const patient = new LogboomClient({ address: server.address }, { ...nodePorts, clock });
    onTestFinished(() => patient.close());
    manual.nowMs = Date.now();
    server.add('t');
    const held: (() => void)[] = [];
    server.before = (method) =>
      method === 'AppendSession' ? new Promise<void>((resolve) => held.push(resolve)) : undefined;
    const appended = [];
    for (const stream of ['s', 't']) {
      // Without a producer, each appender has a call of its own.
      appended.push((await patient.appender(stream, { producer: false })).append('a'));
      await eventually(() => expect(held).toHaveLength(appended.length));
    }
    for (const [index, release] of held.entries()) {
      for (let second = 0; second < 40; second++) await manual.advance(1000);
      release();
      await expect(appended[index]).resolves.toMatchObject({ seq: 0 });
    }
  });

  test('a token that was replaced is no end, also where another node refuses it in the stream', async () => {
    const directory = mkdtempSync(path.join(tmpdir(), 'logboom-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const tokenFile = path.join(directory, 'token');
    writeFileSync(tokenFile, 'old');
    connect({ tokenFile });
    const appender = await client.appender('s');
    server.before = (method, _request, count) => {
      if (method === 'AppendSession' && count === 2) throw new Refusal('TOKEN_INVALID');
    };
    await appender.append('a');
    writeFileSync(tokenFile, 'new');
    await appender.append('b');
    expect(server.values('s')).toEqual(['a', 'b']);
    server.before = (method) => {
      if (method === 'AppendSession') throw new Refusal('TOKEN_INVALID');
    };
    await expect(appender.append('c')).rejects.toSatisfy((error) => isLogboomError(error, 'TOKEN_INVALID'));
  });

  test('after a long rest it is another producer: servers may have forgotten the one before', async () => {
    vi.useFakeTimers({ toFake: ['Date'] });
    onTestFinished(() => void vi.useRealTimers());
    const appender = await client.appender('s');
    await appender.append('a');
    const { producer } = appender;
    await appender.append('b');
    expect(appender.producer).toEqual(producer);
    vi.setSystemTime(Date.now() + 8 * 24 * 3_600_000);
    server.stream('s').producers.clear();
    await appender.append('c');
    expect(appender.producer).not.toEqual(producer);
    expect(server.values('s')).toEqual(['a', 'b', 'c']);
  });

  test('a stream that is not there is told at once', async () => {
    await expect(client.appender('nowhere')).rejects.toSatisfy((error) => isLogboomError(error, 'STREAM_NOT_FOUND'));
  });
});

describe('bounds and ends', () => {
  test('more than may be pending is refused, and ready tells when to go on', async () => {
    let release = (): void => {};
    const held = new Promise<void>((resolve) => (release = resolve));
    server.before = (method) => (method === 'AppendSession' ? held : undefined);
    const appender = await client.appender('s', { pendingRecordsMax: 10 });
    const promises = numbers(10).map((value) => appender.append(value));
    expect(appender.full).toBe(true);
    await expect(appender.append('more')).rejects.toSatisfy((error) => isClientError(error, 'APPENDER_FULL'));
    let isReady = false;
    const ready = appender.ready().then(() => (isReady = true));
    await new Promise((resolve) => setTimeout(resolve, 10));
    expect(isReady).toBe(false);
    release();
    await ready;
    await Promise.all([...promises, appender.append('more')]);
    expect(server.values('s')).toHaveLength(11);
    expect([appender.pendingRecords, appender.pendingBytes]).toEqual([0, 0]);
  });

  test('bulk without promises: enqueue, ready, flush', async () => {
    const appender = await client.appender('s', { pendingRecordsMax: 500, batchRecordsMax: 100 });
    const text = Buffer.from(numbers(3000).join('\n'));
    for (let start = 0; start < text.length;) {
      const newline = text.indexOf(10, start);
      const end = newline < 0 ? text.length : newline;
      while (appender.full) await appender.ready();
      appender.enqueueBytes(text, start, end);
      start = end + 1;
    }
    await appender.flush();
    expect(server.values('s')).toEqual(numbers(3000));
  });

  test('close waits for what is pending, refuses what comes later', async () => {
    const appender = await client.appender('s');
    const pending = appender.append('a');
    await client.close();
    expect((await pending).seq).toBe(0);
    await expect(appender.append('b')).rejects.toSatisfy((error) => isClientError(error, 'CLOSED'));
    await expect(client.streams.get('s')).rejects.toSatisfy((error) => isClientError(error, 'CLOSED'));
  });

  test('records that come while it closes are refused, not forgotten, and a client that closes opens no other', async () => {
    let release = (): void => {};
    const held = new Promise<void>((resolve) => (release = resolve));
    server.before = (method) => (method === 'AppendSession' ? held : undefined);
    const appender = await client.appender('s');
    const pending = appender.append('a');
    const opening = client.appender('s');
    const closed = client.close();
    await expect(appender.append('b')).rejects.toSatisfy((error) => isClientError(error, 'CLOSED'));
    await expect(opening).rejects.toSatisfy((error) => isClientError(error, 'CLOSED'));
    release();
    await closed;
    expect((await pending).seq).toBe(0);
    expect(server.values('s')).toEqual(['a']);
  });

  test('who waits for room in a loop gets it from the answers, also while the appender closes', async () => {
    let release = (): void => {};
    const held = new Promise<void>((resolve) => (release = resolve));
    server.before = (method) => (method === 'AppendSession' ? held : undefined);
    const appender = await client.appender('s', { pendingRecordsMax: 1 });
    const pending = appender.append('a');
    const waited = (async () => {
      while (appender.full) await appender.ready();
    })();
    const closed = client.close();
    setTimeout(release, 10);
    await Promise.all([pending, waited, closed]);
    expect(server.values('s')).toEqual(['a']);
  });

  test('many reads may share a signal, and Node is told so', async () => {
    const { signal } = new AbortController();
    const warnings: Error[] = [];
    const onWarning = (warning: Error): void => void warnings.push(warning);
    process.on('warning', onWarning);
    await Promise.all(Array.from({ length: 20 }, () => client.streams.get('s', { signal })));
    await new Promise((resolve) => setImmediate(resolve));
    process.off('warning', onWarning);
    expect(warnings).toEqual([]);
  });

  test('an aborted signal rejects what is pending with its reason', async () => {
    server.before = (method) => (method === 'AppendSession' ? new Promise(() => {}) : undefined);
    const controller = new AbortController();
    const appender = await client.appender('s', { signal: controller.signal });
    const pending = appender.append('a');
    const flushed = appender.flush();
    setTimeout(() => controller.abort(new Error('enough')), 20);
    await expect(pending).rejects.toThrow('enough');
    await expect(flushed).rejects.toThrow('enough');
    await expect(appender.append('b')).rejects.toThrow('enough');
  });

  test('a conditional appender carries the position on from batch to batch', async () => {
    const appender = await client.appender('s', { expectedNextSeq: 0, batchRecordsMax: 2 });
    await Promise.all(numbers(10).map((value) => appender.append(value)));
    await client.append('s', ['in between']);
    await expect(appender.append('x')).rejects.toSatisfy((error) => isLogboomError(error, 'SEQ_MISMATCH'));
  });
});
