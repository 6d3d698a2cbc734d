/** Maps replicas to nodes according to the newest table, including replicas that are leaving. */
import { asReplicaId, type NodeId, type PartitionId, type ReplicaId } from '../../../lib/base/ids.js';
import { metadataPartition } from './replicas.js';
import { confStateOf } from './own-replicas.js';
import type { ClusterState } from '../../../core/metadata/index.js';
import type { ReplicaPlacement } from '../../../core/partition/index.js';
import type { FormationRecord } from './formation-record.js';

export class ReplicaDirectory {
  readonly #nodes = new Map<PartitionId, Map<ReplicaId, NodeId>>();

  /**
   * For the metadata group, the replicas in the formation record count too. Until there is a table, nothing else is
   * known. Later they do no harm, because replica ids are never reused.
   */
  constructor(record: FormationRecord, state: ClusterState | undefined) {
    for (const { id, replicas } of state?.partitions.values() ?? []) {
      this.#nodes.set(id, new Map(replicas.map(({ replicaId, nodeId }) => [replicaId, nodeId])));
    }
    const known = this.#nodes.get(metadataPartition) ?? [];
    this.#nodes.set(metadataPartition, new Map([...metadataReplicas(record), ...known]));
  }

  nodeOf(partitionId: PartitionId, replicaId: ReplicaId): NodeId | undefined {
    return this.#nodes.get(partitionId)?.get(replicaId);
  }

  /** Yields the partition id and replica id of every replica on a node. */
  *replicasOn(nodeId: NodeId): Iterable<readonly [PartitionId, ReplicaId]> {
    for (const [partitionId, replicas] of this.#nodes) {
      for (const [replicaId, holder] of replicas) if (holder === nodeId) yield [partitionId, replicaId];
    }
  }
}

function metadataReplicas({ members, seat }: FormationRecord): (readonly [ReplicaId, NodeId])[] {
  if (seat !== undefined) return seat.replicas.map(({ replicaId, nodeId }) => [replicaId, nodeId] as const);
  return members.map(({ id }, index) => [asReplicaId(index + 1), id] as const);
}

/** Returns the replica of the metadata group that a member begins with. */
export function metadataPlacement({ members, seat }: FormationRecord, nodeId: NodeId): ReplicaPlacement {
  if (seat !== undefined) {
    return { partitionId: metadataPartition, replicaId: seat.replicaId, confState: confStateOf(seat.initialVoters) };
  }
  const replicaId = asReplicaId(1 + members.findIndex(({ id }) => id === nodeId));
  const voters = members.map((_, index) => asReplicaId(index + 1));
  return { partitionId: metadataPartition, replicaId, confState: confStateOf(voters) };
}
