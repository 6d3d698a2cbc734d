/** A metric query: each shard sums up each range aggregation, and a worker here evaluates the rest. */
import type { QueryRequest } from '../../../lib/proto/generated/logboom/v1/query.js';
import { limitExceeded } from '../common/errors.js';
import type { QueryParts } from '../common/parts.js';
import type { MetricQuery } from '../common/syntax.js';
import { partialsOf, type Partials } from '../shard/partials.js';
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
  const { configuration, environment } = parts;
  const { workers } = run.turn;
  const { query } = request;
  const { signal } = run.context;
  if (request.pageToken !== '') throw invalidField('page_token', 'is for log queries; a metric query has no pages');
  const steps = stepsOf(request, environment.clock.wallMs());
  const limits = { series: configuration.query.series, resultBytes: configuration.query.resultBytes };
  const { byLeaf, gaps } = await matchingShards(
    { ...parts, ...run.turn },
    { ...request, text: query, query: parsed },
    run.context,
  );
  for (const gap of gaps) run.miss(gap);

  // A query may have a hundred range aggregations. This is far more than evaluating them would accept.
  const heldBytesMax = 4 * limits.resultBytes + 64 * 2 ** 20;
  const leaves = byLeaf.map((shards, leaf): { held: Partials; jobs: ShardJob[] } => {
    const search = { type: 'samples', query, leaf, steps } as const;
    const held = partialsOf(workers, { search, limits }, signal);
    const jobs = shards.map((shard, rank): ShardJob => ({
      shard,
      search: () => search,
      async take({ partial }) {
        await held.add(rank, partial);
        if (leaves.reduce((sum, each) => sum + each.held.bytes, 0) <= heldBytesMax) return;
        const advice = 'Take a longer step, fewer series or fewer range aggregations.';
        throw limitExceeded('query.resultBytes', limits.resultBytes, 'The query has too many samples', advice);
      },
    }));
    return { held, jobs };
  });
  await run.search(leaves.flatMap(({ jobs }) => jobs));

  const partials: Uint8Array[] = [];
  for (const { held } of leaves) partials.push(await held.finish());
  return workers.run(evaluateTask, { query, steps, isInstant: request.stepMs === 0, limits, partials }, [], signal);
}
