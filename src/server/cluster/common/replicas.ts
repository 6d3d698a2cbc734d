/** A node's replicas, which are of two kinds: partition 0 holds metadata, all others streams. */
import { assert } from '../../../lib/base/assert.js';
import { asPartitionId, type PartitionId } from '../../../lib/base/ids.js';
import {
  MetadataMachine,
  metadataPartitionId,
  type ClusterState,
  type MetadataResult,
} from '../../../core/metadata/index.js';
import { StreamsStateMachine, type StreamsResult } from '../../../core/streams/index.js';
import type { PartitionManager, Replica } from '../../../core/partition/index.js';
import { isLogboomError } from '../../../lib/base/errors.js';

type NodeResult = StreamsResult | MetadataResult;
type NodeMachine = StreamsStateMachine | MetadataMachine;

export type NodeManager = PartitionManager<NodeResult, NodeMachine>;
export type NodeReplica = Replica<NodeResult, NodeMachine>;
export type MetadataReplica = Replica<MetadataResult, MetadataMachine>;
export type OwnStreamsReplica = Replica<StreamsResult, StreamsStateMachine>;

export const metadataPartition: PartitionId = asPartitionId(metadataPartitionId);

/** This is the only place that picks a partition's state machine. The casts below rely on it. */
export function createMachine(partitionId: PartitionId): NodeMachine {
  return partitionId === metadataPartition ? new MetadataMachine() : new StreamsStateMachine();
}

export const holdsStreams = ({ partitionId }: NodeReplica): boolean => partitionId !== metadataPartition;

export function asStreamsReplica(replica: NodeReplica): OwnStreamsReplica {
  assert(holdsStreams(replica), () => `partition ${replica.partitionId} has no streams`);
  return replica as unknown as OwnStreamsReplica;
}

export function asMetadataReplica(replica: NodeReplica): MetadataReplica {
  assert(!holdsStreams(replica), () => `partition ${replica.partitionId} is not metadata`);
  return replica as unknown as MetadataReplica;
}

/** This node's replicas. There are none until its partitions are opened, which happens after it has joined a cluster. */
export class LocalReplicas {
  #manager: NodeManager | undefined;

  attach(manager: NodeManager): void {
    this.#manager = manager;
  }

  get all(): readonly NodeReplica[] {
    return this.#manager?.replicas ?? [];
  }

  find(partitionId: PartitionId): NodeReplica | undefined {
    return this.#manager?.findReplica(partitionId);
  }

  /** Returns undefined if this node has no metadata replica, or if the replica has stopped. */
  get metadata(): MetadataReplica | undefined {
    const replica = this.find(metadataPartition);
    return replica === undefined || replica.stopped !== undefined ? undefined : asMetadataReplica(replica);
  }

  /** The replicas that have stopped with STATE_DIVERGED. */
  get diverged(): readonly NodeReplica[] {
    return this.#manager?.divergedReplicas ?? [];
  }

  get storage(): Pick<NodeManager, 'divergedStates' | 'listDivergedStates'> | undefined {
    return this.#manager;
  }

  get isShortOfSpace(): boolean {
    return this.#manager?.walHealth.isOutOfSpace === true;
  }
}

/** Returns undefined before the first entry, and while the store is unreadable. Watchers are called when it recovers. */
export function appliedState(metadata: MetadataReplica): ClusterState | undefined {
  try {
    return metadata.machine.state;
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    return undefined;
  }
}
