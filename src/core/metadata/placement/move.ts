/** A change of the placement of one partition, and why. */
import type { NodeId, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { PartitionView, ReplicaRole } from '../common/types.js';

export type MoveReason =
  /** A joining replica is redirected, because its node has died or is draining. */
  | 'redirect'
  | 'over-replicated'
  | 'dead-node'
  | 'under-replicated'
  | 'draining-node'
  | 'zone-spread'
  | 'balance'
  /** A node gets a metadata replica. */
  | 'metadata-replica'
  /** A metadata learner is promoted to voter. */
  | 'metadata-voter'
  /** No replica moves; another one becomes the preferred leader. */
  | 'preferred-leader'
  /** Another replica becomes the preferred leader, because the nodes' loads differ. */
  | 'leader-load';

/** A `set-placement` to be proposed. */
export interface Move {
  readonly reason: MoveReason;
  readonly partitionId: PartitionId;
  /** The command's `expectedVersion`. */
  readonly expectedVersion: number;
  readonly desired: readonly { readonly nodeId: NodeId; readonly role: ReplicaRole }[];
  /** The replica to remove. */
  readonly from: ReplicaId | undefined;
  /** The node that gets a replica, or becomes the preferred leader. */
  readonly to: NodeId | undefined;
}

/** Makes the replica on node `to` the preferred leader of a partition whose replicas are all settled. */
export function preferredLeaderMove(reason: MoveReason, { id, version, replicas }: PartitionView, to: NodeId): Move {
  const desired = replicas
    .toSorted((one, other) => Number(other.nodeId === to) - Number(one.nodeId === to))
    .map(({ nodeId, role }) => ({ nodeId, role }));
  return { reason, partitionId: id, expectedVersion: version, desired, from: undefined, to };
}
