/** The membership of the cluster, as the admin API sees and changes it. */
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { AppliedResult, ClusterState, MetadataCommand } from '../../../core/metadata/index.js';
import type { PendingJoin } from './join-handler.js';

/** The authoritative view of the members, on the metadata leader. */
export interface MembershipAdmin {
  /** @throws LogboomError NOT_LEADER */
  readonly state: () => ClusterState;
  /** Nodes that have asked to join and have not been admitted. */
  readonly pending: () => readonly PendingJoin[];
  /** Returns the reason why a group's reconciliation is waiting, or an empty string. */
  readonly waitReason: (partitionId: PartitionId) => string;
  readonly hasStrictZones: () => boolean;
  /** Returns the partitions that lack a replica only because of strict zones. */
  readonly shortByZones: () => readonly PartitionId[];
  /** @throws LogboomError the reason why the command was rejected */
  readonly propose: (command: MetadataCommand) => Promise<AppliedResult>;
  readonly approve: (nodeId: NodeId) => Promise<void>;
  readonly replace: (nodeId: NodeId) => Promise<void>;
  /** This one works on any node, because it is needed when there is no majority. */
  readonly acceptRollback: (nodeId: NodeId) => Promise<void>;
  /** Gives all streams a new epoch, unless they have got one since the cluster was copied. */
  readonly beforeFork: () => Promise<void>;
  /** Tries to end the epochs of the streams that lack records of this node's diverged state. It works on any node. */
  readonly reportLostEntries: (name: string) => Promise<boolean>;
}
