/** The requests of Explore. */
import {
  api,
  ApiError,
  asApiError,
  lostConnection,
  refusesOneOf,
  request,
  textOf,
  type ErrorJson,
} from '../lib/api.js';
import { searchParamsOf, type Params } from '../lib/router.js';
import { sumOf } from '../lib/sum.js';
import { compile } from './compile.js';
import { timeMsOf, type Hit } from './hits.js';
import { countQueryOf, groupingName, logQueryOf, stagesOf, type Compiled, type Field } from './logql.js';
import { backgroundJob, limitExceeded, type Job, type Progress } from './progress/jobs.js';
import { addSeries, valueCountsOf, type Series, type ValueCount } from './counts/series.js';
import { boundsOf, nanosOf, spanAround, spanOf, stepMsFor, type Span } from './time-range.js';
import type { View } from './view.js';

/** Records that an answer lacks. */
export interface Gap {
  readonly topic: string;
  readonly shard: number;
  readonly message: string;
}

interface Page {
  /** It is empty or absent on the last page. */
  readonly next_page_token?: string;
  /** A node that ignores the time budget leaves it out. */
  readonly searched?: { readonly share: number; readonly time_unix_nanos?: string };
}

export interface HitsPage extends Page {
  readonly hits: Hit[];
  readonly next_page_token: string;
  readonly tail_token: string;
  readonly gaps: readonly Gap[];
}

export interface MetricAnswer {
  readonly series: readonly Series[];
  readonly gaps: readonly Gap[];
}

/** A view at the moment of its search. */
export interface Run {
  readonly view: View;
  readonly nowMs: number;
}

export const nanosText = (timeMs: number | undefined, less = 0n): string | undefined =>
  timeMs === undefined ? undefined : String(nanosOf(timeMs) - less);

/** After this time the node ends a page with what it has found. */
const budget = '500ms';

/**
 * By POST, because page tokens can outgrow the URL that a proxy takes.
 *
 * @param optional parameters that are left out if the node does not know them
 */
async function post<Answer>(path: string, params: Params, optional: Params, signal: AbortSignal): Promise<Answer> {
  try {
    return await api(path, { body: searchParamsOf({ ...params, ...optional }), signal });
  } catch (error) {
    if (!refusesOneOf(optional, error)) throw error;
  }
  try {
    return await api(path, { body: searchParamsOf(params), signal });
  } catch (error) {
    const { status, reason } = asApiError(error);
    if (!params['page_token'] || !['PAGE_TOKEN_INVALID', 'INVALID_ARGUMENT'].includes(reason)) throw error;
    const message = 'A node of an older release cannot continue this search. Wait for another node, or search again.';
    throw new ApiError(status, { reason, message, retryable: true });
  }
}

function query<Answer>({ topic, allowsPartial }: View, params: Params, signal: AbortSignal): Promise<Answer & Page> {
  return post('/v1/query', { topic, allow_partial: allowsPartial || undefined, ...params }, { budget }, signal);
}

export function progressOf({ searched }: Page): Progress | undefined {
  if (searched === undefined) return undefined;
  const { share, time_unix_nanos: nanos } = searched;
  return { share, reachedMs: nanos === undefined ? undefined : Number(BigInt(nanos) / 1_000_000n) };
}

export const loadLogQuery = async ({ text, filters }: View, signal: AbortSignal): Promise<string> =>
  logQueryOf(await compile(text, signal), filters);

interface PageRequest {
  readonly limit: number;
  readonly pageToken?: string;
}

/** `query.hits` of the node, once it has refused a page. */
let hitsMax = Infinity;

/** The page may end at the time budget, with fewer hits than the limit or with none. */
export async function loadHitsPage(run: Run, page: PageRequest, signal: AbortSignal): Promise<HitsPage> {
  const { view, nowMs } = run;
  const { fromMs, toMs } = boundsOf(view, nowMs);
  const limit = Math.min(page.limit, hitsMax);
  const params = {
    query: await loadLogQuery(view, signal),
    since_unix_nanos: nanosText(fromMs),
    until_unix_nanos: nanosText(toMs),
    reverse: !view.isOldestFirst || undefined,
    limit,
    page_token: page.pageToken,
  };
  try {
    return await query<HitsPage>(view, params, signal);
  } catch (error) {
    const facts = error instanceof ApiError ? error.facts : {};
    if (facts['limit'] !== 'query.hits' || !(Number(facts['max']) < limit)) throw error;
    hitsMax = Number(facts['max']);
    return loadHitsPage(run, page, signal);
  }
}

/** Looks for one hit with the view's filters, for the time of one page. Only a complete answer can say no. */
export async function mayHaveHits({ view, nowMs }: Run, compiled: Compiled, signal: AbortSignal): Promise<boolean> {
  const { fromMs, toMs } = boundsOf(view, nowMs);
  const times = { since_unix_nanos: nanosText(fromMs), until_unix_nanos: nanosText(toMs) };
  const params = { query: logQueryOf(compiled, view.filters), ...times, reverse: true, limit: 1 };
  const { hits, next_page_token: token } = await query<HitsPage>(view, params, signal);
  return hits.length > 0 || token !== '';
}

/** Answers the first `limit` hits, however many pages that takes. */
export async function loadHits(run: Run, limit: number, job: Job): Promise<HitsPage> {
  const hits: Hit[] = [];
  const gaps: Gap[] = [];
  for (let pageToken = ''; ;) {
    const page = await job.send((signal) => loadHitsPage(run, { limit: limit - hits.length, pageToken }, signal));
    hits.push(...page.hits);
    gaps.push(...page.gaps);
    pageToken = page.next_page_token;
    if (pageToken === '' || hits.length >= limit) return { ...page, hits, gaps };
    job.report(progressOf(page));
  }
}

/**
 * For all time, that from the first hit to the last; undefined if there is none.
 *
 * @param top the first hit in the view's order, if the caller has it
 */
export async function loadSpan({ view, nowMs }: Run, job: Job, top?: Hit): Promise<Span | undefined> {
  if (view.from !== 'all') return spanOf(view, nowMs);
  const { mode } = await job.send((signal) => compile(view.text, signal));
  const all = mode === 'metric' ? { text: '', filters: [] } : {};
  const endAt = async (isOldestFirst: boolean): Promise<Hit | undefined> =>
    (await loadHits({ view: { ...view, ...all, isOldestFirst }, nowMs }, 1, job)).hits[0];
  const first = top ?? (await endAt(view.isOldestFirst));
  const last = first && (await endAt(!view.isOldestFirst));
  return first && last && spanOfHits([first, last]);
}

/** Answers the whole buckets from the first hit to the last, which may be in either order. */
export function spanOfHits(hits: readonly Hit[]): Span | undefined {
  const ends = [...hits.slice(0, 1), ...hits.slice(-1)].map(timeMsOf);
  return ends.length === 0 ? undefined : spanAround(Math.min(...ends), Math.max(...ends));
}

/** Makes a metric query with windows of this length. */
type QueryOver = (lengthMs: number) => string;

/** A window of LogQL has its end and lacks its start. One nanosecond earlier, it covers just what a search does. */
export function windowQuery({ fromMs, toMs }: Span, over: QueryOver): Params {
  return { query: over(toMs - fromMs), until_unix_nanos: nanosText(toMs, 1n) };
}

/** A last bucket that is shorter than a step needs a query of its own. */
export function bucketQueries({ fromMs, toMs }: Span, stepMs: number, over: QueryOver): Params[] {
  const wholeEndMs = toMs - ((toMs - fromMs) % stepMs);
  const whole = {
    query: over(stepMs),
    since_unix_nanos: nanosText(fromMs + stepMs, 1n),
    until_unix_nanos: nanosText(wholeEndMs, 1n),
    step: `${stepMs}ms`,
  };
  return [
    ...(fromMs < wholeEndMs ? [whole] : []),
    ...(wholeEndMs < toMs ? [windowQuery({ fromMs: wholeEndMs, toMs }, over)] : []),
  ];
}

/** This is the default of `query.series`. */
const seriesMax = 10_000;

/**
 * Adds up all pages of some metric queries. Only counts have more than one page.
 *
 * @param queries they cover adjacent times, the oldest and longest first
 * @param onPartial is called with the sum so far, while pages remain
 */
export async function loadSeries(
  view: View,
  queries: readonly Params[],
  job: Job,
  onPartial?: (soFar: MetricAnswer, progress: Progress) => void,
): Promise<MetricAnswer> {
  let sum: MetricAnswer = { series: [], gaps: [] };
  for (let open = queries; ;) {
    const pages = await job.send((signal) =>
      Promise.all(open.map((params) => query<MetricAnswer>(view, params, signal))),
    );
    for (const { series, gaps } of pages) sum = { series: addSeries(sum.series, series), gaps: [...sum.gaps, ...gaps] };
    open = open
      .map((params, at) => ({ ...params, page_token: pages[at]?.next_page_token }))
      .filter((next) => next.page_token);
    if (open.length === 0) return sum;
    if (sum.series.length > seriesMax)
      throw limitExceeded('series', 'The answer has too many series. Group by fewer labels, or use topk.');
    const unfinished = pages.filter((page) => page.next_page_token).map(progressOf);
    onPartial?.(sum, { share: unfinished[0]?.share ?? 0, reachedMs: unfinished.at(-1)?.reachedMs });
  }
}

export interface Buckets extends Span {
  readonly stepMs: number;
  /** The start of each bucket. The last one may be shorter than a step. */
  readonly xs: readonly number[];
  /** The key is the value of a label, or empty. */
  readonly series: ReadonlyMap<string, (number | null)[]>;
  readonly gaps: readonly Gap[];
}

/** Adds up the series that have the same value of `label`. */
export function bucketsOf(span: Span, answer: MetricAnswer, label = ''): Buckets {
  const { fromMs, toMs } = span;
  const stepMs = stepMsFor(toMs - fromMs);
  const xs = Array.from({ length: Math.ceil((toMs - fromMs) / stepMs) }, (_, at) => fromMs + at * stepMs);
  const series = new Map<string, (number | null)[]>();
  for (const { labels, times_unix_ms: times, values } of answer.series) {
    const key = labels[label] ?? '';
    const buckets = series.get(key) ?? xs.map(() => null);
    series.set(key, buckets);
    for (const [at, value] of values.entries()) {
      const bucket = Math.floor(((times[at] ?? 0) - fromMs) / stepMs);
      if (typeof value === 'number') buckets[bucket] = (buckets[bucket] ?? 0) + value;
    }
  }
  return { ...span, stepMs, xs, series, gaps: answer.gaps };
}

export async function loadBuckets(view: View, span: Span, over: QueryOver, signal: AbortSignal): Promise<Buckets> {
  const queries = bucketQueries(span, stepMsFor(span.toMs - span.fromMs), over);
  return bucketsOf(span, await loadSeries(view, queries, backgroundJob(signal)));
}

export async function counting(view: View, fields: readonly Field[], signal: AbortSignal): Promise<QueryOver> {
  const compiled = await compile(view.text, signal);
  return (lengthMs) => countQueryOf(compiled, view.filters, fields, lengthMs);
}

/** All time is what nanoseconds in 64 bits can hold, from 1677 to 2262. */
export const wholeSpanOf = ({ view, nowMs }: Run): Span =>
  spanOf(view, nowMs) ?? { fromMs: -9_223_372_036_854, toMs: 9_223_372_036_854 };

/** Narrows a view to the records that have the field. */
export const having = (view: View, field: Field): View => ({
  ...view,
  filters: [...view.filters, { ...field, isExcluded: true, value: '' }],
});

interface TopValues {
  /** The most frequent come first. */
  readonly counts: ValueCount[];
  /** The number of hits that have the field. */
  readonly total: number;
  readonly gaps: readonly Gap[];
}

export async function loadTopValues(run: Run, field: Field, limit: number, signal: AbortSignal): Promise<TopValues> {
  const view = having(run.view, field);
  const load = (over: QueryOver): Promise<MetricAnswer> =>
    loadSeries(view, [windowQuery(wholeSpanOf(run), over)], backgroundJob(signal));
  const topValuesOf = (top: MetricAnswer, all: MetricAnswer): TopValues => ({
    // Where only the most frequent arrays are known, they stay whole, because the sums of their items would be too low.
    counts: valueCountsOf(top.series, top === all ? field.name : groupingName(field.name)).slice(0, limit),
    total: sumOf(all.series, ({ values }) => Number(values[0])),
    gaps: all.gaps,
  });
  const byValue = await counting(view, [field], signal);
  try {
    const all = await load(byValue);
    return topValuesOf(all, all);
  } catch (error) {
    const { reason, facts } = asApiError(error);
    if (reason !== 'QUERY_LIMIT_EXCEEDED' || facts['limit'] === 'time') throw error;
  }
  // `topk` has no pages, but it may take in many more series than an answer may have.
  const inAll = await counting(view, [], signal);
  const [top, all] = await Promise.all([load((lengthMs) => `topk(${limit}, ${byValue(lengthMs)})`), load(inAll)]);
  return topValuesOf(top, all);
}

export interface WhyEmpty {
  readonly cause: 'term' | 'filter' | 'time_range' | 'no_records' | 'unknown';
  readonly message: string;
  readonly term_start: number;
  readonly term_end: number;
  readonly filter_index: number;
  /** A search that has hits; or empty. */
  readonly suggestion: string;
  /** The time of the nearest hit outside the range; or empty. */
  readonly nearest_time: string;
}

export function loadWhyEmpty({ view, nowMs }: Run, signal: AbortSignal): Promise<WhyEmpty> {
  const { fromMs, toMs } = boundsOf(view, nowMs);
  const params = {
    search: view.text,
    filter: view.filters.map(stagesOf),
    topic: view.topic,
    since_unix_nanos: nanosText(fromMs),
    until_unix_nanos: nanosText(toMs),
    allow_partial: view.allowsPartial || undefined,
  };
  return post('/v1/query/why-empty', params, { known_empty: true }, signal);
}

export async function loadLabelNames({ view, nowMs }: Run, signal: AbortSignal): Promise<string[]> {
  const { fromMs, toMs } = boundsOf(view, nowMs);
  const times = { since_unix_nanos: nanosText(fromMs), until_unix_nanos: nanosText(toMs) };
  const params = { topic: view.topic, ...times, names_only: true, allow_partial: true };
  return (await api<{ label_names: string[] }>('/v1/query/sources', { params, signal })).label_names;
}

export async function loadMetric(run: Run, job: Job): Promise<MetricAnswer & { readonly xs: number[] }> {
  const { fromMs, toMs: endMs } = (await loadSpan(run, job)) ?? spanAround(run.nowMs, run.nowMs);
  const stepMs = stepMsFor(endMs - fromMs);
  // A window that ends in the future is not full yet, and would look like a drop.
  const toMs = run.view.from === 'all' || run.view.to !== '' ? endMs : run.nowMs;
  const times = { since_unix_nanos: nanosText(fromMs), until_unix_nanos: nanosText(toMs), step: `${stepMs}ms` };
  const answer = await loadSeries(run.view, [{ query: run.view.text, ...times }], job, (_, progress) =>
    job.report(progress),
  );
  const xs = Array.from({ length: Math.floor((toMs - fromMs) / stepMs) + 1 }, (_, at) => fromMs + at * stepMs);
  return { ...answer, xs };
}

export interface Context {
  readonly hits: readonly Hit[];
  readonly truncated: boolean;
}

/** @param place as `placeOf` gives it */
export function loadContext(place: string, before: number, after: number, signal: AbortSignal): Promise<Context> {
  const [, topic, shard, seq] = /^(.*)#(\d+):(\d+)$/.exec(place) ?? [];
  return api('/v1/query/context', { params: { topic, shard, seq, before, after }, signal });
}

/** Answers a record's labels and attributes under their senders' names. A hit has only those of LogQL. */
export async function loadStoredPairs({ topic, shard, seq }: Hit, signal: AbortSignal): Promise<[string, string][]> {
  const path = `/v1/topics/${encodeURIComponent(topic)}/records`;
  const params = { shard, from_seq: seq, limit: 1 };
  const { records } = await api<{ records: Partial<Hit>[] }>(path, { params, signal });
  return records.flatMap(({ labels = {}, attributes = {} }) => [
    ...Object.entries(labels),
    ...Object.entries(attributes),
  ]);
}

export interface TailEvent {
  readonly hits: Hit[];
  readonly gaps: readonly Gap[];
  /** To go on behind this event. */
  readonly token: string;
}

/** The node's server-sent events, read by `fetch` because an EventSource cannot send a token. It ends by throwing. */
export async function* tail(view: View, token: string, signal: AbortSignal): AsyncGenerator<TailEvent, never> {
  const body = searchParamsOf({
    query: await loadLogQuery(view, signal),
    topic: view.topic,
    follow: true,
    tail_token: token,
  });
  const nothing = '{"hits":[],"gaps":[]}';
  let [rest, data] = ['', nothing];
  for await (const text of textOf(await request('/v1/query', { body, signal }))) {
    const lines = text.split('\n');
    lines[0] = rest + (lines[0] ?? '');
    rest = lines.pop() ?? '';
    for (const line of lines) {
      if (line.startsWith('data: {"error"'))
        throw new ApiError(200, (JSON.parse(line.slice(6)) as { error: ErrorJson }).error);
      if (line.startsWith('data: ')) data = line.slice(6);
      // The id is an event's last line: one that was cut off comes again.
      if (!line.startsWith('id: ')) continue;
      yield { ...(JSON.parse(data) as Omit<TailEvent, 'token'>), token: line.slice(4) };
      data = nothing;
    }
  }
  throw lostConnection(undefined);
}
