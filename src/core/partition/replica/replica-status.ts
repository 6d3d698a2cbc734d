/** Derives a replica's status from its components. */
import type { StateMachine } from '../../../lib/base/state-machine.js';
import { holdsText } from '../common/trim-holds.js';
import type { ReplicaStatus } from '../common/types.js';
import { lsnStatusOf } from '../common/watermarks.js';
import type { ReplicaGroup } from '../consensus/replica-group.js';
import type { ReplicaComponents } from './replica-components.js';

/** Returns why the replica has stopped, or cannot lead or store; undefined if it is healthy or only waits for space. */
export function describeFault(group: ReplicaGroup, fault: Error | undefined): string | undefined {
  const { isFull, diskFault } = group.storageFaults;
  return fault?.message ?? (isFull ? undefined : diskFault);
}

/** @param fault the error that stopped the replica; undefined while it runs */
export function replicaStatus<Result, Machine extends StateMachine<Result>>(
  components: ReplicaComponents<Result, Machine>,
  fault: Error | undefined,
): ReplicaStatus {
  const { partitionId, replicaId, parts, group, watermarks, snapshots, trimming, processor } = components;
  const { leadership, storageFaults } = group;
  const { holds } = trimming.decide();
  return {
    partitionId,
    replicaId,
    nodeId: parts.nodeId,
    role: fault === undefined ? leadership.role : 'stopped',
    leader: leadership.leader,
    term: leadership.term,
    firstLsn: parts.log.firstLsn,
    ...lsnStatusOf(watermarks),
    ...snapshots.status,
    trimPoint: parts.log.durableTrimPoint,
    trimMode: parts.options.trimMode,
    trimHolds: holds,
    trimHeldBecause: holdsText(holds),
    stateHash: processor.lastStore.stateHash,
    dirtyBytes: processor.storeStats.dirtyBytes,
    fault: describeFault(group, fault) ?? storageFaults.diskFault ?? storageFaults.stall,
  };
}
