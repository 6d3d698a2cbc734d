/** What the background work of one replica shares: in this folder, in install/ and in repository/. */
import type { BackgroundJobs } from '../../../lib/async/background-jobs.js';
import type { NodeId, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import type { ConfState, RaftStatus } from '../../raft/types.js';
import type { PartitionArchive, WriteSnapshotParts } from '../../snapshot/index.js';
import type { PartitionLog } from '../../wal/index.js';
import type { ApplyProcessor } from '../apply/processor.js';
import type { StateAgreement } from '../checkpoint/state-agreement.js';
import type { ArchivingMetrics } from '../common/archiving-metrics.js';
import type { ArchivingOptions } from '../common/snapshot-options.js';
import type { WatermarkValues } from '../common/watermarks.js';
import type { PartitionCommands } from '../consensus/partition-commands.js';
import type { ReplicaSegments } from '../segments/replica-segments.js';
import type { CommittedArchive } from './committed-archive.js';
import type { RepositoryAccess } from './repository-access.js';
import type { SnapshotThrottle } from './snapshot-throttle.js';

/** The part of the context that comes from the node. */
export interface ArchivingDependencies {
  readonly environment: Environment;
  readonly nodeId: NodeId;
  readonly softwareVersion: string;
  readonly log: PartitionLog;
  /** The state store's directory. */
  readonly directory: string;
  readonly machine: Pick<StateMachine<unknown>, 'logicalView' | 'sealedSummary' | 'timeOf'>;
  /** The repository is undefined if none is configured. */
  readonly repository: RepositoryAccess | undefined;
  /** The id of the repository to which a replica's node has recorded verified access; empty if there is none. */
  readonly recordedRepository: (replicaId: ReplicaId) => string;
  /** Whether this process has started on a copy of a data directory, whose original may still exist. */
  readonly isCopy: boolean;
  /** All replicas of the node share the throttle. */
  readonly throttle: SnapshotThrottle;
}

export interface ArchivingContext extends ArchivingDependencies {
  readonly partitionId: PartitionId;
  readonly options: ArchivingOptions;
  readonly replica: ArchivedReplica;
  readonly processor: Pick<ApplyProcessor<unknown>, 'appliedBytes' | 'lastStore'>;
  readonly commands: PartitionCommands;
  readonly agreement: StateAgreement;
  readonly committed: CommittedArchive;
  readonly segments: ReplicaSegments;
  readonly metrics: ArchivingMetrics;
  /** Whether the trim mode is `archived`. */
  readonly trims: boolean;
  /** A factor from 0.8 to 1.2, which spreads the work of partitions that were started together. */
  readonly jitter: number;
  /** The replica waits for these jobs before it closes its store. */
  readonly jobs: BackgroundJobs;
  /** The signal of `jobs` aborts when the replica stops or fails. */
  readonly signal: AbortSignal;
}

/** The view of `Replica` that its background work has. */
interface ArchivedReplica {
  readonly replicaId: ReplicaId;
  readonly isLeader: boolean;
  readonly confState: ConfState;
  readonly raftStatus: RaftStatus;
  readonly lsns: WatermarkValues;
  readonly stopped: Error | undefined;
  /** Resolves when this replica has applied all that the group had committed before the call. */
  awaitLinearizable(signal: AbortSignal): Promise<void>;
  /** Stops the replica, for example because its state is wrong. */
  fail(error: unknown): void;
}

/** What snapshots and their garbage collection need of repository/, which knows about forks and damaged objects. */
export interface RepositoryGuards {
  readonly history: {
    /** Runs before a snapshot's first upload. @throws LogboomError HISTORY_DIVERGED, ... */
    claim(archive: PartitionArchive, signal: AbortSignal): Promise<void>;
    /** Runs before anything is deleted. @throws LogboomError HISTORY_DIVERGED, ... */
    verify(archive: PartitionArchive, signal: AbortSignal): Promise<void>;
  };
  readonly archivedSegments: {
    loadFromBeforeFork: NonNullable<WriteSnapshotParts['loadFromBeforeFork']>;
    noteAbsent: NonNullable<WriteSnapshotParts['onAbsent']>;
    /** Requests a repair of the segment's object. */
    suspect(id: number): void;
  };
}
