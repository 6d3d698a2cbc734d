/** The interfaces of erasure to search and to exports. The simulator has stand-ins for both. */
import type { EraseRequest, ErasureExport, OtherRecords } from '../../../lib/proto/generated/logboom/v1/erasures.js';
import type { Hit } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { CallContext } from '../../../server/api/index.js';

export interface ShardPositions {
  readonly stream: string;
  readonly epoch: number;
  /** The seqs as ascending half-open ranges: `[3, 5, 9, 10]` means 3, 4 and 9. */
  readonly ranges: readonly number[];
  /** The shard's last append time after the search, from feature level 6. No match is newer. */
  readonly lastAppendMs?: number | undefined;
}

export interface ErasureMatches {
  /** Every shard that was searched, including those without a match. */
  readonly shards: readonly ShardPositions[];
  /** The samples come only from topics that the caller may read. */
  readonly samples: readonly Hit[];
  readonly scopeToken: string;
  readonly others?: OtherRecords | undefined;
  /** The topics with snapshots of a replicated state whose matches stay. They are not among the ranges and the samples. */
  readonly spared?: readonly string[] | undefined;
  /** See `EraseResponse.missing_topics`. */
  readonly missingTopics?: string[] | undefined;
}

export interface ErasureSearch {
  /**
   * Returns the topics that the request or its selector names. @throws LogboomError QUERY_INVALID, also for a metric
   * query
   */
  topicsNamed(request: EraseRequest, signal: AbortSignal): Promise<readonly string[]>;
  /** Searches the topics that the caller may read or erase, except the audit topic. It fails if a shard cannot be searched. */
  find(request: EraseRequest, context: CallContext): Promise<ErasureMatches>;
}

export type ExportedFiles = (
  shards: readonly ShardPositions[],
  filesMax: number,
  signal: AbortSignal,
) => Promise<ErasureExport[]>;
