/** One page of a count with a time budget. Each record is counted by exactly one page, so the caller adds the pages up. */
import type { QueryRequest } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { MetricQuery } from '../common/syntax.js';
import { leafAt } from '../metrics/push-down.js';
import { timeOfLeaf } from '../metrics/windows.js';
import { overSteps, passOf, type MetricParts } from './metric-result.js';
import { pageBudgetOf } from './page-budget.js';
import { pageStartOf } from './page-start.js';
import { encodeQueryPageToken, type PageScope } from './page-token.js';
import type { QueryOutput, QueryRun } from './query-run.js';
import { stepsOf } from './requests.js';
import { allTime } from '../common/records.js';

/** Only whole numbers add up to the same result however the pages fall. */
export function isCount(query: MetricQuery): boolean {
  if (query.type === 'aggregation') return query.operation === 'sum' && isCount(query.operand);
  return query.type === 'range' && (query.operation === 'count_over_time' || query.operation === 'bytes_over_time');
}

export async function countPage(
  parts: MetricParts,
  run: QueryRun,
  request: QueryRequest,
  count: MetricQuery,
): Promise<QueryOutput> {
  const { query, topics, startUnixNanos, endUnixNanos, stepMs } = request;
  const direction = 'backward';
  const asked = JSON.stringify([query, startUnixNanos, endUnixNanos, stepMs]);
  const scope: PageScope = { query: asked, topics, time: allTime, direction };
  const { shards, isPartial, last, progress } = await pageStartOf(parts, run, request, { query: count, scope });
  // In place of a last hit, the token has the time of the last step, which would otherwise move with the present.
  const pinned = last === undefined ? request : { ...request, endUnixNanos: String(last.timeNanos) };
  const steps = stepsOf(pinned, parts.environment.clock.wallMs());
  const budget = pageBudgetOf(parts, run, request, { direction, progress });
  const output = await overSteps(run, { ...passOf(parts, request, [shards]), budget }, steps);
  const searched = budget?.searched(budget.next, timeOfLeaf(leafAt(count, 0).range, steps));
  if (budget?.next === undefined) return { ...output, searched };

  // A shard that has not responded was reported as a gap, and is not asked again.
  const unsearched = shards.map((_, rank) => budget.unsearched.get(rank) ?? []);
  const nextPageToken = encodeQueryPageToken(scope, {
    shards: shards.map((shard, rank) => ({ ...shard, firstSeq: unsearched[rank]?.[0]?.fromSeq ?? shard.nextSeq })),
    isPartial,
    last: { timeNanos: steps.firstNanos + BigInt(steps.count - 1) * steps.stepNanos, rank: 0, seq: 0 },
    progress: { ...budget.records, backlog: { unsearched, held: [], horizon: undefined } },
  });
  return { ...output, searched, nextPageToken };
}
