/**
 * Decides when a leader takes its next snapshot: by the bytes applied since the last one, by the age of the oldest
 * unarchived command, on request, or to displace old snapshots that keep deleted history in the repository.
 */
import type { Lsn } from '../../../lib/base/ids.js';
import type { ArchivingContext } from './archiving-context.js';
import type { GarbageCollection } from './garbage-collection.js';
import type { SpacePressure } from './space-pressure.js';
import type { UnarchivedAge } from './unarchived-age.js';

export interface SnapshotScheduleParts extends ArchivingContext {
  readonly age: Pick<UnarchivedAge, 'ageMs' | 'isLowerBound'>;
  readonly pressure: Pick<SpacePressure, 'isOn'>;
  readonly collection: Pick<GarbageCollection, 'keepsDeletedHistory'>;
}

/**
 * A snapshot is due at 75% to 90% of `ageMs`, depending on the jitter. The rest is for a quiesced replica, which checks
 * its schedule only twice a minute.
 */
const dueShareOf = (jitter: number): number => 0.75 + (jitter - 0.8) * 0.375;
/** The share of the usual wait that remains when it is not known how long the partition has waited already. */
const unknownAgeShare = 0.1;
/**
 * The first snapshot of each hour may be kept (`hoursKept`), so only a snapshot in a later hour can push an old one
 * out.
 */
const displaceEveryMs = 3_600_000;
/** Otherwise the tails of quiet topics would keep a chunk in the repository for ever, with the expired records of others. */
const deadRecordsMsMax = 86_400_000;

export class SnapshotSchedule {
  readonly #parts: SnapshotScheduleParts;
  /** Applied bytes at the newest checkpoints, by LSN. */
  readonly #bytesAt = new Map<Lsn, number>();
  readonly #isRestarted: boolean;
  #archivedBytes = 0;
  #lastArchivedMs: number;
  #begunMs: number | undefined;
  /** How long this replica's last snapshot took, including the wait for other partitions. */
  #tookMs = 0;
  #isWanted = false;
  /** Since when the snapshots may have reused chunks with dead records. */
  #deadSinceMs: number | undefined;

  constructor(parts: SnapshotScheduleParts) {
    this.#parts = parts;
    const { environment, committed, replica, processor } = parts;
    this.#isRestarted = replica.lsns.persisted > 0;
    this.#lastArchivedMs = environment.clock.monotonicMs();
    committed.watch((archivedLsn) => {
      this.#lastArchivedMs = environment.clock.monotonicMs();
      this.#archivedBytes = this.#bytesAt.get(archivedLsn) ?? processor.appliedBytes;
      if (this.#begunMs !== undefined && replica.isLeader) this.#tookMs = this.#lastArchivedMs - this.#begunMs;
      this.#begunMs = undefined;
    });
  }

  /** Bytes that were applied since the newest snapshot, as far as this process knows. */
  get unarchivedBytes(): number {
    return this.#parts.processor.appliedBytes - this.#archivedBytes;
  }

  /**
   * The bytes that a pending snapshot reports to the throttle. While a disk is running out, snapshots do not yield to
   * appends.
   */
  get owedBytes(): number {
    return this.#parts.pressure.isOn ? Number.POSITIVE_INFINITY : this.unarchivedBytes;
  }

  /**
   * Makes a snapshot due at the next tick, even after few writes, because this partition's entries retain shared WAL
   * segments.
   */
  request(): void {
    const { replica, log, options } = this.#parts;
    const { archivedLsn } = this.#parts.committed.state;
    // No new snapshot is needed if an archived one still waits for its trim, or covers everything applied.
    const isAllArchived = archivedLsn > log.trimPoint || archivedLsn >= replica.raftStatus.applied;
    if (replica.isLeader && options.automatic && !isAllArchived) this.#isWanted = true;
  }

  /** A checkpoint was applied. */
  onCheckpoint(lsn: Lsn): void {
    this.#bytesAt.set(lsn, this.#parts.processor.appliedBytes);
    if (this.#bytesAt.size > 16) this.#bytesAt.delete([...this.#bytesAt.keys()][0] as Lsn);
  }

  /** A snapshot has begun, and waits for a slot. */
  onBegun(): void {
    this.#isWanted = false;
    this.#begunMs = this.#parts.environment.clock.monotonicMs();
  }

  /** This replica has archived a snapshot. */
  onArchived(hasDeadRecords: boolean): void {
    this.#deadSinceMs = hasDeadRecords ? (this.#deadSinceMs ?? this.#parts.environment.clock.monotonicMs()) : undefined;
  }

  /** Whether the next snapshot must leave out all dead records. */
  get wantsOnlyLive(): boolean {
    return this.#parts.environment.clock.monotonicMs() - (this.#deadSinceMs ?? Infinity) >= deadRecordsMsMax;
  }

  onLeadership(): void {
    // Only the writer of the newest snapshot knew whether it has dead records, so a new leader assumes that it does.
    if (this.#parts.replica.isLeader) this.#deadSinceMs ??= this.#parts.environment.clock.monotonicMs();
    this.#isWanted = false;
    this.#begunMs = undefined;
  }

  get isDue(): boolean {
    const { log, options, committed, trims, jitter } = this.#parts;
    // Replace a lost snapshot even if the partition is idle: a replica that needs it could not be recovered.
    if (committed.isLost) return true;
    // A restored group's log begins after its initial state, and the repository has no snapshot of this group yet.
    if (trims && committed.state.archivedLsn === 0 && log.trimPoint > 0) return true;
    return this.#isWanted || this.unarchivedBytes >= options.logBytes * jitter || this.#isAged || this.#displaces;
  }

  /**
   * A fixed number of snapshots is kept, so without new ones an idle partition would keep a deleted topic's objects
   * forever.
   */
  get #displaces(): boolean {
    const { collection, environment } = this.#parts;
    if (this.wantsOnlyLive) return true;
    return collection.keepsDeletedHistory && environment.clock.monotonicMs() - this.#lastArchivedMs >= displaceEveryMs;
  }

  get #isAged(): boolean {
    const { replica, options, environment, committed, jitter, age } = this.#parts;
    const limitMs = options.ageMs * dueShareOf(jitter);
    // Begin early by the time that a snapshot takes, but do not take slow ones without a pause.
    const dueMs = limitMs - Math.min(this.#tookMs, limitMs / 2);
    const { ageMs, isLowerBound } = age;
    if (ageMs !== undefined && ageMs >= dueMs * (isLowerBound ? unknownAgeShare : 1)) return true;
    const sinceMs = environment.clock.monotonicMs() - this.#lastArchivedMs;
    // A restore needs a snapshot of every partition, even of an empty one.
    if (committed.state.archivedLsn === 0)
      return replica.raftStatus.applied > 0 && sinceMs >= dueMs * (this.#isRestarted ? unknownAgeShare : 1);
    // Unarchived bytes without a command come from membership changes.
    return ageMs === undefined && this.unarchivedBytes > 0 && sinceMs >= dueMs;
  }
}
