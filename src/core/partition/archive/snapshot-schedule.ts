/** Decides when a leader takes its next snapshot: by bytes applied since the last one, by its age, or on request. */
import type { Lsn } from '../../../lib/base/ids.js';
import type { ArchivingContext } from './archiving-context.js';

export class SnapshotSchedule {
  readonly #parts: ArchivingContext;
  /** Applied bytes at the newest checkpoints, by LSN. */
  readonly #bytesAt = new Map<Lsn, number>();
  #archivedBytes = 0;
  /**
   * Whether `unarchivedBytes` counts every entry after the newest snapshot. It does only if this process applied that
   * snapshot's checkpoint, because the count starts at zero with each process.
   */
  #isCountComplete = false;
  #lastArchivedMs: number;
  #isWanted = false;

  constructor(parts: ArchivingContext) {
    this.#parts = parts;
    const { environment, committed, replica } = parts;
    this.#lastArchivedMs = environment.clock.monotonicMs();
    committed.watch((archivedLsn) => {
      this.#lastArchivedMs = environment.clock.monotonicMs();
      this.#archivedBytes = this.#bytesAt.get(archivedLsn) ?? replica.appliedBytes;
      this.#isCountComplete = this.#bytesAt.has(archivedLsn);
    });
  }

  /** Bytes that were applied since the newest snapshot, as far as this process knows. */
  get unarchivedBytes(): number {
    return this.#parts.replica.appliedBytes - this.#archivedBytes;
  }

  /**
   * Makes a snapshot due at the next tick, even after few writes, because this partition's entries retain shared WAL
   * segments.
   */
  request(): void {
    const { replica, options } = this.#parts;
    const { archivedLsn } = this.#parts.committed.state;
    // No new snapshot is needed if an archived one still waits for its trim, or covers everything applied.
    const isAllArchived = archivedLsn > replica.trimPoint || archivedLsn >= replica.raftStatus.applied;
    if (replica.isLeader && options.automatic && !isAllArchived) this.#isWanted = true;
  }

  /** A checkpoint was applied. */
  onCheckpoint(lsn: Lsn): void {
    this.#bytesAt.set(lsn, this.#parts.replica.appliedBytes);
    if (this.#bytesAt.size > 16) this.#bytesAt.delete([...this.#bytesAt.keys()][0] as Lsn);
  }

  /** A snapshot has begun, or leadership has changed. */
  clearRequest(): void {
    this.#isWanted = false;
  }

  get isDue(): boolean {
    const { replica, options, environment, committed, trims, jitter } = this.#parts;
    const nowMs = environment.clock.monotonicMs();
    // Replace a lost snapshot even if the partition is idle: a replica that needs it could not be recovered.
    if (committed.isLost) return true;
    // A restored group's log begins after its initial state, and the repository has no snapshot of this group yet.
    if (trims && committed.state.archivedLsn === 0 && replica.trimPoint > 0) return true;
    if (this.#isWanted) return true;
    const bytes = this.unarchivedBytes;
    if (bytes >= options.logBytes * jitter) return true;
    const isAged = nowMs - this.#lastArchivedMs >= options.ageMs * jitter;
    // One snapshot too many costs little. One too few leaves an idle partition's last records out of every backup.
    return isAged && (bytes > 0 || !this.#isCountComplete) && replica.raftStatus.applied > 0;
  }
}
