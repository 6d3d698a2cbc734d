/** When the leader of a partition takes its next snapshot: by the bytes applied since the last one, by its age, or on request. */
import type { Lsn } from '../../base/ids.js';
import type { ArchivingContext } from './archiving-context.js';

export class SnapshotSchedule {
  readonly #parts: ArchivingContext;
  /** Applied bytes at the newest checkpoints, by LSN. */
  readonly #bytesAt = new Map<Lsn, number>();
  #archivedBytes = 0;
  #lastArchivedMs: number;
  #isWanted = false;

  constructor(parts: ArchivingContext) {
    this.#parts = parts;
    const { environment, committed, replica } = parts;
    this.#lastArchivedMs = environment.clock.monotonicMs();
    committed.watch((archivedLsn) => {
      this.#lastArchivedMs = environment.clock.monotonicMs();
      this.#archivedBytes = this.#bytesAt.get(archivedLsn) ?? replica.appliedBytes;
    });
  }

  /** Bytes that were applied since the newest snapshot, as far as this process knows. */
  get unarchivedBytes(): number {
    return this.#parts.replica.appliedBytes - this.#archivedBytes;
  }

  /** A snapshot is due at the next tick, though little has come since the last one: its part of the log holds much else. */
  request(): void {
    const { replica, options } = this.#parts;
    const { archivedLsn } = this.#parts.committed.state;
    // What is archived already only waits for its trim.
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
    // Also of an idle partition: whoever needs it could not be brought back.
    if (committed.isLost) return true;
    // The log of a group that was restored begins behind what it began with, which no repository has of it yet.
    if (trims && committed.state.archivedLsn === 0 && replica.trimPoint > 0) return true;
    if (this.#isWanted) return true;
    const bytes = this.unarchivedBytes;
    if (bytes >= options.logBytes * jitter) return true;
    const isAged = nowMs - this.#lastArchivedMs >= options.ageMs * jitter;
    // What was applied before this process began counts as well: it may never have been archived.
    return isAged && (bytes > 0 || committed.state.archivedLsn === 0) && replica.raftStatus.applied > 0;
  }
}
