import { streamNameBytesMax } from '../../../lib/base/stream-name.js';

/**
 * A node's limits, which the leader checks before it proposes. The limits that apply must enforce (`streamsMax`,
 * `producersPerStreamMax`, the checkpoint limits) travel in the command, so nodes with different settings still agree.
 */
export interface StreamsLimits {
  /** The encoded size of one Record message. */
  readonly recordBytesMax: number;
  /** The size of a batch's encoded RecordSet, before and after compression. */
  readonly batchBytesMax: number;
  readonly batchRecordsMax: number;
  readonly attributesPerRecordMax: number;
  /** The size of the keys and values of a record's attributes together, in bytes of UTF-8. */
  readonly attributeBytesPerRecordMax: number;
  readonly labelsPerSetMax: number;
  /** The size of the keys and values of one label set together, in bytes of UTF-8. */
  readonly labelBytesPerSetMax: number;
  /**
   * Replaces `attributesPerRecordMax` in batches of the codec `zstdLabels`, where only `recordBytesMax` bounds the size
   * of attributes. OpenTelemetry senders use hundreds of attributes, and stack traces as values. Labels count toward
   * neither limit.
   */
  readonly labelledAttributesPerRecordMax: number;
  readonly streamNameBytesMax: number;
  readonly fencingTokenBytesMax: number;
  readonly producerIdBytesMax: number;
  /** The limit applies to each partition. */
  readonly streamsMax: number;
  readonly producersPerStreamMax: number;
  /** The entry time that must pass after a producer's last record before its state may be dropped. */
  readonly producerIdleMs: number;
  /** These limits apply per producer checkpoint. Bytes count keys and values. */
  readonly checkpointEntriesMax: number;
  readonly checkpointBytesMax: number;
}

export const defaultStreamsLimits: StreamsLimits = {
  recordBytesMax: 1024 * 1024,
  batchBytesMax: 8 * 1024 * 1024,
  batchRecordsMax: 10_000,
  attributesPerRecordMax: 64,
  attributeBytesPerRecordMax: 16 * 1024,
  labelsPerSetMax: 1024,
  labelBytesPerSetMax: 64 * 1024,
  labelledAttributesPerRecordMax: 1024,
  streamNameBytesMax,
  fencingTokenBytesMax: 256,
  producerIdBytesMax: 128,
  streamsMax: 20_000,
  producersPerStreamMax: 100_000,
  producerIdleMs: 7 * 24 * 60 * 60 * 1000,
  checkpointEntriesMax: 200_000,
  checkpointBytesMax: 128 * 1024 * 1024,
};

type CheckpointLimits = Readonly<Record<'keyBytes' | 'valueBytes' | 'changeEntries' | 'entries' | 'bytes', number>>;

/** Returns theCheckpointLimits of proto/logboom/v1/cluster.proto. */
export function checkpointLimitsOf(limits: StreamsLimits): CheckpointLimits {
  return {
    // The limit fits a 4 KiB path, and keeps the store's key below its limit of 8 KiB.
    keyBytes: 6 * 1024,
    // The limit fits a record that the producer is holding back, plus its metadata. The largest entry still fits one
    // index write (commands/change-checkpoint.ts) and one page scan (state/checkpoint-entries.ts).
    valueBytes: Math.min(limits.recordBytesMax + 64 * 1024, limits.batchBytesMax, 6 * 1024 * 1024),
    // Apply looks up each entry, on the thread that runs consensus.
    changeEntries: 4096,
    entries: limits.checkpointEntriesMax,
    bytes: limits.checkpointBytesMax,
  };
}

/** The bounds of read requests, which are part of the API (proto/logboom/v1/streams.proto). */
export const readLimits = {
  recordsMax: 10_000,
  recordsDefault: 1_000,
  bytesMin: 1024,
  bytesMax: 64 * 1024 * 1024,
  bytesDefault: 3 * 1024 * 1024,
  contextRecordsMax: 5_000,
  listMax: 1_000,
  listDefault: 100,
} as const;
