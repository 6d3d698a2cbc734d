/** The two kinds of partitions of a node: partition 0 holds metadata, all others streams. */
import { assert } from '../../../lib/base/assert.js';
import { asPartitionId, type PartitionId } from '../../../lib/base/ids.js';
import { MetadataMachine, metadataPartitionId, type MetadataResult } from '../../../core/metadata/index.js';
import { StreamsStateMachine, type StreamsResult } from '../../../core/streams/index.js';
import type { PartitionManager, Replica } from '../../../core/partition/index.js';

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
