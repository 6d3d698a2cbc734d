/** Searching one shard: what the node that was asked wants from the node that has the replica. */
import type { ByteRange, ColdReadOptions, ColdUsage } from '../../../lib/base/ports/segment-codec.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { QueryStats } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { Direction, StreamView } from '../../../core/streams/index.js';
import type { Batch, EncodedHit, SeqRange, TimeRange } from './records.js';

/** A sealed segment that the repository has. The methods are those of `ColdSegments`. */
export interface ArchivedFile extends SeqRange {
  /** Where it is or would be on the disk. */
  readonly path: string;
  readonly fileBytes: number;
  /** Whether the replica has the file too. */
  readonly isLocal: boolean;
  ranges(ranges: readonly ByteRange[], options: ColdReadOptions): Promise<Uint8Array[]>;
  reserve(bytes: number, signal: AbortSignal): Promise<() => void>;
  mend(signal: AbortSignal): Promise<void>;
}

export interface LoadOptions {
  readonly signal?: AbortSignal;
  readonly usage?: ColdUsage | undefined;
}

/** The records of a stream in a replica on this node. */
export interface LocalShard {
  /** As it is now. @throws LogboomError STREAM_NOT_FOUND */
  stream(): StreamView;
  /**
   * Whole batches, ascending, from the one that holds `fromSeq`: up to the one that holds `toSeq - 1`, or fewer that have about
   * `storedBytesMax`; one at least.
   *
   * @throws LogboomError RECORD_TRIMMED, STREAM_NOT_FOUND, DATA_CORRUPT, SEGMENT_UNAVAILABLE, REPOSITORY_UNAVAILABLE
   */
  load(range: SeqRange, storedBytesMax: number, options?: LoadOptions): Promise<Batch[]>;
  /** The file with this record, unless the replica's store still has its batches. */
  archivedAt(seq: number): ArchivedFile | undefined;
  /** Undefined for one that is retired. */
  rangeOfSealed(id: number): SeqRange | undefined;
}

/** Whether the record has to be read from the repository. */
export const isRemoteAt = (shard: LocalShard, seq: number): boolean => shard.archivedAt(seq)?.isLocal === false;

/** A metric query is evaluated at `firstNanos`, `firstNanos + stepNanos` ...: `count` times. */
export interface Steps {
  readonly firstNanos: bigint;
  readonly stepNanos: bigint;
  readonly count: number;
}

/** A place in the order of a shard's hits. `seq` may be -1 or 2^53 - 1: before or behind all hits of that time. */
export interface HitKey {
  readonly timeNanos: bigint;
  readonly seq: number;
}

/** The first hits in `direction`: `limit` of them, or as few as reach `bytesMax`. */
export interface HitsSearch {
  readonly type: 'hits';
  readonly query: string;
  readonly time: TimeRange;
  readonly direction: Direction;
  /** Only hits that come after this one in `direction`. */
  readonly after?: HitKey | undefined;
  /** Hits beyond this time in `direction` are left for a later page. */
  readonly untilNanos?: bigint | undefined;
  readonly limit: number;
  readonly bytesMax: number;
}

/** The partial result of one range aggregation of a metric query. */
export interface SamplesSearch {
  readonly type: 'samples';
  readonly query: string;
  /** Which of the query's range aggregations, from the left, from 0. */
  readonly leaf: number;
  readonly steps: Steps;
}

/** As ListSourcesRequest. */
export interface SourcesSearch {
  readonly type: 'sources';
  readonly selector: string;
  readonly time: TimeRange;
  readonly by: readonly string[];
  readonly namesOnly: boolean;
  readonly limit: number;
}

/** All hits, in no order, with only what patterns need of them. */
export interface ShapesSearch {
  readonly type: 'shapes';
  readonly query: string;
  readonly time: TimeRange;
  /** Times are counted from this one. */
  readonly originNanos: bigint;
  /** From 0 to 1: the part of the hits to leave out, evenly. */
  readonly leftOut: number;
  /** A larger result is QUERY_LIMIT_EXCEEDED. */
  readonly bytesMax: number;
}

export type ShardSearch = HitsSearch | SamplesSearch | SourcesSearch | ShapesSearch;

export type Work = Omit<QueryStats, 'shards' | 'elapsedMs'>;

export const noWork: Work = {
  blocksSkipped: 0,
  blocksCounted: 0,
  blocksScanned: 0,
  recordsScanned: 0,
  recordsUnindexed: 0,
  bytesScanned: 0,
  recordsDone: 0,
  recordsTotal: 0,
  remoteRequests: 0,
  remoteBytes: 0,
  cachedBytes: 0,
};

export const remoteWorkOf = (usage: ColdUsage): Pick<Work, 'remoteRequests' | 'remoteBytes' | 'cachedBytes'> => ({
  remoteRequests: usage.requests,
  remoteBytes: usage.bytes,
  cachedBytes: usage.cachedBytes,
});

/** Records of sealed segments that cannot be read. The result may have some of them. */
export interface ShardGap extends SeqRange {
  readonly reason: string;
  readonly message: string;
}

export interface ShardResult {
  /** In the search's direction. */
  readonly hits: readonly EncodedHit[];
  /** The hits reached `limit` or `bytesMax`, and there may be further ones. */
  readonly hasMore: boolean;
  /** No hit that was left out has a lower seq. The end of the range when it is certain that there is none. */
  readonly restFromSeq: number;
  /** Samples: a partial result of metrics/. Sources: a ListSourcesResponse. Shapes: masked pages. Only worker threads look into it. */
  readonly partial: Uint8Array;
  readonly work: Work;
  /** Parts of the range that retention deleted before they were searched. */
  readonly trimmed: readonly SeqRange[];
  readonly gaps: readonly ShardGap[];
}

export interface ShardSearchOptions {
  readonly signal: AbortSignal;
  /** The pool as this query is to use it, so that queries take turns. */
  readonly workers?: Workers;
  /** With the work so far. */
  readonly onProgress: (work: Work) => void;
  /** Called before each wait for the repository. */
  readonly onRemote?: () => void;
  /** A sealed segment that cannot be read for one of these reasons is a gap. For another it fails the search. */
  readonly gapReasons?: readonly string[];
}

export interface ShardSearcher {
  /** @throws LogboomError QUERY_INVALID, QUERY_LIMIT_EXCEEDED, as `LocalShard`; the signal's reason */
  search(shard: LocalShard, range: SeqRange, search: ShardSearch, options: ShardSearchOptions): Promise<ShardResult>;
}
