/** What a replica knows of the objects that the repository has lost. */
import { expect, test } from 'vitest';
import { ArchivedSegments } from '../../../../src/core/partition/repository/archived-segments.js';
import { defaultArchivingOptions } from '../../../../src/core/partition/common/snapshot-options.js';
import { BackgroundJobs } from '../../../../src/lib/async/background-jobs.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { ManualClock } from '../../../support/manual-clock.js';

test('a former leader learns from later snapshots that a lost object is back', async () => {
  const manifestWith = (place: string): object => ({ chunks: [], segments: [{ id: 7, name: '7-object', place }] });
  const manifests: Record<string, object> = { second: manifestWith('missing'), third: manifestWith('remote') };
  const committed = { state: { archivedLsn: 10, manifest: 'first' }, onRead: (_name: string, _manifest: object) => {} };
  const jobs = new BackgroundJobs();
  const segments = new ArchivedSegments({
    environment: { clock: new ManualClock(), logger: noLogger },
    options: defaultArchivingOptions,
    jitter: 1,
    jobs,
    signal: jobs.signal,
    replica: { isLeader: false },
    repository: { problem: '', readable: () => ({ read: async (name: string) => manifests[name] }) },
    committed,
  });
  const lostAfter = async (manifest: string): Promise<number[]> => {
    committed.state = { archivedLsn: committed.state.archivedLsn + 1, manifest };
    segments.tick();
    await jobs.settled();
    return [...segments.lost.keys()];
  };
  committed.onRead('first', manifestWith('missing'));
  expect(await lostAfter('second')).toEqual([7]);
  expect(await lostAfter('third')).toEqual([]);
});
