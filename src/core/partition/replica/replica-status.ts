/** Derives a replica's status from its components. */
import type { NodeId, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { PartitionLog } from '../../wal/index.js';
import type { ApplyProcessor } from '../apply/processor.js';
import type { Archiving } from '../archive/archiving.js';
import { holdsText, type TrimHold } from '../common/trim-holds.js';
import type { ReplicaStatus, TrimMode } from '../common/types.js';
import type { WatermarkValues } from '../common/watermarks.js';
import type { ReplicaGroup } from '../consensus/replica-group.js';
import type { SnapshotImport } from '../install/snapshot-import.js';
import type { ReplicaLags } from './replica-lags.js';

interface DescribedReplica {
  readonly partitionId: PartitionId;
  readonly replicaId: ReplicaId;
  readonly lsns: WatermarkValues;
  readonly group: ReplicaGroup;
  readonly processor: Pick<ApplyProcessor<unknown>, 'lastStore' | 'storeStats'>;
  readonly archiving: Archiving;
  readonly snapshotImport: SnapshotImport;
  readonly lags: ReplicaLags;
}

/** @param fault the error that stopped the replica; undefined while it runs */
export function replicaStatus(
  replica: DescribedReplica,
  parts: { readonly nodeId: NodeId; readonly log: PartitionLog; readonly options: { readonly trimMode: TrimMode } },
  fault: Error | undefined,
  trimHolds: readonly TrimHold[],
): ReplicaStatus {
  const { partitionId, replicaId, lsns, group, processor, archiving } = replica;
  const { leadership, storageFaults } = group;
  return {
    partitionId,
    replicaId,
    nodeId: parts.nodeId,
    role: fault === undefined ? leadership.role : 'stopped',
    leader: leadership.leader,
    term: leadership.term,
    firstLsn: parts.log.firstLsn,
    durableLsn: lsns.durable,
    commitLsn: lsns.commit,
    appliedLsn: lsns.applied,
    persistedLsn: lsns.persisted,
    ...archiving.status,
    bootstrap: replica.snapshotImport.bootstrap.status,
    lags: replica.lags.latest,
    trimPoint: parts.log.durableTrimPoint,
    trimMode: parts.options.trimMode,
    trimHolds,
    trimHeldBecause: holdsText(trimHolds),
    stateHash: processor.lastStore.stateHash,
    dirtyBytes: processor.storeStats.dirtyBytes,
    fault: fault?.message ?? storageFaults.diskFault ?? storageFaults.stall,
  };
}
