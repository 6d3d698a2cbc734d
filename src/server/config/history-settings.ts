/** The settings of history: sealing, reading what only the snapshot repository has, and deleting what has expired. */
import { dayMs, kib, mib, minuteMs, secondMs } from '../../lib/base/units.js';
import { bytes, durationMs, flag, integer } from './setting-kinds.js';

export const historySettings = {
  sealing: {
    enabled: flag({
      default: true,
      description:
        'Whether this node, as a leader, moves the history of streams from the state store into segment files. Needs feature level 3. Sealed segments stay readable without it.',
    }),
    reindex: flag({
      default: true,
      description:
        'Whether this node, as a leader, writes the segments of earlier releases on its disk anew with the newest search index. Snapshots then upload them again. Needs feature level 4.',
    }),
    merge: flag({
      default: true,
      description:
        'Whether this node, as a leader, merges small segments. Without it, quiet shards may exceed sealing.tailBatches and their local limits. Needs feature level 4.',
    }),
    mergeIntervalMs: durationMs({
      default: 60_000,
      min: 10,
      max: dayMs,
      description: 'Interval between checks for segments to merge, and for unsealed records beyond local limits.',
    }),
    mergeFetchesPerHour: integer({
      default: 1000,
      min: 0,
      max: 10_000_000,
      description:
        "Requests an hour with which a partition's leader may fetch small segments from the repository to merge them. 0 merges only those on its disk.",
    }),
    segmentBytes: bytes({
      default: 28 * mib,
      min: kib,
      max: 32 * mib,
      description:
        'Uncompressed size from which the oldest records of a shard are sealed. A build holds a few times as much in memory.',
    }),
    segmentBatches: integer({
      default: 50_000,
      min: 1,
      max: 100_000,
      description:
        'Number of batches from which they are sealed although they are smaller. A merged segment may have more.',
    }),
    tailBatches: integer({
      default: 100_000,
      min: 0,
      max: 100_000_000,
      description:
        'Number of unsealed batches in a partition above which its shards with the most are sealed, whatever their size. It bounds the work of a snapshot. 0 seals every batch, which makes many small files.',
    }),
    backlogGrowthBytes: bytes({
      default: 4096 * mib,
      min: 0,
      max: 2 ** 50,
      description:
        "Stored bytes by which a partition's appends may outrun its sealing. Above it they are slowed with QUEUE_FULL. A backlog from an upgrade does not count, and sealing that fails slows nothing. 0 turns the bound off.",
    }),
    intervalMs: durationMs({
      default: 1000,
      min: 10,
      max: dayMs,
      description: 'Interval between checks for records to seal, and for segments to fetch or delete.',
    }),
    scrubIntervalMs: durationMs({
      default: 3 * dayMs,
      min: 100,
      max: 365 * dayMs,
      description:
        "Time within which each of the node's segments is checked against its hash. It takes longer if a replica would have to check more than one segment per sealing.intervalMs.",
    }),
  },
  coldReads: {
    cacheBytes: bytes({
      default: 1024 * mib,
      min: 0,
      max: 2 ** 44,
      description:
        'Disk space in the data directory for what was read of segments in the snapshot repository. The cache never exceeds it, and shrinks when the disk is nearly full. 0 keeps nothing on the disk.',
    }),
    memoryBytes: bytes({
      default: 128 * mib,
      min: mib,
      max: 2 ** 36,
      description:
        'Memory for downloads of such segments, until they are in the cache. Searches have as much again for the ranges that they work on. Further ones wait.',
    }),
    requests: integer({
      default: 64,
      min: 1,
      max: 192,
      description:
        'Requests that readers have in flight to the snapshot repository. A large one counts as up to eight. Snapshots do not count.',
    }),
  },
  retention: {
    checkIntervalMs: durationMs({
      default: 10 * secondMs,
      min: 100,
      max: dayMs,
      description: 'Interval between checks for records that retention should delete.',
    }),
    afterRestoreMs: durationMs({
      default: dayMs,
      min: 0,
      max: 365 * dayMs,
      description:
        'How long after a restore retention keeps the restored records, so that lost holds can be set again. It ends earlier for a shard that has received 1 GiB.',
    }),
    diskPercent: integer({
      default: 0,
      min: 0,
      max: 90,
      description:
        "The oldest records are deleted while records take more than this percentage of the disk's size on most replicas. 0 turns that off.",
    }),
    diskMinAgeMs: durationMs({
      default: dayMs,
      min: secondMs,
      max: 3650 * dayMs,
      description: 'Records younger than this are never deleted for retention.diskPercent.',
    }),
  },
  producers: {
    expiryMs: durationMs({
      default: 7 * dayMs,
      min: minuteMs,
      max: 3650 * dayMs,
      description:
        'Idle time after which a producer stops counting against limits.producersPerStream. The server forgets it once retention has also deleted all its records.',
    }),
  },
  groups: {
    expiryMs: durationMs({
      default: 0,
      min: 0,
      max: 3650 * dayMs,
      description:
        'Time without members and commits after which a consumer group is deleted, with its checkpoints and retention holds; 0 keeps groups. Give every node the same value. Needs feature level 3.',
    }),
  },
} as const;
