/** What a replica is made of, and what it needs of the node around it. */
import type { NodeId, ReplicaId } from '../../base/ids.js';
import type { Environment } from '../../base/ports/environment.js';
import type { LogicalView, StateMachine, StateScan } from '../../base/state-machine.js';
import type { Slots } from '../../base/slots.js';
import type { ChunkSource, Manifest, SnapshotProgress, SnapshotSizes } from '../../snapshot/index.js';
import type { StateStore, StateStoreOptions } from '../../state-store/index.js';
import type { PartitionLog } from '../../wal/types.js';
import type { ReplicaObserver, ReplicaStart } from '../common/observer.js';
import { defaultProcessorOptions, type ProcessorOptions } from '../apply/processor.js';
import type { RepositoryAccess } from '../archive/repository-access.js';
import { defaultArchivingOptions, type ArchivingOptions } from '../common/snapshot-options.js';
import type { ImportPermits } from '../install/import-permits.js';
import type { SnapshotThrottle } from '../archive/snapshot-throttle.js';
import type { CoreOptions } from '../consensus/core-start.js';
import type { TrimMode } from '../common/types.js';
import type { ReplicaHost } from '../common/replica-host.js';

export interface ReplicaOptions extends CoreOptions {
  readonly processor: ProcessorOptions;
  /** Proposals that are not applied yet. */
  readonly proposalsMax: number;
  readonly proposalBytesMax: number;
  /** Linearizable reads that wait. */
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
  /** Opens the replica's store, also once more after it failed. */
  readonly openStore: (events: StoreEvents) => Promise<StateStore>;
  /** Of the state store; what belongs to an import is beside it. */
  readonly directory: string;
  /** Undefined: no snapshot repository is configured. */
  readonly repository: RepositoryAccess | undefined;
  /** What the node of a replica has recorded of the repository that it has proved to see; empty: nothing. */
  readonly recordedRepository: (replicaId: ReplicaId) => string;
  /** Builds a store of the snapshot in `directory`, ready to be put in place; goes on where it was interrupted. */
  readonly restoreSnapshot: (
    source: ChunkSource,
    manifest: Manifest,
    options: {
      readonly directory: string;
      readonly logicalView: (state: StateScan) => Promise<LogicalView>;
      readonly signal: AbortSignal;
      readonly onProgress: (progress: SnapshotProgress) => void;
      readonly bytesPerSecondMax: number;
    },
  ) => Promise<void>;
  readonly clusterId: string;
  /** Of the chunks of states that are streamed. */
  readonly snapshotSizes: SnapshotSizes;
  /** The node's places for states that its replicas offer. */
  readonly offerSlots: Slots;
  readonly importPermits: ImportPermits;
  /** Of the snapshots of all replicas of the node. */
  readonly throttle: SnapshotThrottle;
  readonly softwareVersion: string;
  /** Of the file system that the store is on. */
  readonly freeBytes: () => Promise<number>;
  /** Called once, before the replica does anything. */
  readonly observe?: (start: ReplicaStart) => ReplicaObserver;
}

/** What a replica hears of its store. */
export type StoreEvents = Required<Pick<StateStoreOptions, 'onPersisted' | 'onFailed'>>;
