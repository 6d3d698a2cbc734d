/** Dependencies that the classes of this folder share for one replica. */
import type { Lsn, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { ConfState, RaftStatus } from '../../raft/types.js';
import type { StateAgreement } from '../checkpoint/state-agreement.js';
import type { ArchivingOptions } from '../common/snapshot-options.js';
import type { CommittedArchive } from './committed-archive.js';
import type { RepositoryAccess } from './repository-access.js';

/** The view of a replica that archiving needs. */
interface ArchivedReplica {
  readonly replicaId: ReplicaId;
  readonly isLeader: boolean;
  readonly confState: ConfState;
  readonly raftStatus: RaftStatus;
  readonly persistedLsn: Lsn;
  readonly appliedBytes: number;
  /** Trim point of this replica's own log. */
  readonly trimPoint: Lsn;
  /** Stops the replica, for example because its state is wrong. */
  fail(error: unknown): void;
}

export interface ArchivingContext {
  readonly partitionId: PartitionId;
  readonly environment: Environment;
  readonly options: ArchivingOptions;
  readonly replica: ArchivedReplica;
  readonly agreement: StateAgreement;
  readonly committed: CommittedArchive;
  /** The repository is undefined if none is configured. */
  readonly repository: RepositoryAccess | undefined;
  /** Whether the trim mode is `archived`. */
  readonly trims: boolean;
  /** A factor from 0.8 to 1.2, which spreads the work of partitions that were started together. */
  readonly jitter: number;
  /** Aborts when the replica stops. */
  readonly signal: AbortSignal;
}
