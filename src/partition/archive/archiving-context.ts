/** What the classes of this folder share for one replica. */
import type { Lsn, PartitionId, ReplicaId } from '../../base/ids.js';
import type { Environment } from '../../base/ports/environment.js';
import type { ConfState, RaftStatus } from '../../raft/types.js';
import type { StateAgreement } from '../checkpoint/state-agreement.js';
import type { ArchivingOptions } from '../common/snapshot-options.js';
import type { CommittedArchive } from './committed-archive.js';
import type { RepositoryAccess } from './repository-access.js';

/** What archiving needs to know of its replica, and does with it. */
interface ArchivedReplica {
  readonly replicaId: ReplicaId;
  readonly isLeader: boolean;
  readonly confState: ConfState;
  readonly raftStatus: RaftStatus;
  readonly persistedLsn: Lsn;
  readonly appliedBytes: number;
  /** Of its own log. */
  readonly trimPoint: Lsn;
  /** Its state is wrong, and it must not serve any more. */
  fail(error: unknown): void;
}

export interface ArchivingContext {
  readonly partitionId: PartitionId;
  readonly environment: Environment;
  readonly options: ArchivingOptions;
  readonly replica: ArchivedReplica;
  readonly agreement: StateAgreement;
  readonly committed: CommittedArchive;
  /** Undefined: no repository is configured. */
  readonly repository: RepositoryAccess | undefined;
  /** Whether the log is trimmed by what is archived. */
  readonly trims: boolean;
  /** 0.8 to 1.2: spreads the work of partitions that were started together. */
  readonly jitter: number;
  /** Aborts when the replica stops. */
  readonly signal: AbortSignal;
}
