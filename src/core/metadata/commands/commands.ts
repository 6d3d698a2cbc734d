/** The commands that partition 0 replicates. Every number is a safe non-negative integer. */
import type { NodeDescription, ReplicaRole } from '../common/types.js';

/** Creates the cluster's metadata. Repeating it with the same cluster id changes nothing. */
export interface InitializeClusterCommand {
  readonly type: 'initialize-cluster';
  /** The cluster's id: 14 random hexadecimal digits, chosen by the proposer. */
  readonly clusterId: string;
  readonly featureLevel: number;
  readonly replicationFactor: number;
  /** Slot s belongs to the partition `slotPattern[s % slotPattern.length]`. */
  readonly slotPattern: readonly number[];
  readonly nodes: readonly NodeDescription[];
  /** All partitions, including partition 0. */
  readonly partitions: readonly InitialPartition[];
}
export interface InitialPartition {
  readonly id: number;
  /** The voters that the group begins with, in order of preference as leader. */
  readonly replicas: readonly { readonly replicaId: number; readonly nodeId: number }[];
}

/** Registers a new node, or updates the description of a restarted one (addresses, version, repository). */
export interface RegisterNodeCommand {
  readonly type: 'register-node';
  readonly clusterId: string;
  readonly node: NodeDescription;
}

/** An operator's edit, or a node's report of its verified repository. Undefined fields are left unchanged. */
export interface UpdateNodeCommand {
  readonly type: 'update-node';
  readonly nodeId: number;
  /** The node's table version when the proposer read it. Undefined makes the update unconditional. */
  readonly expectedVersion: number | undefined;
  readonly name: string | undefined;
  readonly zone: string | undefined;
  readonly advertisedAddresses: readonly string[] | undefined;
  readonly linkAddress: string | undefined;
  readonly repositoryId: string | undefined;
}

export interface DrainNodeCommand {
  readonly type: 'drain-node';
  readonly nodeId: number;
  /** False cancels the drain. */
  readonly drain: boolean;
  readonly expectedVersion: number | undefined;
}

export interface RemoveNodeCommand {
  readonly type: 'remove-node';
  readonly nodeId: number;
  readonly expectedVersion: number | undefined;
}

/** A node returns with its old id and an empty data directory. Its replicas are lost, and rebuilt under new ids. */
export interface ReplaceNodeCommand {
  readonly type: 'replace-node';
  readonly oldIncarnation: string;
  readonly node: NodeDescription;
}

/** Sets the desired replicas of a partition. */
export interface SetPlacementCommand {
  readonly type: 'set-placement';
  readonly partitionId: number;
  /** A random nonzero id, chosen by the proposer. A retry sends the same id. */
  readonly requestId: number;
  /** The partition's table version when the proposer read it. */
  readonly expectedVersion: number;
  /**
   * The desired replicas, in order of preference as leader. Nodes that hold a replica keep it; the others get one under
   * a new id.
   */
  readonly desired: readonly { readonly nodeId: number; readonly role: ReplicaRole }[];
}

/** Rebuilds a lost or diverged replica on the same node, under a new id. */
export interface ReplaceReplicaCommand {
  readonly type: 'replace-replica';
  readonly partitionId: number;
  readonly replicaId: number;
}

/** A partition leader's report that the Raft configuration now has the replica in its desired role. */
export interface ReplicaJoinedCommand {
  readonly type: 'replica-joined';
  readonly partitionId: number;
  readonly replicaId: number;
}

/** A partition leader's report that the Raft configuration is not joint and no longer has the replica. */
export interface ReplicaRemovedCommand {
  readonly type: 'replica-removed';
  readonly partitionId: number;
  readonly replicaId: number;
}

export interface SetSettingCommand {
  readonly type: 'set-setting';
  readonly name: string;
  /** Undefined resets the setting to its default. */
  readonly value: string | undefined;
  /** The setting's table version when the proposer read it, or 0 if it was not set. Undefined skips the check. */
  readonly expectedVersion: number | undefined;
}

export interface RaiseFeatureLevelCommand {
  readonly type: 'raise-feature-level';
  readonly level: number;
}

export interface SetRepositoryCommand {
  readonly type: 'set-repository';
  /** An empty id means that the cluster has no repository. */
  readonly repositoryId: string;
  /** The repository id that this command expects to replace. */
  readonly expectedRepositoryId: string;
}

/** Gives the cluster a new prefix in the snapshot repository. */
export interface ForkHistoryCommand {
  readonly type: 'fork-history';
  /** 8 random hexadecimal digits, which follow the cluster's id in the prefix. */
  readonly forkId: string;
  /** The table version of the last fork, or 0. */
  readonly expectedVersion: number;
}

export type MetadataCommand =
  | InitializeClusterCommand
  | RegisterNodeCommand
  | UpdateNodeCommand
  | DrainNodeCommand
  | RemoveNodeCommand
  | ReplaceNodeCommand
  | SetPlacementCommand
  | ReplaceReplicaCommand
  | ReplicaJoinedCommand
  | ReplicaRemovedCommand
  | SetSettingCommand
  | RaiseFeatureLevelCommand
  | SetRepositoryCommand
  | ForkHistoryCommand;
