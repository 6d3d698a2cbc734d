/** Computes which replicas a node must create and delete to match the table. */
import { metadataPartition } from './replicas.js';
import type { NodeId, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { ClusterState, PartitionView, ReplicaView } from '../../../core/metadata/index.js';
import type { ReplicaPlacement } from '../../../core/partition/index.js';
import type { ConfState } from '../../../core/raft/types.js';

interface HeldReplica {
  readonly partitionId: PartitionId;
  readonly replicaId: ReplicaId;
}

export interface ReplicaWork {
  readonly remove: readonly HeldReplica[];
  /** Create each only after the node's previous replica of that partition is removed. */
  readonly make: readonly ReplicaPlacement[];
}

/**
 * Returns the replicas that a node must delete and create. The result is safe with metadata of any age:
 *
 * - A replica is deleted only if the metadata marks it as lost, or has allocated its id and no longer lists it. Older
 *   metadata has not allocated the id yet, and so leaves the replica alone.
 * - Old metadata may list a replica that this node has since deleted. `wasRemoved` keeps it from being created again.
 */
export function replicaWork(
  state: ClusterState,
  nodeId: NodeId,
  held: readonly HeldReplica[],
  wasRemoved: (replica: HeldReplica) => boolean,
): ReplicaWork {
  const remove = held.filter(({ partitionId, replicaId }) => {
    const partition = state.partitions.get(partitionId);
    return partition !== undefined && isDropped(partition, replicaId);
  });
  const staying = new Set(held.filter((replica) => !remove.includes(replica)).map(({ partitionId }) => partitionId));
  const make = [...state.partitions.values()].flatMap((partition): ReplicaPlacement[] => {
    const own = ownReplica(partition, nodeId);
    if (own === undefined || staying.has(partition.id)) return [];
    const placement = placementOf(partition, own);
    return wasRemoved(placement) ? [] : [placement];
  });
  return { remove, make };
}

function isDropped({ replicas, nextReplicaId }: PartitionView, replicaId: ReplicaId): boolean {
  const found = replicas.find((replica) => replica.replicaId === replicaId);
  return found === undefined ? replicaId < nextReplicaId : found.state === 'lost';
}

/** Returns the node's newest replica that is not lost. After a rebuild, the previous one may still be in the table. */
export function ownReplica({ replicas }: PartitionView, nodeId: NodeId): ReplicaView | undefined {
  return replicas
    .filter((replica) => replica.nodeId === nodeId && replica.state !== 'lost')
    .toSorted((one, other) => other.replicaId - one.replicaId)[0];
}

/** Returns the partitions of which the node has a settled replica. */
export function settledOn({ partitions }: ClusterState, nodeId: NodeId): ReadonlySet<PartitionId> {
  const settled = [...partitions.values()].filter((partition) => ownReplica(partition, nodeId)?.state === 'settled');
  return new Set(settled.map(({ id }) => id));
}

function placementOf({ id, initialVoters }: PartitionView, { replicaId }: ReplicaView): ReplicaPlacement {
  return { partitionId: id, replicaId, confState: confStateOf(initialVoters) };
}

/** Returns a group's configuration before its first entry. Later changes come from its log or from a snapshot. */
export function confStateOf(voters: readonly ReplicaId[]): ConfState {
  return { voters, votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
}

export const isMetadata = ({ partitionId }: HeldReplica): boolean => partitionId === metadataPartition;
