/** The settings of sealing. */
import { bytes, durationMs, flag, integer } from './setting-kinds.js';
import { dayMs, kib, mib } from './setting-units.js';

export const sealingSettings = {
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
};
