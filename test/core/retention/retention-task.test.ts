import { beforeEach, describe, expect, test } from 'vitest';
import { snapshotStreamOf } from '../../../src/client/state/snapshot-store.js';
import { InvariantViolation } from '../../../src/lib/base/assert.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { asLsn, asPartitionId } from '../../../src/lib/base/ids.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import type { LogFields } from '../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../src/lib/base/ports/metrics.js';
import type { Environment } from '../../../src/lib/base/ports/environment.js';
import { majorityCutoffMs } from '../../../src/core/retention/cutoff.js';
import { DiskShare } from '../../../src/core/retention/disk-share.js';
import { diskBytesOf } from '../../../src/core/retention/disk-usage.js';
import { RetentionSchedule } from '../../../src/core/retention/retention-schedule.js';
import { RetentionTask } from '../../../src/core/retention/retention-task.js';
import type {
  RetainedReplica,
  RetentionTaskOptions,
  ShareDeletion,
} from '../../../src/core/retention/retention-task.js';
import { shareCause } from '../../../src/server/api/diagnosis/disk-findings.js';
import { getProducer, type ConfigChange } from '../../../src/core/streams/index.js';
import { keyStreamId } from '../../../src/core/streams/format/keys.js';
import { MemoryTransaction } from '../streams/support/memory-store.js';
import { TestPartition } from '../streams/support/partition.js';
import { tools } from '../streams/support/records.js';
import { SealedPartition } from '../streams/support/sealed-partition.js';
import { ManualClock } from '../../support/manual-clock.js';

let partition: TestPartition;
let clock: ManualClock;
let isLeader: boolean;
let persistedLsn: number | undefined;
let failNext: Error | undefined;
let damagedStream: number | undefined;
let warnings: LogFields[];
let faults: Error[];

beforeEach(() => {
  partition = new TestPartition();
  clock = new ManualClock();
  partition.timeMs = clock.nowMs;
  isLeader = true;
  persistedLsn = undefined;
  failNext = undefined;
  damagedStream = undefined;
  warnings = [];
  faults = [];
});

function makeTask(producerIdleMs = 1000, more: Partial<RetentionTaskOptions> = {}): RetentionTask {
  const { store } = partition;
  const replica: RetainedReplica = {
    partitionId: asPartitionId(1),
    get machine() {
      return partition.machine;
    },
    get isLeader() {
      return isLeader;
    },
    store: {
      get appliedLsn() {
        return store.appliedLsn;
      },
      get persistedLsn() {
        return asLsn(persistedLsn ?? store.appliedLsn);
      },
      getIndex: (key) => store.getIndex(key),
      scanIndex: async (range) => {
        if (damagedStream !== undefined && range.from.length > 8 && keyStreamId(range.from) === damagedStream)
          throw new LogboomError('DATA_CORRUPT', 'a value fails its checksum');
        return store.scanIndex(range);
      },
      getRecords: (lsns) => store.getRecords(lsns),
      deletePhysically: async (deletion) => store.deletePhysically(deletion),
    },
    segments: {
      reads: (partition as SealedPartition).history?.sealed?.files,
      files: { has: () => true, hasId: (id: number) => !(partition as SealedPartition).lacking.has(id) },
      batchTools: tools,
    } as never,
    propose: async (command) => {
      if (failNext) throw failNext;
      const [result] = partition.applyEntries([command]);
      return { lsn: asLsn(partition.log.length), result: result! };
    },
    fail: (error) => void faults.push(error),
  };
  const logger = { ...noLogger, warn: (_message: string, fields?: LogFields) => void warnings.push(fields ?? {}) };
  const environment = { clock, metrics: noMetrics, logger } as unknown as Environment;
  return new RetentionTask(environment, replica, {
    limits: { producerIdleMs },
    stepPauseMs: 0,
    stepBatchesMax: 2,
    ...more,
  });
}

function running(task: RetentionTask): { stop: () => Promise<void> } {
  const rounds = new RetentionSchedule(clock, 100);
  rounds.run();
  const end = rounds.add(task);
  return {
    stop: async () => {
      await end();
      await rounds.stop();
    },
  };
}

/** One round, with the pauses in it. */
async function round(task: RetentionTask): Promise<void> {
  let isDone = false;
  const outcome = task
    .runOnce()
    .then(
      () => undefined,
      (error: unknown) => error as Error,
    )
    .finally(() => (isDone = true));
  while (!isDone) {
    await clock.advance(1);
    await new Promise((resolve) => setImmediate(resolve));
  }
  const error = await outcome;
  if (error !== undefined) throw error;
}

async function forkStreams(ids: readonly number[]): Promise<void> {
  const transaction = new MemoryTransaction(partition.store);
  // A fork takes the place of one entry.
  transaction.lsn = asLsn(partition.log.push(new Uint8Array()));
  partition.machine.fork(transaction.lsn, ids, 1, transaction);
  transaction.commit();
  await partition.restart();
}

function deleteStream(name: string): void {
  partition.run({ type: 'delete-stream', streamId: partition.view(name).id, expectedEpoch: undefined });
}

async function fill(stream: string, batches: number): Promise<void> {
  for (let index = 0; index < batches; index++) {
    partition.timeMs = clock.nowMs;
    await partition.mustAppend(stream, ['x']);
    clock.nowMs += 1;
  }
}

test('an audit topic that loses events for lack of room is warned of, once an hour', async () => {
  const task = makeTask();
  for (const name of ['s', 'logboom.audit.reads']) partition.create(name, { retentionBytes: 25 });
  for (const name of ['s', 'logboom.audit.reads', 'logboom.audit.reads']) {
    await fill(name, 10);
    await round(task);
  }
  expect(warnings).toEqual([{ topic: 'logboom.audit.reads', retentionBytes: 25 }]);
});

test('the leader moves first seqs; what is gone is given back in steps', async () => {
  partition.create('s', { retentionBytes: 25 });
  partition.create('kept');
  await fill('s', 10);
  await fill('kept', 3);
  await round(makeTask());
  expect(partition.view('s')).toMatchObject({ firstSeq: 5, nextSeq: 10 });
  expect(partition.view('kept')).toMatchObject({ firstSeq: 0, nextSeq: 3 });
  expect(partition.store.records.size).toBe(5 + 3);
});

test('restored records are kept until their time is over, or their stream has grown by the limit', async () => {
  const names = ['quiet', 'busy'];
  const ids = names.map((name) => partition.create(name, { retentionBytes: 5 }).id);
  for (const name of names) await fill(name, 3);
  await forkStreams(ids);
  const untilMs = clock.wallMs() + 10_000;
  const task = makeTask(1000, { restoredKeptUntilMs: () => untilMs, restoredHoldBytes: 10 });
  const firstSeqsAfterRound = async (): Promise<number[]> => {
    await round(task);
    return names.map((name) => partition.view(name).firstSeq);
  };
  await fill('busy', 1);
  expect(await firstSeqsAfterRound()).toEqual([0, 0]);
  await fill('busy', 1);
  expect(await firstSeqsAfterRound()).toEqual([0, 4]);
  await clock.advance(10_000);
  expect(await firstSeqsAfterRound()).toEqual([2, 4]);
});

test('a follower proposes nothing, and gives back what the log says', async () => {
  partition.create('s', { retentionBytes: 5 });
  await fill('s', 4);
  isLeader = false;
  const task = makeTask();
  await round(task);
  expect(partition.view('s').firstSeq).toBe(0);
  isLeader = true;
  persistedLsn = 0;
  await round(task);
  expect(partition.view('s').firstSeq).toBe(3);
  // Not before the decision itself survives power loss.
  expect(partition.store.records.size).toBe(4);
  isLeader = false;
  persistedLsn = undefined;
  await round(task);
  expect(partition.store.records.size).toBe(1);
});

test('producers without records are forgotten when they were idle for long', async () => {
  partition.create('s', { retentionBytes: 5 });
  await partition.mustAppend('s', ['x'], { producer: { id: 'idle', epoch: 1, firstRecordNumber: 0 } });
  clock.nowMs += 5000;
  await fill('s', 2);
  const known = (): boolean => getProducer(partition.store, partition.view('s'), 'idle') !== undefined;
  const task = makeTask(6000);
  await round(task);
  expect(known()).toBe(true);
  clock.nowMs += 7000;
  await round(task);
  expect(known()).toBe(false);
});

test('where nothing can be appended, as on a full disk, the space of what is gone is given back all the same', async () => {
  partition.create('gone');
  await fill('gone', 4);
  partition.create('s', { retentionBytes: 5 });
  await fill('s', 3);
  deleteStream('gone');
  failNext = new LogboomError('DISK_FULL', 'no room');
  await expect(round(makeTask())).rejects.toMatchObject({ reason: 'DISK_FULL' });
  expect(partition.store.records.size).toBe(3);
});

test('a damaged stream keeps neither the others from being trimmed nor their space', async () => {
  const task = makeTask();
  for (const name of ['damaged', 'sound', 'deleted']) {
    partition.create(name, { retentionBytes: 5 });
    await fill(name, 3);
  }
  partition.run({ type: 'set-first-seq', streamId: partition.view('damaged').id, firstSeq: 1 });
  damagedStream = partition.view('damaged').id;
  deleteStream('deleted');
  for (let rounds = 0; rounds < 2; rounds++)
    await expect(round(task)).rejects.toMatchObject({ reason: 'DATA_CORRUPT' });
  expect(partition.view('sound').firstSeq).toBe(2);
  expect(partition.store.records.size).toBe(3 + 1);
  damagedStream = undefined;
  await round(task);
  expect(partition.store.records.size).toBe(1 + 1);
});

test('nothing is too old until the peers have told the time, and their correction causes no pause', async () => {
  partition.create('s', { retentionAgeMs: 100_000 });
  await fill('s', 3);
  const aheadMs = 9 * 3_600_000;
  Object.assign(clock, { leapMs: aheadMs, isTrusted: () => false });
  const task = makeTask();
  await round(task);
  Object.assign(clock, { leapMs: 0, isTrusted: () => true, correctionMs: () => -aheadMs });
  await round(task);
  expect(partition.view('s').firstSeq).toBe(0);
  clock.nowMs += 200_000;
  await round(task);
  expect(partition.view('s').firstSeq).toBe(3);
});

test('by a clock that leaps nothing is too old: it may be the one that is wrong', async () => {
  partition.create('s', { retentionAgeMs: 100_000 });
  await fill('s', 3);
  partition.create('large', { retentionBytes: 5 });
  await fill('large', 3);
  const task = makeTask();
  isLeader = false;
  await round(task);
  clock.leapMs = 30 * 24 * 3_600_000;
  await round(task);
  isLeader = true;
  for (let rounds = 0; rounds < 3; rounds++) await round(task);
  expect(partition.view('s').firstSeq).toBe(0);
  expect(partition.view('large').firstSeq).toBe(2);
  expect(warnings).toMatchObject([{ leapMs: clock.leapMs }]);
  clock.nowMs += 3_600_000;
  await round(task);
  expect(partition.view('s').firstSeq).toBe(3);
});

test.each([
  ['and has had no append since', false],
  ['and has had an append since', true],
])('a node that starts long after the last append, %s, waits ten minutes with deleting by age', async (_, appends) => {
  partition.create('s', { retentionAgeMs: 3_600_000 });
  await fill('s', 3);
  clock.leapMs = 30 * 24 * 3_600_000;
  await partition.restart();
  const task = makeTask();
  partition.timeMs = clock.wallMs();
  if (appends) await partition.mustAppend('s', ['x']);
  await round(task);
  expect(partition.view('s').firstSeq).toBe(0);
  expect(task.pausedMs).toBeGreaterThan(9 * 60_000);
  clock.nowMs += 600_000;
  await round(task);
  expect(partition.view('s').firstSeq).toBe(3);
  expect(task.pausedMs).toBe(0);
});

test('a broken invariant ends the replica, and is not tried again', async () => {
  partition.create('s', { retentionBytes: 5 });
  await fill('s', 3);
  const { stop } = running(makeTask());
  failNext = new InvariantViolation('two and two make five');
  for (let ms = 0; ms < 500; ms++) {
    await clock.advance(1);
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect(faults).toEqual([failNext]);
  expect(warnings).toEqual([]);
  await stop();
});

test('it goes on by itself, over errors that pass and over those that are told', async () => {
  partition.create('s', { retentionBytes: 5 });
  await fill('s', 3);
  const rounds = async (count: number): Promise<void> => {
    for (let index = 0; index < count * 100; index++) {
      await clock.advance(1);
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  const { stop } = running(makeTask());
  failNext = new LogboomError('QUEUE_FULL', 'later');
  await rounds(2);
  expect(warnings).toEqual([]);
  failNext = new LogboomError('INTERNAL', 'odd');
  await rounds(2);
  expect(warnings.length).toBeGreaterThan(0);
  expect(warnings[0]).toMatchObject({ partition: 1, error: failNext });
  failNext = undefined;
  await rounds(2);
  expect(partition.view('s').firstSeq).toBe(2);
  await stop();
  await fill('s', 1);
  await rounds(2);
  expect(partition.view('s').firstSeq).toBe(2);
});

test('records are deleted inside of a segment by a leader that has not heard of the feature level', async () => {
  const sealed = new SealedPartition();
  partition = sealed;
  partition.create('app', { retentionAgeMs: 1500 });
  for (const text of ['a', 'b', 'c']) {
    partition.timeMs = clock.nowMs += 1000;
    await partition.mustAppend('app', [text]);
  }
  await sealed.seal('app');
  await sealed.release();
  await round(makeTask(1000, { featureLevel: () => 2 }));
  expect(partition.view('app').firstSeq).toBe(1);
});

describe('retention by disk share', () => {
  const { signal } = new AbortController();
  const batchBytes = 5;
  let sealed: SealedPartition;

  beforeEach(() => {
    sealed = new SealedPartition();
    sealed.featureLevel = 5;
    sealed.timeMs = clock.nowMs;
    partition = sealed;
  });

  async function cutOff(task: RetentionTask, cutoffMs: number): Promise<ShareDeletion[]> {
    const deletions: ShareDeletion[] = [];
    for await (const deletion of task.deleteBefore(cutoffMs, signal)) deletions.push(deletion);
    return deletions;
  }

  function makeShare(
    shareBytes: number,
    { minAgeMs = 1, ...options }: Partial<RetentionTaskOptions> & { minAgeMs?: number } = {},
  ) {
    const { featureLevel = () => 5 } = options;
    const task = makeTask(1000, { ...options, featureLevel });
    const disk = { totalBytes: async () => 2 * shareBytes };
    const environment = { clock, metrics: noMetrics, disk } as unknown as Environment;
    const share = new DiskShare({
      environment,
      dataDirectory: '',
      percent: 50,
      minAgeMs: () => minAgeMs,
      featureLevel,
      tasks: () => [task],
    });
    const enforce = async () => {
      await share.review();
      return cutOff(task, share.cutoffMs);
    };
    return { task, share, enforce };
  }

  const firstSeqs = (...names: string[]): number[] => names.map((name) => partition.view(name).firstSeq);

  function configure(streamId: number, change: ConfigChange): void {
    partition.run({
      type: 'update-stream',
      streamId,
      fencingToken: undefined,
      expectedFencingToken: undefined,
      ...change,
    });
  }

  async function seal(name: string, batches: number, fileBytes: number): Promise<number> {
    const { type, segment } = await sealed.build(name, batches);
    sealed.run({ type, segment: { ...segment, fileBytes } });
    return segment.id;
  }

  test('the oldest batches of all streams go, and no more while their space is not freed yet', async () => {
    for (const name of ['a', 'b', 'c']) partition.create(name);
    for (const name of ['b', 'a', 'b', 'c']) await fill(name, 40);
    const { share, enforce } = makeShare(100 * batchBytes);
    await enforce();
    expect(firstSeqs('a', 'b', 'c')).toEqual([22, 40, 0]);
    expect(partition.store.records.size).toBe(160);
    expect(await enforce()).toEqual([]);
    expect(share.problem).toBeUndefined();
  });

  test('a segment counts with the size of its file, and goes whole without being read', async () => {
    for (const name of ['quiet', 'busy']) partition.create(name);
    await fill('quiet', 1);
    await fill('busy', 30);
    await fill('quiet', 1);
    await seal('quiet', 2, 10);
    for (let count = 0; count < 3; count++) await seal('busy', 10, 10);
    await sealed.release();
    expect(await makeShare(40).enforce()).toEqual([]);
    expect(await makeShare(35).enforce()).toEqual([{ stream: 'busy', firstSeq: 10, records: 10, isConfirmed: true }]);
    expect(sealed.opened.size).toBe(0);
  });

  test.each([
    // Under local limits, a merged file may wait on the disk among those that have left it.
    { limits: { localAgeMs: 1000 }, absent: 1, fileBytes: 500 },
    { limits: {}, absent: 0, fileBytes: 600 },
  ])(
    'history in the repository neither counts nor goes, with the limits $limits',
    async ({ limits, absent, fileBytes }) => {
      configure(partition.create('s').id, limits);
      await fill('s', 9);
      const ids = [await seal('s', 2, 100), await seal('s', 2, 200), await seal('s', 2, 400)];
      sealed.lacking.add(ids[absent]!);
      sealed.isRemote = absent === 0;
      const { task, enforce } = makeShare(10);
      expect(diskBytesOf(task.replica, partition.view('s'), clock.nowMs)).toBe(fileBytes + 3 * batchBytes);
      expect(await enforce()).toEqual([]);
    },
  );

  test.each([{ localAgeMs: 2 }, { localBytes: 100 }])(
    'files that wait for the repository beyond %j cost no other records',
    async (limits) => {
      partition.create('other');
      await fill('other', 2);
      configure(partition.create('s').id, limits);
      await fill('s', 6);
      for (let count = 0; count < 3; count++) await seal('s', 2, 100);
      expect(await makeShare(110).enforce()).toEqual([]);
      expect(await makeShare(109).enforce()).toMatchObject([{ stream: 'other', records: 1 }]);
    },
  );

  test('young records stay, as do protected, keep-all and held streams, and those whose holds are not known', async () => {
    const names = ['protected', 'kept', 'held', 'unknown', 'plain'];
    for (const name of names) {
      configure(partition.create(name).id, { protected: name === 'protected', keepAll: name === 'kept' });
      await fill(name, 10);
    }
    const holdsOf: RetentionTaskOptions['holdsOf'] = async ({ name }) =>
      ({ protected: [], kept: [], held: [{ seq: 10, bytes: 1 }], plain: [] })[name];
    const { share, enforce } = makeShare(1, { minAgeMs: 4, holdsOf });
    await enforce();
    expect(firstSeqs(...names)).toEqual([0, 0, 0, 0, 6]);
    const bytes = 10 * batchBytes;
    const spared = [
      { topic: 'protected', keptBy: 'protected', bytes },
      { topic: 'kept', keptBy: 'keep-all', bytes },
      { topic: 'held', keptBy: 'hold', bytes },
    ];
    expect(share.problem).toEqual({ obstacle: 'NOTHING_DELETABLE', recordBytes: 5 * bytes, shareBytes: 1, spared });
  });

  test('a state and its snapshots stay, until the last stream of its snapshots is deleted', async () => {
    const names = ['s', snapshotStreamOf('s', 'v1'), snapshotStreamOf('s', 'v2'), 's.v3.snapshots-1'];
    for (const name of names) {
      partition.create(name);
      await fill(name, 3);
    }
    const { enforce } = makeShare(1, { featureLevel: () => 6 });
    const drop = async (name: string): Promise<void> => {
      partition.run({ type: 'delete-stream', streamId: partition.view(name).id, expectedEpoch: undefined });
      await enforce();
    };
    clock.nowMs += 10;
    await enforce();
    expect(firstSeqs(...names)).toEqual([0, 0, 0, 3]);
    await drop(snapshotStreamOf('s', 'v1'));
    expect(firstSeqs('s')).toEqual([0]);
    await drop(snapshotStreamOf('s', 'v2'));
    expect(firstSeqs('s')).toEqual([3]);
  });

  test.each([
    { level: 5, names: ['s', snapshotStreamOf('s', 'v1')] },
    { level: 6, names: [snapshotStreamOf('missing', 'v1')] },
  ])('at feature level $level, $names are not spared', async ({ level, names }) => {
    for (const name of names) {
      partition.create(name);
      await fill(name, 3);
    }
    clock.nowMs += 10;
    await makeShare(1, { featureLevel: () => level }).enforce();
    expect(firstSeqs(...names)).toEqual(names.map(() => 3));
  });

  test('there is no warning while no topic can lose records, and a review below the share is cheap', async () => {
    configure(partition.create('kept').id, { keepAll: true });
    partition.create('plain');
    await fill('kept', 16);
    const asked: string[] = [];
    const holdsOf: RetentionTaskOptions['holdsOf'] = async ({ name }) => {
      asked.push(name);
      await clock.advance(10);
      return [];
    };
    const { share } = makeShare(20 * batchBytes, { holdsOf });
    await share.review();
    await share.review();
    expect([share.problem, asked]).toEqual([undefined, ['plain']]);
    await fill('plain', 1);
    await clock.advance(200);
    await share.review();
    expect(share.problem?.obstacle).toBe('MOSTLY_SPARED');
  });

  test('the node names the spared topics before they fill the share, and still deletes from the others', async () => {
    for (const name of ['held', 'plain']) partition.create(name);
    const holdsOf: RetentionTaskOptions['holdsOf'] = async ({ name }) =>
      name === 'held' ? [{ seq: 0, bytes: 1 }] : [];
    const { share, enforce } = makeShare(20 * batchBytes, { holdsOf });
    await fill('held', 15);
    await fill('plain', 2);
    await enforce();
    expect(share.problem).toBeUndefined();
    await fill('held', 1);
    expect(await enforce()).toEqual([]);
    expect(shareCause(share.problem!)).toMatchObject({
      code: 'MOSTLY_SPARED',
      message: expect.stringContaining('it spares held (hold, ') as string,
    });
    await fill('plain', 10);
    await enforce();
    expect([...firstSeqs('held', 'plain'), share.problem?.obstacle]).toEqual([0, 9, 'MOSTLY_SPARED']);
  });

  test('a state that is marked during the search stays', async () => {
    partition.create('s');
    await fill('s', 3);
    const holdsOf = async (): Promise<[]> => {
      partition.create(snapshotStreamOf('s', 'v1'));
      return [];
    };
    expect(await cutOff(makeShare(1, { holdsOf, featureLevel: () => 6 }).task, clock.nowMs)).toEqual([]);
  });

  test('a protection that overtakes the proposal wins', async () => {
    const { id: streamId } = partition.create('s');
    await fill('s', 3);
    const { task } = makeShare(1);
    const propose = task.replica.propose.bind(task.replica);
    task.replica.propose = (command) => {
      configure(streamId, { protected: true });
      return propose(command);
    };
    expect(await cutOff(task, clock.nowMs)).toEqual([]);
    expect(partition.view('s')).toMatchObject({ firstSeq: 0, config: { protected: true } });
  });

  test('restored records stay for their time, and newer ones do not go in their place', async () => {
    const { id } = partition.create('restored');
    await fill('restored', 10);
    await forkStreams([id]);
    partition.create('new');
    await fill('new', 10);
    const untilMs = clock.nowMs + 1000;
    const { share, enforce } = makeShare(15 * batchBytes, { restoredKeptUntilMs: () => untilMs });
    for (let count = 0; count < 7; count++) expect(await enforce()).toEqual([]);
    expect(share.problem?.obstacle).toBe('NOT_DELETED');
    clock.nowMs = untilMs;
    await enforce();
    expect(firstSeqs('restored', 'new')).toEqual([6, 0]);
  });

  test('nothing goes before the upgrade is complete, or after a jump of the clock', async () => {
    partition.create('s');
    await fill('s', 10);
    const old = makeShare(1, { featureLevel: () => 4 });
    await old.share.review();
    expect(old.share).toMatchObject({ cutoffMs: 0, problem: { obstacle: 'FEATURE_LEVEL' } });
    const { task, share } = makeShare(1);
    clock.wallMs = () => clock.nowMs + 3_600_000;
    await share.review();
    expect(share).toMatchObject({ cutoffMs: 0, problem: { obstacle: 'CLOCK' } });
    expect(await cutOff(task, clock.nowMs)).toEqual([]);
  });

  test.each([
    [[7], 7],
    [[9, 0], 0],
    [[0, 9, 0], 0],
    [[5, 900, 4], 5],
    [[5, 0, 4], 4],
    [[9, 9, 1, 0], 1],
  ])('the cutoffs %j give %i', (cutoffsMs, expected) => {
    expect(majorityCutoffMs(cutoffsMs)).toBe(expected);
  });
});
