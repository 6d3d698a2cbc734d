/** Helpers for the commands that change a partition's replicas. */
import { asReplicaId } from '../../../lib/base/ids.js';
import type { TableDraft } from '../common/cluster-table.js';
import { sizeLimitsOf } from '../common/limits.js';
import type { PartitionView, RefusedResult, ReplicaState, ReplicaView } from '../common/types.js';
import {
  acceptedPartition,
  partitionNotFound,
  refused,
  type ApplyContext,
  type CommandDefinition,
} from './apply-context.js';

/** Whether the replica is part of the target placement. */
export const isDesired = (replica: ReplicaView): boolean => replica.state === 'joining' || replica.state === 'settled';

export const isVoter = ({ role }: ReplicaView): boolean => role === 'voter';

/** Whether the group counts the replica's vote, as far as the table knows. */
export const isCounted = (replica: ReplicaView): boolean => replica.role === 'voter' && replica.state !== 'joining';

/** Whether the group would lose its quorum without the replicas that match `isGone`. */
export function losesQuorum(partition: PartitionView, isGone: (replica: ReplicaView) => boolean): boolean {
  const voters = partition.replicas.filter(isCounted);
  const left = voters.filter((replica) => replica.state !== 'lost' && !isGone(replica));
  return left.length < Math.floor(voters.length / 2) + 1;
}

/** Whether the node has a voter in the group, and the other voters would not form a quorum without it. */
export function isNeededForQuorum(partition: PartitionView, nodeId: number): boolean {
  const isGone = (replica: ReplicaView): boolean => replica.nodeId === nodeId;
  return partition.replicas.some((one) => isGone(one) && isCounted(one)) && losesQuorum(partition, isGone);
}

/** Returns a rejection if losing the replicas that match `isGone` would cost the partition its quorum. */
export function quorumRefusal(
  partition: PartitionView,
  isGone: (replica: ReplicaView) => boolean,
): RefusedResult | undefined {
  const losesVoter = partition.replicas.some((replica) => isGone(replica) && isCounted(replica));
  if (!losesVoter || !losesQuorum(partition, isGone)) return undefined;
  return refused(
    'QUORUM_WOULD_BE_LOST',
    `Partition ${partition.id} has no majority without this replica: bring its data directory back, or restore the partition.`,
    { partition: partition.id },
  );
}

/** Returns a rejection if `added` more replicas would exceed the limit. Leaving and lost replicas count too. */
export function countRefusal(
  partition: PartitionView,
  added: number,
  draft: ApplyContext['draft'],
): RefusedResult | undefined {
  const { replicasPerPartitionMax } = sizeLimitsOf(draft.cluster);
  const count = partition.replicas.length + added;
  if (count <= replicasPerPartitionMax) return undefined;
  return refused(
    'PLACEMENT_IN_PROGRESS',
    `Partition ${partition.id} would have ${count} replicas, including those being removed: wait until they are gone.`,
    { partition: partition.id, replicas_max: replicasPerPartitionMax },
  );
}

/** Marks a replica as lost. If it was still desired, adds a replacement with a new id on the same node. */
export function withRebuiltReplica(partition: PartitionView, replica: ReplicaView): PartitionView {
  if (!isDesired(replica)) return withState(partition, replica, 'lost');
  const fresh: ReplicaView = { ...replica, replicaId: asReplicaId(partition.nextReplicaId), state: 'joining' };
  return {
    ...partition,
    replicas: [...partition.replicas.map((one) => (one === replica ? fresh : one)), { ...replica, state: 'lost' }],
    nextReplicaId: partition.nextReplicaId + 1,
  };
}

export function withState(partition: PartitionView, replica: ReplicaView, state: ReplicaState): PartitionView {
  return {
    ...partition,
    replicas: partition.replicas.map((one) => (one === replica ? { ...one, state } : one)),
  };
}

/**
 * Makes the `apply` of a command that names a replica. Ids are never reused, so a replica with an allocated id that
 * is not in the list is gone, and the command is accepted without a change. `apply` accepts it by returning undefined.
 */
export function onReplica(
  apply: (partition: PartitionView, replica: ReplicaView, draft: TableDraft) => RefusedResult | undefined,
): CommandDefinition<{ readonly partitionId: number; readonly replicaId: number }>['apply'] {
  return ({ partitionId, replicaId }, { draft }) => {
    const partition = draft.partition(partitionId);
    if (partition === undefined) return partitionNotFound(partitionId);
    const replica = partition.replicas.find((one) => one.replicaId === replicaId);
    if (replica !== undefined) return apply(partition, replica, draft) ?? acceptedPartition(partition);
    if (replicaId > 0 && replicaId < partition.nextReplicaId) return acceptedPartition(partition);
    const facts = { partition: partition.id, replica: replicaId };
    return refused('REPLICA_NOT_FOUND', `Partition ${partition.id} never had a replica ${replicaId}.`, facts);
  };
}
