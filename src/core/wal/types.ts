/** The write-ahead log of a node, shared by its partitions, as the layers above see it. */
import type { Lsn, PartitionId, ReplicaId, Term } from '../../lib/base/ids.js';
import type { ConfState, RaftEntry, HardState, LogReader, Persist } from '../raft/types.js';

/** One partition's log within the node's WAL. A write is readable immediately, and durable once it is reported. */
export interface PartitionLog extends LogReader {
  readonly partitionId: PartitionId;
  /** The replica's identity, hard state and log start, as of recovery, creation or the last reset. */
  readonly recovered: RecoveredPartition;
  readonly durableLsn: Lsn;
  /** The trim point last set. `durableTrimPoint` catches up when a later commit group is synced. */
  readonly trimPoint: Lsn;
  /** A restart recovers at least this trim point, so this is the one to report to others. */
  readonly durableTrimPoint: Lsn;
  /**
   * The lowest LSN that `read` can return. It is at or below `firstLsn` as long as entries at or below the trim point
   * are kept for this replica's own replay, because it has not persisted them (safety rule "A replica keeps what it
   * must replay").
   */
  readonly oldestLsn: Lsn;
  /**
   * Queues hard state and entries for the next commit group. `onDurable` is called, in order of the calls, when the
   * group is synced; never after a failure of the WAL. With `mustSync` false and nothing else pending, it may wait for
   * the next group.
   *
   * @throws LogboomError WAL_FAILED, SHUTTING_DOWN, PARTITION_NOT_FOUND (removed)
   */
  append(persist: Persist, onDurable: () => void): void;
  /** The bytes submitted and not yet durable. The caller uses it for backpressure. */
  readonly pendingBytes: number;
  /**
   * Returns the entries of [from, to), from memory or disk: at least one, and up to `maxBytes` of data. May return
   * fewer to save disk reads. The result is empty when `from` is beyond the last LSN. Checks each frame's checksum.
   *
   * @throws LogboomError DATA_CORRUPT naming file and offset; RECORD_TRIMMED below `oldestLsn`
   */
  read(from: Lsn, to: Lsn, maxBytes: number): Promise<readonly RaftEntry[]>;
  /** Returns the data bytes of the synced entries of (after, through] that the log still has. It reads no disk. */
  bytesAfter(after: Lsn, through: Lsn): number;
  /** Loads entries into a bounded cache, where `entriesInMemory` finds them. */
  load(from: Lsn, to: Lsn, maxBytes: number): Promise<void>;
  /**
   * Makes the log begin at `lsn + 1`, with this configuration in force at `lsn`. The trim point becomes durable with
   * the next group, and never decreases.
   */
  setTrimPoint(lsn: Lsn, confState: ConfState): void;
  /**
   * Reports the replica's persisted LSN: entries above it are never dropped (safety rule
   * "A replica keeps what it must replay").
   */
  setPersistedLsn(lsn: Lsn): void;
  /**
   * Discards all entries and restarts the log at an imported snapshot. Resolves when that is durable. All earlier
   * appends must already be durable, because their callbacks would otherwise run against the new log.
   *
   * @throws LogboomError WAL_FAILED, SHUTTING_DOWN if the WAL fails or stops before the reset is durable
   */
  resetTo(start: { lsn: Lsn; term: Term; confState: ConfState; hardState: HardState }): Promise<void>;
}

/** The part of a log that replaying it needs. */
export type StoredEntries = Pick<PartitionLog, 'oldestLsn' | 'durableLsn' | 'read'>;

export interface RecoveredPartition {
  readonly replicaId: ReplicaId;
  readonly hardState: HardState;
  readonly trimPoint: Lsn;
  readonly trimTerm: Term;
  readonly confState: ConfState;
}

export interface WalStats {
  readonly segments: number;
  readonly bytes: number;
  /** The partition whose entries hold the oldest segment: it should flush (and later snapshot) first. */
  readonly oldestSegmentHeldBy: PartitionId | undefined;
}

export interface WalPurge {
  /** Whether no file has any byte of an entry that was written before the purge began. */
  readonly isDone: boolean;
  /** The partitions that the purge waits for, and the LSN that each must trim and persist. */
  readonly holders: ReadonlyMap<PartitionId, Lsn>;
}
