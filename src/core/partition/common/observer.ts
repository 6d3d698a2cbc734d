/**
 * Hooks through which the simulator's checkers see every promise and state change of a replica as it happens.
 * Production sets no observer. An observer must not change anything or throw.
 */
import type { Lsn, PartitionId, ReplicaId, Term } from '../../../lib/base/ids.js';
import type { ConfState, HardState, LogReader, LogStart, RaftOutput, StorageFault } from '../../raft/types.js';
import type { StateHash } from '../../state-store/index.js';
import type { ArchiveState } from './archive-state.js';

/** A replica's state at startup. */
export interface ReplicaStart {
  readonly partitionId: PartitionId;
  readonly replicaId: ReplicaId;
  readonly log: LogReader;
  readonly hardState: HardState;
  readonly confState: ConfState;
  readonly durableLsn: Lsn;
  readonly appliedLsn: Lsn;
  readonly persistedLsn: Lsn;
  readonly stateHash: StateHash;
}

export interface ReplicaObserver {
  /** Called before the core's output is executed. */
  onOutput(output: RaftOutput): void;
  /** The WAL has synced the write with this token, and all earlier ones. */
  onDurable(token: number, durableLsn: Lsn): void;
  /** This hook is also called when the entry is replayed after the store was reopened. */
  onConfChange(lsn: Lsn, term: Term, confState: ConfState): void;
  onApplied(appliedLsn: Lsn, stateHash: StateHash): void;
  /** The store failed and was reopened, at or below its previous applied LSN. */
  onStoreReopened(appliedLsn: Lsn): void;
  /** The replica led, and steps down because its node's disk hangs or is full. */
  onSteppedDown(fault: StorageFault): void;
  onPersisted(persistedLsn: Lsn): void;
  onTrimPoint(trimPoint: Lsn): void;
  /** The group has committed that a snapshot is archived, and how far the log may be trimmed; as applied here. */
  onArchive(archive: ArchiveState): void;
  /**
   * A snapshot is about to replace the state and the log. After a crash from here on, the replica restarts either at
   * `start` or unchanged. `from` is the replica that sent the snapshot; undefined if it came from the repository.
   */
  onInstalling(start: LogStart, from: ReplicaId | undefined): void;
  /** State and log were replaced by a snapshot: they begin at `start`, durably. */
  onInstalled(start: LogStart, stateHash: StateHash): void;
  /** The replica has stopped permanently. */
  onFault(error: Error): void;
  /** The node has durably recorded the replica's removal. The replica must never start again. */
  onDiscarded(): void;
  /** The replica is corrupt, `successor` is intact, and its node may now have it rebuilt. */
  onCorruptHandover(successor: number): void;
}
