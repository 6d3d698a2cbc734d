/** This node's view of the cluster: the newest table, replica locations and leaders. Any of it may be outdated. */
import { firstFeatureLevel, fourthFeatureLevel } from '../../../lib/base/feature-level.js';
import {
  hasPrivateRepositories,
  historiesOf,
  partitionsOfSlots,
  presentNodes,
  repositoryOfCluster,
} from '../../../core/metadata/index.js';
import { appliedState, metadataPartition, type LocalReplicas } from './replicas.js';
import { settledOn } from './own-replicas.js';
import type { NodeId, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { ClusterState, NodeView, PartitionView } from '../../../core/metadata/index.js';
import type { RepositoryPin } from '../../../core/partition/index.js';
import type { ReplicaDirectory } from './replica-directory.js';

export interface ClusterViewParts {
  readonly nodeId: NodeId;
  readonly replicas: Pick<LocalReplicas, 'metadata'>;
  readonly links: {
    readonly directory: ReplicaDirectory | undefined;
    readonly connected: readonly NodeId[];
  };
  readonly installation: { isLeftBehind(linkAddress: string): boolean };
  readonly leadership: {
    /** Whether this node leads the partition and has applied all that earlier leaders acknowledged. */
    leads(partitionId: PartitionId): boolean;
    /** Gossip gives the other node that claims to lead a partition. */
    readonly gossip: { leaderOf(partitionId: PartitionId): NodeId | undefined };
  };
}

export interface ClusterRepository extends RepositoryPin {
  /** Whether none is pinned because the nodes see different ones. */
  readonly isPrivate: boolean;
}

export class ClusterView {
  /** The highest version of another node's table that the metadata's own log does not have. */
  lostVersion = 0;
  readonly #parts: ClusterViewParts;
  #state: ClusterState | undefined;
  #slotPartitions: readonly PartitionId[] = [];
  #settled: ReadonlySet<PartitionId> = new Set();
  #repository: ClusterRepository = {
    isKnown: false,
    repositoryId: '',
    histories: [],
    records: [],
    mayClaim: false,
    isPrivate: false,
  };

  constructor(parts: ClusterViewParts) {
    this.#parts = parts;
  }

  /** Only `TableFollower` calls this, with a table that is newer than the one before. */
  update(state: ClusterState): void {
    if (state.slots !== this.#state?.slots) this.#slotPartitions = partitionsOfSlots(state.slots);
    this.#state = state;
    this.#settled = settledOn(state, this.#parts.nodeId);
    this.#repository = {
      isKnown: true,
      repositoryId: repositoryOfCluster(state),
      histories: historiesOf(state),
      records: presentNodes(state).map(({ repositoryId }) => repositoryId),
      mayClaim: state.featureLevel >= fourthFeatureLevel,
      isPrivate: hasPrivateRepositories(state),
    };
  }

  get repository(): ClusterRepository {
    return this.#repository;
  }

  /** The newest table, from this node's replica or from another node; undefined before there is one. */
  get state(): ClusterState | undefined {
    return this.#state;
  }

  /** The table on the metadata leader, once it has applied all entries of earlier terms; otherwise undefined. */
  get leaderState(): ClusterState | undefined {
    const { leadership, replicas } = this.#parts;
    const replica = leadership.leads(metadataPartition) ? replicas.metadata : undefined;
    return replica && appliedState(replica);
  }

  /** Whether this node's own metadata replica cannot be relied on for the newest table. */
  get isStale(): boolean {
    const { metadata } = this.#parts.replicas;
    return this.#state === undefined || metadata === undefined || metadata.leader === 0;
  }

  get metadataLeader(): NodeId | undefined {
    const { replicas, leadership } = this.#parts;
    const leader = replicas.metadata?.leader ?? 0;
    const nodeId = leader === 0 ? undefined : this.nodeOf(metadataPartition, leader);
    return nodeId ?? leadership.gossip.leaderOf(metadataPartition);
  }

  /** The cluster's level never decreases, so anything that an outdated value allows is still allowed. */
  get featureLevel(): number {
    return this.#state?.featureLevel ?? firstFeatureLevel;
  }

  /** The partition of each hash slot. */
  get slotPartitions(): readonly PartitionId[] {
    return this.#slotPartitions;
  }

  partition(partitionId: PartitionId): PartitionView | undefined {
    return this.#state?.partitions.get(partitionId);
  }

  /** Whether this node's replica is a full member of its group, neither joining nor leaving. */
  isSettled(partitionId: PartitionId): boolean {
    return this.#settled.has(partitionId);
  }

  isJoining(partitionId: PartitionId): boolean {
    const replicas = this.partition(partitionId)?.replicas ?? [];
    return replicas.some(({ nodeId, state }) => nodeId === this.#parts.nodeId && state === 'joining');
  }

  /** The nodes that were not removed; undefined before there is a table. */
  get presentNodes(): readonly NodeView[] | undefined {
    return this.#state && presentNodes(this.#state);
  }

  /** Returns false before there is a table. */
  get isSingleNode(): boolean {
    return this.presentNodes?.length === 1;
  }

  /** Other nodes of the cluster that this one is not connected to, ascending. */
  get silentNodes(): readonly NodeId[] {
    const connected = new Set([this.#parts.nodeId, ...this.#parts.links.connected]);
    const silent = (this.presentNodes ?? []).map(({ id }) => id).filter((id) => !connected.has(id));
    return silent.toSorted((one, other) => one - other);
  }

  /** Returns a node's gRPC addresses. A clone has none for a node whose entry still describes the original. */
  addressesOf(nodeId: NodeId): readonly string[] {
    const node = this.#state?.nodes.get(nodeId);
    return node === undefined || this.#parts.installation.isLeftBehind(node.linkAddress)
      ? []
      : node.advertisedAddresses;
  }

  nodeOf(partitionId: PartitionId, replicaId: ReplicaId): NodeId | undefined {
    return this.#parts.links.directory?.nodeOf(partitionId, replicaId);
  }

  /** Returns the id of the snapshot repository to which the replica's node has verified its access, or an empty string. */
  repositoryOf(partitionId: PartitionId, replicaId: ReplicaId): string {
    const nodeId = this.nodeOf(partitionId, replicaId);
    return (nodeId === undefined ? undefined : this.#state?.nodes.get(nodeId)?.repositoryId) ?? '';
  }
}
