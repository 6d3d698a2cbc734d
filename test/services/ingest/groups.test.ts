// Concurrent writes share a task and their appends. The clock stands still unless a test moves it, so no wait goes unnoticed.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { describe, expect, onTestFinished, test } from 'vitest';
import { verifyBatch } from '../../../src/core/streams/format/record-batch.js';
import { LogboomError, outcomeUnknown, type Reason } from '../../../src/lib/base/errors.js';
import { Codec } from '../../../src/lib/base/ports/compressor.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { shardName, shardOfKey } from '../../../src/lib/base/shards.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { PromMetrics } from '../../../src/lib/platform/prom-metrics.js';
import { WorkerPool } from '../../../src/lib/platform/worker-pool.js';
import { ServerZstd } from '../../../src/lib/zstd/server-zstd.js';
import { decompressZstd } from '../../../src/lib/zstd/sync.js';
import { openAuthenticator } from '../../../src/server/auth/authenticator.js';
import { decodeTask } from '../../../src/services/ingest/decode-task.js';
import type { DecodedGroup, DecodeJob } from '../../../src/services/ingest/group-decoder.js';
import { InlineDecoder } from '../../../src/services/ingest/inline-decoder.js';
import { Sink, type IngestRequest, type SinkParts } from '../../../src/services/ingest/sink.js';
import { decodeRecords, recordsOf, testLimits, throughApi } from '../../support/ingest.js';
import { ManualClock } from '../../support/manual-clock.js';
import { rounds } from '../../support/rounds.js';
import type { Api, RequestContext } from '../../../src/server/api/api.js';
import type { EncodedBatch } from '../../../src/services/ingest/batch-maker.js';
import type { Format } from '../../../src/services/ingest/format.js';

/** A word's first letter is its source and its key. */
const words: Format = {
  name: 'words',
  decode(body, out) {
    for (const word of body.toString().split(' ')) {
      if (word === 'unreadable') throw new LogboomError('INVALID_ARGUMENT', 'it is unreadable', { facts: { at: 1 } });
      out.begin();
      out.text(word);
      if (word.endsWith('?')) out.mark('syntax', 'it is odd');
      if (word.endsWith('!')) out.reject('RECORD_TOO_LARGE', 'it is loud');
      else out.end(out.labels([['initial', `source-${word.charAt(0)}`]]), word.charAt(0));
    }
  },
};

interface Append {
  readonly stream: string;
  readonly text: string;
  readonly batch: EncodedBatch;
  readonly context: RequestContext;
}

function world(more: Partial<SinkParts> = {}, shardCount = 1) {
  const clock = new ManualClock();
  const metrics = new PromMetrics({ processMetrics: false });
  const stored: Append[] = [];
  const tasks: number[] = [];
  const leader = { admit: (_append: Append): Promise<void> | void => {} };
  const call = async (name: string, { stream, batch }: Append, context: RequestContext): Promise<object> => {
    if (name !== 'Append') return { stream: { shardCount }, epochs: [] };
    const texts = recordsOf(batch, 0).map(({ text }) => text);
    const append = { stream, text: texts.join(' '), batch, context };
    await leader.admit(append);
    stored.push(append);
    return { repeated: false };
  };
  const run = async (_task: unknown, job: DecodeJob, transfer: ArrayBuffer[]): Promise<DecodedGroup> => {
    tasks.push(job.requests.length);
    const copy = structuredClone(job, { transfer });
    await nextTurn();
    return decodeTask([words]).run(copy);
  };
  const sink = new Sink({
    environment: { ...nodeEnvironmentParts, clock, logger: noLogger, metrics },
    ...throughApi({ call } as unknown as Api),
    authenticator: openAuthenticator,
    workers: { run } as SinkParts['workers'],
    workerThreads: 2,
    featureLevel: () => 2,
    limits: testLimits,
    inFlightBytes: 2 ** 26,
    waitMs: 10_000,
    ...more,
  });
  /** Resolves with the result or with the error. */
  const write = (text: string, request: Partial<IngestRequest<undefined>> = {}, context: RequestContext = {}) =>
    sink
      .write(
        { protocol: 'test', topic: 't', format: words, options: undefined, body: Buffer.from(text), ...request },
        context,
      )
      .catch((error: LogboomError) => error);
  /** Lets a first write leave, so that the others gather behind it, and lets the clock run for their distance to it. */
  const behindOne = async <Results>(others: () => Promise<Results>): Promise<Results> => {
    const first = write('first');
    const results = others();
    await first;
    await nextTurn();
    await clock.advance(20);
    return results;
  };
  const texts = (): string[] => stored.map(({ text }) => text).filter((text) => text !== 'first');
  return { sink, clock, metrics, leader, stored, tasks, texts, write, behindOne };
}

const turns = async (count = 5): Promise<void> => {
  for (let turn = 0; turn < count; turn += 1) await nextTurn();
};

describe('gathering', () => {
  test('a single sender never waits', async () => {
    const { write, texts } = world();
    for (const word of ['a', 'b', 'c']) await write(word);
    expect(texts()).toEqual(['a', 'b', 'c']);
  });

  test('senders that each wait for their answer share appends, and do not wait once all are there', async () => {
    const { write, texts } = world();
    const send = async (source: string, count: number): Promise<void> => {
      for (let number = 0; number < count; number += 1) await write(`${source}${number}`);
    };
    await Promise.all([send('a', 4), send('b', 3), send('c', 3)]);
    expect(texts()).toEqual(['a0', 'b0 c0 a1', 'b1 c1 a2', 'b2 c2 a3']);
  });

  test('a single sender never waits, whichever topics it takes in turn', async () => {
    const { write, texts } = world();
    for (const word of ['a', 'b', 'c', 'd']) await write(word, { topic: word });
    expect(texts()).toEqual(['a', 'b', 'c', 'd']);
  });

  test('a single sender never waits, however many topics each of its requests has', async () => {
    const { write, texts } = world();
    for (const number of [1, 2, 3]) {
      const partOf = {};
      void Promise.all(['a', 'b', 'c'].map((topic) => write(`${topic}${number}`, { topic, partOf })));
      await turns(10);
      expect(texts()).toHaveLength(3 * number);
    }
  });

  test('senders with several topics in each request share appends, and do not wait once all are there', async () => {
    const { write, texts } = world();
    const send = async (source: string, count: number): Promise<void> => {
      for (let number = 0; number < count; number += 1) {
        const partOf = {};
        await Promise.all(['t', 'u'].map((topic) => write(`${source}${topic}${number}`, { topic, partOf })));
      }
    };
    await Promise.all([send('a', 3), send('b', 2)]);
    expect(texts().sort()).toEqual(['at0', 'au0', 'bt0 at1', 'bt1 at2', 'bu0 au1', 'bu1 au2']);
  });

  test('senders of different topics leave together, at most 20 ms after the last groups', async () => {
    const { write, texts, clock } = world();
    const writeAll = (words: string[]) => Promise.all(words.map((word) => write(word, { topic: word })));
    const first = writeAll(['a', 'b', 'c', 'd']);
    await turns();
    await clock.advance(19);
    await turns();
    expect(texts()).toEqual(['a']);
    await clock.advance(1);
    await first;

    const second = writeAll(['e', 'f']);
    await turns();
    expect(texts()).toEqual([...'abcd']);
    // Three senders were active, so the third write ends the wait.
    await Promise.all([second, writeAll(['g'])]);
    expect(texts().sort()).toEqual([...'abcdefg']);
  });

  test('the last of several senders waits once, and then no more', async () => {
    const { write, behindOne, texts, clock } = world();
    await behindOne(() => Promise.all([write('a'), write('b')]));
    const once = write('c');
    await turns();
    await clock.advance(20);
    await once;
    for (const word of ['d', 'e']) await write(word);
    expect(texts()).toEqual(['a b', 'c', 'd', 'e']);
  });

  test('a topic without a leader makes the sender of another wait only once', async () => {
    const { write, leader, texts, clock } = world();
    leader.admit = ({ stream }) => (stream === 'stalled' ? new Promise(() => {}) : undefined);
    void write('s', { topic: 'stalled' });
    const once = write('a');
    await turns();
    await clock.advance(20);
    await once;
    for (const word of ['b', 'c']) await write(word);
    expect(texts()).toEqual(['a', 'b', 'c']);
  });

  test('a large request does not wait for other senders, and takes theirs along', async () => {
    const { write, behindOne, texts } = world();
    await behindOne(() => Promise.all(['a', 'b', 'c'].map((word) => write(word))));
    const large = Array.from({ length: 200 }, () => 'x'.repeat(1000)).join(' ');
    const small = write('small', { topic: 'u' });
    await turns();
    expect(texts()).toEqual(['a b c']);
    await Promise.all([small, write(large)]);
    expect(texts().sort()).toEqual(['a b c', 'small', large]);
  });

  test('each keeps its own answer and metrics, and equal labels are written once', async () => {
    const { write, behindOne, stored, tasks, texts, metrics } = world();
    const bodies = ['a1 b1', 'a2 unreadable', 'a3! a4', 'b2? a5', 'c!'];
    expect(await behindOne(() => Promise.all(bodies.map((body) => write(body))))).toMatchObject([
      { accepted: 2, rejected: 0, marked: 0 },
      { reason: 'INVALID_ARGUMENT', message: 'it is unreadable', facts: { at: 1 } },
      { accepted: 1, rejected: 1, problems: [{ message: 'record 1: it is loud' }], marks: [] },
      { accepted: 2, marked: 1, marks: [{ message: 'record 1: it is odd' }], problems: [] },
      { accepted: 0, rejected: 1 },
    ]);
    expect([tasks, texts()]).toEqual([[1, 5], ['a1 b1 a4 b2? a5']]);
    const content = Buffer.from(decompressZstd((stored[1] as Append).batch.compressed, 1000) as Uint8Array);
    expect(content.toString('latin1').match(/source-./g)).toEqual(['source-a', 'source-b']);
    const text = await metrics.text();
    expect(text).toContain('logboom_ingest_records_total{protocol="test"} 6');
    expect(text).toContain('logboom_ingest_duration_seconds_count{protocol="test"} 5');
    expect(text).toMatch(/logboom_ingest_refused_requests_total\{.*INVALID_ARGUMENT.*\} 1/);
  });

  test('other tokens, other topics and producers share nothing', async () => {
    const { write, leader, clock, stored } = world();
    leader.admit = ({ context }) => {
      if (context.authorization === 'Bearer gone') throw new LogboomError('TOKEN_INVALID', 'it was revoked');
    };
    const writes = [1, 2, 3].flatMap((n) => [
      write(`a${n}`, {}, { authorization: 'Bearer a' }),
      write(`g${n}`, {}, { authorization: 'Bearer gone' }),
      write(`u${n}`, { topic: 'u' }, { authorization: 'Bearer a' }),
      write(`p${n}`, { producer: { id: `p${n}`, epoch: 0, firstRecordNumber: 0 } }, { authorization: 'Bearer a' }),
    ]);
    await turns(20);
    await clock.advance(20);
    const reasons = (await Promise.all(writes)).map((result) => ('reason' in result ? result.reason : 'stored'));
    expect(reasons).toEqual([1, 2, 3].flatMap(() => ['stored', 'TOKEN_INVALID', 'stored', 'stored']));
    const appends = stored.map(({ stream, text }) => `${stream}: ${text}`);
    expect(appends.sort()).toEqual(['t: a1', 't: a2 a3', 't: p1', 't: p2', 't: p3', 'u: u1 u2 u3']);
  });

  test('records without a key follow the choice of their request, or else that of their group', async () => {
    const lines: Format = {
      name: 'words',
      decode(body, out) {
        out.begin();
        out.value(body);
        out.end();
      },
    };
    const run = async (_task: unknown, job: DecodeJob): Promise<DecodedGroup> => decodeTask([lines]).run(job);
    const { write, behindOne, stored } = world({ workers: { run } as SinkParts['workers'] }, 8);
    await behindOne(() => Promise.all([write('x', { shardChoice: 11 }), ...[...'abcdef'].map((text) => write(text))]));
    expect(stored.find(({ text }) => text.startsWith('x'))?.stream).toBe(shardName('t', 3));
    expect(stored.filter(({ text }) => text.endsWith('a b c d e f'))).toHaveLength(1);
  });

  test('a task stops taking bodies once they have unpacked to much, and the rest is not lost', async () => {
    const { write, behindOne, tasks } = world();
    const body = gzipSync(Array.from({ length: 6 }, () => 'a'.repeat(900_000)).join(' '));
    const results = await behindOne(() => Promise.all([1, 2, 3].map(() => write('', { body, encodings: ['gzip'] }))));
    expect(results).toMatchObject([{ accepted: 6 }, { accepted: 6 }, { accepted: 6 }]);
    expect(tasks).toEqual([1, 3, 1]);
  });
});

describe('decoding on the main thread', () => {
  function inlineWorld() {
    const time = { nowMs: 0 };
    const clock = Object.assign(new ManualClock(), { monotonicMs: () => time.nowMs });
    return { time, ...world({ inlineDecoder: new InlineDecoder(clock, testLimits) }) };
  }
  const gzipped = (text: string) => ({ body: gzipSync(text), encodings: ['gzip'] });

  test('small requests need no worker, and still share a batch', async () => {
    const { write, behindOne, tasks, texts } = inlineWorld();
    const results = await behindOne(() => Promise.all([write('a b?'), write('', gzipped('c d!'))]));
    expect(results).toMatchObject([
      { accepted: 2, marked: 1 },
      { accepted: 1, rejected: 1 },
    ]);
    expect([tasks, texts()]).toEqual([[], ['a b? c']]);
  });

  const long = 'a'.repeat(9000);
  const broken: Format = { name: 'words', decode: () => expect.unreachable() };
  test.each<[string, string, Partial<IngestRequest<undefined>>]>([
    ['is large', long, {}],
    ['unpacks to much', long, gzipped(long)],
    ['has its times searched for', 'a', { time: { mode: 'auto' } }],
    ['comes with long options', 'a', { options: { labels: [['a', long]] } as never }],
    ['makes its format throw', 'a', { format: broken }],
  ])('a body that %s is left to a worker', async (_, text, request) => {
    const { write, tasks, texts } = inlineWorld();
    await write(text, request);
    expect([tasks, texts()]).toEqual([[1], [text]]);
  });

  test('slow bodies go to a worker until the thread has had time for other work', async () => {
    const { write, behindOne, time, tasks, clock } = inlineWorld();
    const format: Format = { name: 'words', decode: () => void (time.nowMs += 60) };
    await behindOne(() => Promise.all([1, 2, 3, 4].map(() => write('a', { format }))));
    await clock.advance(20);
    await write('b', { topic: 'u' });
    expect([time.nowMs, tasks]).toEqual([120, [4, 1]]);
    time.nowMs += 100;
    expect([await write('c', { topic: 'v' }), tasks]).toMatchObject([{ accepted: 1 }, [4, 1]]);
  });
});

describe('faults', () => {
  const letters = [...'abcdefgh'];
  const [here, there] = [0, 1].map((shard) => letters.find((key) => shardOfKey(key, 2) === shard)) as [string, string];

  test('a shard without a leader holds up only the requests that have records for it', async () => {
    const { write, leader, clock, texts } = world({}, 2);
    let elect = (): void => {};
    const elected = new Promise<void>((resolve) => (elect = resolve));
    leader.admit = ({ stream }) => (stream === shardName('t', 1) ? elected : undefined);
    const held = [write(`${there}1`), write(`${there}2 ${here}2`)];
    const free = write(`${here}3`);
    await turns();
    await clock.advance(50);
    expect(await free).toMatchObject({ accepted: 1 });
    expect(await Promise.race([...held, nextTurn('unanswered')])).toBe('unanswered');
    elect();
    expect(await Promise.all(held)).toMatchObject([{ accepted: 1 }, { accepted: 2 }]);
    expect(texts()).toEqual([`${here}2 ${here}3`, `${there}1`, `${there}2`]);
  });

  test('a group that waits for one shard keeps nothing of the requests that it has answered', async () => {
    const { sink, write, behindOne, leader, stored } = world({}, 2);
    leader.admit = ({ stream, text, context: { signal } }) =>
      text === 'first' || stream === shardName('t', 0)
        ? undefined
        : new Promise((_, reject) => signal?.addEventListener('abort', () => reject(signal.reason as Error)));
    const kept: WeakRef<object>[] = [];
    const watched = (text: string): Promise<unknown> => {
      const body = Buffer.from(text);
      kept.push(new WeakRef(body));
      return write('', { body });
    };
    const [one, held, other] = await behindOne(() =>
      Promise.resolve([watched(`${here}1`), write(`${there}1`), watched(`${here}2`)]),
    );
    expect(await Promise.all([one, other])).toMatchObject([{ accepted: 1 }, { accepted: 1 }]);
    kept.push(...stored.splice(0).map(({ batch }) => new WeakRef(batch.compressed.buffer)));
    setFlagsFromString('--expose-gc');
    await turns();
    (runInNewContext('gc') as () => void)();
    expect(kept.map((each) => each.deref() !== undefined)).toEqual([false, false, false, false]);
    sink.stop();
    expect(await held).toMatchObject({ reason: 'SHUTTING_DOWN' });
  });

  test('an append ends with its last sender, also when the rest of its group is answered', async () => {
    const { write, behindOne, leader } = world({}, 2);
    let signal: AbortSignal | undefined;
    leader.admit = ({ stream, text, context }) => {
      if (text === 'first' || stream === shardName('t', 0)) return undefined;
      signal = context.signal;
      return new Promise((_, reject) => signal?.addEventListener('abort', () => reject(signal?.reason as Error)));
    };
    const [left, gone] = [new AbortController(), new LogboomError('CANCELLED', 'the sender has left')];
    const [free, held] = await behindOne(() =>
      Promise.resolve([write(`${here}1`), write(`${there}1`, {}, { signal: left.signal })]),
    );
    expect(await free).toMatchObject({ accepted: 1 });
    left.abort(gone);
    expect(signal?.aborted).toBe(true);
    expect(await held).toBe(gone);
  });

  test('an append that has failed is cancelled, and the next one is not', async () => {
    const { write, leader } = world();
    const signals: (AbortSignal | undefined)[] = [];
    leader.admit = ({ context }) => {
      if (signals.push(context.signal) === 1) throw new LogboomError('TOKEN_INVALID', 'it was revoked');
    };
    await write('a');
    await write('b');
    expect(signals.map((signal) => signal?.aborted)).toEqual([true, false]);
  });

  test('a shared append that may have been stored is not sent again', async () => {
    const { write, behindOne, leader } = world();
    const sent: string[] = [];
    leader.admit = ({ text }) => {
      if (text !== 'first' && sent.push(text) === 1)
        throw outcomeUnknown(new LogboomError('TOKEN_INVALID', 'it was withdrawn during the append'));
    };
    const unknown = { reason: 'TOKEN_INVALID', facts: { outcome: 'unknown' } };
    expect(await behindOne(() => Promise.all([write('a'), write('b')]))).toMatchObject([unknown, unknown]);
    expect(sent).toEqual(['a b']);
  });

  test('a record that only the leader refuses costs no other request, and stores nothing twice', async () => {
    const { write, behindOne, leader, texts } = world({}, 2);
    leader.admit = ({ text }) => {
      if (text.includes('large')) throw new LogboomError('RECORD_TOO_LARGE', 'the leader has a lower limit');
    };
    const bodies = [`${here}1 ${there}1`, `${there}-large`, `${there}2`];
    expect(await behindOne(() => Promise.all(bodies.map((body) => write(body))))).toMatchObject([
      { accepted: 2 },
      { reason: 'RECORD_TOO_LARGE' },
      { accepted: 1 },
    ]);
    expect(texts().sort()).toEqual([`${here}1`, `${there}1`, `${there}2`].sort());
  });

  test('a refused batch ends its own request, and not those behind it', async () => {
    const limits = { ...testLimits, records: { ...testLimits.records, batchRecordsMax: 2 } };
    const { write, behindOne, leader, texts } = world({ limits });
    leader.admit = ({ text }) => {
      if (text.includes('large')) throw new LogboomError('RECORD_TOO_LARGE', 'the leader has a lower limit');
    };
    const results = await behindOne(() => Promise.all([write('large a b'), write('c')]));
    expect([results, texts()]).toMatchObject([[{ reason: 'RECORD_TOO_LARGE' }, { accepted: 1 }], ['c']]);
  });

  test('all of a group hear of a full disk, and all go again to a topic that was deleted', async () => {
    const { write, behindOne, leader, clock, texts } = world();
    const faults: Reason[] = ['DISK_FULL', 'STREAM_NOT_FOUND'];
    leader.admit = ({ text }) => {
      const fault = text === 'first' ? undefined : faults.shift();
      if (fault !== undefined) throw new LogboomError(fault, 'a fault of the test');
    };
    const full = await behindOne(() => Promise.all([write('a'), write('b')]));
    expect(full).toMatchObject([{ reason: 'DISK_FULL' }, { reason: 'DISK_FULL' }]);
    await turns();
    await clock.advance(20);
    const again = await behindOne(() => Promise.resolve([write('c'), write('d')]));
    await turns();
    await clock.advance(20);
    expect(await Promise.all(again)).toMatchObject([{ accepted: 1 }, { accepted: 1 }]);
    expect([faults, texts()]).toEqual([[], ['c d']]);
  });

  test('an append goes on until the last of its senders has left', async () => {
    const { write, behindOne, leader, texts } = world();
    let signal: AbortSignal | undefined;
    leader.admit = ({ text, context }) => {
      if (text === 'first') return undefined;
      signal = context.signal;
      expect(text).toBe('b c');
      return new Promise((_, reject) => signal?.addEventListener('abort', () => reject(signal?.reason as Error)));
    };
    const gone = new LogboomError('CANCELLED', 'the sender has left');
    const [early, one, other] = [new AbortController(), new AbortController(), new AbortController()];
    const writes = await behindOne(async () => {
      const all = [early, one, other].map(({ signal }, at) => write('abc'.charAt(at), {}, { signal }));
      await nextTurn();
      early.abort(gone);
      return all;
    });
    expect(await writes[0]).toBe(gone);
    await turns();
    one.abort(gone);
    expect(signal?.aborted).toBe(false);
    other.abort(gone);
    expect([await Promise.all(writes), texts()]).toEqual([[gone, gone, gone], []]);
  });

  test('a sink that stops answers those that wait', async () => {
    const { sink, write, leader } = world();
    leader.admit = ({ context: { signal } }) =>
      new Promise((_, reject) => signal?.addEventListener('abort', () => reject(signal.reason as Error)));
    const writes = [write('a'), write('b'), write('c')];
    await turns();
    const drained = sink.drain();
    sink.stop();
    expect(await Promise.all(writes)).toMatchObject(writes.map(() => ({ reason: 'SHUTTING_DOWN' })));
    await drained;
  });

  test.each([
    ['crash', 'WORKER_FAILED'],
    ['stall', 'SHUTTING_DOWN'],
  ])('a request that makes a real worker %s costs no other', async (word, reason) => {
    const workers = new WorkerPool({
      module: new URL('faulty-worker.mjs', import.meta.url),
      threads: 2,
      heapBytes: 2 ** 27,
      timeoutMs: 600_000,
      wording: { section: 'workers', advice: 'send less' },
      logger: noLogger,
    });
    onTestFinished(() => workers.stop());
    const { write, behindOne, clock, texts } = world({ workers });
    const [before, bad, after] = await behindOne(() => Promise.resolve([write('a'), write(`b ${word}`), write('c')]));
    await turns();
    if (word === 'stall') await clock.advance(3000);
    expect(await Promise.all([before, after])).toMatchObject([{ accepted: 1 }, { accepted: 1 }]);
    if (word === 'stall') await workers.stop();
    expect([await bad, texts().sort()]).toMatchObject([{ reason }, ['a', 'c']]);
  });
});

test('a group has the records of its requests alone, in batches that an append would accept', async () => {
  const compressor = new ServerZstd();
  onTestFinished(() => compressor.stop());
  // Beyond 127 label sets in a batch, their numbers take a second byte.
  const word = fc.tuple(fc.integer({ min: 0x100, max: 0x200 }), fc.nat(150), fc.constantFrom('', '', '', '?', '!'));
  const body = fc
    .array(word, { minLength: 1, maxLength: 60, size: 'max' })
    .map((list) => list.map(([first, length, end]) => String.fromCharCode(first) + 'x'.repeat(length) + end).join(' '));
  const settings = fc.record({
    batchBytesMax: fc.integer({ min: 400, max: 40_000 }),
    batchRecordsMax: fc.integer({ min: 1, max: 400 }),
    shardCount: fc.integer({ min: 1, max: 3 }),
    hasLabelCodec: fc.boolean(),
  });
  const property = fc.asyncProperty(fc.array(body, { maxLength: 12 }), settings, async (bodies, given) => {
    const { shardCount, hasLabelCodec, ...sizes } = given;
    const limits = { ...testLimits, records: { ...testLimits.records, ...sizes } };
    const routing = { shardCount, hasLabelCodec, isPinned: false };
    const request = { format: 'words', options: undefined, encodings: [], defaultShard: 0, nowMs: Date.now() };
    const requests = bodies.map((text) => ({ ...request, bodyBytes: Buffer.byteLength(text) }));
    const { shards } = await decodeTask([words]).run({ body: Buffer.from(bodies.join('')), requests, limits, routing });
    const alone = bodies.map((text) => decodeRecords(words, text, undefined, { limits, routing }));
    for (let shard = 0; shard < shardCount; shard += 1) {
      const batchesOf = (all: DecodedGroup['shards']) => all.find((each) => each.shard === shard)?.batches ?? [];
      const batches = batchesOf(shards);
      const expected = alone.flatMap(({ records }) => records.filter((record) => record.shard === shard));
      expect(batches.flatMap((batch) => recordsOf(batch, shard))).toEqual(expected);
      // No request is cut into more batches than it has by itself.
      const counts = alone.map((_, place) => batches.filter((batch) => batch.requests.includes(place)).length);
      expect(counts).toEqual(alone.map((each) => batchesOf(each.shards).length));
      for (const batch of batches) {
        const sent = { ...batch, codec: hasLabelCodec ? Codec.zstdLabels : Codec.zstd, payload: batch.compressed };
        const tools = { compressor, crc32: nodeEnvironmentParts.crc32, limits: limits.records };
        const verified = await verifyBatch(sent, tools);
        expect([verified.contentCrc, verified.payload === batch.compressed]).toEqual([batch.contentCrc, true]);
      }
    }
  });
  await fc.assert(property, { numRuns: rounds(20, 200) });
});
