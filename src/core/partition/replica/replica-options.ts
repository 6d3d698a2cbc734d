/** A replica's options, and its dependencies on the node. */
import type { NodeId, ReplicaId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Semaphore } from '../../../lib/async/semaphore.js';
import type { LogicalView, StateMachine, StateScan } from '../../../lib/base/state-machine.js';
import type { DiskSpace } from '../../disk-space/disk-space.js';
import type { ChunkSource, Manifest, SegmentTarget, SnapshotProgress, SnapshotSizes } from '../../snapshot/index.js';
import type { StateStore, StateStoreOptions } from '../../state-store/index.js';
import type { PartitionLog } from '../../wal/types.js';
import type { ReplicaObserver, ReplicaStart } from '../common/observer.js';
import { defaultProcessorOptions, type ProcessorOptions } from '../apply/processor.js';
import type { RepositoryAccess } from '../archive/repository-access.js';
import { defaultArchivingOptions, type ArchivingOptions } from '../common/snapshot-options.js';
import type { ImportPermits } from '../install/import-permits.js';
import type { SnapshotThrottle } from '../archive/snapshot-throttle.js';
import type { ColdCache } from '../segments/cold/cold-cache.js';
import type { SegmentCache } from '../segments/segment-reads.js';
import type { CoreOptions } from '../consensus/core-start.js';
import type { TrimMode } from '../common/types.js';
import type { ReplicaHost } from '../common/replica-host.js';

export interface ReplicaOptions extends CoreOptions {
  readonly processor: ProcessorOptions;
  /** The maximum number of unapplied proposals. */
  readonly proposalsMax: number;
  readonly proposalBytesMax: number;
  /** The maximum number of waiting reads, for linearizable and for bounded reads separately. */
  readonly readsMax: number;
  readonly trimMode: TrimMode;
  readonly archiving: ArchivingOptions;
}

export const defaultReplicaOptions: ReplicaOptions = {
  electionTicks: 10,
  heartbeatTicks: 1,
  quietAfterTicks: 10,
  raftLimits: {},
  reads: {},
  processor: defaultProcessorOptions,
  proposalsMax: 16_384,
  proposalBytesMax: 64 << 20,
  readsMax: 65_536,
  trimMode: 'persisted',
  archiving: defaultArchivingOptions,
};

export interface ReplicaParts<Result, Machine extends StateMachine<Result>> {
  readonly environment: Environment;
  readonly nodeId: NodeId;
  readonly options: ReplicaOptions;
  readonly host: ReplicaHost;
  readonly log: PartitionLog;
  readonly machine: Machine;
  /** Opens the replica's store. Called again after the store has failed. */
  readonly openStore: (events: StoreEvents) => Promise<StateStore>;
  /** The state store's directory. Imports use sibling directories. */
  readonly directory: string;
  /** The repository is undefined if none is configured. */
  readonly repository: RepositoryAccess | undefined;
  /** The id of the repository to which a replica's node has recorded verified access; empty if there is none. */
  readonly recordedRepository: (replicaId: ReplicaId) => string;
  /** Builds a store from the snapshot in `directory`, ready to be installed. Resumes an interrupted import. */
  readonly restoreSnapshot: (
    source: ChunkSource,
    manifest: Manifest,
    options: {
      readonly directory: string;
      readonly logicalView: (state: StateScan) => Promise<LogicalView>;
      readonly segments: SegmentTarget;
      readonly signal: AbortSignal;
      readonly onProgress: (progress: SnapshotProgress) => void;
      readonly bytesPerSecondMax: number;
    },
  ) => Promise<void>;
  readonly clusterId: string;
  /** Chunk sizes for the snapshots that replicas send to each other. */
  readonly snapshotSizes: SnapshotSizes;
  /** Limits how many states the node's replicas offer at once. */
  readonly offerSlots: Semaphore;
  readonly importPermits: ImportPermits;
  /** All replicas of the node share the throttle and the caches. */
  readonly throttle: SnapshotThrottle;
  /** The cache is undefined on a node without a codec for segments. */
  readonly segmentCache: SegmentCache | undefined;
  readonly coldCache: ColdCache;
  readonly softwareVersion: string;
  readonly space: DiskSpace;
  /** Called once, before the replica does anything. */
  readonly observe?: (start: ReplicaStart) => ReplicaObserver;
}

/** Callbacks from the state store to its replica. */
export type StoreEvents = Required<Pick<StateStoreOptions, 'onPersisted' | 'onFailed'>>;
