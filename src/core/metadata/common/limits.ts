import { fourthFeatureLevel } from '../../../lib/base/feature-level.js';

/** Apply enforces these limits on every command. They are part of the format, so a change needs a new feature level. */
export const metadataLimits = {
  /** Every node has a replica of the metadata for as long as it belongs to the cluster. */
  nodesMax: 64,
  /** This limit includes removed nodes. */
  nodeRecordsMax: 4096,
  nodeIdMax: 0xffff_ffff,
  /** The highest id in the partition table. Partition 0 is the metadata. */
  partitionIdMax: 0xffff,
  partitionsMax: 4097,
  /** This limit leaves ids free for later replicas. */
  initialReplicaIdMax: 0xffff_ffff,
  /** The metadata of a full cluster has room for the replicas that replace lost ones. */
  replicasPerPartitionMax: 80,
  replicationFactorMax: 7,
  textBytesMax: 255,
  addressesMax: 16,
  /** Beyond this number, a node's oldest incarnations are forgotten. */
  retiredIncarnationsMax: 64,
} as const;

type SizeLimits = Readonly<Record<'nodesMax' | 'replicasPerPartitionMax', number>>;

/** Returns the limits that feature level 4 has raised. Below it, all replicas must refuse what those of 0.3.0 refuse. */
export function sizeLimitsOf(cluster: { readonly featureLevel: number } | undefined): SizeLimits {
  const isRaised = cluster !== undefined && cluster.featureLevel >= fourthFeatureLevel;
  return isRaised ? metadataLimits : { nodesMax: 16, replicasPerPartitionMax: 16 };
}

/** The number of hash slots in every cluster. This number must never change. */
export const slotCount = 4096;

/** The partition that holds the cluster metadata. */
export const metadataPartitionId = 0;
