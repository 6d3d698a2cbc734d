/** The requests of Explore. */
import { api, ApiError, lostConnection, request, textOf, type ErrorJson } from '../lib/api.js';
import { searchParamsOf, type Params } from '../lib/router.js';
import { compile } from './compile.js';
import { levelField, levels, timeMsOf, type Hit } from './hits.js';
import { countQueryOf, logQueryOf, stagesOf, type Field } from './logql.js';
import { boundsOf, nanosOf, spanAround, spanOf, stepMsFor, type Span } from './time-range.js';
import type { View } from './view.js';

/** Records that an answer lacks. */
export interface Gap {
  readonly topic: string;
  readonly shard: number;
  readonly message: string;
}

export interface HitsPage {
  readonly hits: Hit[];
  readonly next_page_token: string;
  readonly tail_token: string;
  readonly gaps: readonly Gap[];
}

export interface MetricAnswer {
  readonly series: readonly {
    readonly labels: Readonly<Record<string, string>>;
    readonly times_unix_ms: readonly number[];
    /** NaN and the infinities are strings. */
    readonly values: readonly (number | string)[];
  }[];
  readonly gaps: readonly Gap[];
}

/** A view at the moment of its search. */
export interface Run {
  readonly view: View;
  readonly nowMs: number;
}

export const nanosText = (timeMs: number | undefined, less = 0n): string | undefined =>
  timeMs === undefined ? undefined : String(nanosOf(timeMs) - less);

/** By POST, because page tokens can outgrow the URL that a proxy takes. */
function query<Answer>({ topic, allowsPartial }: View, params: Params, signal: AbortSignal): Promise<Answer> {
  const body = searchParamsOf({ topic, allow_partial: allowsPartial || undefined, ...params });
  return api('/v1/query', { body, signal });
}

export const loadLogQuery = async ({ text, filters }: View, signal: AbortSignal): Promise<string> =>
  logQueryOf(await compile(text, signal), filters);

interface PageRequest {
  readonly limit: number;
  readonly pageToken?: string;
}

/** `query.hits` of the node, once it has refused a page. */
let hitsMax = Infinity;

export async function loadHits(run: Run, page: PageRequest, signal: AbortSignal): Promise<HitsPage> {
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
    return await query(view, params, signal);
  } catch (error) {
    const facts = error instanceof ApiError ? error.facts : {};
    if (facts['limit'] !== 'query.hits' || !(Number(facts['max']) < limit)) throw error;
    hitsMax = Number(facts['max']);
    return loadHits(run, page, signal);
  }
}

/** For all time, that from the first hit to the last; undefined if there is none. */
export async function loadSpan({ view, nowMs }: Run, signal: AbortSignal): Promise<Span | undefined> {
  if (view.from !== 'all') return spanOf(view, nowMs);
  const all = (await compile(view.text, signal)).mode === 'metric' ? { text: '', filters: [] } : {};
  const endAt = async (isOldestFirst: boolean): Promise<Hit | undefined> =>
    (await loadHits({ view: { ...view, ...all, isOldestFirst }, nowMs }, { limit: 1 }, signal)).hits[0];
  const [first, last] = await Promise.all([endAt(true), endAt(false)]);
  return first && last && spanAround(timeMsOf(first), timeMsOf(last));
}

/** Makes a metric query with windows of this length. */
type QueryOver = (lengthMs: number) => string;

/** A window of LogQL has its end and lacks its start. One nanosecond earlier, it covers just what a search does. */
function loadWindow(view: View, { fromMs, toMs }: Span, over: QueryOver, signal: AbortSignal): Promise<MetricAnswer> {
  return query(view, { query: over(toMs - fromMs), until_unix_nanos: nanosText(toMs, 1n) }, signal);
}

export interface Buckets extends Span {
  readonly stepMs: number;
  /** The start of each bucket. The last one may be shorter than a step. */
  readonly xs: readonly number[];
  /** The key is the value of the series' only label, or empty. */
  readonly series: ReadonlyMap<string, (number | null)[]>;
  readonly gaps: readonly Gap[];
}

export async function loadBuckets(view: View, span: Span, over: QueryOver, signal: AbortSignal): Promise<Buckets> {
  const { fromMs, toMs } = span;
  const stepMs = stepMsFor(toMs - fromMs);
  const wholeEndMs = toMs - ((toMs - fromMs) % stepMs);
  const whole = {
    query: over(stepMs),
    since_unix_nanos: nanosText(fromMs + stepMs, 1n),
    until_unix_nanos: nanosText(wholeEndMs, 1n),
    step: `${stepMs}ms`,
  };
  const answers = await Promise.all([
    query<MetricAnswer>(view, whole, signal),
    ...(wholeEndMs < toMs ? [loadWindow(view, { fromMs: wholeEndMs, toMs }, over, signal)] : []),
  ]);
  const xs = Array.from({ length: Math.ceil((toMs - fromMs) / stepMs) }, (_, at) => fromMs + at * stepMs);
  const series = new Map<string, (number | null)[]>();
  for (const { labels, times_unix_ms: times, values } of answers.flatMap((answer) => answer.series)) {
    const [key = ''] = Object.values(labels);
    const buckets = series.get(key) ?? xs.map(() => null);
    series.set(key, buckets);
    for (const [at, value] of values.entries())
      if (typeof value === 'number') buckets[Math.floor(((times[at] ?? 0) - fromMs) / stepMs)] = value;
  }
  return { ...span, stepMs, xs, series, gaps: answers.flatMap(({ gaps }) => gaps) };
}

export interface Histogram extends Omit<Buckets, 'series'> {
  readonly levels: readonly { readonly level: string; readonly total: number; readonly values: (number | null)[] }[];
}

async function counting(view: View, field: Field | undefined, signal: AbortSignal): Promise<QueryOver> {
  const compiled = await compile(view.text, signal);
  return (lengthMs) => countQueryOf(compiled, view.filters, field, lengthMs);
}

export async function loadHistogram(run: Run, signal: AbortSignal): Promise<Histogram | null> {
  const span = await loadSpan(run, signal);
  if (span === undefined) return null;
  const over = await counting(run.view, { name: levelField }, signal);
  const { series, ...buckets } = await loadBuckets(run.view, span, over, signal);
  const rank = (level: string): number => (levels.includes(level) ? levels.indexOf(level) : levels.length);
  const byLevel = [...series]
    .map(([level, values]) => ({ level, values, total: values.reduce<number>((sum, count) => sum + (count ?? 0), 0) }))
    .sort((a, b) => rank(a.level) - rank(b.level));
  return { ...buckets, levels: byLevel };
}

export type ValueCount = readonly [value: string, count: number];

function loadWhole({ view, nowMs }: Run, over: QueryOver, signal: AbortSignal): Promise<MetricAnswer> {
  // Nanoseconds in 64 bits reach from 1677 to 2262.
  return loadWindow(view, spanOf(view, nowMs) ?? { fromMs: -9_223_372_036_854, toMs: 9_223_372_036_854 }, over, signal);
}

const countsOf = ({ series }: MetricAnswer): ValueCount[] =>
  series.flatMap(({ labels, values }) => Object.values(labels).map((value) => [value, Number(values[0])] as const));

/** Of all hits, as if the field's own filters were not there, so that its other values can be chosen. */
export async function loadCounts(run: Run, field: Field, signal: AbortSignal): Promise<ValueCount[]> {
  const wider = { ...run.view, filters: run.view.filters.filter(({ name }) => name !== field.name) };
  return countsOf(await loadWhole(run, await counting(wider, field, signal), signal));
}

/** Narrows a view to the records that have the field. */
export const having = (view: View, field: Field): View => ({
  ...view,
  filters: [...view.filters, { ...field, isExcluded: true, value: '' }],
});

/** The most frequent come first. `topk` may take in many more series than an answer may have. */
export async function loadTopValues(run: Run, field: Field, limit: number, signal: AbortSignal): Promise<ValueCount[]> {
  const over = await counting(having(run.view, field), field, signal);
  const answer = await loadWhole(run, (lengthMs) => `topk(${limit}, ${over(lengthMs)})`, signal);
  return countsOf(answer).sort((a, b) => b[1] - a[1]);
}

/** Counts the hits that have the field. */
export async function loadCountWith(
  run: Run,
  field: Field,
  signal: AbortSignal,
): Promise<{ readonly total: number; readonly gaps: readonly Gap[] }> {
  const { series, gaps } = await loadWhole(run, await counting(having(run.view, field), undefined, signal), signal);
  return { total: Number(series[0]?.values[0] ?? 0), gaps };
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
  const body = searchParamsOf({
    search: view.text,
    filter: view.filters.map(stagesOf),
    topic: view.topic,
    since_unix_nanos: nanosText(fromMs),
    until_unix_nanos: nanosText(toMs),
    allow_partial: view.allowsPartial || undefined,
  });
  return api('/v1/query/why-empty', { body, signal });
}

export async function loadLabelNames({ view, nowMs }: Run, signal: AbortSignal): Promise<string[]> {
  const { fromMs, toMs } = boundsOf(view, nowMs);
  const times = { since_unix_nanos: nanosText(fromMs), until_unix_nanos: nanosText(toMs) };
  const params = { topic: view.topic, ...times, names_only: true, allow_partial: true };
  return (await api<{ label_names: string[] }>('/v1/query/sources', { params, signal })).label_names;
}

export async function loadMetric(run: Run, signal: AbortSignal): Promise<MetricAnswer & { readonly xs: number[] }> {
  const { fromMs, toMs: endMs } = (await loadSpan(run, signal)) ?? spanAround(run.nowMs, run.nowMs);
  const stepMs = stepMsFor(endMs - fromMs);
  // A window that ends in the future is not full yet, and would look like a drop.
  const toMs = run.view.from === 'all' || run.view.to !== '' ? endMs : run.nowMs;
  const times = { since_unix_nanos: nanosText(fromMs), until_unix_nanos: nanosText(toMs), step: `${stepMs}ms` };
  const answer = await query<MetricAnswer>(run.view, { query: run.view.text, ...times }, signal);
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
