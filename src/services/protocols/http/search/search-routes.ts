/** `/v1/query` and the routes below it: the methods of QueryService. */
import { LogboomError } from '../../../../lib/base/errors.js';
import { topicShardsMax } from '../../../../lib/base/shards.js';
import { ResultType } from '../../../../lib/proto/generated/logboom/v1/query.js';
import type { ListenerParts } from '../../common/listener.js';
import { formatOf, isSet } from '../records/read-query.js';
import type { Exchange, HttpRoute } from '../server/exchange.js';
import { follow } from '../server/following.js';
import { badParameter, parametersOf, UrlParameters } from '../server/query.js';
import { setStalenessHeader, withProtoNames, type MaybeStale } from '../server/json-route.js';
import { headersOfLines, write } from '../server/sending.js';
import type { SearchRenderJob, renderSearchTask } from './render-task.js';
import { Searches } from './searches.js';
import { durationMsOf, requestedTimeOf, timeParameters } from './time-range.js';

const pageParameters = [
  ...timeParameters,
  'step',
  'limit',
  'reverse',
  'page_token',
  'budget',
  'allow_partial',
  'stale',
] as const;
const searchParameters = {
  query: ['query', 'topic', ...pageParameters, 'format', 'follow', 'tail_token'],
  sources: ['selector', 'topic', ...timeParameters, 'by', 'names_only', 'limit', 'allow_partial', 'stale'],
  patterns: ['query', 'topic', ...timeParameters, 'step', 'compare', 'by_level', 'each', 'allow_partial', 'stale'],
  context: ['topic', 'shard', 'seq', 'before', 'after', 'format', 'stale'],
  compile: ['search'],
  whyEmpty: ['search', 'filter', 'known_empty', 'topic', ...timeParameters, 'allow_partial', 'stale'],
} as const;

type QueryParameters = UrlParameters<(typeof searchParameters.query)[number]>;

const uint32Max = 0xffff_ffff;
const typeNames: Readonly<Record<number, string>> = {
  [ResultType.RESULT_TYPE_HITS]: 'hits',
  [ResultType.RESULT_TYPE_MATRIX]: 'matrix',
  [ResultType.RESULT_TYPE_VECTOR]: 'vector',
  [ResultType.RESULT_TYPE_SCALAR]: 'scalar',
};

export function searchRoutes(parts: ListenerParts): HttpRoute[] {
  const searches = new Searches(parts);
  const route = (method: HttpRoute['method'], path: string, serve: typeof sources): HttpRoute => ({
    method,
    path,
    handle: async (exchange) => serve(searches, exchange, await parametersOf(exchange)),
  });
  return [
    route('GET', '/v1/query', pageOrFollow),
    route('POST', '/v1/query', pageOrFollow),
    route('GET', '/v1/query/sources', sources),
    route('GET', '/v1/query/patterns', patterns),
    route('POST', '/v1/query/patterns', patterns),
    route('GET', '/v1/query/context', context),
    route('GET', '/v1/query/compile', compile),
    route('POST', '/v1/query/compile', compile),
    route('GET', '/v1/query/why-empty', whyEmpty),
    route('POST', '/v1/query/why-empty', whyEmpty),
  ];
}

function pageOrFollow(searches: Searches, exchange: Exchange, parameters: URLSearchParams): Promise<void> {
  const query = new UrlParameters(parameters, searchParameters.query);
  const isFollowed = isSet(query, 'follow') || exchange.header('accept') === 'text/event-stream';
  return (isFollowed ? followHits : page)(searches, exchange, query);
}

async function page(searches: Searches, exchange: Exchange, query: QueryParameters): Promise<void> {
  if (query.text('tail_token') !== undefined) throw badParameter('tail_token', 'can be used only with follow');
  const format = formatOf(query);
  // `since=10m` must mean the same time on every page, so the token carries the time of the first request.
  const [, pageToken, firstMs] = /^(.*?)(?:~(\d{1,15}))?$/s.exec(query.text('page_token') ?? '') ?? [];
  const nowMs = firstMs === undefined ? Math.floor(searches.parts.environment.clock.wallMs()) : Number(firstMs);
  const time = requestedTimeOf(query, nowMs);
  const stepMs = lengthMsOf(query, 'step');
  if (stepMs !== undefined && time.fields.startUnixNanos === undefined)
    throw badParameter('since', 'is needed with step');
  const { messages, rest } = await searches.gather('Query', exchange, {
    query: needed(query, 'query'),
    topics: query.list('topic'),
    ...time.fields,
    stepMs,
    direction: isSet(query, 'reverse') ? 1 : 0,
    limit: query.count('limit', uint32Max),
    pageToken,
    budgetMs: lengthMsOf(query, 'budget', 0),
    allowPartial: isSet(query, 'allow_partial'),
    stale: isSet(query, 'stale'),
  });
  const { type, tailToken, gaps, stats, searched } = rest;
  const nextPageToken = rest.nextPageToken + (rest.nextPageToken !== '' && time.isRelative ? `~${nowMs}` : '');
  const isHits = type === ResultType.RESULT_TYPE_HITS;
  if (!isHits && format === 'lines') throw badParameter('format', 'must be json for a metric query');
  const tokens = isHits
    ? { next_page_token: nextPageToken, tail_token: tailToken }
    : query.text('budget') === undefined
      ? {}
      : { next_page_token: nextPageToken };
  const searchedHeaders = {
    ...(searched && { searched_share: searched.share }),
    ...(searched?.timeUnixNanos && { searched_time_unix_nanos: searched.timeUnixNanos }),
  };
  await respond(searches, exchange, {
    staleness: rest.staleness,
    job: { messages, of: 'query', format },
    name: isHits ? 'hits' : 'series',
    facts:
      format === 'lines'
        ? { ...tokens, ...searchedHeaders, gaps: gaps.length }
        : { type: typeNames[type], ...tokens, searched, gaps, stats },
  });
}

function followHits(searches: Searches, exchange: Exchange, query: QueryParameters): Promise<void> {
  const misfit = pageParameters.find((name) => query.text(name) !== undefined);
  if (misfit !== undefined)
    throw badParameter(misfit, 'cannot be used with follow: ask for a page first, and follow from its tail_token');
  const format = formatOf(query);
  const isEvents = format === 'json';
  const tail = searches.tail({
    query: needed(query, 'query'),
    topics: query.list('topic'),
    // A browser reconnects with the same URL, and gives its position in this header.
    tailToken: exchange.header('last-event-id') ?? query.text('tail_token'),
  });
  return follow(searches.parts.environment.clock, exchange, tail, {
    isEvents,
    isEmpty: ({ count, rest }) => count === 0 && rest.gaps.length === 0,
    async write({ messages, rest: { gaps } }) {
      const trimmed = gaps.find(({ reason }) => reason === 'RECORD_TRIMMED');
      // A response in plain lines can report a loss only by ending.
      if (!isEvents && trimmed !== undefined) throw new LogboomError('RECORD_TRIMMED', trimmed.message);
      if (isEvents) await write(exchange, '{"hits":[');
      await writeItems(searches, exchange, { messages, of: 'query', format });
      if (isEvents) await write(exchange, endOfJson({ gaps }));
    },
  });
}

async function sources(searches: Searches, exchange: Exchange, parameters: URLSearchParams): Promise<void> {
  const query = new UrlParameters(parameters, searchParameters.sources);
  const namesOnly = isSet(query, 'names_only');
  const { messages, rest } = await searches.sources(exchange, {
    selector: query.text('selector'),
    topics: query.list('topic'),
    ...requestedTimeOf(query, searches.parts.environment.clock.wallMs()).fields,
    by: query.list('by'),
    namesOnly,
    limit: query.count('limit', uint32Max),
    allowPartial: isSet(query, 'allow_partial'),
    stale: isSet(query, 'stale'),
  });
  await respond(searches, exchange, {
    staleness: rest.staleness,
    job: { messages, of: 'sources', format: 'json' },
    name: namesOnly ? 'label_names' : 'sources',
    facts: { truncated: rest.truncated, gaps: rest.gaps, stats: rest.stats },
  });
}

async function patterns(searches: Searches, exchange: Exchange, parameters: URLSearchParams): Promise<void> {
  const query = new UrlParameters(parameters, searchParameters.patterns);
  const each = isSet(query, 'each');
  const { messages, rest } = await searches.gather('FindPatterns', exchange, {
    query: query.text('query') ?? '{}',
    topics: query.list('topic'),
    ...requestedTimeOf(query, searches.parts.environment.clock.wallMs()).fields,
    stepMs: lengthMsOf(query, 'step'),
    compareMs: lengthMsOf(query, 'compare'),
    byLevel: isSet(query, 'by_level'),
    each,
    allowPartial: isSet(query, 'allow_partial'),
    stale: isSet(query, 'stale'),
  });
  await respond(searches, exchange, {
    staleness: rest.staleness,
    job: { messages, of: each ? 'pattern-records' : 'patterns', format: 'json' },
    name: each ? 'records' : 'patterns',
    facts: { summary: rest.summary, gaps: rest.gaps, stats: rest.stats },
  });
}

async function context(searches: Searches, exchange: Exchange, parameters: URLSearchParams): Promise<void> {
  const query = new UrlParameters(parameters, searchParameters.context);
  const format = formatOf(query);
  for (const name of ['topic', 'shard', 'seq'] as const) needed(query, name);
  const { messages, rest } = await searches.gather('GetSourceContext', exchange, {
    topic: query.text('topic'),
    shard: query.count('shard', topicShardsMax - 1),
    seqs: [query.count('seq') ?? 0],
    before: query.count('before', uint32Max) ?? 10,
    after: query.count('after', uint32Max) ?? 10,
    stale: isSet(query, 'stale'),
  });
  const facts = { truncated: rest.truncated };
  await respond(searches, exchange, {
    staleness: rest.staleness,
    job: { messages, of: 'context', format },
    name: 'hits',
    facts,
  });
}

async function compile({ parts }: Searches, exchange: Exchange, parameters: URLSearchParams): Promise<void> {
  const search = new UrlParameters(parameters, searchParameters.compile).text('search');
  exchange.json(200, withProtoNames(await parts.api.call('CompileSearch', { search }, exchange.context)));
}

async function whyEmpty({ parts }: Searches, exchange: Exchange, parameters: URLSearchParams): Promise<void> {
  const query = new UrlParameters(parameters, searchParameters.whyEmpty);
  const request = {
    search: query.text('search'),
    filters: query.all('filter'),
    knownEmpty: isSet(query, 'known_empty'),
    topics: query.list('topic'),
    ...requestedTimeOf(query, parts.environment.clock.wallMs()).fields,
    allowPartial: isSet(query, 'allow_partial'),
    stale: isSet(query, 'stale'),
  };
  const explanation = await parts.api.call('ExplainEmptySearch', request, exchange.context);
  setStalenessHeader(exchange, explanation);
  exchange.json(200, withProtoNames(explanation));
}

interface Page extends MaybeStale {
  readonly job: SearchRenderJob;
  /** The name of the JSON field that holds the list. */
  readonly name: string;
  /** The page's metadata. It is sent as JSON fields, or as headers if the format is plain lines. */
  readonly facts: Readonly<Record<string, unknown>>;
}

function respond(searches: Searches, exchange: Exchange, { job, name, facts, staleness }: Page): Promise<void> {
  const { response } = exchange;
  const isJson = job.format === 'json';
  return searches.send(exchange, job.messages, async () => {
    setStalenessHeader(exchange, { staleness });
    response.writeHead(200, isJson ? { 'content-type': 'application/json' } : headersOfLines(facts));
    if (isJson) await write(exchange, `{"${name}":[`);
    await writeItems(searches, exchange, job);
    response.end(isJson ? `${endOfJson({ ...facts, staleness })}\n` : '');
  });
}

/** A message is rendered when the caller has taken the one before. */
async function writeItems(searches: Searches, exchange: Exchange, job: SearchRenderJob): Promise<void> {
  for (const [index, message] of job.messages.entries()) {
    const one = { ...job, messages: [message] };
    const bytes = await searches.run<typeof renderSearchTask>(exchange, 'render-search', one);
    if (index > 0 && job.format === 'json') await write(exchange, ',');
    await write(exchange, bytes);
  }
}

const endOfJson = (facts: object): string => `],${JSON.stringify(withProtoNames(facts)).slice(1)}`;

function needed<Name extends string>(query: UrlParameters<Name>, name: Name): string {
  const value = query.text(name) ?? '';
  if (value === '') throw badParameter(name, 'is needed');
  return value;
}

function lengthMsOf<Name extends string>(query: UrlParameters<Name>, name: Name, minMs = 1): number | undefined {
  const text = query.text(name);
  if (text === undefined) return undefined;
  const lengthMs = durationMsOf(text);
  if (lengthMs === undefined || lengthMs < minMs) throw badParameter(name, 'must be a duration such as 30s');
  return lengthMs;
}
