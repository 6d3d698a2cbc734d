/** Where a tail begins when retention is at work. */
import { beforeEach, expect, test } from 'vitest';
import { isLogboomError, LogboomError } from '../../../src/base/errors.js';
import { noMetrics } from '../../../src/base/ports/metrics.js';
import { Pages } from '../../../src/api/streams/reads.js';
import { ReadBounds } from '../../../src/api/streams/read-bounds.js';
import { Tails } from '../../../src/api/streams/tails.js';
import { TestPartition } from '../../streams/support/partition.js';
import { crc, testCompressor } from '../../streams/support/records.js';
import { ManualClock } from '../../support/manual-clock.js';
import { streamCodecs } from '../../support/proto-codecs.js';
import type { Environment } from '../../../src/base/ports/environment.js';
import type { Router } from '../../../src/api/common/routing.js';
import type { CallContext } from '../../../src/api/common/context.js';
import type { StreamsReplica } from '../../../src/cluster/common/partitions.js';

const clock = new ManualClock();
const environment = { clock, crc32: crc, compressor: testCompressor, metrics: noMetrics } as unknown as Environment;
const { encodeRequest, decodeResponse } = streamCodecs('Tail');

let partition: TestPartition;
let tails: Tails;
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
  tails = new Tails({
    clock,
    metrics: noMetrics,
    router: { replicaOfStream: () => replica } as unknown as Router,
    pages: new Pages(environment),
    bounds: new ReadBounds({
      clock,
      confirm: () => Promise.reject(new LogboomError('NOT_LEADER', 'nobody leads')),
    }),
    tailsMax: 10,
    messageBytesMax: 1 << 20,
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
