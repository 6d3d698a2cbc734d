import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import type { Init } from '../../lib/proto/codec.js';
import { PatternSummary, QueryStats as StatsMessage, ResultType } from '../../lib/proto/generated/logboom/v1/query.js';
import type * as wire from '../../lib/proto/generated/logboom/v1/query.js';
import { Direction } from '../../lib/proto/generated/logboom/v1/streams.js';
import { methods } from '../../lib/proto/methods.js';
import { ClientError } from '../common/errors.js';
import { resuming, tailSilenceMs, type ResumeOptions } from '../read/resuming.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { collectResponses, lastOf, responses } from './calls.js';
import { fieldsOf, hitsOf, reportGaps, searchedFieldOf } from './results.js';
import { addSeries } from './series-sum.js';
import type {
  CompiledSearch,
  EmptySearchCause,
  GapOptions,
  Hit,
  HitPage,
  LabelList,
  MetricPage,
  MetricResult,
  PatternList,
  QueryStats,
  QueryTailPage,
  SourceContext,
  SourceList,
} from './results.js';
import type { StaleOptions } from '../wire/staleness.js';

/** Times are event times, in nanoseconds since the Unix epoch. There is no deadline unless `deadlineMs` sets one, for each page. */
interface ScopeOptions extends CallOptions, GapOptions, StaleOptions {
  /** The topics to search, each of which must exist. The default is all that the caller may read. */
  readonly topics?: readonly string[] | undefined;
  readonly startNanos?: bigint | undefined;
  /** Hits and sources end before this time; a metric query is evaluated up to and at it, by default now. */
  readonly endNanos?: bigint | undefined;
  /** Reports a shard that cannot be searched as a gap in the result, instead of failing. */
  readonly allowPartial?: boolean | undefined;
}

export interface CompileOptions extends CallOptions {
  /** Takes all valid LogQL as LogQL. Otherwise mere arithmetic, such as `502`, is text to search for. */
  readonly preferLogql?: boolean | undefined;
}

export interface QueryOptions extends ScopeOptions {
  /** Receives the work done so far. The counts restart with each page, and when a query is retried. */
  readonly onProgress?: ((stats: QueryStats) => void) | undefined;
}

export interface HitPageOptions extends QueryOptions {
  /** Returns the newest hits first. */
  readonly reverse?: boolean | undefined;
  /** A page has 100 hits by default. `pages` and `hits` have no limit by default. */
  readonly limit?: number | undefined;
  /** Use the token with the same query, topics, times and direction as before. */
  readonly pageToken?: string | undefined;
  /**
   * Ends a page after about this time, with what it has found, so that no time range is too long. A page may then be empty
   * and still have a token. Servers of release 0.4.0 ignore it.
   */
  readonly budgetMs?: number | undefined;
}

export interface HitOptions extends HitPageOptions {
  /** The number of hits per page. The default is 1,000 for the first page, so that it arrives quickly, and then 10,000. */
  readonly pageSize?: number | undefined;
}

export interface MetricOptions extends QueryOptions {
  /**
   * Evaluates at `startNanos`, which is then required, and at every step after it. Without a step, the query is
   * evaluated once, at `endNanos`.
   */
  readonly stepMs?: number | undefined;
}

export interface MetricPageOptions extends MetricOptions, Pick<HitPageOptions, 'budgetMs' | 'pageToken'> {}

export interface EmptySearchOptions extends Omit<ScopeOptions, 'onGap'> {
  /** The caller has searched the whole range without a hit, so the server does not repeat that search. */
  readonly knownEmpty?: boolean | undefined;
}

export interface PatternOptions extends QueryOptions {
  /** The step of the trends. The default gives up to 60 steps. */
  readonly stepMs?: number | undefined;
  /** Returns only the patterns that are new, gone or surging against this much time before `startNanos`. */
  readonly compareMs?: number | undefined;
  /** A pattern comes once for each level that its lines have. */
  readonly byLevel?: boolean | undefined;
  /** Returns `records` in place of `patterns`. The call fails with QUERY_LIMIT_EXCEEDED where it would have to sample. */
  readonly each?: boolean | undefined;
}

export interface QueryTailOptions extends Omit<ResumeOptions, 'deadlineMs'>, GapOptions {
  readonly topics?: readonly string[] | undefined;
  /** A page of a query or of a tail has this token. Without it, the tail has the records that are appended from now on. */
  readonly tailToken?: string | undefined;
}

export interface SourceOptions extends ScopeOptions {
  /** A selector such as `{app="web"}`. The default is all records. */
  readonly selector?: string | undefined;
  readonly limit?: number | undefined;
}

export interface SourceContextOptions extends CallOptions, StaleOptions {
  /** The number of records on each side, from 0 to 5,000. The default is 5. */
  readonly before?: number | undefined;
  readonly after?: number | undefined;
}

const metricTypes: Partial<Record<ResultType, MetricResult['type']>> = {
  [ResultType.RESULT_TYPE_MATRIX]: 'matrix',
  [ResultType.RESULT_TYPE_VECTOR]: 'vector',
  [ResultType.RESULT_TYPE_SCALAR]: 'scalar',
};

const firstPageSize = 1000;
const laterPageSize = 10_000;
const countBudgetMs = 1000;
const contextSeqsMax = 1000;
/** A result is held whole in memory, so the records of one call are bounded. */
const contextHitsMax = 20_000;

/** Queries in LogQL; `client.search`. */
export class Search {
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /**
   * Compiles a search, such as `timeout status>=500`, to the LogQL that the other methods take. LogQL stays as it is.
   *
   * @throws LogboomError QUERY_INVALID, with the `line` and `column` of the mistake
   */
  compile(search: string, options: CompileOptions = {}): Promise<CompiledSearch> {
    const request = { search, preferLogql: options.preferLogql };
    return collectResponses(this.#connection, methods.CompileSearch, request, options, onlyResponse);
  }

  /** Finds the term that removed the last hits of a search or a log query, or that its time range did. */
  whyEmpty(search: string, options: EmptySearchOptions = {}): Promise<EmptySearchCause> {
    const request = { search, knownEmpty: options.knownEmpty, ...scopeOf(options) };
    return collectResponses(this.#connection, methods.ExplainEmptySearch, request, options, onlyResponse);
  }

  /** Returns one page of a log query, ordered by time, topic, shard and seq. */
  async page(query: string, options: HitPageOptions = {}): Promise<HitPage> {
    const page = await this.#page(query, options);
    reportGaps(page.gaps, options);
    return page;
  }

  /** Yields all pages, and prefetches the next one. Every page sees the records that the first page saw. */
  async *pages(query: string, options: HitOptions = {}): AsyncIterableIterator<HitPage> {
    const left = new AbortController();
    const signal = options.signal ? AbortSignal.any([options.signal, left.signal]) : left.signal;
    let wanted = options.limit ?? Number.POSITIVE_INFINITY;
    let serverMax = Number.POSITIVE_INFINITY;
    const fetch = async (pageToken: string | undefined, size: number): Promise<HitPage> => {
      const limit = Math.min(wanted, options.pageSize ?? size, serverMax);
      try {
        return await this.#page(query, { ...options, signal, pageToken, limit });
      } catch (error) {
        // The server's pages may be set to be smaller.
        const isTooMany = isLogboomError(error) && error.facts['limit'] === 'query.hits';
        if (!isTooMany || !(Number(error.facts['max']) < limit)) throw error;
        serverMax = Number(error.facts['max']);
        return fetch(pageToken, size);
      }
    };
    try {
      let next: Promise<HitPage> | undefined = fetch(options.pageToken, firstPageSize);
      while (next) {
        const page: HitPage = await next;
        reportGaps(page.gaps, options);
        wanted -= page.hits.length;
        next = page.nextPageToken !== undefined && wanted > 0 ? fetch(page.nextPageToken, laterPageSize) : undefined;
        // A failure of the prefetch is thrown when the page is awaited, which may never happen.
        next?.catch(() => {});
        yield page;
      }
    } finally {
      left.abort();
    }
  }

  /** Works like {@link pages}, but yields single hits. */
  async *hits(query: string, options: HitOptions = {}): AsyncIterableIterator<Hit> {
    for await (const page of this.pages(query, options)) yield* page.hits;
  }

  /** Evaluates a metric query. */
  async metrics(query: string, options: MetricOptions = {}): Promise<MetricResult> {
    const answer = await this.#query({ query, stepMs: options.stepMs }, options);
    return metricResultOf(answer, options);
  }

  /**
   * Counts a range of any length, newest records first, and yields the sum so far about once in each `budgetMs`, by default a
   * second. That works for `count_over_time` and `bytes_over_time` with only sums around them. Any other metric query has one page.
   */
  async *metricPages(query: string, options: MetricPageOptions = {}): AsyncIterableIterator<MetricPage> {
    const { stepMs, budgetMs = countBudgetMs } = options;
    let { pageToken } = options;
    let series: MetricResult['series'] = [];
    const gaps = new Map<string, wire.Gap>();
    do {
      const answer = await this.#query({ query, stepMs, budgetMs, pageToken }, options);
      const page = metricResultOf(answer, options);
      series = addSeries(series, page.series);
      for (const gap of page.gaps) gaps.set(JSON.stringify(gap), gap);
      pageToken = answer.nextPageToken || undefined;
      yield { ...page, series, gaps: [...gaps.values()], nextPageToken: pageToken, ...searchedFieldOf(answer) };
    } while (pageToken !== undefined);
  }

  /**
   * Folds the hits of a log query into patterns. If there are very many hits, the server takes a sample, and says so in
   * the summary.
   */
  async patterns(query: string, options: PatternOptions = {}): Promise<PatternList> {
    const { stepMs, compareMs, byLevel, each } = options;
    const request = { query, stepMs, compareMs, byLevel, each, ...scopeOf(options) };
    const parts = await collectResponses(this.#connection, methods.FindPatterns, request, options, (answers) =>
      untilDone(answers, options),
    );
    const last = parts.at(-1) as wire.FindPatternsResponse;
    reportGaps(last.gaps, options);
    const patterns = parts.flatMap((part) => part.patterns);
    const records = parts.flatMap((part) => part.records);
    return {
      patterns,
      records,
      summary: last.summary ?? PatternSummary.create(),
      stats: statsOf(last),
      gaps: last.gaps,
    };
  }

  /**
   * Yields the new records that match a log query, each shard's hits in the order of their seq. The tail never ends by
   * itself, and resumes after a lost connection without a gap or a repeat.
   *
   * @throws LogboomError RECORD_TRIMMED when retention overtook it, STREAM_NOT_FOUND when a topic was deleted; not with
   *   `onGap`
   */
  async *tail(query: string, options: QueryTailOptions = {}): AsyncIterableIterator<Hit> {
    for await (const page of this.tailPages(query, options)) yield* page.hits;
  }

  /**
   * Works like {@link tail}, but yields the pages as they arrive. Pages without hits come too, the first at once, and
   * advance the token.
   */
  async *tailPages(query: string, options: QueryTailOptions = {}): AsyncIterableIterator<QueryTailPage> {
    const { topics, signal } = options;
    const connection = this.#connection;
    let { tailToken } = options;
    const tail = resuming(connection, undefined, options, (route) =>
      responses(connection, methods.TailQuery, { query, topics, tailToken }, route, {
        signal,
        silenceMs: tailSilenceMs,
      }),
    );
    for await (const response of tail) {
      reportGaps(response.gaps, options);
      tailToken = response.tailToken;
      yield { hits: hitsOf(response.hits), tailToken, gaps: response.gaps };
    }
  }

  /** Returns the label sets that have records, with counts. With `by`, those that agree in these labels count as one. */
  async sources(options: SourceOptions & { readonly by?: readonly string[] | undefined } = {}): Promise<SourceList> {
    const answer = await this.#listSources({ by: options.by }, options);
    const sources = answer.sources.map((source) => ({ ...source, labels: fieldsOf(source.labels) }));
    return { sources, truncated: answer.truncated, stats: statsOf(answer), gaps: answer.gaps };
  }

  async labelNames(options: SourceOptions = {}): Promise<LabelList> {
    const answer = await this.#listSources({ namesOnly: true }, options);
    return { items: answer.labelNames, truncated: answer.truncated, stats: statsOf(answer), gaps: answer.gaps };
  }

  async labelValues(name: string, options: SourceOptions = {}): Promise<LabelList> {
    const answer = await this.#listSources({ by: [name] }, options);
    const items = answer.sources.flatMap(({ labels }) => Object.values(fieldsOf(labels)));
    return { items, truncated: answer.truncated, stats: statsOf(answer), gaps: answer.gaps };
  }

  /**
   * For each of some records of one shard, in the order given, yields the records before and after it that have the
   * same source: the same labels, or without labels the same producer.
   */
  async *context(
    records: { readonly topic: string; readonly shard: number; readonly seqs: readonly number[] },
    options: SourceContextOptions = {},
  ): AsyncIterableIterator<SourceContext> {
    const { topic, shard } = records;
    const { before = 5, after = 5 } = options;
    const seqs = [...new Set(records.seqs)];
    const size = Math.max(1, Math.min(contextSeqsMax, Math.floor(contextHitsMax / (before + after + 1))));
    for (let at = 0; at < seqs.length; at += size) {
      const request = { topic, shard, seqs: seqs.slice(at, at + size), before, after };
      yield* await collectResponses(this.#connection, methods.GetSourceContext, request, options, collectContexts);
    }
  }

  async #page(query: string, options: HitPageOptions): Promise<HitPage> {
    const { limit, pageToken, reverse, budgetMs } = options;
    const direction = reverse === true ? Direction.DIRECTION_BACKWARD : Direction.DIRECTION_FORWARD;
    const answer = await this.#query({ query, limit, pageToken, direction, budgetMs }, options);
    if (answer.type in metricTypes) throw new LogboomError('INVALID_ARGUMENT', 'this is a metric query: use metrics()');
    const { hits, nextPageToken, tailToken, gaps } = answer;
    return {
      hits: hitsOf(hits),
      nextPageToken: nextPageToken || undefined,
      tailToken,
      stats: statsOf(answer),
      gaps,
      ...searchedFieldOf(answer),
    };
  }

  /** Returns the last message of the response, with the hits and series of all messages. */
  #query(request: Init<wire.QueryRequest>, options: QueryOptions): Promise<wire.QueryResponse> {
    const whole = {
      ...request,
      budgetMs: request.budgetMs && Math.max(0, Math.ceil(request.budgetMs)),
      ...scopeOf(options),
    };
    return collectResponses(this.#connection, methods.Query, whole, options, async (answers) => {
      const parts = await untilDone(answers, options);
      const last = parts.at(-1) as wire.QueryResponse;
      return {
        ...last,
        type: parts.findLast(({ type }) => type !== ResultType.RESULT_TYPE_UNSPECIFIED)?.type ?? last.type,
        hits: parts.flatMap(({ hits }) => hits),
        series: parts.flatMap(({ series }) => series),
      };
    });
  }

  async #listSources(
    request: Init<wire.ListSourcesRequest>,
    options: SourceOptions,
  ): Promise<wire.ListSourcesResponse> {
    const whole = { ...request, selector: options.selector, limit: options.limit, ...scopeOf(options) };
    const answer = await collectResponses(this.#connection, methods.ListSources, whole, options, onlyResponse);
    reportGaps(answer.gaps, options);
    return answer;
  }
}

function metricResultOf(answer: wire.QueryResponse, options: MetricOptions): MetricResult {
  const type = metricTypes[answer.type];
  if (type === undefined) throw new LogboomError('INVALID_ARGUMENT', 'this is a log query: use hits() or page()');
  reportGaps(answer.gaps, options);
  const series = answer.series.map(({ labels, timesUnixMs, values }) => ({
    labels: fieldsOf(labels),
    timesMs: timesUnixMs,
    values,
  }));
  return { type, series, stats: statsOf(answer), gaps: answer.gaps };
}

const endedEarly = (): Error => new ClientError('CONNECTION_LOST', 'the server ended the query without its answer');

async function onlyResponse<Response>(answers: AsyncIterable<Response>): Promise<Response> {
  const only = await lastOf(answers);
  if (only === undefined) throw endedEarly();
  return only;
}

/** Collects all messages of a response, of which the last has `done` set. */
async function untilDone<Part extends Pick<wire.QueryResponse, 'stats' | 'done'>>(
  answers: AsyncIterable<Part>,
  { onProgress }: QueryOptions,
): Promise<Part[]> {
  const parts: Part[] = [];
  for await (const part of answers) {
    parts.push(part);
    if (part.stats) onProgress?.(part.stats);
  }
  if (parts.at(-1)?.done !== true) throw endedEarly();
  return parts;
}

const statsOf = ({ stats }: { readonly stats: QueryStats | undefined }): QueryStats => stats ?? StatsMessage.create();

function scopeOf({ topics, startNanos, endNanos, allowPartial }: ScopeOptions): Init<wire.ListSourcesRequest> {
  return { topics, allowPartial, startUnixNanos: nanosField(startNanos), endUnixNanos: nanosField(endNanos) };
}

/** Event times have 64 bits (1677 to 2262); a bound beyond them means the same as the last one that fits. */
export function nanosField(nanos: bigint | undefined): string | undefined {
  if (nanos === undefined) return undefined;
  if (typeof nanos !== 'bigint') throw new RangeError(`a time is a bigint of nanoseconds, not ${String(nanos)}`);
  const max = 2n ** 63n - 1n;
  return String(nanos > max ? max : nanos < -max ? -max - 1n : nanos);
}

async function collectContexts(answers: AsyncIterable<wire.GetSourceContextResponse>): Promise<SourceContext[]> {
  const contexts = new Map<number, SourceContext>();
  for await (const { seq, hits, truncated } of answers) {
    const earlier = contexts.get(seq);
    const all = [...(earlier?.hits ?? []), ...hitsOf(hits)];
    contexts.set(seq, { seq, hits: all, truncated: truncated || earlier?.truncated === true });
  }
  return [...contexts.values()];
}
