/** Implements Query, ListSources and SearchShard, with their admission, timeouts, messages and metrics. */
import type { CallContext, MessageSink, ServiceMethods } from '../../../server/api/index.js';
import { orAborted } from '../../../lib/async/abort.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { latencyBoundsSeconds, type Counter, type Histogram } from '../../../lib/base/ports/metrics.js';
import type { Init } from '../../../lib/proto/codec.js';
import {
  ResultType,
  type ListSourcesRequest,
  type QueryRequest,
  type QueryResponse,
} from '../../../lib/proto/generated/logboom/v1/query.js';
import { encodeColdResponse } from '../../../server/api/wire/cold-messages.js';
import { methods } from '../../../lib/proto/methods.js';
import { encodeHits, inMessages } from '../common/messages.js';
import type { QueryParts } from '../common/parts.js';
import type { Peers } from '../common/peers.js';
import type { ShardSearcher } from '../common/shard-search.js';
import { partialsOf } from '../shard/partials.js';
import { Admission } from './admission.js';
import { countPage, isCount } from './count-page.js';
import { LocalSearches } from './local-searches.js';
import { logPage } from './log-page.js';
import { metricResult, type MetricParts } from './metric-result.js';
import { parseInWorker } from './plan.js';
import { withProgress } from './progress.js';
import { QueryRun } from './query-run.js';
import { byOf, invalidField, limitOf, timeOf } from './requests.js';
import { RoutedSearches } from './routed-searches.js';
import { withTimeLimit } from './time-limit.js';

export function fanOutMethods(
  parts: QueryParts,
  searcher: ShardSearcher,
  peers: Peers,
): Pick<ServiceMethods<'QueryService'>, 'query' | 'listSources' | 'searchShard'> & { readonly runs: QueryRuns } {
  const local = new LocalSearches(parts, searcher, peers);
  const runs = new QueryRuns(parts, new RoutedSearches(parts, local));
  const metricParts = { ...parts, largeEvaluations: new Semaphore(Math.max(1, parts.configuration.query.threads - 1)) };
  return {
    runs,
    query: (request, sink, context) => runs.run(request, context, (run) => serveQuery(metricParts, run, request, sink)),
    listSources: (request, context) =>
      runs.run(request, context, async (run) => {
        const sources = await run.attempt(() => sourceList(parts, run, request));
        // Concatenated protobuf messages decode as one message with the fields of all.
        return Buffer.concat([sources, encodeColdResponse(methods.ListSources, { stats: run.stats, gaps: run.gaps })]);
      }),
    searchShard: (request, sink, context) => local.serve(request, sink, context),
  };
}

async function serveQuery(
  parts: MetricParts,
  run: QueryRun,
  request: QueryRequest,
  sink: MessageSink<Init<QueryResponse> | Buffer>,
): Promise<void> {
  const { signal } = run.context;
  // Writes use the query's signal, so that a caller that stops reading loses its permit at the timeout.
  const write = (message: Init<QueryResponse> | Buffer): Promise<void> => orAborted(sink.write(message), signal);
  const query = await parseInWorker(run.permit, request.query, signal);
  // Whether an instant query is a vector or a scalar is known only with its result.
  const metricType = request.stepMs > 0 ? ResultType.RESULT_TYPE_MATRIX : ResultType.RESULT_TYPE_UNSPECIFIED;
  const expected = query.type === 'log' ? ResultType.RESULT_TYPE_HITS : metricType;
  const result = await withProgress(
    { clock: parts.environment.clock, signal },
    () => write({ type: expected, stats: run.stats, done: false }),
    () =>
      run.attempt(() => {
        if (query.type === 'log') return logPage(parts, run, request, query);
        const hasPages = request.budgetMs !== undefined && isCount(query);
        return (hasPages ? countPage : metricResult)(parts, run, request, query);
      }),
  );
  const { type, hits = [], messages, nextPageToken = '', tailToken = '', searched } = result;
  let head: Buffer | undefined;
  const headOf = (): Buffer => (head ??= encodeColdResponse(methods.Query, { type, stats: run.stats, done: false }));
  for (const some of inMessages(hits)) await write(encodeHits(some, headOf()));
  for (const message of messages) await write(Buffer.concat([headOf(), message]));
  await write({ type, stats: run.stats, done: true, nextPageToken, tailToken, searched, gaps: run.gaps });
}

export class QueryRuns {
  readonly #parts: QueryParts;
  readonly #searches: RoutedSearches;
  readonly #admission: Admission;
  readonly #count: Counter;
  readonly #seconds: Histogram;
  readonly #scannedBytes: Counter;

  constructor(parts: QueryParts, searches: RoutedSearches) {
    const { metrics } = parts.environment;
    const { concurrent, waiting, resultBytes } = parts.configuration.query;
    this.#parts = parts;
    this.#searches = searches;
    this.#count = metrics.counter(
      'logboom_query_requests_total',
      'Calls of Query, ListSources and FindPatterns, by outcome: complete, partial, or the reason of the error.',
    );
    this.#seconds = metrics.histogram(
      'logboom_query_duration_seconds',
      'Duration of Query, ListSources and FindPatterns calls, including time in the queue (query.concurrent).',
      [...latencyBoundsSeconds, 30, 60],
    );
    this.#scannedBytes = metrics.counter(
      'logboom_query_scanned_bytes_total',
      'Uncompressed bytes that were scanned, on any node, for the queries that this node received.',
    );
    const running = metrics.gauge('logboom_query_running', 'Running queries, limited by query.concurrent.');
    running.set(0);
    this.#admission = new Admission({
      workers: parts.workers,
      permits: concurrent,
      waiting: { max: waiting, setting: 'query.waiting', what: 'queries' },
      aheadBytes: resultBytes,
      onRunning: (permits) => running.set(permits),
    });
  }

  async run<Result>(
    request: { readonly allowPartial: boolean },
    outer: CallContext,
    work: (run: QueryRun) => Promise<Result>,
  ): Promise<Result> {
    const { clock } = this.#parts.environment;
    const { threads } = this.#parts.configuration.query;
    const startMs = clock.monotonicMs();
    const allowPartial = request.allowPartial || outer.staleView !== undefined;
    let outcome = 'complete';
    try {
      return await withTimeLimit(this.#parts, outer, (context) =>
        this.#admission.run(context.signal, async (permit) => {
          const run = new QueryRun(
            this.#searches,
            { clock, threads, receivedMs: startMs },
            context,
            permit,
            allowPartial,
          );
          try {
            return await work(run);
          } finally {
            this.#scannedBytes.add(run.stats.bytesScanned);
            if (run.gaps.length > 0) outcome = 'partial';
          }
        }),
      );
    } catch (error) {
      outcome = isLogboomError(error) ? error.reason : 'INTERNAL';
      throw error;
    } finally {
      this.#count.add(1, { outcome });
      this.#seconds.observe((clock.monotonicMs() - startMs) / 1000);
    }
  }
}

/** Implements ListSources. Returns an encoded ListSourcesResponse without stats and gaps. */
async function sourceList(parts: QueryParts, run: QueryRun, request: ListSourcesRequest): Promise<Uint8Array> {
  const { sources: sourcesMax } = parts.configuration.query;
  const by = byOf(request);
  const namesOnly = request.namesOnly;
  const { signal } = run.context;
  const selector = request.selector.trim() === '' ? '{}' : request.selector;
  const limit = limitOf(request.limit ?? sourcesMax, 'query.sources', sourcesMax);
  const search = { type: 'sources', selector, time: timeOf(request), by, namesOnly, limit } as const;
  const query = await parseInWorker(run.permit, selector, signal);
  if (query.type !== 'log' || query.stages.length > 0) {
    throw invalidField('selector', 'must be a selector alone, such as {app="web"}');
  }
  const { shards } = await run.listShards(parts, { ...request, text: selector, query });

  const held = partialsOf(run.permit.workers, { search, limits: parts.configuration.query }, signal);
  await run.searchTogether([
    { shards, search: () => search, take: ({ partial }, { ranks }) => held.add(ranks[0] as number, partial) },
  ]);
  return held.finish();
}
