/** Searches a range of one local shard, and restarts if a segment fails halfway through. */
import { setMaxListeners } from 'node:events';
import { linkAbort } from '../../../lib/async/abort.js';
import type { SeqRange } from '../common/records.js';
import type {
  LocalShard,
  ShardResult,
  ShardSearch,
  ShardSearcher,
  ShardSearchOptions,
} from '../common/shard-search.js';
import { SearchPass, SegmentFailed, type SearcherOptions } from './search.js';
import { listSegments } from './shard-walk.js';

/** After this many restarts, the search ignores segments and scans all batches. */
const restartsMax = 3;

export class Searcher implements ShardSearcher {
  readonly #options: SearcherOptions;

  constructor(options: SearcherOptions) {
    this.#options = options;
  }

  async search(
    shard: LocalShard,
    range: SeqRange,
    search: ShardSearch,
    options: ShardSearchOptions,
  ): Promise<ShardResult> {
    const { signal, workers = this.#options.workers } = options;
    const unreadable = new Set<string>();
    let needsText = search.type === 'hits' || search.type === 'shapes';
    for (let restarts = 0; ; restarts += 1) {
      signal.throwIfAborted();
      const all = restarts > restartsMax ? [] : await listSegments({ shard, index: this.#options.index, signal });
      const segments = unreadable.size === 0 ? all : all.filter(({ path }) => !unreadable.has(path));
      const stop = new AbortController();
      // Each job adds a listener, and a search of the repository has many jobs.
      setMaxListeners(0, stop.signal);
      const unlink = linkAbort(stop, signal);
      try {
        const pass = new SearchPass({ ...this.#options, workers }, shard, search, stop, options);
        return await pass.run(range, segments, needsText);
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
