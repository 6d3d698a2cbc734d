/** Maps the node's settings to the options of the lower layers. */
import { metadataPartitionId, type MetadataMachine, type MetadataResult } from '../../../core/metadata/index.js';
import { defaultArchivingOptions } from '../../../core/partition/index.js';
import { defaultStateStoreSizes } from '../../../core/state-store/index.js';
import { defaultStreamsLimits } from '../../../core/streams/index.js';
import { defaultWalOptions } from '../../../core/wal/index.js';
import { entryOverheadBytes, hoursKeptOf, recoverableMsOf, trimModeOf } from '../../config/index.js';
import type { Configuration } from '../../config/index.js';
import { createMachine } from './replicas.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { ArchivingOptions, KeptSnapshots, PartitionManagerOptions } from '../../../core/partition/index.js';
import type { SealingOptions } from '../../../core/sealing/types.js';
import type { StreamsLimits, StreamsResult, StreamsStateMachine } from '../../../core/streams/index.js';

export function streamsLimitsOf({ limits, producers }: Configuration): StreamsLimits {
  return {
    ...defaultStreamsLimits,
    recordBytesMax: limits.recordBytes,
    batchBytesMax: limits.batchBytes,
    batchRecordsMax: limits.batchRecords,
    attributesPerRecordMax: limits.attributesPerRecord,
    attributeBytesPerRecordMax: limits.attributeBytesPerRecord,
    labelledAttributesPerRecordMax: Math.max(
      defaultStreamsLimits.labelledAttributesPerRecordMax,
      limits.attributesPerRecord,
    ),
    // The node's limit also bounds each partition. The node-wide count is checked earlier.
    streamsMax: limits.streams,
    producersPerStreamMax: limits.producersPerStream,
    producerIdleMs: producers.expiryMs,
  };
}

export function sealingOptionsOf({ sealing, query }: Configuration): SealingOptions {
  const { enabled: isEnabled, ...sizes } = sealing;
  return { ...sizes, isEnabled, blockBytes: query.blockBytes, builds: query.threads };
}

export type ManagerOptions = PartitionManagerOptions<
  StreamsResult | MetadataResult,
  StreamsStateMachine | MetadataMachine
>;

/** The options that depend on cluster membership. */
export type MemberOptions = Pick<
  ManagerOptions,
  | 'replicas'
  | 'transport'
  | 'nodeHeartbeats'
  | 'nodesKnown'
  | 'hasSeenFork'
  | 'isCopy'
  | 'timingsAgree'
  | 'clusterId'
  | 'recordedRepository'
>;

function keptSnapshotsOf({ snapshots }: Configuration): KeptSnapshots {
  return {
    manifestsKept: snapshots.keep,
    hoursKept: hoursKeptOf({ snapshots }),
    recoverableMs: recoverableMsOf({ snapshots }),
    graceMs: snapshots.collectGraceMs,
  };
}

function archivingOptions(configuration: Configuration, agreed: () => Configuration): ArchivingOptions {
  const { snapshots, stateStore, trim } = configuration;
  return {
    ...defaultArchivingOptions,
    automatic: snapshots.automatic,
    logBytes: snapshots.logBytes,
    ageMs: snapshots.maxAgeMs,
    compareMs: stateStore.compareEveryMs,
    bytesPerSecondMax: snapshots.bytesPerSecond === 0 ? Number.POSITIVE_INFINITY : snapshots.bytesPerSecond,
    busyShare: snapshots.throttle ? defaultArchivingOptions.busyShare : 1,
    ...keptSnapshotsOf(configuration),
    keptByCluster: () => keptSnapshotsOf(agreed()),
    // If two runs are more than half the grace period apart, the grace period of unused objects starts over.
    collectEveryMs: Math.min(defaultArchivingOptions.collectEveryMs, snapshots.collectGraceMs / 4),
    scrubIntervalMs: snapshots.scrubIntervalMs,
    trimMarginEntries: trim.marginEntries,
    trimDelayMs: trim.delayMs,
    bootstrapHoldMs: trim.bootstrapHoldMs,
  };
}

/**
 * Ticks are finer than heartbeats. Two replicas whose randomized election timeouts fall into the same tick split the
 * vote, whereas more frequent heartbeats would only add cost.
 */
const ticksPerHeartbeat = 2;

export function partitionManagerOptions(
  configuration: Configuration,
  nodeId: NodeId,
  {
    storeProvider,
    space,
    agreed = () => configuration,
  }: Pick<ManagerOptions, 'storeProvider' | 'space'> & { readonly agreed?: () => Configuration },
  onReplay: NonNullable<ManagerOptions['onReplay']>,
  member: MemberOptions,
): ManagerOptions {
  const { wal, stateStore, append, limits, cluster } = configuration;
  const { blockCacheBytes } = stateStore;
  return {
    nodeId,
    ...member,
    offersMax: configuration.snapshots.concurrent,
    importsMax: configuration.snapshots.concurrent,
    // The metadata is small, and the node needs it to know the cluster. It may also remove replicas from a full disk.
    isUrgent: (partitionId) => partitionId === metadataPartitionId,
    cold: configuration.coldReads,
    space,
    tickMs: cluster.heartbeatMs / ticksPerHeartbeat,
    storeProvider,
    createMachine,
    onReplay,
    wal: {
      segmentBytes: wal.segmentBytes,
      recentEntriesCacheBytes: wal.cacheBytes,
      spareSegments: wal.spareSegments,
      // Writes accepted before the disk is found full must fit into the current segment.
      maxPendingBytes: Math.min(defaultWalOptions.maxPendingBytes, wal.segmentBytes / 2),
    },
    walTargetBytes: wal.targetBytes,
    storeSizes: {
      ...defaultStateStoreSizes,
      records: { ...defaultStateStoreSizes.records, blockCacheBytes },
      index: { ...defaultStateStoreSizes.index, blockCacheBytes },
    },
    flush: {
      budgetBytes: stateStore.dirtyBudgetBytes,
      // Applies wait only when flushes cannot keep up: at twice the budget.
      hardLimitBytes: 2 * stateStore.dirtyBudgetBytes,
      storeBytes: stateStore.flushBytes,
      ageMs: stateStore.flushAgeMs,
    },
    replica: {
      electionTicks: Math.round((ticksPerHeartbeat * cluster.electionTimeoutMs) / cluster.heartbeatMs),
      heartbeatTicks: ticksPerHeartbeat,
      // The delay is one election timeout, so that a group with more frequent traffic does not quiesce and wake all the
      // time.
      quietAfterTicks: Math.round((ticksPerHeartbeat * cluster.electionTimeoutMs) / cluster.heartbeatMs),
      reads:
        cluster.leaseDriftBound === undefined ? {} : { readMode: 'lease', clockDriftBound: cluster.leaseDriftBound },
      trimMode: trimModeOf(configuration),
      archiving: archivingOptions(configuration, agreed),
      // Clients hit the node's admission limit first. The replica's own limit only guards against a bug there.
      proposalsMax: append.inFlightItems + 1024,
      proposalBytesMax: append.inFlightBytes + limits.batchBytes + entryOverheadBytes,
      raftLimits: {
        entryBytesMax: limits.batchBytes + entryOverheadBytes,
        uncommittedBytesMax: append.inFlightBytes + limits.batchBytes,
      },
    },
  };
}
