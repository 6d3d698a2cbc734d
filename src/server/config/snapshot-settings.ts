/** The settings of snapshots, and of trimming the Raft log. */
import { dayMs, kib, mib, minuteMs, secondMs, tib } from '../../lib/base/units.js';
import { bytes, durationMs, flag, integer, oneOf, optional, text } from './setting-kinds.js';

export const snapshotSettings = {
  trim: {
    mode: oneOf(['auto', 'archived', 'persisted', 'none'], {
      default: 'auto',
      description:
        'When Raft log entries are trimmed. archived: once a snapshot in the repository covers them. persisted: once the state store has flushed them (single node only). none: never. auto: archived in a cluster or if a repository is set, otherwise persisted.',
    }),
    marginEntries: integer({
      default: 0,
      min: 0,
      max: 1_000_000_000,
      description:
        'Number of log entries to keep below the archived LSN, in mode archived, unless a disk is running out.',
    }),
    delayMs: durationMs({
      default: 10 * minuteMs,
      min: 0,
      max: 30 * dayMs,
      description:
        'Delay between archiving a snapshot and trimming the log up to it. A replica that was down for less than this catches up from the log and needs no snapshot. The delay is skipped while a disk is running out.',
    }),
    bootstrapHoldMs: durationMs({
      default: 30 * minuteMs,
      min: 0,
      max: 7 * dayMs,
      description:
        'Maximum time for which a replica that is installing a snapshot blocks trimming. It doubles whenever the replica needs another snapshot because the log was trimmed in the meantime.',
    }),
  },
  snapshots: {
    repository: text({
      default: '',
      lengthMax: 2048,
      isPath: true,
      description:
        'Snapshot repository: a directory that all nodes can access, file:///path, gs://bucket/prefix, azure://account/container/prefix, or s3://bucket/prefix?region=...&endpoint=...&path-style=true. Use the same repository on every node. Empty disables snapshots.',
    }),
    automatic: flag({
      default: true,
      description: 'Takes snapshots automatically if a repository is set.',
    }),
    logBytes: bytes({
      default: 256 * mib,
      min: 64 * kib,
      max: 16 * tib,
      description: "A partition's next snapshot is due after this many bytes of log entries.",
    }),
    maxAgeMs: durationMs({
      default: 5 * minuteMs,
      min: secondMs,
      max: 30 * dayMs,
      description:
        'The recovery point: a partition takes a snapshot in time to archive each record within about this long after its append. An idle partition takes none.',
    }),
    keep: integer({ default: 3, min: 1, max: 1000, description: 'Number of newest snapshots to keep per partition.' }),
    keepHourly: optional(integer, {
      min: 0,
      max: 1000,
      defaultText: 'as snapshots.keep; 0 if snapshots.maxAgeMs is changed',
      description: 'Also keeps the first snapshot of each hour, for this many hours in which the partition took one.',
    }),
    recoverableMs: optional(durationMs, {
      min: 0,
      max: 30 * dayMs,
      defaultText: '1d; at most 4 times snapshots.collectGraceMs',
      description:
        'Keeps all snapshots of this time, so that `logboom topic recover` can undo a deletion. Use the same value on every node.',
    }),
    concurrent: integer({
      default: 1,
      min: 1,
      max: 64,
      description:
        'Maximum number of snapshots that the node takes at a time. The same limit applies separately to states that it streams to other nodes, and to snapshots that it installs.',
    }),
    throttle: flag({
      default: true,
      description:
        'Slows snapshots down while the node serves appends and reads. Without it, snapshots end sooner and cost appends more.',
    }),
    bytesPerSecond: bytes({
      default: 0,
      min: 0,
      max: tib,
      defaultText: 'no limit',
      description:
        'Rate limit for each snapshot upload, each snapshot installation and each state streamed to another node; 0 means no limit.',
    }),
    collectGraceMs: durationMs({
      default: 360 * minuteMs,
      min: minuteMs,
      max: 30 * dayMs,
      description:
        'Grace period before garbage collection deletes unreferenced objects from the repository. A snapshot that takes longer than half of it fails. Use the same value on every node.',
    }),
    scrubIntervalMs: durationMs({
      default: 30 * dayMs,
      min: 0,
      max: 365 * dayMs,
      description:
        'Time in which each leader downloads and checks all segments and chunks of its newest snapshot, to replace damaged ones; 0 means never.',
    }),
  },
} as const;
