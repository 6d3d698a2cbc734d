/** Implements ListSources. */
import type { ListSourcesRequest } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { QueryParts } from '../common/parts.js';
import { partialsOf } from '../shard/partials.js';
import { matchingShards, parseInWorker } from './plan.js';
import type { QueryRun } from './query-run.js';
import { byOf, invalidField, limitOf, timeOf } from './requests.js';

/** Returns an encoded ListSourcesResponse without stats and gaps. */
export async function sourceList(parts: QueryParts, run: QueryRun, request: ListSourcesRequest): Promise<Uint8Array> {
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
  const { shards, gaps } = await matchingShards(
    { ...parts, ...run.permit },
    { ...request, text: selector, query },
    run.context,
  );
  for (const gap of gaps) run.miss(gap);

  const held = partialsOf(run.permit.workers, { search, limits: parts.configuration.query }, signal);
  await run.searchTogether([
    { shards, search: () => search, take: ({ partial }, { ranks }) => held.add(ranks[0] as number, partial) },
  ]);
  return held.finish();
}
