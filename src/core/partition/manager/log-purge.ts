/**
 * Removes from a node's WAL everything that was written before its replicas had applied given LSNs. The progress is not
 * stored, so after a restart every file counts as old again.
 */
import type { Lsn, PartitionId } from '../../../lib/base/ids.js';
import type { Disk } from '../../../lib/base/ports/disk.js';
import type { PurgeProgress } from '../../../lib/base/ports/purge.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import type { FlushScheduler } from '../../state-store/index.js';
import type { Wal } from '../../wal/index.js';
import { trimObstacle } from '../repository/archive-purge.js';
import { holdsText } from '../common/trim-holds.js';
import type { Replica } from '../replica/replica.js';
import { SetAsideFiles } from './set-aside-files.js';

export interface LogPurgeParts<Result, Machine extends StateMachine<Result>> {
  readonly wal: Wal;
  readonly disk: Disk;
  /** The data directory. */
  readonly directory: string;
  readonly replicas: ReadonlyMap<PartitionId, Replica<Result, Machine>>;
  readonly flushScheduler: Pick<FlushScheduler, 'flushSoon'>;
}

type Lsns = ReadonlyMap<PartitionId, Lsn>;

const waits = (waitsFor: string): PurgeProgress => ({ isDone: false, waitsFor });

export class LogPurge<Result, Machine extends StateMachine<Result>> {
  readonly #parts: LogPurgeParts<Result, Machine>;
  readonly #setAside: SetAsideFiles;
  /**
   * The replicas' applied LSNs when the current purge began. Later requests wait for it, because restarting it for each
   * could keep it from finishing.
   */
  #inProgress: Lsns | undefined;
  /** The replicas' applied LSNs when the last completed purge began. */
  #purged: Lsns | undefined;
  #waitsFor = '';

  constructor(parts: LogPurgeParts<Result, Machine>) {
    this.#parts = parts;
    this.#setAside = new SetAsideFiles(parts.disk, parts.directory);
  }

  /** See `PartitionManager.purgeLog`. */
  progress(lsns: Lsns): PurgeProgress {
    const here = [...lsns].flatMap(([id, lsn]) => {
      const replica = this.#parts.replicas.get(id);
      return replica === undefined ? [] : [{ replica, lsn }];
    });
    for (const { replica, lsn } of here) {
      if (replica.stopped !== undefined) return waits(stoppedText(replica));
      if (replica.lsns.applied < lsn) return waits(`partition ${replica.partitionId} has yet to apply LSN ${lsn}`);
    }
    const uploads = here.map(({ replica, lsn }) => replica.purge.onReplica(lsn)).find(({ isDone }) => !isDone);
    if (this.#covers(lsns)) return uploads ?? this.#setAside.progress(lsns);
    if (this.#inProgress === undefined) this.#begin();
    return waits(this.#waitsFor);
  }

  /** Resets the purge, because a new replica may be sent old entries, which would put purged data back into the WAL. */
  onReplicaAdded(): void {
    this.#inProgress = undefined;
    this.#purged = undefined;
  }

  /** Call about once a second. */
  tick(): void {
    if (this.#inProgress === undefined) return;
    const { wal } = this.#parts;
    const { isDone, holders } = wal.continuePurge();
    if (isDone) {
      this.#purged = this.#inProgress;
      this.#inProgress = undefined;
      this.#setAside.forget();
      return;
    }
    const held = [...holders].map(([partitionId, lsn]) => this.#release(partitionId, lsn));
    const own =
      wal.space === 'low'
        ? 'the write-ahead log has no space for a new segment: free some on its disk'
        : 'the write-ahead log is replacing its files';
    this.#waitsFor = (held.find(({ isStuck }) => isStuck) ?? held[0])?.waitsFor ?? own;
  }

  /** A partition that had no replica here during the last purge is covered, because adding a replica resets `#purged`. */
  #covers(lsns: Lsns): boolean {
    const purged = this.#purged;
    return purged !== undefined && [...lsns].every(([id, lsn]) => (purged.get(id) ?? Infinity) >= lsn);
  }

  #begin(): void {
    const { wal, replicas } = this.#parts;
    this.#inProgress = new Map([...replicas].map(([id, { lsns }]) => [id, lsns.applied]));
    wal.beginPurge();
    this.tick();
  }

  /** Asks a partition to trim its log up to `lsn`. */
  #release(partitionId: PartitionId, lsn: Lsn): { readonly waitsFor: string; readonly isStuck: boolean } {
    const replica = this.#parts.replicas.get(partitionId);
    const name = `partition ${partitionId}`;
    if (replica === undefined) return { waitsFor: `the replica of ${name} is being removed`, isStuck: false };
    if (replica.stopped !== undefined) return { waitsFor: stoppedText(replica), isStuck: true };
    const { status } = replica;
    const obstacle = trimObstacle(status);
    if (obstacle !== undefined) return { waitsFor: obstacle, isStuck: true };
    if (status.appliedLsn < lsn) return { waitsFor: `${name} has yet to apply LSN ${lsn}`, isStuck: false };
    if (status.persistedLsn < lsn) this.#parts.flushScheduler.flushSoon(partitionId);
    replica.trimPersisted();
    if (status.trimMode === 'archived' && status.groupTrimPoint < lsn) replica.askToPurge(lsn);
    const holds = status.trimHolds.filter(({ code }) => !transientHolds.includes(code));
    if (holds.length > 0)
      return { waitsFor: `${name} cannot trim its Raft log yet: ${holdsText(holds)}`, isStuck: true };
    const advice = status.trimMode === 'archived' ? '; if this lasts, `logboom trim explain` says why' : '';
    return { waitsFor: `${name} is trimming its Raft log${advice}`, isStuck: false };
  }
}

const transientHolds: readonly string[] = ['DELAY', 'MARGIN', 'NO_SNAPSHOT', 'SNAPSHOT_UNDER_WAY', 'REPLICA_BEHIND'];

function stoppedText({
  partitionId,
  fault,
}: {
  readonly partitionId: PartitionId;
  readonly fault: string | undefined;
}): string {
  return `the replica of partition ${partitionId} has stopped, and must be restarted or rebuilt: ${fault ?? ''}`;
}
