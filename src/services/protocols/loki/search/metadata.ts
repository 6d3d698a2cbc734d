/** Loki's metadata routes: labels, series, totals, volumes, fields and patterns. */
import { isLogboomError } from '../../../../lib/base/errors.js';
import { LogRate } from '../../../../lib/base/log-rate.js';
import { ResultType, type ListSourcesResponse } from '../../../../lib/proto/generated/logboom/v1/query.js';
import type { Gap } from '../../../../lib/proto/generated/logboom/v1/query.js';
import type { RequestInit } from '../../../../lib/proto/methods.js';
import { labelName, topicLabel, type TimeRange } from '../../../query/common/records.js';
import { invalidQuery, readSources } from '../../../query/for-any-thread.js';
import { inLokiMode, parseInWorker } from '../../../query/for-services.js';
import type { EncodedResult, Searches } from '../../http/search/searches.js';
import { nanosOfMs } from '../../http/search/time-range.js';
import { badParameter } from '../../http/server/query.js';
import { write } from '../../http/server/sending.js';
import type { lokiFieldsTask } from './fields-task.js';
import { hourMs, rangeFields, type LokiRequest } from './request.js';
import { lokiSourcesTask, lokiVolumeTask, type SourcesJob, type VolumeJob } from './source-lists.js';
import type { lokiPatternsTask } from './tasks.js';
import { lokiWarningsOf } from './warnings.js';

type Sources = EncodedResult<ListSourcesResponse>;

const selectorsMax = 16;
/** A list is rendered from its bytes, so a longer one than of other messages is still short. */
const shortListBytes = 64 * 1024;

export async function labels(searches: Searches, request: LokiRequest): Promise<void> {
  const found = await sourcesOf(searches, request, browsedRange(request), { namesOnly: true });
  await sendList(searches, request, 'names', [found]);
}

export async function labelValues(searches: Searches, request: LokiRequest): Promise<void> {
  const by = [labelName(request.exchange.params['name'] ?? '')];
  await sendList(searches, request, 'values', [await sourcesOf(searches, request, browsedRange(request), { by })]);
}

export async function detectedLabels(searches: Searches, request: LokiRequest): Promise<void> {
  await sendList(searches, request, 'detected-labels', [await sourcesOf(searches, request, browsedRange(request))]);
}

export async function series(searches: Searches, request: LokiRequest): Promise<void> {
  const selectors = [...request.parameters.all('match[]'), ...request.parameters.all('match')];
  if (selectors.length > selectorsMax) throw badParameter('match[]', `may be given ${selectorsMax} times at most`);
  const range = browsedRange(request);
  const found: Sources[] = [];
  for (const selector of selectors.length === 0 ? ['{}'] : selectors)
    found.push(await sourcesOf(searches, request, range, { selector }));
  await sendList(searches, request, 'series', found);
}

export async function indexStats(searches: Searches, request: LokiRequest): Promise<void> {
  const range = request.range();
  const all = await sourcesOf(searches, request, range);
  // The totals are exact also where the streams are too many to count.
  const totals = all.rest.truncated ? await sourcesOf(searches, request, range, { by: [topicLabel] }) : all;
  const { blocksCounted = 0, blocksScanned = 0 } = all.rest.stats ?? {};
  const fields = { streams: all.count, chunks: blocksCounted + blocksScanned, warnings: warningsOfSources([all]) };
  await sendList(searches, request, 'totals', [totals], fields);
}

/** Lists the fields of the newest lines, or the values of the field that the path names. */
export async function detectedFields(searches: Searches, request: LokiRequest): Promise<void> {
  const { exchange, parameters } = request;
  const limit = request.limit('limit', request.limit('field_limit', 1000));
  const { messages, rest } = await searches.gather('Query', exchange, {
    query: inLokiMode(parameters.text('query') ?? '{}'),
    ...request.tenants,
    ...rangeFields(request.range()),
    direction: 1,
    limit: Math.min(request.limit('line_limit', 1000), searches.parts.configuration.query.hits),
  });
  if (rest.type !== ResultType.RESULT_TYPE_HITS) throw badParameter('query', 'must be a log query');
  const job = { messages, name: exchange.params['name'], limit, warnings: lokiWarningsOf(rest.gaps) ?? [] };
  await sendJson(searches, request, await searches.run<typeof lokiFieldsTask>(exchange, 'loki-fields', job));
}

export async function patterns(searches: Searches, request: LokiRequest): Promise<void> {
  const range = request.range();
  const { messages, rest } = await searches.gather('FindPatterns', request.exchange, {
    query: inLokiMode(request.query()),
    ...request.tenants,
    ...rangeFields(range),
    // The times of samples are whole seconds.
    stepMs: Math.ceil(request.stepMs(range) / 1000) * 1000,
    byLevel: true,
  });
  const { startUnixMs = 0, stepMs = 0, sampled = false, records, recordsRead } = rest.summary ?? {};
  const sampling = sampled && `The counts are estimated from ${recordsRead} of ${records} lines.`;
  const job = { messages, startUnixMs, stepMs, warnings: lokiWarningsOf(rest.gaps, sampling) };
  await sendJson(
    searches,
    request,
    await searches.run<typeof lokiPatternsTask>(request.exchange, 'loki-patterns', job),
  );
}

/**
 * Widens the range by a second on each side. For "Show context", Grafana asks for the labels from a line's millisecond
 * up to the same millisecond, and would select by no label if that found none.
 */
function browsedRange(request: LokiRequest): TimeRange {
  const { startNanos, endNanos } = request.range(6 * hourMs);
  return { startNanos: startNanos - nanosOfMs(1000), endNanos: endNanos + nanosOfMs(1000) };
}

function sourcesOf(
  searches: Searches,
  request: LokiRequest,
  range: TimeRange,
  more: RequestInit<'ListSources'> = {},
): Promise<Sources> {
  const given = more.selector ?? request.parameters.text('query') ?? '';
  const selector = inLokiMode(given.trim() === '' ? '{}' : given);
  return searches.sources(request.exchange, { ...request.tenants, ...rangeFields(range), ...more, selector });
}

function warningsOfSources(found: readonly Sources[]): string[] | undefined {
  return lokiWarningsOf(
    found.flatMap(({ rest }) => rest.gaps),
    found.some(({ rest }) => rest.truncated) &&
      'There are more streams, names or values than query.sources allows. Narrow the selector or the time to see the others.',
  );
}

async function sendList(
  searches: Searches,
  request: LokiRequest,
  list: SourcesJob['list'],
  found: readonly Sources[],
  fields: { readonly warnings: string[] | undefined } = { warnings: warningsOfSources(found) },
): Promise<void> {
  if (fields.warnings !== undefined) logIncomplete(searches, list, fields.warnings);
  const job = { messages: found.flatMap(({ messages }) => messages), list, fields };
  await sendJson(searches, request, await searches.render(request.exchange, lokiSourcesTask, job, shortListBytes));
}

const logRates = new WeakMap<Searches, LogRate>();

/** Grafana does not show the warnings of a list, so the node's log has them too. */
function logIncomplete(searches: Searches, list: SourcesJob['list'], warnings: readonly string[]): void {
  const { clock, logger } = searches.parts.environment;
  const rate = logRates.get(searches) ?? new LogRate(60_000);
  logRates.set(searches, rate);
  const heldBack = rate.take(clock.monotonicMs());
  if (heldBack !== undefined)
    logger.warn("a list of Loki's API is incomplete", { list, problem: warnings.join(' '), heldBack });
}

function sendJson(searches: Searches, { exchange }: LokiRequest, json: Uint8Array): Promise<void> {
  return searches.send(exchange, [json], async () => {
    exchange.response.writeHead(200, { 'content-type': 'application/json' });
    await write(exchange, json);
    exchange.response.end('\n');
  });
}

interface Sums extends Pick<VolumeJob, 'messages' | 'sumNames'> {
  readonly gaps: readonly Gap[];
}

/** Sums the bytes by these labels, of the records that have all the `required` ones. */
type SumBy = (by: readonly string[], required: readonly string[]) => Promise<Sums>;

export async function volume(searches: Searches, request: LokiRequest): Promise<void> {
  const range = request.range();
  const { by, ...aggregation } = await aggregationOf(searches, request);
  const found = await sourcesOf(searches, request, range, { by });
  const timeMs = Number(range.endNanos / 1_000_000n);
  const warnings = warningsOfSources([found]) ?? [];
  await sendVolume(searches, request, { ...aggregation, messages: found.messages, timeMs, warnings });
}

/** A sample has the bytes of the step that ends with it. */
export async function volumeRange(searches: Searches, request: LokiRequest): Promise<void> {
  const range = request.range();
  const stepMs = request.stepMs(range);
  const { by, ...aggregation } = await aggregationOf(searches, request);
  const startNanos = range.startNanos + nanosOfMs(stepMs);
  const endNanos = range.endNanos > range.startNanos ? range.endNanos + nanosOfMs(stepMs) - 1n : startNanos;
  const windows = { startNanos: range.startNanos, endNanos: endNanos + 1n };
  const all = by.length > 0 ? undefined : await sourcesOf(searches, request, windows, { namesOnly: true });
  const names = all === undefined ? by : readSources(all.messages).names;
  const sumBy: SumBy = async (labels, required) => {
    // The line break ends a comment.
    const log = `${request.query()}\n${required.map((name) => `| (${name}!="")`).join(' ')}`;
    const { messages, rest } = await searches.gather('Query', request.exchange, {
      query: inLokiMode(`sum by (${labels.join(', ')}) (bytes_over_time(${log} [${stepMs}ms]))`),
      ...request.tenants,
      ...rangeFields({ startNanos, endNanos }),
      stepMs,
    });
    return { messages, gaps: rest.gaps };
  };
  const { gaps, ...sums } = await (aggregation.isByName
    ? sumsByName(sumBy, names, aggregation.targets)
    : sumBy(names, []));
  const warnings = [...new Set([...(lokiWarningsOf(gaps) ?? []), ...((all && warningsOfSources([all])) ?? [])])];
  await sendVolume(searches, request, { ...aggregation, ...sums, timeMs: undefined, warnings });
}

/** One query with a series for each stream serves all names. Where those are too many, each name gets a query with one series. */
async function sumsByName(sumBy: SumBy, names: readonly string[], targets: readonly string[]): Promise<Sums> {
  if (targets.length > 0) {
    const { messages, gaps } = await sumBy([], targets);
    const sumNames = [...new Set(targets)].sort();
    return { messages: sumNames.map(() => Buffer.concat(messages)), sumNames, gaps };
  }
  try {
    return await sumBy(names, []);
  } catch (error) {
    const limit = isLogboomError(error, 'QUERY_LIMIT_EXCEEDED') && error.facts['limit'];
    if (limit !== 'query.series' && limit !== 'query.resultBytes') throw error;
  }
  const each: Sums[] = [];
  for (const name of names) each.push(await sumBy([], [name]));
  const messages = each.map((sums) => Buffer.concat(sums.messages));
  return { messages, sumNames: names, gaps: each.flatMap(({ gaps }) => gaps) };
}

/** An empty `by` stands for all labels of the matching streams. */
async function aggregationOf(
  searches: Searches,
  request: LokiRequest,
): Promise<Pick<VolumeJob, 'targets' | 'isByName' | 'limit'> & { readonly by: readonly string[] }> {
  const { exchange, parameters } = request;
  const aggregateBy = parameters.text('aggregateBy') ?? 'series';
  if (aggregateBy !== 'series' && aggregateBy !== 'labels')
    throw badParameter('aggregateBy', 'must be series or labels');
  const targets = parameters.list('targetLabels').map(labelName);
  const selector = request.query();
  const query = await parseInWorker({ workers: searches.parts.queryWorkers }, selector, exchange.signal);
  if (query.type !== 'log' || query.stages.length > 0)
    throw invalidQuery(selector, 0, 'a volume takes a selector alone, such as {app="web"}');
  const names = [...new Set(query.selector.map(({ name }) => name))];
  const isByName = aggregateBy === 'labels';
  const by = isByName ? targets : ([targets, names].find(({ length }) => length > 0) ?? [topicLabel]);
  return { by, targets, isByName, limit: request.limit('limit', 100) };
}

async function sendVolume(searches: Searches, request: LokiRequest, job: VolumeJob): Promise<void> {
  await sendJson(searches, request, await searches.render(request.exchange, lokiVolumeTask, job));
}
