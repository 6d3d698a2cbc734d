export { PartitionManager } from './manager/partition-manager.js';
export type { PartitionManagerOptions, ReplayProgress, ReplicaPlacement } from './manager/partition-manager-options.js';
export { isSameProcess } from './manager/node-heartbeats.js';
export { noRepository } from './archive/archiver.js';
export { SnapshotThrottle } from './archive/snapshot-throttle.js';
export { defaultReplicaOptions } from './replica/replica-options.js';
export type { Replica } from './replica/replica.js';
export { unfitError, type TransferOptions } from './consensus/leadership-transfer.js';
export { chooseSuccessor, otherVoters, unfitnessOf } from './consensus/successors.js';
export type * from './common/types.js';
export type { TrimHoldCode } from './common/trim-holds.js';
export type { ArchiveState } from './common/archive-state.js';
export type { ReplicaObserver, ReplicaStart } from './common/observer.js';
export {
  RepositoryConnection,
  repositoryProblemOf,
  type RepositoryAccess,
  type RepositoryPin,
} from './archive/repository-access.js';
export { defaultArchivingOptions, type ArchivingOptions, type KeptSnapshots } from './common/snapshot-options.js';
export { beginLogs, restoreReplica, type RestoredLog, type RestoredReplica } from './install/restored-replica.js';
export { segmentTarget } from './install/snapshot-import.js';
export { SegmentFiles, segmentsDirectory } from './segments/segment-files.js';
export { applyRestOfLog } from './apply/rest-of-log.js';
export { isMachineCommand } from './common/partition-command.js';
export { partitionOfState } from './manager/diverged-states.js';
export { FencedReplicas } from './manager/fenced-replicas.js';
export { pastState, pastStateFrom } from './repair/past-state.js';
