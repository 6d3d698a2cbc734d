// The sink against a real node, with faults put between the two and the workers' part run in this thread.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { RequestInit } from '../../../src/lib/proto/methods.js';
import { ServerZstd } from '../../../src/lib/zstd/server-zstd.js';
import type { Api } from '../../../src/server/api/api.js';
import { openAuthenticator } from '../../../src/server/auth/authenticator.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import type { Reason } from '../../../src/lib/base/errors.js';
import type { Clock } from '../../../src/lib/base/ports/clock.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../src/lib/base/ports/metrics.js';
import { shardName } from '../../../src/lib/base/shards.js';
import { LogboomClient } from '../../../src/client/index.js';
import { decodeTask } from '../../../src/services/ingest/decode-task.js';
import type { DecodeJob } from '../../../src/services/ingest/group-decoder.js';
import { isTransient } from '../../../src/services/ingest/errors.js';
import type { Format } from '../../../src/services/ingest/format.js';
import { Sink } from '../../../src/services/ingest/sink.js';
import type { SinkParts } from '../../../src/services/ingest/sink.js';
import type { IngestProducer } from '../../../src/services/ingest/write.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { testLimits, throughApi } from '../../support/ingest.js';
import { ManualClock } from '../../support/manual-clock.js';
import { startTestNode } from '../../support/test-node.js';

const words: Format = {
  name: 'words',
  decode(body, out) {
    for (const word of body.toString().split(' ')) {
      out.begin();
      out.text(word);
      out.end(out.labels([['initial', word.charAt(0)]]));
    }
  },
};

type Fault = { reason: Reason; isStored?: boolean } | undefined;

function sinkOn(api: Api, faults: Fault[] = [], more: Partial<SinkParts> = {}) {
  const call: Api['call'] = async (name, request, context) => {
    const fault = name === 'Append' ? faults.shift() : undefined;
    if (fault === undefined) return api.call(name, request, context);
    if (fault.isStored) await api.call(name, request, context);
    throw new LogboomError(fault.reason, 'a fault of the test');
  };
  const task = decodeTask([words]);
  const sink = new Sink({
    environment: { ...nodeEnvironmentParts, logger: noLogger, metrics: noMetrics },
    ...throughApi({ call } as Api),
    authenticator: openAuthenticator,
    // Buffers move as they do between threads.
    workers: {
      run: async (_task, input, transfer = []) =>
        (await task.run(structuredClone(input, { transfer }) as never)) as never,
    },
    workerThreads: 1,
    featureLevel: () => 2,
    limits: { ...testLimits, records: { ...testLimits.records, batchRecordsMax: 2 } },
    inFlightBytes: 1000,
    waitMs: 10_000,
    ...more,
  });
  const write = (topic: string, text: string, producer?: IngestProducer) =>
    sink.write({ protocol: 'test', topic, format: words, options: undefined, body: Buffer.from(text), producer }, {});
  return { sink, write };
}

const failureOf = (work: Promise<unknown>) =>
  work.then(
    () => expect.unreachable(),
    (error: LogboomError) => error,
  );

test('writes reach a real node through faults', async () => {
  const { node } = await startTestNode();
  const { api } = node;
  const client = new LogboomClient({ addresses: [node.addresses.grpc] });
  const stored = async (topic: string): Promise<string[]> => {
    const shards: string[] = [];
    for (let shard = 0; shard < (await api.call('GetTopic', { name: topic }, {})).topic!.shardCount; shard += 1) {
      const texts: string[] = [];
      for await (const record of client.read(shardName(topic, shard))) texts.push(record.text);
      shards.push(texts.join(' '));
    }
    return shards;
  };

  // An election is latency, and does not change the order.
  const elections = [undefined, { reason: 'NOT_LEADER' }, { reason: 'QUEUE_FULL' }] satisfies Fault[];
  expect(await sinkOn(api, elections).write('ordered', 'a b c d e')).toMatchObject({ accepted: 5, rejected: 0 });
  expect(await stored('ordered')).toEqual(['a b c d e']);

  // A full disk is told at once, as something to retry.
  const full = await failureOf(sinkOn(api, [{ reason: 'DISK_FULL' }]).write('ordered', 'f'));
  expect([full.reason, isTransient(full)]).toEqual(['DISK_FULL', true]);

  // A producer's records are stored once: when an answer is lost, and when it sends again after the topic has grown.
  const producer = { id: 'p', epoch: 0, firstRecordNumber: 0 };
  const { write } = sinkOn(api, [undefined, { reason: 'LEADERSHIP_LOST', isStored: true }]);
  await write('once', 'a b c d e', producer);
  await api.call('UpdateTopic', { name: 'once', shards: 5 }, {});
  expect(await write('once', 'a b c d e', producer)).toMatchObject({ accepted: 5, repeated: 5 });
  await write('once', 'f', { ...producer, firstRecordNumber: 5 });
  expect(await stored('once')).toEqual(['a b c d e f', '', '', '', '']);

  // A topic that was deleted comes into being again, also with fewer shards than the sink remembers.
  await api.call('DeleteTopic', { name: 'once' }, {});
  await write('once', 'g h i j');
  expect(await stored('once')).toEqual(['g h i j']);

  // A source stays in one shard, in order.
  await api.call('CreateTopic', { name: 'spread', shards: 3 }, {});
  const spread = sinkOn(api);
  const letters = [...'abcdefghij'];
  for (const round of [1, 2]) await spread.write('spread', letters.map((letter) => letter + round).join(' '));
  const shards = await stored('spread');
  expect(shards.filter((shard) => shard !== '').length).toBeGreaterThan(1);
  for (const letter of letters) expect(shards.join('\n')).toMatch(new RegExp(`${letter}1.*${letter}2`));

  // Without a leader for good, the sender is told to retry.
  const leaderless = Array.from({ length: 100 }, (): Fault => ({ reason: 'NOT_LEADER' }));
  expect(isTransient(await failureOf(sinkOn(api, leaderless, { waitMs: 100 }).write('ordered', 'g')))).toBe(true);
  const late = await failureOf(sinkOn(api, [{ reason: 'DEADLINE_EXCEEDED' }], { waitMs: 0 }).write('ordered', 'g'));
  expect([late.message, isTransient(late)]).toEqual([expect.stringContaining('ingest.waitMs'), true]);

  const invalid = await failureOf(write('../up', 'a'));
  expect([invalid.reason, isTransient(invalid)]).toEqual(['STREAM_NAME_INVALID', false]);
  await client.close();
});

test('only the sink is trusted with a batch, and only by its own node', async () => {
  const { node, call } = await startTestNode();
  const decompress = vi.spyOn(ServerZstd.prototype, 'decompress');
  onTestFinished(() => decompress.mockRestore());
  const appends: RequestInit<'Append'>[] = [];
  const watched: Api['call'] = (name, request, context) => {
    if (name === 'Append') appends.push(request as RequestInit<'Append'>);
    return node.api.call(name, request, context);
  };
  await sinkOn({ call: watched } as Api).write('own', 'a b', { id: 'p', epoch: 0, firstRecordNumber: 0 });
  expect([appends.length, decompress.mock.calls.length]).toEqual([1, 0]);

  // The same bytes from a client are unpacked, and have the checksum that the sink has stated.
  const [own] = appends as [RequestInit<'Append'>];
  expect(await call('append', own)).toMatchObject({ repeated: true });
  expect(decompress).toHaveBeenCalledOnce();
  const untrue = { stream: 'own', batch: { ...own.batch, recordCount: 1 } };
  await expect(call('append', untrue)).rejects.toThrow('record_count says 1');
  await expect(node.api.call('Append', untrue, {})).rejects.toThrow('record_count says 1');

  // A large batch is checked in a worker, with the same results.
  await sinkOn({ call: watched } as Api).write('own', `a ${'b'.repeat(70_000)}`, {
    id: 'q',
    epoch: 0,
    firstRecordNumber: 0,
  });
  const large = appends[1] as RequestInit<'Append'>;
  decompress.mockClear();
  expect(await call('append', large)).toMatchObject({ repeated: true });
  const changed = (change: object) => call('append', { stream: 'own', batch: { ...large.batch, ...change } });
  await expect(changed({ recordCount: 1 })).rejects.toThrow('record_count says 1');
  await expect(changed({ uncompressedBytes: 69_000 })).rejects.toThrow('cannot be decompressed');
  await expect(changed({ uncompressedBytes: 80_000 })).rejects.toThrow('uncompressed_bytes says 80000');
  expect(decompress).not.toHaveBeenCalled();
});

test('no body is decoded while the batches of others exceed the budget, or after its sender has left', async () => {
  const appends: (() => void)[] = [];
  const call = (name: string) =>
    name === 'Append' ? new Promise((resolve) => appends.push(() => resolve({}))) : Promise.resolve({ epochs: [] });
  const decoded: string[] = [];
  const run = (_task: unknown, job: DecodeJob) => {
    decoded.push(Buffer.from(job.body).toString());
    return Promise.resolve(decodeTask([words]).run(job));
  };
  const clock = new ManualClock();
  const { sink, write } = sinkOn({ call } as unknown as Api, [], {
    environment: { ...nodeEnvironmentParts, clock, logger: noLogger, metrics: noMetrics },
    inFlightBytes: 10,
    workers: { run } as SinkParts['workers'],
  });
  const sender = new AbortController();
  const request = { protocol: 'test', topic: 't', format: words, options: undefined, body: Buffer.from('gone') };
  // Writes to different topics are decoded one by one.
  const writes = [write('first', 'a'), write('second', 'b')];
  const abandoned = failureOf(sink.write(request, { signal: sender.signal }));
  writes.push(write('t', 'c'));
  await nextTurn();
  // The groups of all topics leave at the next tick.
  await clock.advance(20);
  await nextTurn();
  expect(decoded).toEqual(['a', 'b']);
  sender.abort(new LogboomError('CANCELLED', 'the sender has left'));
  expect((await abandoned).reason).toBe('CANCELLED');
  for (const written of writes) {
    await nextTurn();
    appends.shift()?.();
    expect(await written).toMatchObject({ accepted: 1 });
  }
  expect(decoded).toEqual(['a', 'b', 'c']);
});

test('a body waits for memory, and is refused by name when none comes', async () => {
  const { sink } = sinkOn({} as Api, [], { waitMs: 20 });
  const release = await sink.reserve(900);
  expect((await failureOf(sink.reserve(200))).message).toContain('ingest.inFlightBytes');
  const waiting = sink.reserve(200);
  release();
  (await waiting)();
  await sink.drain();
  expect((await failureOf(sink.reserve(1))).reason).toBe('SHUTTING_DOWN');
});

test('a write beyond the credit of a rate limit gives up when others need its memory, and later ones are refused', async () => {
  const { node } = await startTestNode();
  let refusals = 0;
  const call: Api['call'] = (name, request, context) => {
    if (name !== 'Append' || (request as RequestInit<'Append'>).stream !== 'slow')
      return node.api.call(name, request, context);
    refusals += 1;
    const facts = { limit: 'rate_limit' };
    return Promise.reject(new LogboomError('QUEUE_FULL', 'beyond the credit', { facts, retryAfterMs: 10_000_000 }));
  };
  const { sink, write } = sinkOn({ call } as Api, [], { waitMs: 10_000_000 });
  const release = await sink.reserve(1000);
  const slow = failureOf(write('slow', 'a')).finally(release);
  await expect.poll(() => refusals).toBeGreaterThan(1);
  expect((await failureOf(write('slow', 'b'))).message).toContain('the rate limit of topic slow');
  await sink.reserve(1000);
  expect(await write('other', 'c')).toMatchObject({ accepted: 1 });
  expect(isTransient(await slow)).toBe(true);
});

test('a write of which a part is stored waits for the rate limit, so that its sender stores nothing twice', async () => {
  const { node } = await startTestNode();
  let [appends, isBeyondCredit] = [0, true];
  const call: Api['call'] = (name, request, context) => {
    if (name !== 'Append' || (appends += 1) === 1 || !isBeyondCredit) return node.api.call(name, request, context);
    return Promise.reject(new LogboomError('QUEUE_FULL', 'beyond the credit', { facts: { limit: 'rate_limit' } }));
  };
  const limits = { ...testLimits, records: { ...testLimits.records, batchRecordsMax: 1 } };
  const { sink, write } = sinkOn({ call } as Api, [], { waitMs: 10_000_000, limits });
  const release = await sink.reserve(1000);
  const waiting = sink.reserve(1000);
  const written = write('slow', 'a b').finally(release);
  await expect.poll(() => appends).toBeGreaterThan(3);
  isBeyondCredit = false;
  expect(await written).toMatchObject({ accepted: 2 });
  await waiting;
  expect((await node.api.call('GetStream', { name: 'slow' }, {})).stream?.nextSeq).toBe(2);
});

test.each([1, 2, 7])(
  'sources reach their shards at once in a topic of 3 that had %i before its deletion',
  async (shards) => {
    const { api } = (await startTestNode()).node;
    // The clock stands still, so the sink never finds its entry too old.
    const clock = Object.create(nodeEnvironmentParts.clock, { monotonicMs: { value: () => 0 } }) as Clock;
    const { write } = sinkOn(api, [], {
      environment: { ...nodeEnvironmentParts, clock, logger: noLogger, metrics: noMetrics },
    });
    const countsAfterWrite = async (name: string): Promise<number[] | undefined> => {
      await write(name, [...'abcdefghijkl'].join(' '));
      return (await api.call('GetTopic', { name }, {})).topic?.shards.map(({ nextSeq }) => nextSeq);
    };
    await api.call('CreateTopic', { name: 'web', shards }, {});
    await countsAfterWrite('web');
    await api.call('DeleteTopic', { name: 'web' }, {});
    for (const name of ['web', 'new']) await api.call('CreateTopic', { name, shards: 3 }, {});
    expect(await countsAfterWrite('web')).toEqual(await countsAfterWrite('new'));
  },
);
