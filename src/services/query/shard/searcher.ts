/** Searches local shards, and restarts if a segment fails halfway through. */
import { setMaxListeners } from 'node:events';
import { linkAbort } from '../../../lib/async/abort.js';
import type {
  LocalShards,
  ShardResult,
  ShardSearch,
  ShardSearcher,
  ShardSearchOptions,
} from '../common/shard-search.js';
import { SearchPass, SegmentFailed, type SearcherOptions } from './search.js';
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
        const pass = new SearchPass({ ...this.#options, workers }, shards, search, stop, options);
        return await pass.run(isUsable, needsText);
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
