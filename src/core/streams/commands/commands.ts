/** The commands that a stream partition replicates. Every number is a safe non-negative integer. */
import type { TopicSettings } from '../../../lib/base/topic-settings.js';
import type { IndexEntry } from '../../../lib/base/state-machine.js';
import type { TimeReset } from '../common/time-reset.js';
import type { StreamValue } from '../format/index-values.js';
import type { AppendId, ProducerPosition, SealedSegment, Sharding, StreamConfig } from '../common/types.js';
import type { VerifiedBatch } from '../format/record-batch.js';

export interface CreateStreamCommand {
  readonly type: 'create-stream';
  readonly name: string;
  /** The new stream's epoch, which the leader picks at random with `nextIdentity`. */
  readonly epoch: number;
  readonly config: StreamConfig;
  /** An empty text means no token. */
  readonly fencingToken: string;
  readonly ifNotExists: boolean;
  /** The leader's limit of streams in the partition. */
  readonly streamsMax: number;
  /** A sender has named a missing topic. The field needs feature level 4. */
  readonly isAutomatic?: true;
  /** The stream keeps `epoch` as the uid of its topic. The field needs feature level 6. */
  readonly hasUid?: true;
}

/** An undefined field keeps its value, and 0, false or an empty text removes the setting. */
export interface ConfigChange extends TopicSettings {
  /** Removing `rateLimit` removes this field too. */
  readonly rateShares?: number | undefined;
}

export interface UpdateStreamCommand extends ConfigChange {
  readonly type: 'update-stream';
  readonly streamId: number;
  /** Undefined leaves the token unchanged. */
  readonly fencingToken: string | undefined;
  /** The update applies only if the stream has this token. An empty text means no token. */
  readonly expectedFencingToken: string | undefined;
  /** The update applies only if the stream has these. The field needs feature level 6. */
  readonly expectedKafkaConfigs?: string | undefined;
}

export interface DeleteStreamCommand {
  readonly type: 'delete-stream';
  readonly streamId: number;
  readonly expectedEpoch: number | undefined;
}

export interface CreateShardCommand extends Omit<CreateStreamCommand, 'type'> {
  readonly type: 'create-shard';
  readonly sharding: Sharding;
}

export interface UpdateShardCommand extends ConfigChange {
  readonly type: 'update-shard';
  readonly streamId: number;
  /** The update applies only if the stream has this revision. A stream without sharding has revision 0. */
  readonly expectedRevision: number;
  readonly sharding: Sharding;
  /** Undefined keeps the stored number, and 0 removes it. The field needs feature level 6. */
  readonly askedShards?: number | undefined;
}

/** Plans or counts the shards that a busy topic gets unasked. The topic stays automatic. */
export interface GrowTopicCommand extends Pick<UpdateShardCommand, 'streamId' | 'expectedRevision' | 'sharding'> {
  readonly type: 'grow-topic';
}

/** Keeps a topic from growing unasked, as a keyed append does. */
export interface MarkKeyedCommand {
  readonly type: 'mark-keyed';
  readonly streamId: number;
}

export interface DeleteShardCommand {
  readonly type: 'delete-shard';
  readonly streamId: number;
}

/** Closes a further shard, or deletes a topic by its first shard, if the stream has been empty for `emptyMs` of entry time. */
export interface EmptyTopicCommand {
  readonly type: 'close-empty-shard' | 'delete-empty-topic';
  readonly streamId: number;
  /** The revision of the topic's first shard when the attempt began; 0 for a topic of one shard. */
  readonly revision: number;
  readonly emptyMs: number;
}

/** The payload is the producer's bytes, untouched. */
export interface AppendCommand extends VerifiedBatch {
  readonly type: 'append';
  readonly streamId: number;
  readonly producer: ProducerPosition | undefined;
  /** The leader's limit of producers in a stream. */
  readonly producersMax: number;
  readonly expectedNextSeq: number | undefined;
  readonly fencingToken: string | undefined;
  readonly expectedEpoch: number | undefined;
  /** Only an append with a producer can change a checkpoint. */
  readonly checkpoint?: VerifiedCheckpointChange | undefined;
  /** The leader sets this field only after apply has returned `maybe-sealed`. */
  readonly repeat?: SealedRepeat | undefined;
  /** The stream is marked as keyed if the records are stored. The field needs feature level 5. */
  readonly isKeyed?: true;
  /** The field needs feature level 6. */
  readonly id?: AppendId | undefined;
}

/**
 * The result of the leader's search in the segments for the producer's batch that begins with an append's first record
 * number.
 */
export interface SealedRepeat {
  readonly producerLsn: number;
  /** The search covered all retained batches below this seq. */
  readonly belowSeq: number;
  /** The batch, or undefined if none was found. */
  readonly batch: RepeatedBatch | undefined;
}

export interface RepeatedBatch {
  readonly firstSeq: number;
  readonly recordCount: number;
  readonly contentCrc: number;
  readonly uncompressedBytes: number;
  readonly lsn: number;
  /** The time as it was stored, without any time reset. */
  readonly appendTimeMs: number;
}

/** A change of a producer's checkpoint that admission has checked. */
export interface VerifiedCheckpointChange {
  /** The checkpoint's version after this change. */
  readonly version: number;
  /** The CRC-32 of `encoded`. */
  readonly crc: number;
  /** The leader's limits per checkpoint. */
  readonly entriesMax: number;
  readonly bytesMax: number;
  /** The producer's CheckpointChange message, untouched. */
  readonly encoded: Uint8Array;
}

/** Creates a producer or raises its epoch, and may change its checkpoint. Appends no records. */
export interface UpdateProducerCommand extends Pick<
  AppendCommand,
  'streamId' | 'producersMax' | 'fencingToken' | 'expectedEpoch' | 'checkpoint'
> {
  readonly type: 'update-producer';
  /** All records below its `firstRecordNumber` must be stored. */
  readonly producer: ProducerPosition;
}

/** Retention: deletes the records below `firstSeq`, as of this entry. */
export interface SetFirstSeqCommand {
  readonly type: 'set-first-seq';
  readonly streamId: number;
  /** The first record of a stored batch, or the end of the stream. */
  readonly firstSeq: number;
  /**
   * The stream's cumulative stored bytes below `firstSeq`. Apply needs them for a batch inside of a segment. The field
   * needs feature level 3.
   */
  readonly bytesBefore?: number | undefined;
  /** Every deletion but that of the stream's own retention sets this field, which needs feature level 5. */
  readonly unlessProtected?: boolean;
  /** The field needs feature level 6. */
  readonly expectedEpoch?: number | undefined;
}

/** Expiry: drops the state of each named producer that has no retained record and has been idle long enough. */
export interface DropProducersCommand {
  readonly type: 'drop-producers';
  readonly streamId: number;
  readonly producerIds: readonly string[];
  /** The leader's limit on a producer's idle time, measured in entry time. */
  readonly idleMs: number;
}

/** Resets a stream's append times that are in the future to the present. */
export interface ResetTimeCommand {
  readonly type: 'reset-time';
  readonly streamId: number;
  /** The present is the later of this and the leader's time. */
  readonly callerTimeMs: number;
}

/** Ends a stream's epoch, if it still has that one. Positions of the epoch stay valid up to `seq`. */
export interface StreamCut {
  readonly streamId: number;
  readonly epoch: number;
  readonly seq: number;
}

/** Begins new epochs for streams that have gone back. */
export interface BeginEpochsCommand {
  readonly type: 'begin-epochs';
  /** The leader makes the salt with `restoreSalt`. */
  readonly salt: number;
  readonly cuts: readonly StreamCut[];
  /** Only the last of the commands that cover all streams has this field, which it stores as `LastEpochs`. */
  readonly history: string | undefined;
}

/** Reserves the name of a file: the entry's LSN. */
export interface BeginSegmentCommand {
  readonly type: 'begin-segment';
  readonly streamId: number;
}

/** Seals a segment whose file a quorum has synced. With a generation above 0, it replaces the segment of the same range. */
export interface SealSegmentCommand {
  readonly type: 'seal-segment';
  readonly segment: SealedSegment;
}

/** Seals a segment whose file a quorum has synced, in the place of the neighbouring segments that it was made from. */
export interface MergeSegmentsCommand {
  readonly type: 'merge-segments';
  readonly segment: SealedSegment;
  /** The ids of those segments, in the order of their seqs. */
  readonly partIds: readonly number[];
}

/** Abandons begun segments, so that their files can be deleted. */
export interface AbortSegmentsCommand {
  readonly type: 'abort-segments';
  readonly ids: readonly number[];
}

/** Declares a segment lost, because no copy of it is left. */
export interface LoseSegmentCommand {
  readonly type: 'lose-segment';
  readonly streamId: number;
  readonly id: number;
}

/** Hides records from all readers, and has the sealer remove their bytes. */
export interface EraseRecordsCommand {
  readonly type: 'erase-records';
  readonly streamId: number;
  /**
   * Ascending pairs of a first seq and one above the last. Without any, the command covers only the records that
   * retention has deleted.
   */
  readonly ranges: readonly number[];
}

/** Drops the marks at or below `lsn`, when no replica has their records' bytes any more. */
export interface ForgetErasedCommand {
  readonly type: 'forget-erased';
  readonly streamId: number;
  readonly lsn: number;
}

/** Creates a deleted stream again, without records or producers, and hidden. */
export interface RecoverStreamCommand {
  readonly type: 'recover-stream';
  /** The stream as it was. Its epoch ends at its next seq. */
  readonly stream: StreamValue;
  readonly timeResets: readonly TimeReset[];
  /** The snapshot that has its producers. */
  readonly manifest: string;
  /** The leader makes the salt with `restoreSalt`. */
  readonly salt: number;
  readonly streamsMax: number;
}

/** Gives a hidden stream producers and pieces of their checkpoints. With `isLast`, the command shows the stream. */
export interface RecoverProducersCommand {
  readonly type: 'recover-producers';
  readonly streamId: number;
  /** The entries as the deleted stream had them. */
  readonly entries: readonly IndexEntry[];
  readonly isLast: boolean;
}

/** Seals a segment of deleted records whose file a quorum has synced, or a lost one that keeps their place. */
export interface RecoverSegmentCommand {
  readonly type: 'recover-segment';
  readonly segment: SealedSegment;
}

export interface LowerFirstSeqCommand {
  readonly type: 'lower-first-seq';
  readonly streamId: number;
  /** The first record of a batch of the stream's first segment. */
  readonly firstSeq: number;
  readonly bytesBefore: number;
}

export type StreamsCommand =
  | CreateStreamCommand
  | UpdateStreamCommand
  | DeleteStreamCommand
  | CreateShardCommand
  | UpdateShardCommand
  | GrowTopicCommand
  | MarkKeyedCommand
  | DeleteShardCommand
  | EmptyTopicCommand
  | AppendCommand
  | UpdateProducerCommand
  | ResetTimeCommand
  | SetFirstSeqCommand
  | DropProducersCommand
  | BeginEpochsCommand
  | RecoverStreamCommand
  | RecoverProducersCommand
  | RecoverSegmentCommand
  | LowerFirstSeqCommand
  | BeginSegmentCommand
  | SealSegmentCommand
  | MergeSegmentsCommand
  | AbortSegmentsCommand
  | LoseSegmentCommand
  | EraseRecordsCommand
  | ForgetErasedCommand;
