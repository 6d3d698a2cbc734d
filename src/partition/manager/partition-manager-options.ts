/** What a node gives to its partitions: who it is, where its replicas send and store, and limits. */
import type { NodeId, PartitionId, ReplicaId } from '../../base/ids.js';
import type { StateMachine } from '../../base/state-machine.js';
import type { ConfState } from '../../raft/types.js';
import type { SnapshotSizes } from '../../snapshot/index.js';
import type { FlushSchedulerOptions, OrderedStoreProvider, StateStoreSizes } from '../../state-store/index.js';
import type { WalOptions } from '../../wal/index.js';
import type { ReplicaObserver, ReplicaStart } from '../common/observer.js';
import type { ReplicaOptions } from '../replica/replica-options.js';
import type { RepositoryAccess } from '../archive/repository-access.js';
import type { NodeHeartbeatTransport, ReplicaTransport } from '../common/types.js';

export interface PartitionManagerOptions<Result, Machine extends StateMachine<Result>> {
  readonly nodeId: NodeId;
  /**
   * What this node holds a replica of from its first start on; it takes the place of an older replica of the partition that
   * the log has. What else is in the log is opened besides.
   */
  readonly replicas: readonly ReplicaPlacement[];
  /** Of the cluster: in what replicas stream to each other. */
  readonly clusterId: string;
  readonly transport: ReplicaTransport;
  /** Undefined: groups do not fall quiet. */
  readonly nodeHeartbeats?: NodeHeartbeatTransport;
  /** Nodes of the cluster that are known, this one included. */
  readonly nodesKnown: () => number;
  readonly storeProvider: OrderedStoreProvider;
  readonly createMachine: (partitionId: PartitionId) => Machine;
  readonly wal?: Partial<WalOptions>;
  readonly storeSizes?: StateStoreSizes;
  readonly flush?: Partial<FlushSchedulerOptions>;
  readonly replica?: Partial<ReplicaOptions>;
  /** Unit of the core's timeouts. */
  readonly tickMs?: number;
  /** Above this, the partition that holds the oldest segment flushes, so that the segment can go. */
  readonly walTargetBytes?: number;
  readonly onReplay?: (progress: ReplayProgress) => void;
  /** Where snapshots go; without one there are none. */
  readonly repository?: RepositoryAccess;
  /**
   * The repository that the node of a replica has proved to see, by the last that it had recorded; empty: none. Counts for
   * replicas that a leader has not heard itself.
   */
  readonly recordedRepository?: (partitionId: PartitionId, replicaId: ReplicaId) => string;
  /** Of what replicas stream to each other. */
  readonly snapshotSizes?: Partial<SnapshotSizes>;
  /** States that the replicas of this node offer to others at the same time. */
  readonly offersMax?: number;
  /** Snapshots and states that the replicas of this node import at the same time. */
  readonly importsMax?: number;
  /** Partitions whose imports neither wait for others nor count. */
  readonly importsAtOnce?: (partitionId: PartitionId) => boolean;
  /** Free bytes of the disk that the import of a new replica of the partition leaves to the rest of the node. */
  readonly importReserveBytes?: (partitionId: PartitionId) => number;
  readonly softwareVersion?: string;
  /** Called for every replica as it starts; only the simulator sets it. */
  readonly observe?: (start: ReplicaStart) => ReplicaObserver;
}

/** A replica that this node is to hold, as it is created; what is on disk counts once it is there. */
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
