/** Pure functions that decide which leaderships should move. */
import type { NodeId, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import { clusterSettings, type ClusterSettings } from '../common/settings.js';
import type { ClusterState, PartitionView, ReplicaView } from '../common/types.js';
import { isEligible, isSteady, type Liveness } from './liveness.js';

export interface LeaderTransfer {
  /**
   * `leaving-node` means that the leader's node is draining or its replica is leaving. `preferred` means that
   * leadership returns to the preferred leader.
   */
  readonly reason: 'leaving-node' | 'preferred';
  readonly partitionId: PartitionId;
  readonly fromNodeId: NodeId;
  readonly toNodeId: NodeId;
  readonly toReplicaId: ReplicaId;
}

/**
 * Returns all transfers that are due, `leaving-node` ones first. Each is a request to the partition's leader, which
 * rejects it until the target has caught up.
 *
 * The transfers converge: in the end every partition is led by its preferred replica, or by the best available one.
 * `nextMove` and `leadersByLoad` choose the preferred leaders.
 *
 * @param leaders node that leads each partition, as far as known
 * @param declined replicas of a partition that were recently asked to lead and did not take over
 */
export function leaderTransfers(
  state: ClusterState,
  liveness: Liveness,
  leaders: ReadonlyMap<PartitionId, NodeId>,
  declined: (partitionId: PartitionId) => ReadonlySet<ReplicaId> = () => new Set(),
): readonly LeaderTransfer[] {
  const settings = clusterSettings(state.settings);
  const transfers: LeaderTransfer[] = [];
  for (const partition of state.partitions.values()) {
    const fromNodeId = leaders.get(partition.id);
    if (fromNodeId === undefined) continue;
    const transfer = transferOf(state, partition, { fromNodeId, declined: declined(partition.id) }, liveness, settings);
    if (transfer !== undefined) transfers.push(transfer);
  }
  const urgency = { 'leaving-node': 0, preferred: 1 };
  return transfers.toSorted((one, other) => urgency[one.reason] - urgency[other.reason]);
}

function transferOf(
  state: ClusterState,
  partition: PartitionView,
  { fromNodeId, declined }: { readonly fromNodeId: NodeId; readonly declined: ReadonlySet<ReplicaId> },
  liveness: Liveness,
  settings: ClusterSettings,
): LeaderTransfer | undefined {
  const voters = partition.replicas.filter(
    ({ role, state: replicaState }) => role === 'voter' && replicaState === 'settled',
  );
  const leader = voters.find(({ nodeId }) => nodeId === fromNodeId);
  const mustLeave = leader === undefined || state.nodes.get(fromNodeId)?.state !== 'active';
  const canLead = ({ nodeId, replicaId }: ReplicaView): boolean => {
    const node = state.nodes.get(nodeId);
    if (declined.has(replicaId)) return false;
    return node !== undefined && nodeId !== fromNodeId && isEligible(node, liveness, settings);
  };
  const [preferred] = voters;
  const isSteadyLeader = (replica: ReplicaView): boolean =>
    canLead(replica) && isSteady(replica.nodeId, liveness, settings);
  // A node that has just returned may fail again, and an unfit one serves badly. So such a node is
  // chosen only if the leader must leave and there is no better target.
  const to = mustLeave ? (voters.find(isSteadyLeader) ?? voters.find(canLead)) : preferred;
  if (to === undefined || !canLead(to) || (!mustLeave && !isSteadyLeader(to))) return undefined;
  return {
    reason: mustLeave ? 'leaving-node' : 'preferred',
    partitionId: partition.id,
    fromNodeId,
    toNodeId: to.nodeId,
    toReplicaId: to.replicaId,
  };
}
