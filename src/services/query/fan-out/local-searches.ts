/** Searches of the replicas on this node, for its own queries and for those of other nodes (SearchShard). */
import type { CallContext, MessageSink } from '../../../server/api/common/context.js';
import { orAborted } from '../../../lib/async/abort.js';
import type { Gauge } from '../../../lib/base/ports/metrics.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { SearchShardRequest } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { Init } from '../../../lib/proto/codec.js';
import { methods, type ResponseOf } from '../../../lib/proto/methods.js';
import type { QueryParts } from '../common/parts.js';
import { noWork } from '../common/shard-search.js';
import type { ShardResult, ShardSearch, ShardSearcher, ShardSearchOptions } from '../common/shard-search.js';
import { leavesOf } from '../logql/leaves.js';
import { holdsShard, openShard } from './open-shard.js';
import { parseInWorker } from './plan.js';
import { withProgress } from './progress.js';
import { invalidField } from './requests.js';
import { pinnedShardOf, shardResponsesOf, shardSearchOf } from './shard-messages.js';
import type { PinnedShard } from './shards.js';
import { withTimeLimit } from './time-limit.js';

/** Of one query. */
export const shardsAtOnce = 4;

export class LocalSearches {
  readonly #parts: QueryParts;
  readonly #searcher: ShardSearcher;
  /** Not the turns of queries: who holds one of these waits for no other node's, so nodes cannot wait for each other. */
  readonly #turns: Semaphore;
  readonly #runningGauge: Gauge;
  #running = 0;

  constructor(parts: QueryParts, searcher: ShardSearcher) {
    const { concurrent, waiting } = parts.configuration.query;
    this.#parts = parts;
    this.#searcher = searcher;
    this.#turns = new Semaphore(concurrent * shardsAtOnce, {
      max: waiting,
      setting: 'query.waiting',
      what: 'searches',
    });
    this.#runningGauge = parts.environment.metrics.gauge(
      'logboom_query_shards_running',
      "Searches of a shard on this node, for its own queries and for other nodes'.",
    );
    this.#runningGauge.set(0);
  }

  holds(shard: PinnedShard): boolean {
    return holdsShard(this.#parts, shard);
  }

  async search(shard: PinnedShard, search: ShardSearch, options: ShardSearchOptions): Promise<ShardResult> {
    const release = await this.#turns.acquire(1, options.signal, { alwaysWaits: true });
    return this.#search(shard, search, options).finally(release);
  }

  /** SearchShard. It reports progress while it waits for a turn, too: the other node takes silence for a failure. */
  serve(request: SearchShardRequest, sink: MessageSink<Buffer>, outer: CallContext): Promise<void> {
    const { environment, configuration } = this.#parts;
    return withTimeLimit(this.#parts, outer, async ({ signal }) => {
      const shard = pinnedShardOf(request);
      const search = shardSearchOf(request, configuration.query);
      const write = (message: Init<ResponseOf<'SearchShard'>>): Promise<void> =>
        orAborted(sink.write(methods.SearchShard.response.encode(message)), signal);
      let stats = noWork;
      let release: (() => void) | undefined;
      try {
        const result = await withProgress(
          { clock: environment.clock, signal },
          () => write({ stats }),
          async () => {
            release = await this.#turns.acquire(1, signal);
            await this.#check(search, signal);
            return this.#search(shard, search, { signal, onProgress: (work) => (stats = work) });
          },
        );
        for (const message of shardResponsesOf(result)) await write(message);
      } finally {
        release?.();
      }
    });
  }

  /** Anyone who may read the shard may call, not only nodes. */
  async #check(search: ShardSearch, signal: AbortSignal): Promise<void> {
    const query = await parseInWorker(this.#parts, search.type === 'sources' ? search.selector : search.query, signal);
    const fits =
      query.type === 'log'
        ? search.type === 'hits' || (search.type === 'sources' && query.stages.length === 0)
        : search.type === 'samples' && search.leaf < leavesOf(query).length;
    if (!fits) throw invalidField('query', `does not fit a search for ${search.type}`);
  }

  async #search(shard: PinnedShard, search: ShardSearch, options: ShardSearchOptions): Promise<ShardResult> {
    const local = await openShard(this.#parts, shard, options.signal);
    const range = { fromSeq: shard.firstSeq, toSeq: shard.nextSeq };
    this.#runningGauge.set(++this.#running);
    try {
      return await this.#searcher.search(local, range, search, options);
    } finally {
      this.#runningGauge.set(--this.#running);
    }
  }
}
