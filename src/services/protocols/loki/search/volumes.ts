/** Implements Loki's `index/volume` and `index/volume_range`. */
import { isLogboomError } from '../../../../lib/base/errors.js';
import type { Gap } from '../../../../lib/proto/generated/logboom/v1/query.js';
import { invalidQuery, readSources } from '../../../query/for-any-thread.js';
import { inLokiMode, parseInWorker } from '../../../query/for-services.js';
import { labelName, topicLabel } from '../../../query/common/records.js';
import type { Searches } from '../../http/search/searches.js';
import { nanosOfMs } from '../../http/search/time-range.js';
import { badParameter } from '../../http/server/query.js';
import { sendJson, sourcesOf, warningsOfSources } from './metadata.js';
import { rangeFields, type LokiRequest } from './request.js';
import { lokiVolumeTask, type VolumeJob } from './sources-tasks.js';
import { lokiWarningsOf } from './warnings.js';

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
    const { messages, rest } = await searches.query(request.exchange, {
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
