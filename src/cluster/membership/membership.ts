/** The membership of the cluster, as the admin API sees and changes it. */
import type { NodeId, PartitionId } from '../../base/ids.js';
import type { AppliedResult, ClusterState, MetadataCommand, NodeView } from '../../metadata/index.js';

/** The cluster's own view of its members, on the node that leads the metadata. */
export interface Membership {
  /** @throws LogboomError NOT_LEADER */
  readonly state: () => ClusterState;
  /** Nodes that have asked to join and are not let in. */
  readonly pending: () => readonly PendingSketch[];
  /** What holds up a group on its way to its placement, in a word; empty when nothing does. */
  readonly waitReason: (partitionId: PartitionId) => string;
  /** @throws LogboomError the reason of a refusal */
  readonly propose: (command: MetadataCommand) => Promise<AppliedResult>;
  readonly approve: (nodeId: NodeId) => Promise<void>;
  readonly replace: (nodeId: NodeId) => Promise<void>;
}

interface PendingSketch {
  readonly node: Pick<NodeView, 'id' | 'name' | 'linkAddress' | 'incarnation'>;
  readonly kind: 'add' | 'replace' | 'none';
  readonly because: string;
}
