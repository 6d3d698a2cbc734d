/**
 * This node's replicas. There are none until its partitions are opened, which happens after it has joined a cluster.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import { asMetadataReplica, metadataPartition } from './replicas.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { ClusterState } from '../../../core/metadata/index.js';
import type { MetadataReplica, NodeManager, NodeReplica } from './replicas.js';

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
