/** Describes the progress of taking or fetching a snapshot. */
import { formatBytes } from '../../../lib/base/format.js';
import type { Bootstrap, SnapshotProgress } from '../../../lib/proto/generated/logboom/v1/cluster.js';

/** Returns text such as `is fetching a snapshot of LSN 1200, 1.2 of 2.4 GiB (50 %)`, to follow the name of a node. */
export function bootstrapText({ neededLsn, progress, problem, fromReplica, preparing, waiting }: Bootstrap): string {
  const failed = problem === '' ? '' : `; the last attempt failed: ${problem}`;
  const done = progress && progress.lsn > 0 ? progressText(progress) : '';
  if (waiting)
    return `needs a snapshot of LSN ${neededLsn} or a later one, and is queued behind other snapshot installs on that node${failed}`;
  if (preparing) return `is waiting for replica ${fromReplica} to read its state${done}${failed}`;
  if (done === '') return `needs a snapshot of LSN ${neededLsn} or a later one${failed}`;
  const what = fromReplica > 0 ? `the state of replica ${fromReplica}` : 'a snapshot';
  return `is fetching ${what}${done}${failed}`;
}

/** Returns text such as ` of LSN 1200, 1.2 GiB of 2.4 GiB (50 %)`, as far as it is known. */
export function progressText({ lsn, bytesDone, bytesTotal }: SnapshotProgress): string {
  const which = lsn > 0 ? ` of LSN ${lsn}` : '';
  if (bytesTotal === 0) return which;
  const share = Math.floor(100 * Math.min(1, bytesDone / bytesTotal));
  return `${which}, ${formatBytes(bytesDone)} of ${formatBytes(bytesTotal)} (${share} %)`;
}
