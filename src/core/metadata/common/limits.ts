/** Limits that apply enforces on every command. Part of the format: a change needs a new feature level. */
export const metadataLimits = {
  /** Every node has a replica of the metadata for as long as it belongs to the cluster. */
  nodesMax: 16,
  /** Includes removed nodes. */
  nodeRecordsMax: 4096,
  nodeIdMax: 0xffff_ffff,
  /** The highest id in the partition table. Partition 0 is the metadata. */
  partitionIdMax: 0xffff,
  partitionsMax: 4097,
  /** Leaves room for the ids of later replicas. */
  initialReplicaIdMax: 0xffff_ffff,
  replicasPerPartitionMax: 16,
  replicationFactorMax: 7,
  textBytesMax: 255,
  addressesMax: 16,
  /** Beyond this number, a node's oldest incarnations are forgotten. */
  retiredIncarnationsMax: 64,
} as const;

/** Hash slots of every cluster. Never to be changed. */
export const slotCount = 4096;

/** The partition that holds the cluster metadata. */
export const metadataPartitionId = 0;
