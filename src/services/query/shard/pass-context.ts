/** The inputs that all modules of a search pass share. */
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { Configuration } from '../../../server/config/index.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { SearchIndex } from '../common/segments.js';
import type { LocalShards, ShardSearchOptions } from '../common/shard-search.js';
import type { SearchTaskInput } from '../scan/compiled-search.js';

export interface SearcherOptions {
  readonly workers: Workers;
  readonly index: SearchIndex;
  readonly configuration: { readonly query: Pick<Configuration['query'], 'threads' | 'series' | 'resultBytes'> };
  readonly clock: Clock;
}

export interface PassContext extends Omit<SearcherOptions, 'configuration'> {
  readonly threads: number;
  readonly shards: LocalShards;
  readonly taskInput: SearchTaskInput;
  readonly caller: Omit<ShardSearchOptions, 'signal' | 'workers'>;
  /** This signal aborts when the caller's does, and when a job fails. */
  readonly signal: AbortSignal;
}

/** A worker's task is sized to take this long, because other queries wait behind it. */
export const taskMs = 30;
