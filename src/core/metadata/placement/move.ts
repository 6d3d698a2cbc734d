/** A change of the placement of one partition, and why. */
import type { NodeId, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { ReplicaRole } from '../common/types.js';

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
  | 'preferred-leader';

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
