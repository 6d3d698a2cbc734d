/**
 * Frees disk space when the WAL exceeds its target size, starting with the partition that pins the oldest segment. When
 * the disk is running out, it frees all that it can.
 */
import type { PartitionId } from '../../../lib/base/ids.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import type { FlushScheduler } from '../../state-store/index.js';
import type { Wal } from '../../wal/index.js';
import { isHeldByPersistence } from '../archive/trim.js';
import type { Replica } from '../replica/replica.js';
import type { ReplicaScheduler } from './replica-scheduler.js';
import type { WalHealth } from './wal-health.js';

/** A partition has low traffic if its share of the WAL is this many times smaller than the average. */
const littleUsedShare = 4;

export interface WalReclaimerParts<Result, Machine extends StateMachine<Result>> {
  readonly wal: Wal;
  readonly walHealth: WalHealth;
  readonly targetBytes: number;
  readonly replicas: ReadonlyMap<PartitionId, Replica<Result, Machine>>;
  readonly flushScheduler: FlushScheduler;
  readonly scheduler: Pick<ReplicaScheduler<Result, Machine>, 'sampleSoon'>;
}

/** Call about once a second. */
export function reclaimWal<Result, Machine extends StateMachine<Result>>(
  parts: WalReclaimerParts<Result, Machine>,
): void {
  const { wal, walHealth, targetBytes, replicas, flushScheduler, scheduler } = parts;
  const { bytes, oldestSegmentHeldBy } = wal.stats;
  const isLong = bytes > targetBytes;
  flushScheduler.rationsSmallFlushes = !isLong && !walHealth.isOutOfSpace;
  // Something else has used up the disk's reserve. Delete the spare WAL segments, because the state stores need a
  // little space to carry out a deletion. This waits until free space stops falling, because a program that is still
  // filling the disk would take that space too.
  if (walHealth.space.isExhausted) wal.deleteSpares();
  if (oldestSegmentHeldBy === undefined) return;
  const replica = replicas.get(oldestSegmentHeldBy);
  replica?.trimPersisted();
  if (walHealth.isOutOfSpace || walHealth.space.isRunningOut(bytes)) return reclaimAll(parts);
  if (!isLong || replica === undefined) return;
  const { status, group, archiving } = replica;
  const isLittleUsed = archiving.schedule.unarchivedBytes * littleUsedShare < bytes / replicas.size;
  // A flush frees the segment if trimming follows the persisted LSN, or if the group's trim point is already above it.
  if (isHeldByPersistence(status)) flushScheduler.flushSoon(oldestSegmentHeldBy);
  // Otherwise only a snapshot frees the log. A busy partition takes one when it reaches its size threshold. But a few
  // entries of a low-traffic or idle partition would retain all later WAL segments for up to snapshots.maxAgeMs.
  else if (status.trimMode === 'archived' && (group.isQuiet || isLittleUsed)) {
    replica.snapshotSoon();
    scheduler.sampleSoon(oldestSegmentHeldBy);
  }
}

/** A segment is freed only when no partition needs it, so all that need an old one act at the same time. */
function reclaimAll<Result, Machine extends StateMachine<Result>>(parts: WalReclaimerParts<Result, Machine>): void {
  for (const partitionId of parts.wal.oldSegmentHolders) {
    const replica = parts.replicas.get(partitionId);
    if (replica === undefined) continue;
    replica.trimPersisted();
    const { status } = replica;
    if (isHeldByPersistence(status)) parts.flushScheduler.flushSoon(partitionId);
    else if (status.trimMode === 'archived') replica.askForSpace();
  }
}
