/** Searches local shards, and restarts if a segment fails halfway through. */
import { setMaxListeners } from 'node:events';
import { linkAbort } from '../../../lib/async/abort.js';
import type {
  LocalShards,
  ShardMember,
  ShardResult,
  ShardSearch,
  ShardSearcher,
  ShardSearchOptions,
} from '../common/shard-search.js';
import type { SearcherOptions } from './pass-context.js';
import { SegmentFailed } from './pending-parts.js';
import { SearchPass } from './search.js';
import type { SearchSegment } from '../common/segments.js';

/** After this many restarts, the search scans batches in place of all derived files. */
const restartsMax = 3;

export class Searcher implements ShardSearcher {
  readonly #options: SearcherOptions;

  constructor(options: SearcherOptions) {
    this.#options = options;
  }

  async search(shards: LocalShards, search: ShardSearch, options: ShardSearchOptions): Promise<ShardResult> {
    const { signal, workers = this.#options.workers } = options;
    const { index, clock, configuration } = this.#options;
    const { threads, series, resultBytes } = configuration.query;
    const { members, joint } = shards;
    const taskInput = {
      search,
      topic: (members[0] as ShardMember).topic,
      shard: joint.indexes[0] as number,
      joint: members.length > 1 ? joint : undefined,
      limits: { series, resultBytes },
    };
    const unreadable = new Set<string>();
    let needsText = search.type === 'hits' || search.type === 'shapes';
    for (let restarts = 0; ; restarts += 1) {
      signal.throwIfAborted();
      const isUsable = ({ path, isSealed = false }: SearchSegment): boolean =>
        (restarts <= restartsMax || isSealed) && !unreadable.has(path);
      const stop = new AbortController();
      // Each job adds a listener, and a search of the repository has many jobs.
      setMaxListeners(0, stop.signal);
      const unlink = linkAbort(stop, signal);
      try {
        const context = { workers, index, clock, threads, shards, taskInput, caller: options, signal: stop.signal };
        return await new SearchPass(context, stop, { isUsable, needsText }).run();
      } catch (error) {
        if (!(error instanceof SegmentFailed)) throw error;
        if (error.why === 'textless') needsText = true;
        else unreadable.add(error.segment.path);
      } finally {
        unlink();
      }
    }
  }
}
