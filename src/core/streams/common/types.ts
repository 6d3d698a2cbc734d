/** The types of stream views, apply results and read results. */
import type { Reason, ErrorFacts } from '../../../lib/base/errors.js';
import type { Lsn, Seq } from '../../../lib/base/ids.js';
import type { Codec } from '../../../lib/base/ports/compressor.js';
import type { PlacedSegment, SearchFacts } from '../../../lib/base/ports/segment-codec.js';
import type { TopicSettings } from '../../../lib/base/topic-settings.js';
import type { Erasures } from './erasures.js';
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

/** What a stream of a topic with several shards stores about that topic. */
export interface Sharding {
  /** Distinguishes the topic from an earlier one of the same name: its first shard's epoch when it became sharded, or was marked as deleting. */
  readonly topicId: number;
  /** On the first shard, counts the changes from 1. Any other shard has the revision that it was last synced with. */
  readonly revision: number;
  /** Shards that exist and may be used; never decreases. 0 except on the first shard. */
  readonly shardCount: number;
  /** Shards that may exist, at least `shardCount`; never decreases. 0 except on the first shard. */
  readonly plannedShards: number;
  /** The topic's deletion has begun and cannot be undone. False except on the first shard. */
  readonly isDeleting: boolean;
}

/** One stream as readers see it: immutable, replaced when the stream changes. */
export interface StreamView extends StreamWithResets {
  /** LSN of the entry that created it: unique in its partition for all time. The topic of `publish` and `watch`. */
  readonly id: number;
  readonly name: string;
  /**
   * Chosen at random by the leader that created the stream. It changes when the stream is deleted and re-created under
   * the same name, and after a restore.
   */
  readonly epoch: number;
  /** Restores, oldest first. */
  readonly forks: readonly StreamFork[];
  readonly config: StreamConfig;
  /** Empty when none is set. */
  readonly fencingToken: string;
  /** Oldest retained record; equal to `nextSeq` when there is none. */
  readonly firstSeq: Seq;
  readonly nextSeq: Seq;
  /** Payload bytes of the retained batches, as stored. */
  readonly storedBytes: number;
  /** Those of all batches that the stream ever had. */
  readonly bytesThrough: number;
  readonly createdMs: number;
  /** 0 before the first append. */
  readonly lastAppendMs: number;
  readonly producerCount: number;
  readonly erasures: Erasures;
  /** Undefined for a topic of one shard. */
  readonly sharding?: Sharding | undefined;
}

/** The descriptor of a file that holds a range of a stream's batches in place of the store. */
export interface SealedSegment extends PlacedSegment {
  /** How often the range was written anew, for erasures. */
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
  /** Undefined for a plain file. */
  readonly search: SearchFacts | undefined;
}

/** The fields needed to validate a position in a stream. */
export type StreamBounds = Pick<StreamView, 'name' | 'epoch' | 'forks' | 'firstSeq' | 'nextSeq'>;

/** A producer's state in a stream. */
export interface ProducerView {
  readonly epoch: number;
  readonly nextRecordNumber: number;
  /** Position of its last record; 0 while it has none. */
  readonly lastSeq: Seq;
  /** Append time of its last record. */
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
  /** Number of the first record of the batch in the producer's own numbering. */
  readonly firstRecordNumber: number;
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
  | { readonly type: 'records-erased'; readonly lsn: Lsn }
  | { readonly type: 'erased-forgotten' }
  | MaybeSealedResult
  | ProducerUpdatedResult
  | RefusedResult;

/** The append repeats record numbers that may be in a segment. The leader looks them up there, and proposes it again. */
interface MaybeSealedResult {
  readonly type: 'maybe-sealed';
  readonly producerLsn: number;
  /** Of the producer's last record. */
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
  /** For a duplicate, that of the original append. */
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
  /** Forward at the oldest record, backward at the newest. */
  | { readonly type: 'edge' }
  /** After the newest record: only what is appended from now on. */
  | { readonly type: 'end' }
  /** Starts with this record. `nextSeq` gives an empty page forward, and means the newest record backward. */
  | { readonly type: 'seq'; readonly seq: number }
  /** Forward from the oldest record appended at or after this time; backward from the newest down to that one. */
  | { readonly type: 'since'; readonly timeMs: number }
  /** The newest `count` records. */
  | { readonly type: 'last'; readonly count: number }
  | { readonly type: 'token'; readonly token: string };

/** A resolved position of a read; what a page token carries. */
export interface ReadPosition {
  readonly direction: Direction;
  /** Forward: the next record to read. Backward: one above it. */
  readonly seq: Seq;
  /** Backward: the last record to be read, 0 for the oldest. Forward always 0. */
  readonly boundSeq: Seq;
}

/** Records of one stored batch: what `BatchSlice` of the API carries. */
export interface PageSlice {
  /** Position of the first record in `payload`. */
  readonly firstSeq: Seq;
  readonly appendTimeMs: number;
  readonly lsn: Lsn;
  readonly codec: Codec;
  /** Records in `payload`. */
  readonly recordCount: number;
  /** Bytes of `payload` when it is not compressed. */
  readonly uncompressedBytes: number;
  /** Without codec the encoded RecordSet, otherwise its compressed form. */
  readonly payload: Uint8Array;
  /** The records of `payload` that belong to the page. Without a codec, always all of them. */
  readonly windowOffset: number;
  readonly windowCount: number;
  /** The producer's position at the first record in `payload`. */
  readonly producer: ProducerPosition | undefined;
}

export interface PageOptions {
  /** 1 to 10,000 records; 1,000 when undefined. */
  readonly limit?: number | undefined;
  /** 1 KiB to 64 MiB of encoded slices; 3 MiB when undefined. One record is always taken, however large. */
  readonly maxBytes?: number | undefined;
  /** Codecs that the client accepts. Batches in other codecs are sent uncompressed. */
  readonly acceptCodecs?: readonly number[] | undefined;
  /** Batches that need no conversion are sent whole, without parsing. One is always taken, however large. */
  readonly wholeBatches?: boolean | undefined;
  /** This replica may lag. A forward read at a position that it has not reached returns an empty page. */
  readonly mayLag?: boolean | undefined;
}

export interface Page {
  /** In reading order of batches; records within a slice are always ascending. */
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
  /** 0 to 5,000 records. */
  readonly before: number;
  /** 0 to 5,000 records. */
  readonly after: number;
  /** `producer`: the records of the same producer, in its own numbering. */
  readonly scope: 'stream' | 'producer';
  readonly maxBytes?: number | undefined;
  readonly acceptCodecs?: readonly number[] | undefined;
}

export interface ContextPage {
  /** Ascending; the record itself is among them. */
  readonly slices: readonly PageSlice[];
  readonly beforeCount: number;
  readonly afterCount: number;
  readonly moreBefore: boolean;
  readonly moreAfter: boolean;
  readonly stream: StreamView;
}
