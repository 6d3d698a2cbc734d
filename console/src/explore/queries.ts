/** The requests of Explore. */
import { api, ApiError, lostConnection, request, textOf, type ErrorJson } from '../lib/api.js';
import { searchParamsOf, type Params } from '../lib/router.js';
import { levelField, levels, timeMsOf, type Hit } from './hits.js';
import { countQueryOf, logQueryOf, modeOf, type Field } from './logql.js';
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
    query: logQueryOf(view),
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
async function loadSpan({ view, nowMs }: Run, signal: AbortSignal): Promise<Span | undefined> {
  if (view.from !== 'all') return spanOf(view, nowMs);
  const all = modeOf(view.text) === 'metric' ? { text: '', filters: [] } : {};
  const endAt = async (isOldestFirst: boolean): Promise<Hit | undefined> =>
    (await loadHits({ view: { ...view, ...all, isOldestFirst }, nowMs }, { limit: 1 }, signal)).hits[0];
  const [first, last] = await Promise.all([endAt(true), endAt(false)]);
  return first && last && spanAround(timeMsOf(first), timeMsOf(last));
}

/** A window of LogQL has its end and lacks its start. One nanosecond earlier, it covers just what a search does. */
function countUntil(view: View, field: Field, { fromMs, toMs }: Span, signal: AbortSignal): Promise<MetricAnswer> {
  return query(
    view,
    { query: countQueryOf(view, field, toMs - fromMs), until_unix_nanos: nanosText(toMs, 1n) },
    signal,
  );
}

export interface Histogram extends Span {
  readonly stepMs: number;
  /** The start of each bucket. The last one may be shorter than a step. */
  readonly xs: readonly number[];
  readonly levels: readonly { readonly level: string; readonly total: number; readonly values: (number | null)[] }[];
  readonly gaps: readonly Gap[];
}

export async function loadHistogram(run: Run, signal: AbortSignal): Promise<Histogram | null> {
  const span = await loadSpan(run, signal);
  if (span === undefined) return null;
  const { view } = run;
  const { fromMs, toMs } = span;
  const stepMs = stepMsFor(toMs - fromMs);
  const wholeEndMs = toMs - ((toMs - fromMs) % stepMs);
  const field = { name: levelField };
  const whole = {
    query: countQueryOf(view, field, stepMs),
    since_unix_nanos: nanosText(fromMs + stepMs, 1n),
    until_unix_nanos: nanosText(wholeEndMs, 1n),
    step: `${stepMs}ms`,
  };
  const answers = await Promise.all([
    query<MetricAnswer>(view, whole, signal),
    ...(wholeEndMs < toMs ? [countUntil(view, field, { fromMs: wholeEndMs, toMs }, signal)] : []),
  ]);
  const xs = Array.from({ length: Math.ceil((toMs - fromMs) / stepMs) }, (_, at) => fromMs + at * stepMs);
  const counts = new Map<string, (number | null)[]>();
  for (const { labels, times_unix_ms: times, values } of answers.flatMap(({ series }) => series)) {
    const level = labels[levelField] ?? '';
    const buckets = counts.get(level) ?? xs.map(() => null);
    counts.set(level, buckets);
    for (const [at, timeMs] of times.entries()) buckets[Math.floor((timeMs - fromMs) / stepMs)] = Number(values[at]);
  }
  const rank = (level: string): number => (levels.includes(level) ? levels.indexOf(level) : levels.length);
  const byLevel = [...counts]
    .map(([level, values]) => ({ level, values, total: values.reduce<number>((sum, count) => sum + (count ?? 0), 0) }))
    .sort((a, b) => rank(a.level) - rank(b.level));
  return { ...span, stepMs, xs, levels: byLevel, gaps: answers.flatMap(({ gaps }) => gaps) };
}

export type ValueCount = readonly [value: string, count: number];

/** Of all hits, as if the field's own filters were not there, so that its other values can be chosen. */
export async function loadCounts({ view, nowMs }: Run, field: Field, signal: AbortSignal): Promise<ValueCount[]> {
  const wider = { ...view, filters: view.filters.filter(({ name }) => name !== field.name) };
  // Nanoseconds in 64 bits reach from 1677 to 2262.
  const span = spanOf(view, nowMs) ?? { fromMs: -9_223_372_036_854, toMs: 9_223_372_036_854 };
  const { series } = await countUntil(wider, field, span, signal);
  return series.flatMap(({ labels, values }) =>
    Object.values(labels).map((value) => [value, Number(values[0])] as const),
  );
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
  const body = searchParamsOf({ query: logQueryOf(view), topic: view.topic, follow: true, tail_token: token });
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
