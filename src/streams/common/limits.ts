/**
 * What a node accepts. Checked by the leader before it proposes. The limits that apply has to judge (`streamsMax`,
 * `producersPerStreamMax`, those of a checkpoint) travel in the command, so that nodes with different settings still agree.
 */
export interface StreamsLimits {
  /** Encoded bytes of one Record message. */
  readonly recordBytesMax: number;
  /** Bytes of a batch's encoded RecordSet, before and after compression. */
  readonly batchBytesMax: number;
  readonly batchRecordsMax: number;
  readonly attributesPerRecordMax: number;
  /** Keys and values of a record's attributes together, in bytes of UTF-8. */
  readonly attributeBytesPerRecordMax: number;
  /** Labels of one label set. */
  readonly labelsPerSetMax: number;
  /** Keys and values of one label set together, in bytes of UTF-8. */
  readonly labelBytesPerSetMax: number;
  /**
   * In a batch of the codec `zstdLabels` this replaces `attributesPerRecordMax`, and only `recordBytesMax` bounds the bytes
   * of attributes: OpenTelemetry senders bring hundreds of attributes, and stack traces as values. Labels count for neither.
   */
  readonly labelledAttributesPerRecordMax: number;
  readonly streamNameBytesMax: number;
  readonly fencingTokenBytesMax: number;
  readonly producerIdBytesMax: number;
  /** Streams of one partition. */
  readonly streamsMax: number;
  readonly producersPerStreamMax: number;
  /** Entry time that must pass after a producer's last record before its state may be dropped. */
  readonly producerIdleMs: number;
  /** Of one producer's checkpoint; bytes are those of keys and values. */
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
  streamNameBytesMax: 255,
  fencingTokenBytesMax: 256,
  producerIdBytesMax: 128,
  streamsMax: 20_000,
  producersPerStreamMax: 100_000,
  producerIdleMs: 7 * 24 * 60 * 60 * 1000,
  checkpointEntriesMax: 200_000,
  checkpointBytesMax: 128 * 1024 * 1024,
};

type CheckpointLimits = Readonly<Record<'keyBytes' | 'valueBytes' | 'changeEntries' | 'entries' | 'bytes', number>>;

/** As CheckpointLimits of proto/logboom/v1/cluster.proto. */
export function checkpointLimitsOf(limits: StreamsLimits): CheckpointLimits {
  return {
    // A path of 4 KiB fits, and the key in the store stays below the 8 KiB that it may have.
    keyBytes: 6 * 1024,
    // A record that its producer holds back fits, with what is known about it. The largest entry still fits one write of the
    // index (commands/change-checkpoint.ts), and one scan of a page (state/checkpoint-entries.ts).
    valueBytes: Math.min(limits.recordBytesMax + 64 * 1024, limits.batchBytesMax, 6 * 1024 * 1024),
    // Apply looks up each of them, on the thread that runs consensus.
    changeEntries: 4096,
    entries: limits.checkpointEntriesMax,
    bytes: limits.checkpointBytesMax,
  };
}

/** Bounds of read requests; part of the API (proto/logboom/v1/streams.proto). */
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
