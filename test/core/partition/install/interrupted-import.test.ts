/** An import of a snapshot that is interrupted goes on from what is there. */
import { expect, it } from 'vitest';
import { BackgroundJobs } from '../../../../src/lib/async/background-jobs.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { asLsn, asPartitionId, asReplicaId, asTerm } from '../../../../src/lib/base/ids.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../../src/lib/base/ports/metrics.js';
import { archivingMetrics } from '../../../../src/core/partition/common/archiving-metrics.js';
import { Bootstrap, type BootstrapParts } from '../../../../src/core/partition/install/bootstrap.js';
import { ImportPermits } from '../../../../src/core/partition/install/import-permits.js';
import { readProgress, restoreSnapshot } from '../../../../src/core/snapshot/index.js';
import {
  append,
  confState,
  filled,
  partitionId,
  restoreParts,
  TestHost,
  TestRepository,
} from '../../snapshot/support.js';
import { crc32, realClock } from '../../state-store/support.js';
import { changeMembers, expectEqualReplicas, newcomer } from '../support/archived-groups.js';
import { sharedObjects } from '../support/nodes.js';

const isChunk = (name: string): boolean => name.includes('/chunks/');

/** The repository is away when nine tenths of the chunks were fetched. Answers how many were fetched until it is installed. */
async function interrupted(meanwhile: {
  readonly isSnapshotTaken: boolean;
  readonly isLogTrimmed: boolean;
}): Promise<{ chunks: number; fetched: number; installed: number; lsn: number }> {
  const { log, stored } = await filled(120);
  const repository = new TestRepository();
  const archive = await repository.archive();
  const { manifest } = await stored.write(archive);
  const chunks = manifest.chunks.length;
  const host = new TestHost(3);
  let fetched = 0;
  let isAway = false;
  const startOf = (lsn: number): Parameters<Bootstrap['begin']>[0] => ({
    lsn: asLsn(lsn),
    term: asTerm(1),
    confState: manifest.confState,
  });
  const goOn = async (): Promise<void> => {
    if (meanwhile.isSnapshotTaken) {
      await append(log, stored, 1);
      await stored.write(archive);
    }
    if (meanwhile.isLogTrimmed) bootstrap.begin(startOf(stored.store.appliedLsn));
    isAway = false;
  };
  repository.store.intercept = ({ kind, name }) => {
    if (kind !== 'get' || !isChunk(name)) return undefined;
    if (isAway) return 'fail';
    fetched += 1;
    if (fetched === Math.floor(chunks * 0.9)) {
      isAway = true;
      void goOn();
    }
    return undefined;
  };
  let installed = 0;
  let done!: () => void;
  const isDone = new Promise<void>((resolve) => (done = resolve));
  const jobs = new BackgroundJobs();
  const bootstrap = new Bootstrap({
    jobs,
    partitionId,
    environment: { clock: realClock, logger: noLogger } as unknown as BootstrapParts['environment'],
    repository: { archive: () => archive } as unknown as BootstrapParts['repository'],
    metrics: archivingMetrics(noMetrics, partitionId),
    permits: new ImportPermits(1),
    retryMsMin: 300,
    retryMsMax: 300,
    restore: (_source, wanted, { signal, onProgress }) =>
      restoreSnapshot({ ...restoreParts(host, archive, wanted), signal, onProgress }),
    leader: () => asReplicaId(1),
    archivedLsnOf: () => Promise.resolve(stored.store.appliedLsn),
    openPeer: () => expect.unreachable('nobody is asked'),
    removeStaging: () => host.disk.removeTree('/target'),
    stagedLsn: async () => (await readProgress(host.disk, '/target', crc32))?.lsn,
    isNeeded: ({ lsn }) => installed < lsn,
    install: ({ lsn }) => {
      installed = lsn;
      done();
      return Promise.resolve(true);
    },
  });
  bootstrap.begin(startOf(5));
  await isDone;
  await jobs.settled();
  return { chunks, fetched, installed, lsn: manifest.lsn };
}

it.each([false, true])('by its repository, another snapshot being taken meanwhile: %s', async (isSnapshotTaken) => {
  const { chunks, fetched, installed, lsn } = await interrupted({ isSnapshotTaken, isLogTrimmed: false });
  expect(installed).toBe(lsn);
  expect(fetched).toBeLessThan(chunks * 1.3);
});

it('not of a snapshot that the log was trimmed past meanwhile', async () => {
  const { installed, lsn } = await interrupted({ isSnapshotTaken: true, isLogTrimmed: true });
  expect(installed).toBeGreaterThan(lsn);
});

it('gives way where the disk is full and another partition has begun as well', async () => {
  const permits = new ImportPermits(1);
  const removed: number[] = [];
  const discarded: number[] = [];
  let attempts = 0;
  const jobs = new BackgroundJobs();
  const bootstrap = new Bootstrap({
    jobs,
    partitionId,
    environment: { clock: realClock, logger: noLogger } as unknown as BootstrapParts['environment'],
    repository: {
      archive: () => ({
        candidates: () => Promise.resolve([{ name: 'm', lsn: asLsn(9), term: asTerm(1) }]),
        readConfirmed: () => Promise.resolve({ lsn: asLsn(9) }),
      }),
    } as unknown as BootstrapParts['repository'],
    metrics: archivingMetrics(noMetrics, partitionId),
    permits,
    retryMsMin: 1,
    retryMsMax: 1,
    restore: (_source, _manifest, { onProgress }) => {
      attempts += 1;
      onProgress({ bytesDone: 1, bytesTotal: 2 });
      // The other one begins after the first attempt, and is done after the second.
      if (attempts === 2) permits.begun(asPartitionId(99));
      if (attempts === 3) permits.ended(asPartitionId(99));
      return attempts === 4 ? Promise.resolve() : Promise.reject(new LogboomError('DISK_FULL', 'no room'));
    },
    leader: () => undefined,
    openPeer: () => expect.unreachable('nobody is asked'),
    removeStaging: () => Promise.resolve(void removed.push(attempts)),
    discardSegments: () => Promise.resolve(void discarded.push(attempts)),
    stagedLsn: () => Promise.resolve(undefined),
    isNeeded: () => true,
    install: () => Promise.resolve(true),
  });
  bootstrap.begin({ lsn: asLsn(9), term: asTerm(1), confState });
  await jobs.settled();
  // The last time when it is done.
  expect(removed).toEqual([2, 4]);
  expect(discarded).toEqual([2]);
});

it('by a full disk, when all is fetched and nothing is put in place yet', () => {
  const objects = sharedObjects();
  return newcomer(405, objects, async (group, { leader, away }) => {
    const archive = leader.repository!.archive(leader.replica.partitionId);
    const { chunks } = await archive.read(leader.replica.status.archivedManifest);
    let fetched = 0;
    const get = objects.get.bind(objects);
    objects.get = (name, options) => {
      if (isChunk(name)) fetched += 1;
      return get(name, options);
    };
    let full = 3;
    away.disk.intercept = ({ kind, path }) =>
      kind === 'write' && path.includes('.staging/install.json') && full-- > 0
        ? { kind: 'fail', code: 'ENOSPC' }
        : undefined;
    await away.start();
    await changeMembers(group, [['add-learner', 4]]);
    await expectEqualReplicas(group);
    expect(full).toBeLessThanOrEqual(0);
    expect(fetched).toBe(chunks.length);
  });
});
