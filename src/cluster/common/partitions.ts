/** The partitions of a node, as the API sees them. */
import type { PartitionId } from '../../base/ids.js';
import type { PartitionReplica } from '../../partition/common/types.js';
import type { StreamsResult, StreamsStateMachine } from '../../streams/index.js';

export type StreamsReplica = PartitionReplica<StreamsResult, StreamsStateMachine>;

/** What operators are shown, whatever a partition holds. */
export type ShownReplica = Pick<StreamsReplica, 'partitionId' | 'status' | 'storeBytes' | 'verify'>;

/** What the services need of a node's partitions; `PartitionManager` is one. */
export interface Partitions {
  /** Partition of each hash slot. */
  readonly slotPartitions: readonly PartitionId[];
  /** Ascending. */
  readonly partitionIds: readonly PartitionId[];
  replicaOf(partitionId: PartitionId): StreamsReplica | undefined;
  /** Partition 0, which holds no streams; undefined as long as this node has no replica of it. */
  readonly metadata: ShownReplica | undefined;
}
