/** Consumers against a node in this process. */
import { Metadata } from '@grpc/grpc-js';
import { describe, expect, onTestFinished, test } from 'vitest';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { shardName } from '../../../src/lib/base/shards.js';
import { nodePorts } from '../../../src/client/common/ports.js';
import type { ClientPorts } from '../../../src/client/common/ports.js';
import { LogboomClient } from '../../../src/client/index.js';
import type { Consumer, LogRecord, RecordLoss } from '../../../src/client/index.js';
import { encodeStatus, statusTrailer } from '../../../src/lib/proto/status.js';
import { ServedCommands } from '../../cli/served-commands.js';
import { isSoak } from '../../support/rounds.js';

const served = new ServedCommands(['--partitions=2', '--retention-check-interval-ms=100']);

const upTo = (end: number, first = 0): number[] => Array.from({ length: end - first }, (_, index) => first + index);

async function fill(topic: string, shard: number, count: number): Promise<void> {
  await served.client.append(shardName(topic, shard), upTo(count).map(String));
}

/** Each test has a topic and a group of the same name. */
async function makeTopic(topic: string, counts: readonly number[]): Promise<void> {
  await served.client.topics.create(topic, { shards: counts.length });
  for (const [shard, count] of counts.entries()) if (count > 0) await fill(topic, shard, count);
}

const checkpoints = async (group: string): Promise<number[]> =>
  (await served.client.groups.checkpoints(group)).map(({ nextSeq }) => nextSeq);

const memberCount = async (group: string): Promise<number> => (await served.client.groups.describe(group)).memberCount;

const seqsOf = (records: readonly LogRecord[], shard = 0): number[] =>
  records.filter((record) => record.shard === shard).map(({ seq }) => seq);

async function all(consumer: Consumer): Promise<LogRecord[]> {
  const records: LogRecord[] = [];
  for await (const record of consumer) records.push(record);
  return records;
}

/** A loop in the background, until the end of the test. */
function running(consumer: Consumer): LogRecord[] {
  const records: LogRecord[] = [];
  const loop = (async (): Promise<void> => {
    for await (const record of consumer) records.push(record);
  })();
  onTestFinished(() => consumer.close().then(() => loop));
  return records;
}

/** A loop that a test drives pass by pass. */
function stepping(consumer: Consumer): () => Promise<LogRecord> {
  const iterator = consumer[Symbol.asyncIterator]();
  onTestFinished(() => consumer.close());
  return async () => (await iterator.next()).value as LogRecord;
}

/** A client whose calls are counted, whose calls to the coordinator can be cut off, and whose clock can leap. */
class WatchedClient {
  readonly calls: string[] = [];
  readonly client: LogboomClient;
  isCutOff = false;
  leapMs = 0;
  /** The answer to the next Read. */
  refusal: LogboomError | undefined;

  constructor() {
    const makeGrpcClient: ClientPorts['makeGrpcClient'] = (...args) => {
      const channel = nodePorts.makeGrpcClient(...args);
      const request = channel.makeUnaryRequest.bind(channel) as (...args: unknown[]) => unknown;
      const makeUnaryRequest = (path: string, ...rest: unknown[]): unknown => {
        this.calls.push(path.slice(path.lastIndexOf('/') + 1));
        const failure = this.#failureOf(path);
        if (failure === undefined) return request(path, ...rest);
        setImmediate(rest.at(-1) as (error: object) => void, failure);
        return { cancel: () => {} };
      };
      return Object.assign(channel, { makeUnaryRequest });
    };
    const clock = { ...nodePorts.clock, monotonicMs: () => performance.now() + this.leapMs };
    const options = { address: served.node.addresses.grpc, retry: { attemptsMax: 1 } };
    this.client = new LogboomClient(options, { ...nodePorts, makeGrpcClient, clock });
    onTestFinished(() => this.client.close());
  }

  #failureOf(path: string): object | undefined {
    const { refusal } = this;
    if (this.isCutOff && path.includes('GroupService')) return { code: 14, details: 'cut off' };
    if (refusal === undefined || !path.endsWith('/Read')) return undefined;
    this.refusal = undefined;
    const metadata = new Metadata();
    metadata.set(statusTrailer, encodeStatus(refusal));
    return { code: refusal.status, details: refusal.message, metadata };
  }
}

describe.concurrent('one member', () => {
  test('gets all shards of several topics in order, commits, and leaves', async () => {
    await makeTopic('one', [30, 0, 2500]);
    await makeTopic('two', [5]);
    const consume = (): Consumer => served.client.consume(['one', 'two'], { group: 'both', untilEnd: true });
    const records = await all(consume());
    const ofOne = records.filter(({ topic }) => topic === 'one');
    expect([seqsOf(ofOne, 0), seqsOf(ofOne, 2)]).toEqual([upTo(30), upTo(2500)]);
    expect(records.filter(({ topic }) => topic === 'two').map(({ text }) => text)).toEqual(upTo(5).map(String));
    expect(await checkpoints('both')).toEqual([30, 0, 2500, 5]);
    expect(await memberCount('both')).toBe(0);
    await fill('one', 1, 2);
    expect((await all(consume())).map(({ shard, seq }) => [shard, seq])).toEqual([
      [1, 0],
      [1, 1],
    ]);
  });

  test.each([
    ['break', 3],
    ['throw', 3],
    ['close', 3],
    ['stop', 4],
    ['abort', 4],
    ['client', 3],
  ])('ended by %s at seq 3 commits %i', async (end, expected) => {
    const group = `end-${end}`;
    await makeTopic(group, [10]);
    const client = new LogboomClient({ address: served.node.addresses.grpc });
    const aborter = new AbortController();
    const consumer = client.consume(group, { group, signal: aborter.signal });
    const seqs: number[] = [];
    const outcome = await (async (): Promise<void> => {
      for await (const { seq } of consumer) {
        if (seqs.push(seq) < 4) continue;
        if (end === 'break') break;
        if (end === 'throw') throw new Error('throw');
        if (end === 'close') await consumer.close();
        if (end === 'stop') consumer.stop();
        if (end === 'abort') aborter.abort(new Error('abort'));
        if (end === 'client') await client.close();
      }
    })().catch((error: Error) => error.message);
    expect(outcome).toBe(['throw', 'abort'].includes(end) ? end : undefined);
    expect([seqs, await checkpoints(group), await memberCount(group)]).toEqual([upTo(4), [expected], 0]);
    await client.close();
  });

  test('by hand commits only what it is told to', async () => {
    await makeTopic('manual', [10]);
    const consumer = served.client.consume('manual', { group: 'manual', commit: 'manual', untilEnd: true });
    for await (const record of consumer) {
      if (record.seq === 2) await consumer.commit(record);
      if (record.seq === 4) expect(await checkpoints('manual')).toEqual([3]);
      if (record.seq === 5) await consumer.commit();
      if (record.seq === 6) expect(await checkpoints('manual')).toEqual([6]);
      if (record.seq === 7) consumer.markProcessed(record);
    }
    expect(await checkpoints('manual')).toEqual([8]);
  });

  test('takes pages of one shard each, and the shards in turn', async () => {
    await makeTopic('pages', [100, 100]);
    const consumer = served.client.consume('pages', { group: 'pages', untilEnd: true });
    const shards: number[] = [];
    for await (const { shard, records } of consumer.pages({ recordsMax: 10 })) {
      expect(seqsOf(records, shard)).toHaveLength(10);
      shards.push(shard);
      // Longer than a turn.
      await new Promise((resolve) => setTimeout(resolve, 25));
    }
    const bothHaveBegun = Math.max(shards.indexOf(0), shards.indexOf(1));
    const contested = shards.slice(bothHaveBegun, Math.min(shards.lastIndexOf(0), shards.lastIndexOf(1)) + 1);
    expect(contested.join('')).not.toMatch(/00|11/);
    expect(await checkpoints('pages')).toEqual([100, 100]);
  });

  test('is told what retention took: by an error, or by onLoss and then goes on', async ({ expect }) => {
    await makeTopic('lossy', [10]);
    await served.client.groups.reset('lossy', { topic: 'lossy', to: { seq: 4 } });
    await served.client.topics.update('lossy', { retentionAgeMs: 1000 });
    await expect.poll(async () => (await served.client.streams.get('lossy')).firstSeq).toBe(10);
    await served.client.topics.update('lossy', { retentionAgeMs: 0 });
    await fill('lossy', 0, 2);
    const options = { group: 'lossy', untilEnd: true };
    await expect(all(served.client.consume('lossy', options))).rejects.toMatchObject({
      reason: 'RECORD_TRIMMED',
      message: expect.stringContaining('seq 4 to 9') as string,
    });
    expect(await checkpoints('lossy')).toEqual([4]);
    const losses: RecordLoss[] = [];
    const records = await all(served.client.consume('lossy', { ...options, onLoss: (loss) => void losses.push(loss) }));
    expect(losses).toEqual([{ topic: 'lossy', shard: 0, firstSeq: 4, nextSeq: 10 }]);
    expect([seqsOf(records), await checkpoints('lossy')]).toEqual([[10, 11], [12]]);
  });

  test('refuses wrong options, a missing topic and a second loop', async () => {
    const { client } = served;
    expect(() => client.consume([], { group: 'g' })).toThrow('no topic');
    expect(() => client.consume('t', { group: 'g', commitIntervalMs: 0 })).toThrow('commitIntervalMs');
    expect(() => client.consume('t', { group: 'g', commit: 'never' as 'auto' })).toThrow('auto or manual');
    const consumer = client.consume('nowhere', { group: 'g' });
    await expect(all(consumer)).rejects.toMatchObject({ reason: 'STREAM_NOT_FOUND' });
    expect(() => consumer.pages()).toThrow('iterated only once');
  });
});

describe('a running member', () => {
  test('from the newest follows appends, new shards and a reset, and commits meanwhile', async () => {
    await makeTopic('live', [5]);
    const consumer = served.client.consume('live', { group: 'live', start: 'newest', commitIntervalMs: 20 });
    const records = running(consumer);
    await expect.poll(() => consumer.shards).toMatchObject([{ shard: 0, nextSeq: 5 }]);
    await fill('live', 0, 2);
    await served.client.topics.update('live', { shards: 2 });
    await fill('live', 1, 3);
    await expect.poll(() => checkpoints('live')).toEqual([7, 3]);
    await served.client.groups.reset('live', { topic: 'live', shards: [0], to: { seq: 4 } });
    await expect.poll(() => [seqsOf(records, 0), seqsOf(records, 1)]).toEqual([[5, 6, 4, 5, 6], upTo(3)]);
  });

  test('ends with an error when its topic is deleted', async () => {
    await makeTopic('deleted', [1]);
    const next = stepping(served.client.consume('deleted', { group: 'deleted', commit: 'manual' }));
    await next();
    await served.client.topics.delete('deleted');
    await expect(next()).rejects.toMatchObject({ reason: 'STREAM_NOT_FOUND' });
  });

  test('ends with an error when its topic was deleted while its loop was busy', async () => {
    await makeTopic('gone', [2]);
    const consumer = served.client.consume('gone', { group: 'gone', untilEnd: true, commit: 'manual' });
    const next = stepping(consumer);
    await next();
    await served.client.topics.delete('gone');
    await expect.poll(() => consumer.shards).toEqual([]);
    await expect(next()).rejects.toMatchObject({ reason: 'STREAM_NOT_FOUND' });
  });

  test('ends with an error when its topic is created again, and the next member reads the new one', async () => {
    await makeTopic('again', [2]);
    const consumer = served.client.consume('again', { group: 'again', commit: 'manual' });
    const next = stepping(consumer);
    await next();
    const [first] = consumer.shards;
    await served.client.topics.delete('again');
    await makeTopic('again', [3]);
    // With the lease goes the error that its reader met.
    await expect.poll(() => consumer.shards).not.toContainEqual(first);
    await expect(next()).rejects.toMatchObject({ reason: 'STREAM_EPOCH_MISMATCH' });
    expect(seqsOf(await all(served.client.consume('again', { group: 'again', untilEnd: true })))).toEqual(upTo(3));
  });

  test.each([
    [2, 2],
    [1, 'STREAM_EPOCH_MISMATCH'],
  ])('at seq 2 meets a restore that kept %i records: %s', async (kept, expected) => {
    const group = `restored-${kept}`;
    await makeTopic(group, [3]);
    await served.client.groups.reset(group, { topic: group, to: { seq: 2 } });
    const watched = new WatchedClient();
    const facts = { stream_epoch: (await served.client.streams.get(group)).epoch, fork_seq: kept };
    watched.refusal = new LogboomError('STREAM_EPOCH_MISMATCH', 'Restored.', { facts });
    const next = stepping(watched.client.consume(group, { group }));
    expect(
      await next().then(
        ({ seq }) => seq,
        ({ reason }: LogboomError) => reason,
      ),
    ).toBe(expected);
    expect(watched.refusal).toBeUndefined();
  });

  test('reads ahead no further than its buffer, and misses nothing when it goes on', async () => {
    await makeTopic('ahead', [1]);
    const watched = new WatchedClient();
    const options = { group: 'ahead', bufferBytes: 1 };
    const next = stepping(watched.client.consume('ahead', options));
    await next();
    for (let batch = 0; batch < 10; batch++)
      await served.client.append('ahead', [Buffer.alloc(200_000)], { codec: 'none' });
    const metrics = async (): Promise<string> => (await fetch(`${served.node.addresses.http}/metrics`)).text();
    await expect.poll(metrics).toMatch(/^logboom_tails(\{.*\})? 0$/m);
    expect(watched.calls.filter((call) => call === 'Read')).toHaveLength(1);
    for (const seq of upTo(11, 1)) expect((await next()).seq).toBe(seq);
  });

  test.runIf(isSoak)('whose loop awaits nothing still sends heartbeats', async () => {
    await makeTopic('busy', [10_000]);
    const watched = new WatchedClient();
    const consumer = watched.client.consume('busy', { group: 'busy', sessionTimeoutMs: 600_000 });
    for await (const { seq } of consumer) {
      for (const untilMs = performance.now() + 1; performance.now() < untilMs;);
      if (watched.calls.filter((call) => call === 'GroupHeartbeat').length > 2) break;
      expect(seq).toBeLessThan(9999);
    }
  });

  test('that hangs leaves, and joins again when it goes on', async () => {
    await makeTopic('hung', [5]);
    const options = { group: 'hung', processingTimeoutMs: 60_000 };
    const watched = new WatchedClient();
    const consumer = watched.client.consume('hung', options);
    const next = stepping(consumer);
    await next();
    const record = await next();
    watched.leapMs += 61_000;
    await expect.poll(() => memberCount('hung')).toBe(0);
    await expect(consumer.commit(record)).rejects.toMatchObject({ reason: 'MEMBER_FENCED' });
    expect(seqsOf(await all(served.client.consume('hung', { group: 'hung', untilEnd: true })))).toEqual(upTo(5, 1));
    await fill('hung', 0, 1);
    expect((await next()).seq).toBe(5);
  });

  test('that joins again does not read at its old position, which others have passed', async () => {
    await makeTopic('passed', [5]);
    const watched = new WatchedClient();
    const next = stepping(watched.client.consume('passed', { group: 'passed', processingTimeoutMs: 60_000 }));
    await next();
    watched.leapMs += 61_000;
    await expect.poll(() => memberCount('passed')).toBe(0);
    await fill('passed', 0, 2);
    await all(served.client.consume('passed', { group: 'passed', untilEnd: true }));
    await fill('passed', 0, 1);
    watched.calls.length = 0;
    expect((await next()).seq).toBe(7);
    // The records there may be out of reach, as in a repository that is down.
    expect(watched.calls.filter((call) => call === 'Read')).toHaveLength(1);
  });

  test('that is cut off delivers nothing of what it read ahead', async () => {
    await makeTopic('cut', [5]);
    const watched = new WatchedClient();
    const events: string[] = [];
    const consumer = watched.client.consume('cut', {
      group: 'cut',
      sessionTimeoutMs: 1000,
      onInterruption: () => events.push('interrupted'),
      onResumption: () => events.push('resumed'),
    });
    const next = stepping(consumer);
    await next();
    watched.isCutOff = true;
    // This one waits for the shard of the other, and does not take having none for the end.
    expect(seqsOf(await all(served.client.consume('cut', { group: 'cut', untilEnd: true })))).toEqual(upTo(5));
    const upcoming = next();
    await fill('cut', 0, 1);
    watched.isCutOff = false;
    expect((await upcoming).seq).toBe(5);
    expect(events.slice(-2)).toEqual(['interrupted', 'resumed']);
  });

  test.runIf(isSoak)('rides out a restart of the server', async () => {
    await makeTopic('restart', [3]);
    const records = running(served.client.consume('restart', { group: 'restart', commitIntervalMs: 20 }));
    await expect.poll(() => checkpoints('restart')).toEqual([3]);
    await served.node.stop();
    await served.start();
    await expect.poll(() => served.client.streams.get('restart')).toBeDefined();
    await fill('restart', 0, 2);
    await expect.poll(() => checkpoints('restart')).toEqual([5]);
    expect(seqsOf(records)).toEqual(upTo(5));
  });
});

describe('two members', () => {
  test.each(['auto', 'manual'] as const)('hand shards over without a repeat, with %s commits', async (commit) => {
    const group = `share-${commit}`;
    const shards = upTo(4);
    await makeTopic(group, [10, 10, 10, 10]);
    const assigned: number[] = [];
    const join = (): Consumer => {
      const onRevoke = commit === 'manual' ? () => consumer.commit() : undefined;
      const onAssign = (added: readonly unknown[]): void => void assigned.push(added.length);
      const consumer: Consumer = served.client.consume(group, {
        group,
        commit,
        commitIntervalMs: 1e6,
        onRevoke,
        onAssign,
      });
      return consumer;
    };
    const [first, second] = [join(), join()];
    const ofFirst = running(first);
    await expect.poll(() => ofFirst.length).toBe(40);
    const ofSecond = running(second);
    await expect.poll(() => [first.shards.length, second.shards.length]).toEqual([2, 2]);
    for (const shard of shards) await fill(group, shard, 10);
    await expect.poll(() => [ofFirst.length, ofSecond.length]).toEqual([60, 20]);
    first.stop();
    await expect.poll(() => second.shards.length).toBe(4);
    for (const shard of shards) await fill(group, shard, 10);
    await expect.poll(() => ofSecond.length).toBeGreaterThanOrEqual(60);
    for (const shard of shards) expect(seqsOf([...ofFirst, ...ofSecond], shard)).toEqual(upTo(30));
    expect(assigned.reduce((sum, count) => sum + count)).toBe(8);
  });

  test('the record in hand is finished before its shard moves, and what was read ahead is dropped', async () => {
    await makeTopic('hand', [5, 5]);
    const first = served.client.consume('hand', { group: 'hand' });
    const next = stepping(first);
    const records = [await next()];
    // Members keep their lowest shards.
    while (records.at(-1)?.shard !== 1) records.push(await next());
    const second = served.client.consume('hand', { group: 'hand' });
    const ofSecond = running(second);
    await expect.poll(() => first.shards.map(({ shard }) => shard)).toEqual([0]);
    expect(second.shards).toEqual([]);
    await fill('hand', 0, 1);
    expect((await next()).shard).toBe(0);
    await expect.poll(() => seqsOf(ofSecond, 1)).toEqual(upTo(5, 1));
  });
});
