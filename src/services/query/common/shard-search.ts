/** The contract for searching shards, between the node that received a query and the node that has the replica. */
import type { ByteRange, ColdReadOptions, ColdUsage } from '../../../lib/base/ports/segment-codec.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { QueryStats } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { Direction, StreamView } from '../../../core/streams/index.js';
import type { QueryBatch, EncodedHit, SeqRange, TimeRange } from './records.js';
import type { RemoteNode } from '../../../server/cluster/index.js';
import type { JointSeqs } from './joint-seqs.js';
import type { Peers } from './peers.js';
import type { JointRange } from './segments.js';

/** A sealed segment that the repository has. The methods are those of `ColdSegments`. */
export interface ArchivedFile extends SeqRange {
  /** The local path of the file, whether or not it exists. */
  readonly path: string;
  readonly fileBytes: number;
  /** Whether the replica has the file too. */
  readonly isLocal: boolean;
  ranges(ranges: readonly ByteRange[], options: ColdReadOptions): Promise<Uint8Array[]>;
  reserve(bytes: number, signal: AbortSignal): Promise<() => void>;
  repair(signal: AbortSignal): Promise<void>;
}

export interface LoadOptions {
  readonly signal?: AbortSignal;
  readonly usage?: ColdUsage | undefined;
}

/** The records of a stream in a replica on this node. */
export interface LocalShard {
  /** Returns the stream's current state. @throws LogboomError STREAM_NOT_FOUND */
  stream(): StreamView;
  /**
   * Loads whole batches, ascending, from the one that holds `fromSeq`: up to the one that holds `toSeq - 1`, or fewer
   * that have about `storedBytesMax`; one at least.
   *
   * @throws LogboomError RECORD_TRIMMED, STREAM_NOT_FOUND, DATA_CORRUPT, SEGMENT_UNAVAILABLE, REPOSITORY_UNAVAILABLE
   */
  load(range: SeqRange, storedBytesMax: number, options?: LoadOptions): Promise<QueryBatch[]>;
  /** Returns the repository's file with this record, unless the replica's store still has its batches. */
  archivedAt(seq: number): ArchivedFile | undefined;
  /** Returns undefined for a retired segment. */
  rangeOfSealed(id: number): SeqRange | undefined;
  /** Returns the first lost records in the range. `load` gives erased records in their place. */
  lostIn(range: SeqRange): SeqRange | undefined;
}

/** One of the shards of a search. */
export interface ShardMember extends JointRange {
  readonly topic: string;
}

/** Sorted shards on this node that are searched as one, by their joint seqs. */
export interface LocalShards {
  readonly members: readonly ShardMember[];
  readonly joint: JointSeqs;
  /** Opens the member at this position. Most members of a large search are never opened. */
  open(at: number): LocalShard;
  /** Loads short ranges, each within the member at its position and in that one's seqs, as `readShortRanges` does. */
  loadShort(ranges: readonly (SeqRange & { readonly at: number })[]): Promise<(QueryBatch[] | undefined)[]>;
}

export const lostGap = ({ fromSeq, toSeq }: SeqRange): ShardGap => ({
  fromSeq,
  toSeq,
  reason: 'RECORDS_LOST',
  message: `The records from seq ${fromSeq} to ${toSeq - 1} are lost: no copy of their segment was left.`,
});

/** Whether the record has to be read from the repository. */
export const isRemoteAt = (shard: LocalShard, seq: number): boolean => shard.archivedAt(seq)?.isLocal === false;

/** A metric query is evaluated at `firstNanos`, `firstNanos + stepNanos` ...: `count` times. */
export interface EvaluationSteps {
  readonly firstNanos: bigint;
  readonly stepNanos: bigint;
  readonly count: number;
}

/** A position in the order of a shard's hits. `seq` may be -1 or 2^53 - 1: before or after all hits of that time. */
export interface HitKey {
  readonly timeNanos: bigint;
  readonly seq: number;
}

/** Requests the first `limit` hits in `direction`, or fewer if they reach `bytesMax`. */
export interface HitsSearch {
  readonly type: 'hits';
  readonly query: string;
  readonly time: TimeRange;
  readonly direction: Direction;
  /** Only hits after this key in `direction` are returned. */
  readonly after?: HitKey | undefined;
  /** Hits beyond this time in `direction` are left for a later page. */
  readonly untilNanos?: bigint | undefined;
  readonly limit: number;
  readonly bytesMax: number;
}

/** Requests the partial result of one range aggregation of a metric query. */
export interface SamplesSearch {
  readonly type: 'samples';
  readonly query: string;
  /** The index of the range aggregation in the query, counted from the left. */
  readonly leaf: number;
  readonly steps: EvaluationSteps;
}

/** The fields mean the same as in ListSourcesRequest. */
export interface SourcesSearch {
  readonly type: 'sources';
  readonly selector: string;
  readonly time: TimeRange;
  readonly by: readonly string[];
  readonly namesOnly: boolean;
  readonly limit: number;
}

/** Requests all hits, unordered, reduced to the fields that pattern mining needs. */
export interface ShapesSearch {
  readonly type: 'shapes';
  readonly query: string;
  readonly time: TimeRange;
  /** Times are counted from this one. */
  readonly originNanos: bigint;
  /** The fraction of the hits, from 0 to 1, that is left out by even sampling. */
  readonly leftOut: number;
  /** A larger result is QUERY_LIMIT_EXCEEDED. */
  readonly bytesMax: number;
}

export type ShardSearch = HitsSearch | SamplesSearch | SourcesSearch | ShapesSearch;

export type SearchStats = Omit<QueryStats, 'shards' | 'elapsedMs'>;

export const noSearchStats: SearchStats = {
  blocksSkipped: 0,
  blocksCounted: 0,
  blocksScanned: 0,
  blocksUnfiltered: 0,
  recordsScanned: 0,
  recordsUnindexed: 0,
  bytesScanned: 0,
  recordsDone: 0,
  recordsTotal: 0,
  remoteRequests: 0,
  remoteBytes: 0,
  cachedBytes: 0,
};

export const remoteWorkOf = (
  usage: ColdUsage,
): Pick<SearchStats, 'remoteRequests' | 'remoteBytes' | 'cachedBytes'> => ({
  remoteRequests: usage.requests,
  remoteBytes: usage.bytes,
  cachedBytes: usage.cachedBytes,
});

/** Records of sealed segments that cannot be read. The result may have some of them. */
export interface ShardGap extends SeqRange {
  readonly reason: string;
  readonly message: string;
}

/** A page token holds at most this many hits that were found before their turn. */
export const heldHitsMax = 64;

/** The records that earlier pages have left, in joint seqs. */
export interface ShardBacklog {
  /** The ranges are ascending. */
  readonly unsearched: readonly SeqRange[];
  /** The hits outside those ranges that are yet to be returned. */
  readonly held: readonly HitKey[];
}

export interface ShardBudget {
  /** From this time of the monotonic clock on, the search begins no further segment. */
  readonly endMs: number;
  /** Without a backlog, all records are searched. */
  readonly backlog?: ShardBacklog | undefined;
}

/** The records that a search with a budget has left, although they could change its result. */
export interface ShardRest extends Pick<ShardBacklog, 'unsearched'> {
  /** Neither they nor the held hits that were not read come before this key. It is undefined if nothing is left. */
  readonly next: HitKey | undefined;
  /** These two estimate the records that later pages must search, and all in the time range. */
  readonly recordsLeft: number;
  readonly recordsTotal: number;
}

/** The result of several shards has joint seqs. */
export interface ShardResult {
  /** The hits are ordered in the search's direction. */
  readonly hits: readonly EncodedHit[];
  /** The hits reached `limit` or `bytesMax`, and there may be further ones. */
  readonly hasMore: boolean;
  /** No omitted hit of a shard has a lower seq than its item here, which is the end of its range if certainly none was omitted. */
  readonly restFromSeqs: readonly number[];
  /**
   * A partial result of metrics/ for samples, a ListSourcesResponse for sources, or masked pages for shapes. Only
   * workers decode it.
   */
  readonly partial: Uint8Array;
  readonly work: SearchStats;
  /** Parts of the range that retention deleted before they were searched. */
  readonly trimmed: readonly SeqRange[];
  readonly gaps: readonly ShardGap[];
  /** Only a search with a budget has this. */
  readonly rest?: ShardRest | undefined;
}

/** Sealed records of one shard that another replica searches. The seqs are the shard's own. */
interface SearchShare {
  readonly member: ShardMember;
  /** The ranges are ascending. */
  readonly ranges: readonly SeqRange[];
  readonly search: ShardSearch;
}

export interface SearchSharing {
  readonly peers: Peers;
  search(node: RemoteNode, share: SearchShare, signal: AbortSignal): Promise<ShardResult>;
}

export interface ShardSearchOptions {
  readonly signal: AbortSignal;
  /** The query's own handle on the pool, through which queries share the workers fairly. */
  readonly workers?: Workers;
  /** The callback receives the cumulative statistics. */
  readonly onProgress: (work: SearchStats) => void;
  /** Returns the newest value for `HitsSearch.untilNanos`, which the hits of other shards bring nearer. */
  readonly untilNanos?: (() => bigint | undefined) | undefined;
  /** The time range that a search for samples needs. Without it, the search learns the range from its first task. */
  readonly time?: TimeRange | undefined;
  readonly budget?: ShardBudget | undefined;
  /** The search calls this before each wait for the repository. */
  readonly onRemote?: () => void;
  /** A sealed segment that cannot be read for one of these reasons is a gap. Any other reason fails the search. */
  readonly gapReasons?: readonly string[];
  /** Without this, the search stays on this node however large it is. */
  readonly sharing?: SearchSharing | undefined;
}

export interface ShardSearcher {
  /** @throws LogboomError QUERY_INVALID, QUERY_LIMIT_EXCEEDED, as `LocalShard`; the signal's reason */
  search(shards: LocalShards, search: ShardSearch, options: ShardSearchOptions): Promise<ShardResult>;
}
