/** The types of stream views, apply results and read results. */
import type { Reason, ErrorFacts } from '../../../lib/base/errors.js';
import type { Lsn, Seq } from '../../../lib/base/ids.js';
import type { Codec } from '../../../lib/base/ports/compressor.js';
import type { PlacedSegment, SearchFacts } from '../../../lib/base/ports/segment-codec.js';
import type { TopicSettings } from '../../../lib/base/topic-settings.js';
import type { StreamErasures } from './erasures.js';
import type { StreamFork } from './fork.js';
import type { StreamWithResets } from './time-reset.js';

/** The settings that a stream stores. Apart from retention, a setting that is not set is absent. */
export interface StreamConfig extends TopicSettings {
  readonly retentionAgeMs: number;
  readonly retentionBytes: number;
  /** The number of shards that share `rateLimit`. Only further shards have it, because they do not know their topic's size. */
  readonly rateShares?: number | undefined;
}

/** The fields that the stored layouts gained after their first version. Each layout must name all of them to compile. */
export type LaterConfigFields = {
  readonly [Name in Exclude<keyof StreamConfig, 'retentionAgeMs' | 'retentionBytes'>]: StreamConfig[Name];
};

/** The state that a stream of a topic with several shards stores about that topic. */
export interface Sharding {
  /** Distinguishes the topic from an earlier one of the same name: its first shard's epoch when it became sharded, or was marked as deleting. */
  readonly topicId: number;
  /** On the first shard, counts the changes, and is 0 until all shards of a new topic exist. Any other shard has the revision that it was last synced with. */
  readonly revision: number;
  /** The number of shards that exist and may be used. It never decreases, and is 0 on a further shard and while the topic is created. */
  readonly shardCount: number;
  /** The number of shards that may exist, at least `shardCount`. It never decreases, and is 0 except on the first shard. */
  readonly plannedShards: number;
  /** Whether the topic's deletion has begun, which cannot be undone. Only the first shard sets this flag. */
  readonly isDeleting: boolean;
}

/** What a stream knows about the records that it has got back from snapshots. */
export interface StreamRecovery {
  /** The records that have come back lie below this seq. */
  readonly belowSeq: number;
  /** The time at which the whole stream came back, or 0 if only its front did. */
  readonly beganMs: number;
  /** The snapshot that the stream's producers come from. It is empty once the stream is in use again. */
  readonly manifest: string;
}

/** One stream as readers see it: immutable, replaced when the stream changes. */
export interface StreamView extends StreamWithResets {
  /**
   * The LSN of the entry that created the stream, which is never reused in its partition. `publish` and `watch` use it
   * as their key.
   */
  readonly id: number;
  readonly name: string;
  /**
   * The epoch is chosen at random by the leader that created the stream. It changes when the stream is deleted and
   * re-created under the same name, and when it has gone back, as in a restore.
   */
  readonly epoch: number;
  /** The points at which the stream has gone back, oldest first. */
  readonly forks: readonly StreamFork[];
  readonly config: StreamConfig;
  /** The token is empty if none is set. */
  readonly fencingToken: string;
  /** The oldest retained record; equal to `nextSeq` when there is none. */
  readonly firstSeq: Seq;
  readonly nextSeq: Seq;
  /** The payload bytes of the retained batches, as stored. */
  readonly storedBytes: number;
  /** The payload bytes of all batches that the stream ever had. */
  readonly bytesThrough: number;
  readonly createdMs: number;
  /** The time is 0 before the first append. */
  readonly lastAppendMs: number;
  readonly producerCount: number;
  readonly erasures: StreamErasures;
  /** A topic of one shard has no sharding. */
  readonly sharding?: Sharding | undefined;
  /** A sender has created the topic, and nobody has created or configured it since. Only a first shard has this flag. */
  readonly isAutomatic?: true | undefined;
  /** The shard refuses writes, because its empty topic is about to be deleted. */
  readonly isClosed?: true | undefined;
  /** A writer that may choose shards by keys has appended. Only the shards of topics that could grow by themselves get this flag. */
  readonly isKeyed?: true | undefined;
  readonly recovery?: StreamRecovery | undefined;
  /** The epoch with which a first shard was created, from feature level 6 on. Unlike the epoch, it outlasts restores. */
  readonly topicUid?: number | undefined;
  /** The number of shards that the last caller has asked for. It stays until all of them exist and have the topic's settings. */
  readonly askedShards?: number | undefined;
}

/** The descriptor of a file that holds a range of a stream's batches in place of the store. */
export interface SealedSegment extends PlacedSegment {
  /** The number of times that the range was rewritten or declared lost. */
  readonly generation: number;
  readonly streamId: number;
  readonly batchCount: number;
  /** The stream's cumulative stored bytes before its first batch, and with its last. */
  readonly bytesBefore: number;
  readonly bytesThrough: number;
  /** All times here are as they were stored. After a time reset, the last is not the greatest. */
  readonly firstAppendTimeMs: number;
  readonly appendTimeMsMax: number;
  readonly last: {
    readonly lsn: number;
    readonly recordCount: number;
    readonly storedBytes: number;
    readonly appendTimeMs: number;
  };
  /** A plain file has no search data. */
  readonly search: SearchFacts | undefined;
  /** The file had no copy, and was declared lost. The descriptor keeps the place of its records, and names no file. */
  readonly isLost?: true;
}

/** The fields needed to validate a position in a stream. */
export type StreamBounds = Pick<StreamView, 'name' | 'epoch' | 'forks' | 'firstSeq' | 'nextSeq'>;

/** A producer's state in a stream. */
export interface ProducerView {
  readonly epoch: number;
  readonly nextRecordNumber: number;
  /** The position of the producer's last record; 0 while it has none. */
  readonly lastSeq: Seq;
  /** The append time of the producer's last record. */
  readonly lastAppendMs: number;
}

/** Entries of a producer's checkpoint, and the producer's state when they were read. */
export interface CheckpointPage {
  readonly entries: readonly { readonly key: string; readonly value: Uint8Array }[];
  /** The key with which the next page begins; undefined after the last. */
  readonly next: Uint8Array | undefined;
  readonly version: number;
  readonly epoch: number;
  readonly nextRecordNumber: number;
}

export interface ProducerPosition {
  readonly id: string;
  readonly epoch: number;
  /** The number of the first record of the batch in the producer's own numbering. */
  readonly firstRecordNumber: number;
}

/** Names an append that a node may send again. `AppendId` in proto/logboom/v1/streams.proto explains the fields. */
export interface AppendId {
  readonly sender: number;
  readonly slot: number;
  readonly number: number;
  readonly oldestOpen: number;
  readonly sentMs: number;
  readonly isRetry: boolean;
}

/** The result of applying a command. A rejected command has changed nothing. */
export type StreamsResult =
  | AppendedResult
  | { readonly type: 'stream-created'; readonly stream: StreamView; readonly created: boolean }
  | { readonly type: 'stream-updated'; readonly stream: StreamView }
  | { readonly type: 'stream-deleted'; readonly firstSeq: Seq; readonly nextSeq: Seq }
  | { readonly type: 'first-seq-set'; readonly firstSeq: Seq }
  | { readonly type: 'producers-dropped'; readonly count: number }
  | { readonly type: 'segment-begun'; readonly id: number }
  | { readonly type: 'segment-sealed' }
  | { readonly type: 'segments-aborted' }
  | { readonly type: 'segment-lost' }
  | { readonly type: 'records-erased'; readonly lsn: Lsn }
  | { readonly type: 'erased-forgotten' }
  | { readonly type: 'epochs-begun'; readonly isOutdated: boolean }
  | MaybeSealedResult
  | ProducerUpdatedResult
  | RefusedResult;

/** The append repeats record numbers that may be in a segment. The leader looks them up there, and proposes it again. */
interface MaybeSealedResult {
  readonly type: 'maybe-sealed';
  readonly producerLsn: number;
  /** The position of the producer's last record. */
  readonly lastSeq: number;
}

interface ProducerUpdatedResult {
  readonly type: 'producer-updated';
  readonly streamEpoch: number;
  readonly lsn: Lsn;
  readonly timeMs: number;
  /** The checkpoint change was a duplicate, so nothing changed. */
  readonly repeated: boolean;
}

export interface AppendedResult {
  readonly type: 'appended';
  readonly streamEpoch: number;
  readonly firstSeq: Seq;
  readonly lastSeq: Seq;
  /** The LSN under which the records are stored. For a duplicate, that of the original append. */
  readonly lsn: Lsn;
  /** A duplicate has the time of the original append. */
  readonly appendTimeMs: number;
  /** The append was a duplicate, so nothing was appended. */
  readonly repeated: boolean;
}

export interface RefusedResult {
  readonly type: 'refused';
  readonly reason: Reason;
  readonly message: string;
  readonly facts: ErrorFacts;
}

export type Direction = 'forward' | 'backward';

/** Where a read begins. */
export type ReadStart =
  /** Starts forward at the oldest record, backward at the newest. */
  | { readonly type: 'edge' }
  /** Starts after the newest record, so only later appends are read. */
  | { readonly type: 'end' }
  /** Starts with this record. `nextSeq` gives an empty page forward, and means the newest record backward. */
  | { readonly type: 'seq'; readonly seq: number }
  /** Reads forward from the oldest record appended at or after this time; backward from the newest down to that one. */
  | { readonly type: 'since'; readonly timeMs: number }
  /** Reads the newest `count` records. */
  | { readonly type: 'last'; readonly count: number }
  | { readonly type: 'token'; readonly token: string };

/** A resolved position of a read, which a page token carries. */
export interface ReadPosition {
  readonly direction: Direction;
  /** The next record to read in a forward read, or one above it in a backward read. */
  readonly seq: Seq;
  /** The last record of a backward read, or 0 for the oldest. A forward read always has 0. */
  readonly boundSeq: Seq;
  /** Identifies the record before a forward position, if that is known; see read/stamp.ts. */
  readonly stamp?: number | undefined;
}

/** The records of one stored batch, as the API's `BatchSlice` carries them. */
export interface PageSlice {
  /** The position of the first record in `payload`. */
  readonly firstSeq: Seq;
  readonly appendTimeMs: number;
  readonly lsn: Lsn;
  readonly codec: Codec;
  /** The number of records in `payload`. */
  readonly recordCount: number;
  /** The size of `payload` when it is not compressed. */
  readonly uncompressedBytes: number;
  /** The encoded RecordSet, which is compressed if there is a codec. */
  readonly payload: Uint8Array;
  /** The records of `payload` that belong to the page. Without a codec, always all of them. */
  readonly windowOffset: number;
  readonly windowCount: number;
  /** The producer's position at the first record in `payload`. */
  readonly producer: ProducerPosition | undefined;
}

export interface PageOptions {
  /** The number of records, from 1 to 10,000. The default is 1,000. */
  readonly limit?: number | undefined;
  /** The size of the encoded slices, from 1 KiB to 64 MiB, by default 3 MiB. One record is always taken, however large. */
  readonly maxBytes?: number | undefined;
  /** The codecs that the client accepts. Batches in other codecs are sent uncompressed. Unknown codecs do no harm. */
  readonly acceptCodecs?: readonly number[] | undefined;
  /** Batches that need no conversion are sent whole, without parsing. One is always taken, however large. */
  readonly wholeBatches?: boolean | undefined;
  /** This replica may lag. A forward read at a position that it has not reached returns an empty page. */
  readonly mayLag?: boolean | undefined;
}

export interface Page {
  /** The slices are in reading order; records within a slice are always ascending. */
  readonly slices: readonly PageSlice[];
  readonly recordCount: number;
  /** Where the next page begins. */
  readonly next: ReadPosition;
  readonly nextPageToken: string;
  /**
   * `limit`: the record or byte limit was hit. `stream`: the read reached the newest record, or backward the oldest
   * record or the bound.
   */
  readonly end: 'limit' | 'stream';
  /** The stream when the page was read. */
  readonly stream: StreamView;
}

export interface ContextRequest {
  readonly seq: number;
  /** Each side has 0 to 5,000 records. */
  readonly before: number;
  readonly after: number;
  /** `producer` selects the records of the same producer, in its own numbering. */
  readonly scope: 'stream' | 'producer';
  readonly maxBytes?: number | undefined;
  readonly acceptCodecs?: readonly number[] | undefined;
}

export interface ContextPage {
  /** The slices ascend, and include the requested record. */
  readonly slices: readonly PageSlice[];
  readonly beforeCount: number;
  readonly afterCount: number;
  readonly moreBefore: boolean;
  readonly moreAfter: boolean;
  readonly stream: StreamView;
}
