/** Calculates how large the volumes of a cluster must be. docs/operate/plan.md explains the main terms. */
import { floorsOf } from '../../../core/disk-space/rule.js';
import { mib, gib, minuteMs } from '../../../lib/base/units.js';
import { hoursKeptOf, recoverableMsOf, type Configuration } from '../../../server/config/index.js';
import { segmentWeightOf } from '../../../services/query/common/segments.js';

export interface Workload {
  /** The rate at which the whole cluster receives logs, before compression. */
  readonly bytesPerSecond: number;
  readonly retentionMs: number;
  /** The local limits of all topics; 0 sets none. */
  readonly localAgeMs?: number;
  readonly localBytes?: number;
  /** The number of bytes that are sent for each byte that is stored. */
  readonly compression: number;
  readonly nodes: number;
  readonly replicationFactor: number;
  /** The number of shards that share the rate evenly. */
  readonly shards: number;
  /** How long the repository may be down. */
  readonly outageMs: number;
}

export interface Volume<Part extends string> {
  /** The size of each part, in bytes. */
  readonly parts: Readonly<Record<Part, number>>;
  readonly neededBytes: number;
  /** The size to provision. It leaves a tenth for the file system, and is rounded up to whole GiB. */
  readonly volumeBytes: number;
}

export interface Volumes {
  /** The data volume of each node. */
  readonly data: Volume<
    'records' | 'searchIndex' | 'deleted' | 'wal' | 'outage' | 'unarchived' | 'cache' | 'install' | 'lowWaterMark'
  >;
  /** The log volume of each node. */
  readonly logs: Volume<'files'>;
  /** A single log volume for all nodes, as an alternative to `logs`. */
  readonly sharedLogs: Volume<'files'>;
  readonly snapshots: Volume<'records' | 'obsolete'>;
  /** Whether any history leaves the disks before retention deletes it. */
  readonly isTiered: boolean;
}

/** Segments have the records once more, with columns and filters. Plain text takes about 1.3, and lines of many fields 1.6. */
const searchIndexShare = 1.6;
/** Sealed segments replace the records in the state store. Records that are kept no longer than this are not sealed. */
const unsealedRetentionMs = 10 * minuteMs;
/** The time from the append that fills a segment until the space of its batches is freed. */
const releaseMs = minuteMs;
/**
 * Each shard has this many extra segments: the oldest segment stays until its last record is deleted, and merged ones
 * stay for searches that read them.
 */
const spareSegments = 2;
/** Blob files are compacted when a quarter of them is garbage. */
const garbageShare = 1 / 3;
/** A state store carries out deletions when they have this size or age. */
const sweep = { bytes: 16 * mib, ageMs: minuteMs };
/** A store with little traffic is flushed once in this many intervals. */
const quietFlushIntervals = 36;
const scheduleJitter = 1.2;
/** Snapshots that are due by age follow each other at about this share of `snapshots.maxAgeMs`. */
const ageShare = 0.8;
/** The time that one snapshot takes, including its wait in the queue. */
const snapshotMs = minuteMs;
/** A snapshot uploads chunks below 4 MiB again: the newest, which has half of that on average, and those thinned by retention. */
const rewrittenBytes = 3 * mib;

export function planVolumes(workload: Workload, configuration: Configuration): Volumes {
  const { nodes, replicationFactor, shards, outageMs } = workload;
  const { snapshots, trim, wal, stateStore, disk, log } = configuration;
  // Rates are stored bytes per millisecond.
  const clusterRate = workload.bytesPerSecond / workload.compression / 1000;
  const partitions = Math.min(shards, configuration.partitions);
  const replicasPerNode = Math.ceil((partitions * replicationFactor) / nodes);
  const partitionRate = (clusterRate * Math.ceil(shards / partitions)) / shards;
  const nodeRate = Math.min(clusterRate, partitionRate * replicasPerNode);
  const keptMs = workload.retentionMs + configuration.retention.checkIntervalMs;
  const shardsPerNode = (shards * nodeRate) / clusterRate;
  const spareIndexed =
    (shardsPerNode * spareSegments * segmentWeightOf(configuration.query.blockBytes)) / workload.compression;

  const logFillsMs = (snapshots.logBytes * partitions) / clusterRate;
  const snapshotEveryMs = Math.min(scheduleJitter * logFillsMs, snapshots.maxAgeMs);
  const localMs = Math.min(keptMs, onDiskMs(workload, configuration, snapshotEveryMs));
  const isTiered = localMs < keptMs;
  const records = nodeRate * localMs;
  const isSealed = configuration.sealing.enabled && (isTiered || workload.retentionMs > unsealedRetentionMs);
  const segmentBytes = configuration.sealing.segmentBytes / workload.compression;
  const unsealed = isSealed ? Math.min(records, shardsPerNode * segmentBytes + nodeRate * releaseMs) : records;

  const isArchived = trim.mode !== 'persisted';
  // Partitions share segments, so an idle one, such as the metadata, holds the entries of the busy ones.
  const entryBytes = isArchived
    ? Math.max(wal.targetBytes, nodeRate * snapshotEveryMs) + nodeRate * (snapshotMs + trim.delayMs)
    : Math.min(wal.targetBytes, nodeRate * quietFlushIntervals * stateStore.flushAgeMs) + stateStore.dirtyBudgetBytes;
  const rewriteRate =
    (partitions * Math.min(rewrittenBytes, partitionRate * keptMs)) /
    Math.min(logFillsMs, ageShare * snapshots.maxAgeMs);
  // Manifests wait for the grace period, and then their chunks do. Each wait begins and ends at a collection.
  const collectEveryMs = Math.min(10 * minuteMs, snapshots.collectGraceMs / 4);
  const historyMs = Math.max(snapshots.keep * snapshotEveryMs, hoursKeptOf(configuration) * 60 * minuteMs);
  const waitMs = snapshots.collectGraceMs + 2 * collectEveryMs;
  const recoverableMs = snapshotEveryMs + recoverableMsOf(configuration) + collectEveryMs;
  const obsoleteMs = Math.max(historyMs + waitMs, recoverableMs) + waitMs;
  const archivedShare = isSealed ? searchIndexShare : 1;

  return {
    isTiered,
    data: volumeOf({
      records,
      searchIndex: (records + Math.min(records, spareIndexed)) * searchIndexShare - (records - unsealed),
      deleted: unsealed * garbageShare + replicasPerNode * Math.min(sweep.bytes, partitionRate * sweep.ageMs),
      wal: entryBytes + (2 + wal.spareSegments) * wal.segmentBytes,
      outage: isArchived ? nodeRate * outageMs : 0,
      unarchived: nodeRate * Math.min(outageMs, keptMs - localMs) * searchIndexShare,
      cache: isTiered ? configuration.coldReads.cacheBytes : 0,
      install: nodes > 1 ? Math.min(records, partitionRate * localMs * snapshots.concurrent) : 0,
      lowWaterMark: floorsOf(disk.lowWaterMarkBytes, wal.segmentBytes)[isTiered ? 'cache' : 'index'],
    }),
    logs: volumeOf({ files: log.totalBytes }),
    sharedLogs: volumeOf({ files: nodes * log.totalBytes }),
    snapshots: volumeOf({
      records: clusterRate * keptMs * archivedShare,
      obsolete: (clusterRate * archivedShare + rewriteRate) * obsoleteMs,
    }),
  };
}

/**
 * Returns how long local limits let a record stay on a disk. Its segment must fill, and a snapshot must name it, before
 * it can leave.
 */
function onDiskMs(workload: Workload, { sealing }: Configuration, snapshotEveryMs: number): number {
  const { localAgeMs = 0, localBytes = 0, bytesPerSecond, compression, shards } = workload;
  const shardRate = bytesPerSecond / compression / shards / 1000;
  const limitMs = Math.min(localAgeMs || Infinity, (localBytes || Infinity) / searchIndexShare / shardRate);
  const fillMs = sealing.segmentBytes / compression / shardRate;
  return fillMs + Math.max(limitMs, releaseMs + snapshotEveryMs + snapshotMs);
}

function volumeOf<Part extends string>(exact: Record<Part, number>): Volume<Part> {
  const entries = Object.entries<number>(exact).map(([part, bytes]) => [part, Math.ceil(bytes)] as const);
  const neededBytes = entries.reduce((sum, [, bytes]) => sum + bytes, 0);
  const parts = Object.fromEntries(entries) as Record<Part, number>;
  return { parts, neededBytes, volumeBytes: Math.ceil(neededBytes / 0.9 / gib) * gib };
}
