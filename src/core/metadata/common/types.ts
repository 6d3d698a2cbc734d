/** The types of the cluster state and of apply's results. All values are immutable. */
import type { ErrorFacts, Reason } from '../../../lib/base/errors.js';
import type { NodeId, PartitionId, ReplicaId } from '../../../lib/base/ids.js';

/**
 * A `draining` node gets no new replicas, and its replicas move away. The entry of a `removed` node is kept so that its
 * data directory cannot rejoin.
 */
export type MemberState = 'active' | 'draining' | 'removed';

/** A node's description of itself, which it registers when it joins and again at every start. */
export interface NodeDescription {
  readonly id: NodeId;
  readonly name: string;
  /** The node's failure domain. Nodes without a label share the empty zone. */
  readonly zone: string;
  /** The identity of the data directory. Every fresh directory gets a new one, which is stored in node.json. */
  readonly incarnation: string;
  /** The addresses that clients connect to, as `host:port`. */
  readonly advertisedAddresses: readonly string[];
  /** The address that other nodes connect to, as `host:port`. */
  readonly linkAddress: string;
  readonly softwareVersion: string;
  /** The highest feature level that the node's build supports. */
  readonly featureLevel: number;
  /** The snapshot repository to which the node has verified its access, or empty if there is none. */
  readonly repositoryId: string;
}

export interface NodeView extends NodeDescription {
  readonly state: MemberState;
  /** The LSN, in partition 0, and entry time of the command that brought the node into its state. */
  readonly stateLsn: number;
  readonly stateSinceMs: number;
  /** Earlier incarnations of this node id, oldest first. They can never join again. */
  readonly retiredIncarnations: readonly string[];
  /** The table version of the last change. */
  readonly version: number;
}

/** A replica's desired role. A `learner` receives every entry and has no vote. */
export type ReplicaRole = 'voter' | 'learner';

/**
 * ```
 *   joining ──▶ settled ──▶ leaving ──▶ gone
 *      │           │           ▲  │
 *      └───────────┴───────────┘  ▼
 *              └────────────────▶ lost ──▶ gone
 * ```
 *
 * - `joining`: its node creates it empty, and the group has yet to add it.
 * - `settled`: the group's Raft configuration has it in its desired role.
 * - `leaving`: the group must remove it, and it takes part until then. It returns to `joining` if its replacement is
 *   abandoned.
 * - `lost`: the group must remove it, and its data is gone or untrustworthy. Its node deletes any remaining data, and
 *   never starts it again.
 */
export type ReplicaState = 'joining' | 'settled' | 'leaving' | 'lost';

export interface ReplicaView {
  /** A replica id is never used twice in its partition. */
  readonly replicaId: ReplicaId;
  readonly nodeId: NodeId;
  readonly role: ReplicaRole;
  readonly state: ReplicaState;
}

export interface PartitionView {
  readonly id: PartitionId;
  /** The desired replicas in order of preference as leader, followed by the leaving and lost ones. */
  readonly replicas: readonly ReplicaView[];
  /**
   * The voters of the group's configuration before its first entry. A replica that replays the log from the first entry
   * starts with these, regardless of the current members. The log contains all later changes.
   */
  readonly initialVoters: readonly ReplicaId[];
  /** All replica ids below this one have been allocated. */
  readonly nextReplicaId: number;
  /** The id of the last request that changed the placement, or 0 if there was none. */
  readonly lastRequestId: number;
  /** The table version of the last change. */
  readonly version: number;
}

export interface SettingView {
  readonly name: string;
  readonly value: string;
  /** The table version of the last change. */
  readonly version: number;
}

export interface ClusterRecord {
  /** The cluster's id, as 14 hexadecimal digits. */
  readonly clusterId: string;
  /** The level that decides which commands and formats are in use. Every node supports at least this level. */
  readonly featureLevel: number;
  /** The id of the snapshot repository, or empty if there is none. */
  readonly repositoryId: string;
  /** The entry time of the last change, which never decreases. */
  readonly entryTimeMs: number;
  /** This version increases with every change to the metadata. Clients and nodes use it to validate their caches. */
  readonly tableVersion: number;
}

/** The cluster as of one table version. Maps are in ascending order of ids or names. */
export interface ClusterState extends ClusterRecord {
  readonly nodes: ReadonlyMap<NodeId, NodeView>;
  readonly partitions: ReadonlyMap<PartitionId, PartitionView>;
  /** The settings that were set explicitly. `clusterSettings` adds the defaults. */
  readonly settings: ReadonlyMap<string, SettingView>;
  /** The partition of each hash slot. */
  readonly slots: Uint16Array;
}

/** The result of applying a command. A rejected command has changed nothing. */
export type MetadataResult = AppliedResult | RefusedResult;

export interface AppliedResult {
  readonly type: 'applied';
  /** False if the state already matched the command, as on a retry. */
  readonly changed: boolean;
  readonly tableVersion: number;
  /** The current state of the node or partition that the command names, if any. */
  readonly node: NodeView | undefined;
  readonly partition: PartitionView | undefined;
}

export interface RefusedResult {
  readonly type: 'refused';
  readonly reason: Reason;
  readonly message: string;
  readonly facts: ErrorFacts;
}
