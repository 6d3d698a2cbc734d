/** Reads with a bound from replicas that are behind: what they show, what they wait for, and what they leave to others. */
import { describe, expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { asLsn, asNodeId, asPartitionId } from '../../../../src/lib/base/ids.js';
import { noMetrics } from '../../../../src/lib/base/ports/metrics.js';
import { Semaphore, waitingReads } from '../../../../src/lib/async/semaphore.js';
import { AppliedReads } from '../../../../src/core/partition/apply/applied-reads.js';
import { Forwarding } from '../../../../src/server/api/forwarding/forwarding.js';
import { Pages, Reads } from '../../../../src/server/api/streams/reads.js';
import { ReadBounds } from '../../../../src/server/api/streams/read-bounds.js';
import { Tails } from '../../../../src/server/api/streams/tails.js';
import { deleteStreamCommand } from '../../../../src/core/streams/index.js';
import { crc, testCompressor } from '../../../core/streams/support/records.js';
import { TestPartition } from '../../../core/streams/support/partition.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { streamCodecs } from '../../../support/proto-codecs.js';
import type { Environment } from '../../../../src/lib/base/ports/environment.js';
import type { Leaders, LeaderRoute } from '../../../../src/server/cluster/leadership/leaders.js';
import type { Router } from '../../../../src/server/api/common/routing.js';
import type { RemoteCalls } from '../../../../src/server/api/forwarding/remote-calls.js';
import type { CallContext } from '../../../../src/server/api/common/context.js';
import type { StreamsReplica } from '../../../../src/server/cluster/common/partitions.js';

const partitionId = asPartitionId(3);
const clock = new ManualClock();
const environment = { clock, crc32: crc, compressor: testCompressor, metrics: noMetrics } as unknown as Environment;

const onAbort = (signal: AbortSignal, call: (reason: unknown) => void): void =>
  signal.addEventListener('abort', () => call(signal.reason));

/** A replica that has applied the log of another one up to where it is told to. */
class Follower {
  readonly partitionId = partitionId;
  readonly #truth: TestPartition;
  readonly #own = new TestPartition();
  readonly #watchers = new Set<() => void>();
  isBootstrapping = false;
  /** How often it was asked to be up to date, which takes a leader. */
  confirmations = 0;
  servedBytes = 0;
  hasLeader = true;
  /** Far behind: it takes longer than anybody waits. */
  isFarBehind = false;
  readonly #reads = new AppliedReads({
    partitionId,
    readersMax: 10,
    appliedLsn: () => this.lsns.applied,
    heldUp: () => undefined,
    isBootstrapping: () => this.isBootstrapping,
  });

  constructor(truth: TestPartition, lsn: number) {
    this.#truth = truth;
    this.catchUp(lsn);
  }

  served(bytes: number): void {
    this.servedBytes += bytes;
  }

  get lsns(): StreamsReplica['lsns'] {
    return { applied: asLsn(this.#own.log.length) };
  }

  get machine(): StreamsReplica['machine'] {
    return this.#own.machine;
  }

  get reader(): StreamsReplica['reader'] {
    return this.#own.store;
  }

  catchUp(lsn = this.#truth.log.length): void {
    const entries = this.#truth.log.slice(this.#own.log.length, lsn);
    if (entries.length > 0) this.#own.applyEntries(entries);
    this.#reads.applied();
    for (const watcher of [...this.#watchers]) watcher();
  }

  watch(_topic: number, onChange: () => void): () => void {
    this.#watchers.add(onChange);
    return () => void this.#watchers.delete(onChange);
  }

  awaitApplied: StreamsReplica['awaitApplied'] = (lsn, signal) => this.#reads.wait(lsn, signal);

  awaitLinearizable: StreamsReplica['awaitLinearizable'] = async (signal) => {
    this.confirmations += 1;
    if (!this.hasLeader) throw new LogboomError('NOT_LEADER', 'nobody leads');
    if (this.isFarBehind) return new Promise((_, reject) => onAbort(signal!, reject));
    this.catchUp();
  };
}

function contextOf({ deadlineMs = Infinity, isForwarded = false } = {}): CallContext {
  return {
    signal: new AbortController().signal,
    onFinished: (callback) => callback(),
    limitSending: () => () => {},
    deadlineUnixMs: clock.wallMs() + deadlineMs,
    authorization: undefined,
    isForwarded,
    caller: undefined as never,
  };
}

interface PageMessage {
  readonly batches: readonly { readonly firstSeq: string; readonly batch: { readonly recordCount: number } }[];
  readonly recordCount: number;
  readonly nextPageToken: string;
  readonly end: string;
  readonly nextSeq: string;
  readonly appliedLsn: string;
}

/** The services of a node that has this replica. */
function servicesOf(replica: Follower, pageRecordsMax = 1000) {
  const router = { replicaOfStream: () => replica } as unknown as Router;
  const bounds = new ReadBounds({ clock, confirm: (_replica, signal) => replica.awaitLinearizable(signal) });
  const pages = new Pages(environment, 2);
  // Of one page.
  const budget = new Semaphore(1 << 20, waitingReads(10));
  const reads = new Reads(
    { environment, router, budget, remoteBudget: budget, bounds, pageRecordsMax, recordBytesMax: 1024 },
    pages,
  );
  const read = async (request: object, context = contextOf()): Promise<PageMessage> => {
    const { encodeRequest, decodeResponse } = streamCodecs('Read');
    return decodeResponse(await reads.read(encodeRequest(request), context)) as unknown as PageMessage;
  };
  const tails = new Tails({
    clock,
    metrics: noMetrics,
    router,
    pages,
    budget,
    bounds,
    tailsMax: 10,
    messageBytesMax: 1 << 20,
    keepaliveMs: 60_000,
    drain: new AbortController().signal,
  });
  return { read, tails };
}

/** A stream of five batches of two records, the last with LSN 6. */
async function fiveBatches(): Promise<TestPartition> {
  const truth = new TestPartition();
  truth.create('s');
  for (let batch = 0; batch < 5; batch += 1) await truth.mustAppend('s', [`${batch}a`, `${batch}b`]);
  return truth;
}

const stale = { bound: { stale: true } };
const atLeast = (lsn: number): object => ({ bound: { atLeastLsn: lsn } });

describe('a replica that is behind', () => {
  test('answers a stale read at once with what it has, and says as of when', async () => {
    const replica = new Follower(await fiveBatches(), 3);
    const page = await servicesOf(replica).read({ stream: 's', ...stale });
    expect(page).toMatchObject({ recordCount: 4, nextSeq: '4', appliedLsn: '3', end: 'PAGE_END_STREAM' });
    expect(replica.confirmations).toBe(0);
  });

  test('is told what a page has sent, for its snapshots to give way', async () => {
    const replica = new Follower(await fiveBatches(), 3);
    await servicesOf(replica).read({ stream: 's', ...stale });
    expect(replica.servedBytes).toBeGreaterThan(0);
  });

  test('gives as many records a page as it is set to, whoever asks for more', async () => {
    const { read } = servicesOf(new Follower(await fiveBatches(), 3), 3);
    expect(await read({ stream: 's', limit: 10_000, ...stale })).toMatchObject({
      recordCount: 3,
      end: 'PAGE_END_LIMIT',
    });
    await expect(read({ stream: 's', limit: 10_001, ...stale })).rejects.toMatchObject({ reason: 'INVALID_ARGUMENT' });
  });

  test('answers a read without a bound only when it is up to date', async () => {
    const replica = new Follower(await fiveBatches(), 3);
    const page = await servicesOf(replica).read({ stream: 's' });
    expect(page).toMatchObject({ recordCount: 10, appliedLsn: '6' });
    expect(replica.confirmations).toBe(1);
  });

  test('waits for the LSN of a bound, and for no more', async () => {
    const replica = new Follower(await fiveBatches(), 3);
    const page = servicesOf(replica).read({ stream: 's', ...atLeast(5) });
    for (const lsn of [4, 5]) {
      await clock.advance(1);
      replica.catchUp(lsn);
    }
    expect(await page).toMatchObject({ recordCount: 8, appliedLsn: '5' });
    expect(replica.confirmations).toBe(0);
  });

  test('says within the deadline that it did not get there, and how far it is', async () => {
    const replica = new Follower(await fiveBatches(), 3);
    const { read } = servicesOf(replica);
    const page = read({ stream: 's', ...atLeast(5) }, contextOf({ deadlineMs: 1000 }));
    const refusal = expect(page).rejects.toMatchObject({
      reason: 'REPLICA_LAGGING',
      facts: { partition: 3, lsn: 5, applied_lsn: 3 },
      retryAfterMs: expect.any(Number) as number,
    });
    await clock.advance(501);
    await refusal;
    // Also without a deadline.
    const patient = expect(read({ stream: 's', ...atLeast(5) })).rejects.toMatchObject({ reason: 'REPLICA_LAGGING' });
    await clock.advance(3001);
    await patient;
  });

  test('does not say that a stream is missing before it is up to date', async () => {
    const truth = await fiveBatches();
    const replica = new Follower(truth, 0);
    const { read } = servicesOf(replica);
    expect(await read({ stream: 's', ...stale })).toMatchObject({ recordCount: 10 });
    await expect(read({ stream: 'none', ...stale })).rejects.toMatchObject({ reason: 'STREAM_NOT_FOUND' });
    const cutOff = new Follower(truth, 0);
    cutOff.hasLeader = false;
    await expect(servicesOf(cutOff).read({ stream: 's', ...stale })).rejects.toMatchObject({ reason: 'NOT_LEADER' });
  });

  test('leaves it to others what is missing when it does not get up to date soon, and keeps no page waiting meanwhile', async () => {
    const truth = await fiveBatches();
    const backward = { stream: 's', direction: 1, ...stale };
    const { nextPageToken: pageToken } = await servicesOf(new Follower(truth, 6)).read({ ...backward, limit: 2 });
    const replica = new Follower(truth, 3);
    replica.isFarBehind = true;
    const { read } = servicesOf(replica);
    const lagging = { reason: 'REPLICA_LAGGING', facts: { partition: 3, applied_lsn: 3 } };
    const missing = expect(read({ stream: 'none', ...stale })).rejects.toMatchObject(lagging);
    const beyond = expect(read({ ...backward, pageToken })).rejects.toMatchObject(lagging);
    expect(await read({ stream: 's', ...stale })).toMatchObject({ recordCount: 4 });
    await clock.advance(3001);
    await Promise.all([missing, beyond]);
  });

  test('takes the page token of a newer one, and answers an empty page until it gets there', async () => {
    const truth = await fiveBatches();
    const newer = servicesOf(new Follower(truth, 5));
    const older = new Follower(truth, 3);
    older.hasLeader = false;
    const first = await newer.read({ stream: 's', limit: 6, ...stale });
    const next = { stream: 's', pageToken: first.nextPageToken, ...stale };
    const empty = await servicesOf(older).read(next);
    expect(empty).toMatchObject({ recordCount: 0, nextPageToken: first.nextPageToken, end: 'PAGE_END_STREAM' });
    older.catchUp();
    const rest = await servicesOf(older).read({ ...next, pageToken: empty.nextPageToken });
    expect(rest.batches.map(({ firstSeq }) => firstSeq)).toEqual(['6', '8']);
  });

  test('is brought up to date for a page token of a newer one that reads backward', async () => {
    const truth = await fiveBatches();
    const backward = { stream: 's', direction: 1, ...stale };
    const first = await servicesOf(new Follower(truth, 6)).read({ ...backward, limit: 2 });
    const older = new Follower(truth, 3);
    const rest = await servicesOf(older).read({ ...backward, pageToken: first.nextPageToken });
    expect(rest.batches.map(({ firstSeq }) => firstSeq)).toEqual(['6', '4', '2', '0']);
  });

  test('is brought up to date for a page token of a stream that was made anew', async () => {
    const truth = await fiveBatches();
    truth.run(deleteStreamCommand(truth.view('s')));
    truth.create('s');
    await truth.mustAppend('s', ['new']);
    const first = await servicesOf(new Follower(truth, truth.log.length)).read({ stream: 's', ...stale });
    const older = new Follower(truth, 3);
    const next = await servicesOf(older).read({ stream: 's', pageToken: first.nextPageToken, ...stale });
    expect(next).toMatchObject({ recordCount: 0, nextSeq: '1' });
  });

  test('does not answer while a snapshot is to take the place of its state', async () => {
    const replica = new Follower(await fiveBatches(), 3);
    replica.isBootstrapping = true;
    const refused = { reason: 'REPLICA_LAGGING', retryable: true };
    await expect(servicesOf(replica).read({ stream: 's', ...stale })).rejects.toMatchObject(refused);
    await expect(servicesOf(replica).read({ stream: 's', ...atLeast(2) })).rejects.toMatchObject(refused);
  });

  test('lets a tail go on where a newer one left it, without a gap or a repeat', async () => {
    const truth = await fiveBatches();
    const { nextPageToken } = await servicesOf(new Follower(truth, 5)).read({ stream: 's', ...stale });
    const older = new Follower(truth, 3);
    const { encodeRequest, decodeResponse } = streamCodecs('Tail');
    const firstSeqs: string[] = [];
    const caller = new AbortController();
    const sink = {
      write: async (bytes: Buffer): Promise<void> => {
        const { batches } = decodeResponse(bytes) as unknown as PageMessage;
        firstSeqs.push(...batches.map(({ firstSeq }) => firstSeq));
        if (firstSeqs.length > 0) caller.abort(new Error('enough'));
      },
    };
    // The first message tells of nothing new; the follower then gets on entry by entry.
    const moving = setInterval(() => older.catchUp(older.lsns.applied + 1), 1);
    const tail = servicesOf(older).tails.tail(
      encodeRequest({ stream: 's', pageToken: nextPageToken, ...stale }),
      sink,
      { ...contextOf(), signal: caller.signal },
    );
    await expect(tail).rejects.toThrow('enough');
    clearInterval(moving);
    expect(firstSeqs).toEqual(['8']);
  });
});

describe('a read with a bound', () => {
  const { encodeRequest } = streamCodecs('Read');
  const request = (bound: object = stale): Buffer => encodeRequest({ stream: 's', ...bound });
  const elsewhere: LeaderRoute = { type: 'remote', nodeId: asNodeId(2), address: 'n2:7400' };

  /** Which node answers; the leader is another one. */
  function forwardOf({ hasReplica = true, hasLeader = true } = {}) {
    const route = hasLeader ? elsewhere : undefined;
    const leaders = {
      routeOf: () => route,
      run: async (_id: unknown, _call: unknown, carriers: { remote: (node: unknown) => Promise<Buffer> }) => {
        if (route === undefined) throw new LogboomError('NOT_LEADER', 'nobody leads');
        return carriers.remote(route);
      },
    } as unknown as Leaders;
    const remote = { unary: async () => Buffer.from('leader') } as unknown as RemoteCalls;
    const parts = { leaders, remote, clock, partitionOf: () => partitionId, hasReplica: () => hasReplica };
    const forwarding = new Forwarding({ ...parts, drain: new AbortController().signal } as never);
    return (local: () => Promise<Buffer>, bytes = request(), context = contextOf()): Promise<string> =>
      forwarding.bytes({ name: 'Read', isIdempotent: true, takesBound: true }, local)(bytes, context).then(String);
  }
  const here = async (): Promise<Buffer> => Buffer.from('here');
  const failing =
    (reason: 'REPLICA_LAGGING' | 'STATE_STORE_FAILED' | 'STREAM_NOT_FOUND') => async (): Promise<Buffer> => {
      throw new LogboomError(reason, 'not here');
    };

  test('is answered by the replica here, and one without a bound by the leader', async () => {
    expect(await forwardOf()(here)).toBe('here');
    expect(await forwardOf()(here, request(atLeast(7)))).toBe('here');
    expect(await forwardOf()(here, request({}))).toBe('leader');
    expect(await forwardOf()(here, request({ bound: { stale: false } }))).toBe('leader');
  });

  test('goes to the leader from a node without a replica, or with one that cannot answer', async () => {
    expect(await forwardOf({ hasReplica: false })(here)).toBe('leader');
    expect(await forwardOf()(failing('REPLICA_LAGGING'))).toBe('leader');
    expect(await forwardOf()(failing('STATE_STORE_FAILED'))).toBe('leader');
    await expect(forwardOf()(failing('STREAM_NOT_FOUND'))).rejects.toMatchObject({ reason: 'STREAM_NOT_FOUND' });
  });

  test('is told what keeps the replica here when nobody leads, or another node has sent it', async () => {
    const lagging = { reason: 'REPLICA_LAGGING' };
    await expect(forwardOf({ hasLeader: false })(failing('REPLICA_LAGGING'))).rejects.toMatchObject(lagging);
    const arrived = contextOf({ isForwarded: true });
    await expect(forwardOf()(failing('REPLICA_LAGGING'), request(), arrived)).rejects.toMatchObject(lagging);
    expect(await forwardOf()(here, request(), arrived)).toBe('here');
  });
});
