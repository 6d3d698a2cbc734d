/** What erasure needs of search and of exports. The simulator has stand-ins for both. */
import type { EraseRequest, ErasureExport } from '../../../lib/proto/generated/logboom/v1/erasures.js';
import type { Hit } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { CallContext } from '../../../server/api/common/context.js';

export interface ShardPositions {
  readonly stream: string;
  readonly epoch: number;
  /** Ascending pairs of a first seq and one above the last. */
  readonly ranges: readonly number[];
}

export interface Matches {
  /** Every shard that was searched, also those without a match. */
  readonly shards: readonly ShardPositions[];
  /** Of topics that the caller may read. */
  readonly samples: readonly Hit[];
  readonly scopeToken: string;
}

export interface ErasureSearch {
  /** The topics that the request or its selector names. @throws LogboomError QUERY_INVALID, also for a metric query */
  topicsNamed(request: EraseRequest, signal: AbortSignal): Promise<readonly string[]>;
  /** Searches the topics that the caller may read or erase, except the audit topic. It fails if a shard cannot be searched. */
  find(request: EraseRequest, context: CallContext): Promise<Matches>;
}

export type ExportedFiles = (
  shards: readonly ShardPositions[],
  filesMax: number,
  signal: AbortSignal,
) => Promise<ErasureExport[]>;
