/** The partitions of a node, as the API sees them. */
import { asStreamsReplica, holdsStreams, metadataPartition, type LocalReplicas } from './replicas.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { PartitionReplica } from '../../../core/partition/index.js';
import type { StreamsResult, StreamsStateMachine } from '../../../core/streams/index.js';
import type { ClusterView } from './cluster-view.js';

export type StreamsReplica = PartitionReplica<StreamsResult, StreamsStateMachine>;

/** The part of a replica that operators see, for stream and metadata partitions alike. */
export type ShownReplica = Pick<StreamsReplica, 'partitionId' | 'status' | 'storeBytes' | 'verify' | 'findCorruption'>;

/** The services' access to a node's partitions. */
export interface Partitions {
  /** The partition of each hash slot. */
  readonly slotPartitions: readonly PartitionId[];
  /** The stream partitions that have a replica on this node, in ascending order. */
  readonly partitionIds: readonly PartitionId[];
  replicaOf(partitionId: PartitionId): StreamsReplica | undefined;
  /** Partition 0, which holds no streams; undefined as long as this node has no replica of it. */
  readonly metadata: ShownReplica | undefined;
  /** The access to the states of diverged replicas; undefined until the partitions are open. */
  readonly storage: LocalReplicas['storage'];
}

export function partitionsOf(view: ClusterView, replicas: LocalReplicas): Partitions {
  return {
    get slotPartitions() {
      return view.slotPartitions;
    },
    get partitionIds() {
      return replicas.all.filter(holdsStreams).map(({ partitionId }) => partitionId);
    },
    replicaOf: (id) => {
      const replica = id === metadataPartition ? undefined : replicas.find(id);
      return replica && asStreamsReplica(replica);
    },
    get storage() {
      return replicas.storage;
    },
    get metadata() {
      return replicas.find(metadataPartition);
    },
  };
}
