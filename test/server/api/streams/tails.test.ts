/** Where a tail begins when retention is at work, and what tails that stall hold. */
import { setImmediate as settle } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { isLogboomError, LogboomError } from '../../../../src/lib/base/errors.js';
import { noMetrics } from '../../../../src/lib/base/ports/metrics.js';
import { Calls } from '../../../../src/server/api/common/calls.js';
import { LocalCall } from '../../../../src/server/api/local-call.js';
import { Pages } from '../../../../src/server/api/streams/reads.js';
import { ReadBounds } from '../../../../src/server/api/streams/read-bounds.js';
import { Tails } from '../../../../src/server/api/streams/tails.js';
import { Semaphore, waitingReads } from '../../../../src/lib/async/semaphore.js';
import { TestPartition } from '../../../core/streams/support/partition.js';
import { crc, testCompressor } from '../../../core/streams/support/records.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { streamCodecs } from '../../../support/proto-codecs.js';
import type { Environment } from '../../../../src/lib/base/ports/environment.js';
import type { Router } from '../../../../src/server/api/common/routing.js';
import type { CallContext } from '../../../../src/server/api/common/context.js';
import type { StreamsReplica } from '../../../../src/server/cluster/common/partitions.js';

const clock = new ManualClock();
const environment = { clock, crc32: crc, compressor: testCompressor, metrics: noMetrics } as unknown as Environment;
const { encodeRequest, decodeResponse } = streamCodecs('Tail');

let partition: TestPartition;
let tails: Tails;
let budget: Semaphore;
let hearsLeader: boolean;

beforeEach(async () => {
  partition = new TestPartition();
  partition.create('s');
  for (const batch of ['a', 'b', 'c']) {
    await partition.mustAppend('s', [batch]);
    partition.timeMs += 10;
  }
  hearsLeader = true;
  const replica = {
    get hearsLeader() {
      return hearsLeader;
    },
    lsns: { applied: partition.store.appliedLsn },
    machine: partition.machine,
    reader: partition.store,
    served: () => {},
    watch: () => () => {},
    awaitLinearizable: async () => {},
  } as unknown as StreamsReplica;
  budget = new Semaphore(10_000, waitingReads(0));
  tails = new Tails({
    clock,
    metrics: noMetrics,
    router: { replicaOfStream: () => replica } as unknown as Router,
    pages: new Pages(environment, 2),
    budget,
    bounds: new ReadBounds({
      clock,
      confirm: () => Promise.reject(new LogboomError('NOT_LEADER', 'nobody leads')),
    }),
    tailsMax: 10,
    messageBytesMax: 2048,
    keepaliveMs: 60_000,
    drain: new AbortController().signal,
  });
});

/** First seqs of the batches in the first message, or why there is none. */
async function begin(start: object): Promise<number[] | string> {
  const caller = new AbortController();
  const context = { signal: caller.signal, deadlineUnixMs: Infinity } as unknown as CallContext;
  let firstSeqs: number[] = [];
  const sink = {
    write: async (bytes: Buffer): Promise<void> => {
      const { batches } = decodeResponse(bytes) as unknown as { batches: readonly { firstSeq: string }[] };
      firstSeqs = batches.map(({ firstSeq }) => Number(firstSeq));
      caller.abort(new Error('enough'));
    },
  };
  const request = encodeRequest({ stream: 's', ...start });
  const ended: unknown = await tails.tail(request, sink, context).catch((error: unknown) => error);
  return isLogboomError(ended) ? ended.reason : firstSeqs;
}

/** Deletes the first two records before the store is read for the `count`th time. */
function trimBeforeRead(count: number): void {
  const { store } = partition;
  let reads = 0;
  store.beforeRead = () => {
    reads += 1;
    if (reads !== count) return;
    partition.run({ type: 'set-first-seq', streamId: 1, firstSeq: 2 });
    for (const lsn of [2, 3]) store.records.delete(lsn);
  };
}

// The store is read for the time, for the index of the page, and for its records.
test.each([1, 2, 3])(
  'a tail from a time on ended when retention deleted its first record before read %i of the store',
  async (count) => {
    trimBeforeRead(count);
    expect(await begin({ sinceUnixMs: 1_000_000 })).toEqual([2]);
  },
);

test('a tail from a position that retention has deleted is told so', async () => {
  trimBeforeRead(1);
  expect(await begin({ fromSeq: 0 })).toBe('RECORD_TRIMMED');
});

test('a tail of a node that was cut off from the others brought nothing for ever: it ends, and the reader finds another one', async () => {
  const context = { signal: new AbortController().signal, deadlineUnixMs: Infinity } as unknown as CallContext;
  let messages = 0;
  const sink = { write: async (): Promise<void> => void (messages += 1) };
  const ended = tails.tail(encodeRequest({ stream: 's' }), sink, context).catch((error: unknown) => error);
  // Its first message, and two signs of life.
  for (const ms of [0, 60_000, 60_000]) await clock.advance(ms);
  expect(messages).toBe(3);
  hearsLeader = false;
  await clock.advance(60_000);
  expect(await ended).toMatchObject({ reason: 'NOT_LEADER' });
  expect(messages).toBe(3);
});

const sendTimeoutMs = 30_000;

/** A tail from seq 3 whose reader takes every message, or none. */
function follow(reader: 'live' | 'stalled') {
  const calls = new Calls({
    clock,
    errors: { publicError: (error: unknown) => error } as never,
    authenticator: { enter: () => ({ leave: () => {} }) } as never,
    sendTimeoutMs,
    isMemoryAwaited: () => budget.isAwaited,
  });
  const call = new LocalCall(clock, {});
  onTestFinished(call.end);
  const seen = { messages: 0, hasEnded: false };
  const write = (): Promise<void> => {
    seen.messages += 1;
    return reader === 'live' ? Promise.resolve() : new Promise(() => {});
  };
  calls
    .run('Tail', call, (context) => tails.tail(encodeRequest({ stream: 's', fromSeq: 3 }), { write }, context))
    .catch(() => (seen.hasEnded = true));
  return seen;
}

test('stalled tails hold no stored batch, load few at a time, and keep no other reader waiting', async () => {
  await partition.mustAppend('s', Array<string>(20).fill('x'.repeat(1500)));
  const { store } = partition;
  const getRecords = store.getRecords.bind(store);
  const loaded: WeakRef<ArrayBufferLike>[] = [];
  const loads = { now: 0, most: 0 };
  store.getRecords = async (lsns) => {
    loads.most = Math.max(loads.most, ++loads.now);
    await settle();
    const copies = (await getRecords(lsns)).map((value) => Uint8Array.from(value!));
    loaded.push(...copies.map(({ buffer }) => new WeakRef(buffer)));
    loads.now -= 1;
    return copies;
  };
  const stalled = Array.from({ length: 9 }, () => follow('stalled'));
  const live = follow('live');
  await expect.poll(() => live.messages).toBe(20);
  await clock.advance(sendTimeoutMs);
  expect(stalled).toEqual(Array(9).fill({ messages: 1, hasEnded: false }));
  expect(loads.most).toBe(2);
  setFlagsFromString('--expose-gc');
  await settle();
  (runInNewContext('gc') as () => void)();
  expect(loaded.filter((batch) => batch.deref() !== undefined)).toHaveLength(0);
});

test('records larger than a message count against the read budget, and who stalls on one makes way in time', async () => {
  await partition.mustAppend('s', ['x'.repeat(6000)]);
  const stalled = follow('stalled');
  await expect.poll(() => stalled.messages).toBe(1);
  await clock.advance(sendTimeoutMs);
  expect(stalled.hasEnded).toBe(false);
  const live = follow('live');
  await expect.poll(() => budget.isAwaited).toBe(true);
  expect(live.messages).toBe(0);
  await clock.advance(sendTimeoutMs);
  await expect.poll(() => live.messages).toBe(1);
  expect(stalled.hasEnded).toBe(true);
  expect(budget.used).toBe(0);
});
