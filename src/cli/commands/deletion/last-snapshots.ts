/** Takes the last snapshots before a deletion. Every wait is bounded and no failure is thrown, because deleting must always work. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { LogboomClient } from '../../../client/index.js';
import type { CommandContext } from '../../common/context.js';
import { describeFailure } from '../../common/failure.js';
import { formatDuration } from '../../common/format.js';
import { withSnapshotProgress } from '../../output/snapshot-progress.js';

export const listWaitMs = 5000;
const snapshotWaitMs = 20_000;
const clockWaitMsMax = 5000;
const pollMs = 50;

/** What the repository has of one partition. */
export interface LastSnapshot {
  readonly partition: number;
  /** When the newest confirmed snapshot was completed, by its leader's clock; 0 if there is none, or that is unknown. */
  readonly createdUnixMs: number;
  /** How long deleted records stay in the repository; 0 if the server has not said so. */
  readonly recoverableMs: number;
  /** When this process learned of the snapshot, by `performance.now()`. */
  readonly seenMs: number;
  /** Why no new snapshot can be taken. */
  readonly failure?: { readonly reason: string; readonly message: string };
}

export async function findSnapshots(
  client: LogboomClient,
  partitions: readonly number[],
  interrupted: AbortSignal,
): Promise<LastSnapshot[]> {
  const unknown = partitions.map((partition) => ({ partition, createdUnixMs: 0, recoverableMs: 0, seenMs: 0 }));
  const [found, isTight] = await Promise.all([
    refreshEach(unknown, listWaitMs, interrupted, (partition, signal) => archivedFrom(client, partition, 0, signal)),
    isSharedDiskTight(client, partitions, interrupted).catch(() => false),
  ]);
  const failure = {
    reason: 'DISK_FULL',
    message: 'the repository is on the disk of the data, which has too little room',
  };
  return isTight ? found.map((snapshot) => ({ failure, ...snapshot })) : found;
}

/** On the disk of the data, a snapshot could take all the space that the deletion frees, and more. */
async function isSharedDiskTight(
  { cluster }: LogboomClient,
  ids: readonly number[],
  signal: AbortSignal,
): Promise<boolean> {
  const call = { signal, deadlineMs: listWaitMs };
  const sharing = (await cluster.describe(call)).nodes.filter((node) => node.repositorySharesDisk);
  if (sharing.length === 0) return false;
  if (sharing.some(({ problem }) => problem?.code === 'DISK_FULL')) return true;
  let bytes = 0;
  for (const { id, replicas } of await cluster.partitions(call))
    if (ids.includes(id)) bytes += Math.max(0, ...replicas.map(({ storeBytes }) => storeBytes));
  return sharing.some(({ diskFreeBytes }) => diskFreeBytes <= 2 * bytes);
}

/** Skips the partitions that have failed already: a snapshot that hangs would keep the deleted files on the disk. */
export async function takeSnapshots(
  client: LogboomClient,
  context: CommandContext,
  found: readonly LastSnapshot[],
): Promise<readonly LastSnapshot[]> {
  const partitions = found.filter(({ failure }) => failure === undefined).map(({ partition }) => partition);
  if (partitions.length === 0) return found;
  context.note(`taking a snapshot first, for at most ${formatDuration(snapshotWaitMs)}`);
  const taken = await withSnapshotProgress(client, context, partitions, () =>
    refreshEach(found, snapshotWaitMs, context.signal, async (partition, signal) => {
      const { archivedLsn } = await client.cluster.createSnapshot(partition, { signal });
      return archivedFrom(client, partition, archivedLsn, signal);
    }),
  );
  await untilClocksPass(taken, context.signal);
  return taken;
}

/** Returns the earliest time that is after all of the snapshots. */
export const timeAfter = (snapshots: readonly LastSnapshot[]): number =>
  Math.max(...snapshots.map(({ createdUnixMs }) => createdUnixMs)) + 1;

/** A leader whose clock lags could otherwise date a snapshot from after the deletion before `timeAfter`. */
async function untilClocksPass(snapshots: readonly LastSnapshot[], signal: AbortSignal): Promise<void> {
  const clocksMs = snapshots
    .filter(({ failure, createdUnixMs }) => failure === undefined && createdUnixMs > 0)
    .map(({ createdUnixMs, seenMs }) => createdUnixMs + performance.now() - seenMs);
  const lagMs = timeAfter(snapshots) - Math.min(...clocksMs);
  if (lagMs > 0) await sleep(Math.min(lagMs, clockWaitMsMax), undefined, { signal }).catch(() => {});
}

/** A follower may answer, and learns of a new snapshot a moment after its leader. */
async function archivedFrom(
  client: LogboomClient,
  partition: number,
  lsn: number,
  signal: AbortSignal,
): Promise<LastSnapshot> {
  for (;;) {
    const { snapshots, recoverableMs } = await client.cluster.listSnapshots(partition, { signal });
    const newest = snapshots.find(({ archived }) => archived);
    if ((newest?.lsn ?? 0) >= lsn)
      return { partition, createdUnixMs: newest?.createdUnixMs ?? 0, recoverableMs, seenMs: performance.now() };
    await sleep(pollMs, undefined, { signal });
  }
}

/** A partition that fails keeps what was known of it. */
function refreshEach(
  known: readonly LastSnapshot[],
  waitMs: number,
  interrupted: AbortSignal,
  refresh: (partition: number, signal: AbortSignal) => Promise<LastSnapshot>,
): Promise<LastSnapshot[]> {
  const refreshOne = async (before: LastSnapshot): Promise<LastSnapshot> => {
    if (before.failure !== undefined) return before;
    const timeout = AbortSignal.timeout(waitMs);
    try {
      return await refresh(before.partition, AbortSignal.any([interrupted, timeout]));
    } catch (error) {
      const late = { reason: 'DEADLINE_EXCEEDED', message: `it took more than ${formatDuration(waitMs)}` };
      const isLate = timeout.aborted && (!isLogboomError(error) || error.reason === 'CANCELLED');
      return { ...before, failure: isLate ? late : describeFailure(error) };
    }
  };
  return Promise.all(known.map(refreshOne));
}
