/** A node's configuration for its partitions: identity, transport, storage and limits. */
import type { NodeId, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { SegmentCodec } from '../../../lib/base/ports/segment-codec.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import type { DiskSpace } from '../../disk-space/disk-space.js';
import type { ConfState } from '../../raft/types.js';
import type { SnapshotSizes } from '../../snapshot/index.js';
import type { FlushSchedulerOptions, OrderedStoreProvider, StateStoreSizes } from '../../state-store/index.js';
import type { WalOptions } from '../../wal/index.js';
import type { ReplicaObserver, ReplicaStart } from '../common/observer.js';
import type { ReplicaOptions } from '../replica/replica-options.js';
import type { RepositoryAccess } from '../archive/repository-access.js';
import type { NodeHeartbeatTransport, ReplicaTransport } from '../common/types.js';
import type { ColdOptions } from '../segments/cold/cold-cache.js';

export const defaultWalTargetBytes = 2 ** 30;

export interface PartitionManagerOptions<Result, Machine extends StateMachine<Result>> {
  readonly nodeId: NodeId;
  /**
   * The replicas that this node holds from its first start. Each replaces an older replica of the same partition in the
   * WAL. All other replicas in the WAL are opened too.
   */
  readonly replicas: readonly ReplicaPlacement[];
  /** The id is included in the snapshots that replicas send to each other. */
  readonly clusterId: string;
  readonly transport: ReplicaTransport;
  /** Undefined disables quiescence. */
  readonly nodeHeartbeats?: NodeHeartbeatTransport;
  /** Nodes of the cluster that are known, this one included. */
  readonly nodesKnown: () => number;
  /** See `ReplicaHost`. */
  readonly hasSeenFork?: () => boolean;
  /** See `ArchivingDependencies`. */
  readonly isCopy?: boolean;
  /** Whether all nodes have the same heartbeat, election timeout and leases. Leases and slower heartbeats at rest rely on that. */
  readonly timingsAgree?: () => boolean;
  readonly storeProvider: OrderedStoreProvider;
  readonly createMachine: (partitionId: PartitionId) => Machine;
  /** A codec is required if a state machine has sealed segments. */
  readonly segmentCodec?: SegmentCodec;
  /** The options for reading segments that only the repository has. */
  readonly cold?: ColdOptions;
  readonly wal?: Partial<WalOptions>;
  readonly storeSizes?: StateStoreSizes;
  readonly flush?: Partial<FlushSchedulerOptions>;
  readonly replica?: Partial<ReplicaOptions>;
  /** Unit of the core's timeouts. */
  readonly tickMs?: number;
  /** Above this WAL size, the partition that retains the oldest segment flushes, so that the segment can be freed. */
  readonly walTargetBytes?: number;
  readonly onReplay?: (progress: ReplayProgress) => void;
  /** The snapshot repository. Without one, no snapshots are taken. */
  readonly repository?: RepositoryAccess;
  /**
   * The id of the repository to which a replica's node last recorded verified access; empty if there is none. The
   * leader uses it for replicas that have not reported to it directly.
   */
  readonly recordedRepository?: (partitionId: PartitionId, replicaId: ReplicaId) => string;
  /** Sizes for the snapshots that replicas send to each other. */
  readonly snapshotSizes?: Partial<SnapshotSizes>;
  /** The maximum number of states that this node's replicas offer to others at once. */
  readonly offersMax?: number;
  /** The maximum number of concurrent imports on this node. */
  readonly importsMax?: number;
  /** An urgent partition waits neither for `importsMax` nor for the disk space that appends need. */
  readonly isUrgent?: (partitionId: PartitionId) => boolean;
  readonly space: DiskSpace;
  readonly softwareVersion?: string;
  /** Called for every replica as it starts; only the simulator sets it. */
  readonly observe?: (start: ReplicaStart) => ReplicaObserver;
}

/** The initial values of a replica on this node. Once the replica exists, its state on disk takes precedence. */
export interface ReplicaPlacement {
  readonly partitionId: PartitionId;
  readonly replicaId: ReplicaId;
  readonly confState: ConfState;
}

/** How far the log is replayed into the state stores, summed over partitions. */
export interface ReplayProgress {
  readonly entriesDone: number;
  readonly entriesTotal: number;
}
