import { expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { asPartitionId } from '../../../../src/lib/base/ids.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { ScaleOut, type ScaleOutReplica } from '../../../../src/server/cluster/membership/scale-out.js';
import { ManualClock } from '../../../support/manual-clock.js';

class Partition implements ScaleOutReplica {
  readonly partitionId;
  readonly status: { firstLsn: number; archivedLsn?: number; snapshotFailure: string };
  snapshots = 0;
  #settle: { resolve: () => void; reject: (error: Error) => void } | undefined;

  constructor(id: number, status: { firstLsn: number; archivedLsn?: number }) {
    this.partitionId = asPartitionId(id);
    this.status = { ...status, snapshotFailure: '' };
  }

  snapshot(): Promise<void> {
    this.snapshots += 1;
    return new Promise((resolve, reject) => (this.#settle = { resolve, reject }));
  }

  archive(): void {
    this.status.archivedLsn = this.status.firstLsn - 1;
    this.#settle?.resolve();
  }

  fail(): void {
    this.status.snapshotFailure = 'the store is away';
    this.#settle?.reject(new LogboomError('REPOSITORY_UNAVAILABLE', this.status.snapshotFailure));
  }
}

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function scaleOutOf(partitions: readonly Partition[], { hasRepository = true, isAlone = true } = {}) {
  const clock = new ManualClock();
  const scaleOut = new ScaleOut({
    clock,
    logger: noLogger,
    replicas: { all: partitions },
    hasRepository,
    view: { presentNodes: undefined, isSingleNode: isAlone },
  });
  return { clock, scaleOut };
}

test('a log that was never trimmed, or only to what is archived, holds nobody up', () => {
  const partitions = [new Partition(1, { firstLsn: 1 }), new Partition(2, { firstLsn: 6, archivedLsn: 5 })];
  const { scaleOut } = scaleOutOf(partitions);
  expect(scaleOut.prepare()).toBeUndefined();
  expect(scaleOut.hasBegun).toBe(true);
});

test('what was trimmed is archived first, once a partition; a failed snapshot is taken again', async () => {
  const [one, two] = [new Partition(1, { firstLsn: 8 }), new Partition(2, { firstLsn: 10, archivedLsn: 8 })];
  const { scaleOut } = scaleOutOf([one, two, new Partition(3, { firstLsn: 1 })]);
  expect(scaleOut.prepare()).toContain('; 2 of 3 partitions');
  expect(scaleOut.prepare()).toContain('; 2 of 3 partitions');
  expect([one.snapshots, two.snapshots]).toEqual([1, 1]);
  one.archive();
  two.fail();
  await settled();
  expect(scaleOut.prepare()).toMatch(/; 1 of 3 partitions still need one; the last one failed: the store is away$/);
  expect([one.snapshots, two.snapshots]).toEqual([1, 2]);
  two.archive();
  await settled();
  expect(scaleOut.prepare()).toBeUndefined();
});

test('without a repository the second node waits for nothing, and the log is trimmed no further', () => {
  const partition = new Partition(4, { firstLsn: 8 });
  const { scaleOut } = scaleOutOf([partition], { hasRepository: false });
  expect(scaleOut.prepare()).toBeUndefined();
  expect(scaleOut.hasBegun).toBe(true);
  expect(partition.snapshots).toBe(0);
});

test('trimming to the persisted LSN is off while somebody asks, and on again when nobody does', async () => {
  const { clock, scaleOut } = scaleOutOf([]);
  expect(scaleOut.hasBegun).toBe(false);
  scaleOut.prepare();
  await clock.advance(59_000);
  expect(scaleOut.hasBegun).toBe(true);
  await clock.advance(2000);
  expect(scaleOut.hasBegun).toBe(false);
});

test('a cluster of several has nothing to prepare', () => {
  const { scaleOut } = scaleOutOf([new Partition(1, { firstLsn: 8 })], { isAlone: false });
  expect(scaleOut.prepare()).toBeUndefined();
  expect(scaleOut.hasBegun).toBe(false);
});

test('a node that joined and was removed holds the log no longer', () => {
  const view = { presentNodes: [], isSingleNode: true };
  const clock = new ManualClock();
  const scaleOut = new ScaleOut({ clock, logger: noLogger, replicas: { all: [] }, hasRepository: false, view });
  scaleOut.prepare();
  scaleOut.onTable();
  expect(scaleOut.nodesKnown).toBe(2);
  for (const isSingleNode of [false, true]) {
    view.isSingleNode = isSingleNode;
    scaleOut.onTable();
  }
  expect(scaleOut.nodesKnown).toBe(1);
});
