/** A metric query: each shard sums up each range aggregation, and a worker here evaluates the rest. */
import type { QueryRequest } from '../../proto/generated/logboom/v1/query.js';
import type { QueryParts } from '../common/parts.js';
import type { MetricQuery } from '../common/syntax.js';
import { partialsOf } from '../shard/partials.js';
import { evaluateTask } from '../shard/pool-tasks.js';
import { matchingShards } from './plan.js';
import type { Answer, QueryRun, ShardJob } from './query-run.js';
import { invalidField, stepsOf } from './requests.js';

export async function metricResult(
  parts: QueryParts,
  run: QueryRun,
  request: QueryRequest,
  parsed: MetricQuery,
): Promise<Answer> {
  const { workers, configuration, environment } = parts;
  const { query } = request;
  const { signal } = run.context;
  if (request.pageToken !== '') throw invalidField('page_token', 'is for log queries; a metric query has no pages');
  const steps = stepsOf(request, environment.clock.wallMs());
  const limits = { series: configuration.query.series, resultBytes: configuration.query.resultBytes };
  const { byLeaf, gaps } = await matchingShards(parts, { ...request, text: query, query: parsed }, run.context);
  for (const gap of gaps) run.miss(gap);

  const leaves = byLeaf.map((shards, leaf) => {
    const search = { type: 'samples', query, leaf, steps } as const;
    const held = partialsOf(workers, { search, limits }, signal);
    const jobs = shards.map((shard, rank): ShardJob => ({
      shard,
      search: () => search,
      take: ({ partial }) => held.add(rank, partial),
    }));
    return { held, jobs };
  });
  await run.search(leaves.flatMap(({ jobs }) => jobs));

  const partials: Uint8Array[] = [];
  for (const { held } of leaves) partials.push(await held.finish());
  return workers.run(evaluateTask, { query, steps, isInstant: request.stepMs === 0, limits, partials }, [], signal);
}
