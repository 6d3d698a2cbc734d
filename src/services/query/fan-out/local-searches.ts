/** Searches of the replicas on this node, for its own queries and for those of other nodes (SearchShard). */
import { FairQueue } from '../../../lib/async/fair-queue.js';
import type { CallContext, MessageSink } from '../../../server/api/index.js';
import { orAborted } from '../../../lib/async/abort.js';
import { LogboomError } from '../../../lib/base/errors.js';
import type { Gauge } from '../../../lib/base/ports/metrics.js';
import { isSystemStream } from '../../../lib/base/shards.js';
import type { SearchShardRequest } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { Init } from '../../../lib/proto/codec.js';
import { methods, type ResponseOf } from '../../../lib/proto/methods.js';
import type { QueryParts } from '../common/parts.js';
import type { Peers } from '../common/peers.js';
import type { QueryBatch, TimeRange } from '../common/records.js';
import {
  isRemoteAt,
  noSearchStats,
  type LocalShard,
  type LocalShards,
  type SamplesSearch,
  type SearchStats,
  type ShardResult,
  type ShardSearch,
  type ShardSearcher,
  type ShardSearchOptions,
} from '../common/shard-search.js';
import { leavesOf } from '../common/syntax.js';
import { mergeSamplesTask } from '../shard/pool-tasks.js';
import { Admission, type QueryPermit } from './admission.js';
import { holdsShard, isInRepository, openShards } from './open-shard.js';
import { parseInWorker } from './plan.js';
import { withProgress } from './progress.js';
import { sharingOf } from './remote-search.js';
import { invalidField } from './requests.js';
import { pinnedShardsOf, shardBudgetOf, shardResponsesOf, shardSearchOf } from './shard-messages.js';
import { shardsAtOnce } from './shard-searches.js';
import type { PinnedShard } from './shards.js';
import { withTimeLimit } from './time-limit.js';
import { readPermission } from './shard-listing.js';
import { leafAt } from '../metrics/push-down.js';
import { timeOfLeaf } from '../metrics/windows.js';

export interface AdmittedSearch
  extends
    Pick<ShardSearchOptions, 'signal' | 'onProgress' | 'gapReasons' | 'untilNanos' | 'budget'>,
    Pick<CallContext, 'authorization' | 'deadlineUnixMs'> {
  /** If set, no other replica gets a share of the search. */
  readonly staysHere?: boolean;
  readonly permit: QueryPermit;
  /** The search awaits this before it takes much memory. Without it, the search does not wait. */
  readonly awaitSlot?: () => Promise<void>;
}

export class LocalSearches {
  readonly #parts: QueryParts;
  readonly #searcher: ShardSearcher;
  readonly #peers: Peers;
  /**
   * Searches for other nodes have their own permits. A holder waits for another node only until it takes its share back, so
   * nodes cannot deadlock.
   */
  readonly #admission: Admission;
  readonly #loads = new Loads();
  readonly #runningGauge: Gauge;
  #running = 0;

  constructor(parts: QueryParts, searcher: ShardSearcher, peers: Peers) {
    const { concurrent, waiting, resultBytes } = parts.configuration.query;
    this.#parts = parts;
    this.#searcher = searcher;
    this.#peers = peers;
    this.#admission = new Admission({
      workers: parts.workers,
      permits: concurrent * shardsAtOnce.large,
      waiting: { max: waiting, setting: 'query.waiting', what: 'searches' },
      aheadBytes: resultBytes,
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

  async search(shards: readonly PinnedShard[], search: ShardSearch, options: AdmittedSearch): Promise<ShardResult> {
    const { signal, onProgress, gapReasons = [], permit, awaitSlot, untilNanos, budget } = options;
    const { workers, onRemote } = permit;
    const time = search.type === 'samples' ? await timeOfSamples(search, permit, signal) : undefined;
    const local = this.#loads.allQueued(await openShards(this.#parts, shards, signal), permit, signal, awaitSlot);
    this.#runningGauge.set((this.#running += shards.length));
    try {
      return await this.#searcher.search(local, search, {
        time,
        signal,
        onProgress,
        gapReasons,
        workers,
        onRemote,
        untilNanos,
        budget,
        sharing: options.staysHere === true ? undefined : sharingOf(this.#parts, this.#peers, options),
      });
    } finally {
      this.#runningGauge.set((this.#running -= shards.length));
    }
  }

  /**
   * Serves SearchShard. Progress is reported even while the search is queued, because the calling node treats silence
   * as a failure.
   */
  serve(request: SearchShardRequest, sink: MessageSink<Buffer>, outer: CallContext): Promise<void> {
    const { environment, configuration } = this.#parts;
    return withTimeLimit(this.#parts, outer, async ({ signal }) => {
      const shards = pinnedShardsOf(request);
      // The method table checks only the first shard.
      for (const { stream } of request.furtherShards) {
        outer.caller.require(readPermission, stream);
        outer.onRead?.(stream);
      }
      const search = shardSearchOf(request, configuration.query);
      if (request.isShare) this.#requireFit(request, search);
      const budget = shardBudgetOf(request, environment.clock.monotonicMs());
      const write = (message: Init<ResponseOf<'SearchShard'>>): Promise<void> =>
        orAborted(sink.write(methods.SearchShard.response.encode(message)), signal);
      let stats = noSearchStats;
      let readsRepository = false;
      const onProgress = (work: SearchStats): void => void (stats = work);
      const { gapReasons } = request;
      await this.#admission.run(signal, async (given) => {
        const onRemote = (): void => {
          readsRepository = true;
          given.onRemote();
        };
        const permit = { ...given, onRemote };
        const result = await withProgress(
          { clock: environment.clock, signal },
          () => write({ stats, readsRepository }),
          () =>
            permit.attempt(async (attempt) => {
              await this.#check(search, permit, attempt);
              for (const shard of shards) this.#requireReplica(shard);
              const found = await this.search(shards, search, {
                signal: attempt,
                onProgress,
                gapReasons,
                permit,
                budget,
                authorization: outer.authorization,
                deadlineUnixMs: outer.deadlineUnixMs,
                staysHere: request.isShare,
              });
              if (search.type !== 'samples' || request.samples?.packedSums === true) return found;
              const asJson = request.samples?.binary === true ? ('sums' as const) : true;
              const input = { ...search, limits: configuration.query, partials: [found.partial], asJson };
              return { ...found, partial: await permit.workers.run(mergeSamplesTask, input, [], attempt) };
            }),
        );
        for (const message of shardResponsesOf(result)) await write(message);
      });
    });
  }

  /** Validates the search, because any client that may read the shard can call SearchShard. */
  async #check(search: ShardSearch, permit: QueryPermit, signal: AbortSignal): Promise<void> {
    const query = await parseInWorker(permit, search.type === 'sources' ? search.selector : search.query, signal);
    const fits =
      query.type === 'log'
        ? search.type === 'hits' || search.type === 'shapes' || (search.type === 'sources' && query.stages.length === 0)
        : search.type === 'samples' && search.leaf < leavesOf(query).length;
    if (!fits) throw invalidField('query', `does not fit a search for ${search.type}`);
  }

  /** Refuses a share that this node's own limits would cut, or that it would have to fetch from the repository. */
  #requireFit({ stream, fromSeq, hits, sources }: SearchShardRequest, search: ShardSearch): void {
    const isCut =
      (search.type === 'hits' && (search.limit !== hits?.limit || search.bytesMax !== hits.maxBytes)) ||
      (search.type === 'sources' && search.limit !== sources?.limit);
    if (isCut) throw invalidField('is_share', "is set for a search beyond this node's limits");
    // The oldest records leave a disk first.
    if (isInRepository(this.#parts, stream, fromSeq))
      throw new LogboomError('SEGMENT_UNAVAILABLE', 'this replica has the records of the share only in the repository');
  }

  /** SearchShard is never forwarded to a leader, and keeps the reason that release 0.2.0 gives. */
  #requireReplica({ stream }: PinnedShard): void {
    const { router, hasReplica } = this.#parts.services;
    const partition = router.partitionOf(stream);
    // The router hides system streams, on every node alike.
    if (hasReplica(partition) || isSystemStream(stream)) return;
    throw new LogboomError('PARTITION_NOT_FOUND', `there is no partition ${partition} on this node`, {
      facts: { partition },
    });
  }
}

async function timeOfSamples(
  { query, leaf, steps }: SamplesSearch,
  permit: QueryPermit,
  signal: AbortSignal,
): Promise<TimeRange | undefined> {
  const parsed = await parseInWorker(permit, query, signal);
  return parsed.type === 'log' ? undefined : timeOfLeaf(leafAt(parsed, leaf).range, steps);
}

/**
 * The limit applies to all searches together. A load of many small batches costs the main thread some 10 ms, and those
 * that end together do so in one turn of the event loop.
 */
const loadsAtOnce = 3;
const loadedBytesPerMs = 200_000;

type Permit = Pick<QueryPermit, 'share' | 'hold'>;

const bytesOf = (batches: readonly QueryBatch[]): number =>
  batches.reduce((sum, { payload }) => sum + payload.length, 0);

/** Shares the loading of stored batches fairly among searches. */
export class Loads {
  readonly #queue = new FairQueue(loadsAtOnce);

  /** @param awaitSlot is awaited unless the load is the first, and from this node's disk */
  queued(shard: LocalShard, permit: Permit, signal: AbortSignal, awaitSlot?: () => Promise<void>): LocalShard {
    let loads = 0;
    return {
      ...shard,
      load: async (range, storedBytesMax, options) => {
        const isRemote = isRemoteAt(shard, range.fromSeq);
        if (awaitSlot !== undefined && (loads++ > 0 || isRemote)) await awaitSlot();
        // Loads from the repository have their own budget, and would otherwise hold these slots while they wait.
        const load = (): Promise<QueryBatch[]> => shard.load(range, storedBytesMax, options);
        return this.#run(load, bytesOf, permit, isRemote ? undefined : signal);
      },
    };
  }

  allQueued(shards: LocalShards, permit: Permit, signal: AbortSignal, awaitSlot?: () => Promise<void>): LocalShards {
    const bytesOfAll = (all: (QueryBatch[] | undefined)[]): number =>
      all.reduce((sum, each = []) => sum + bytesOf(each), 0);
    return {
      ...shards,
      open: (at) => this.queued(shards.open(at), permit, signal, awaitSlot),
      loadShort: (ranges) => this.#run(() => shards.loadShort(ranges), bytesOfAll, permit, signal),
    };
  }

  /** @param signal ends the wait for a slot. Without it, the load takes none. */
  async #run<Loaded>(
    load: () => Promise<Loaded>,
    sizeOf: (loaded: Loaded) => number,
    permit: Permit,
    signal: AbortSignal | undefined,
  ): Promise<Loaded> {
    const release = signal && (await this.#queue.acquire(permit.share, signal));
    let bytes = 0;
    try {
      const loaded = await load();
      permit.hold((bytes = sizeOf(loaded)));
      return loaded;
    } finally {
      release?.(bytes / loadedBytesPerMs);
    }
  }
}
