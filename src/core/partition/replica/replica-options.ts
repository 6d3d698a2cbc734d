/** A replica's options, and its dependencies on the node. */
import type { Semaphore } from '../../../lib/async/semaphore.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import type { DiskSpace } from '../../disk-space/disk-space.js';
import type { StateStore, StateStoreOptions } from '../../state-store/index.js';
import { defaultProcessorOptions, type ProcessorOptions } from '../apply/processor.js';
import type { ArchivingDependencies } from '../archive/archiving-context.js';
import type { ReplicaObserver, ReplicaStart } from '../common/observer.js';
import { defaultArchivingOptions, type ArchivingOptions } from '../common/snapshot-options.js';
import type { TrimMode } from '../common/types.js';
import type { CoreOptions } from '../consensus/core-start.js';
import type { ImportDependencies } from '../install/snapshot-import.js';
import type { ColdCache } from '../segments/cold/cold-cache.js';
import type { SegmentCache } from '../segments/segment-reads.js';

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

export interface ReplicaParts<Result, Machine extends StateMachine<Result>>
  extends ArchivingDependencies, ImportDependencies {
  readonly options: ReplicaOptions;
  readonly machine: Machine;
  /** Opens the replica's store. Called again after the store has failed. */
  readonly openStore: (events: StoreEvents) => Promise<StateStore>;
  /** Limits how many states the node's replicas offer at once. */
  readonly offerSlots: Semaphore;
  /** All replicas of the node share the caches. This one is undefined on a node without a codec for segments. */
  readonly segmentCache: SegmentCache | undefined;
  readonly coldCache: ColdCache;
  readonly space: DiskSpace;
  /** Called once, before the replica does anything. */
  readonly observe?: (start: ReplicaStart) => ReplicaObserver;
}

/** Callbacks from the state store to its replica. */
export type StoreEvents = Required<Pick<StateStoreOptions, 'onPersisted' | 'onFailed'>>;
