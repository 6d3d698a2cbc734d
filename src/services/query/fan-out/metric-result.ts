/** A metric query: each shard sums up each range aggregation, and a worker here evaluates the rest. */
import type { Semaphore } from '../../../lib/async/semaphore.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { mib } from '../../../lib/base/units.js';
import { ResultType, type QueryRequest } from '../../../lib/proto/generated/logboom/v1/query.js';
import { limitExceeded } from '../common/errors.js';
import type { QueryParts } from '../common/parts.js';
import type { EvaluationSteps } from '../common/shard-search.js';
import type { MetricQuery } from '../common/syntax.js';
import { pushedDown } from '../metrics/push-down.js';
import type { SampleLimits } from '../metrics/sample-table.js';
import { buffersOf, partialsOf, type Partials } from '../shard/partials.js';
import { evaluateTask, joinSeriesTask } from '../shard/pool-tasks.js';
import type { QueryOutput, QueryRun, JointJob } from './query-run.js';
import { invalidField, stepsOf } from './requests.js';
import type { PinnedShard } from './shards.js';

/** A pass that was too large is tried again with this fraction of its steps. */
const narrowing = 1 / 4;
/** Passes grow again by this factor, so that one dense minute does not leave all later passes short. */
const widening = 5 / 4;
/** Evaluating more than this is one task that can take seconds. */
const largeBytes = 4 * mib;

export interface MetricParts extends QueryParts {
  /** There are fewer permits than workers, so that one worker remains for short tasks. */
  readonly largeEvaluations: Semaphore;
}

interface Pass extends Pick<MetricParts, 'largeEvaluations'>, Pick<JointJob, 'budget'> {
  readonly query: string;
  readonly isInstant: boolean;
  readonly limits: SampleLimits;
  readonly byLeaf: readonly (readonly PinnedShard[])[];
}

export async function metricResult(
  parts: MetricParts,
  run: QueryRun,
  request: QueryRequest,
  parsed: MetricQuery,
): Promise<QueryOutput> {
  const { query } = request;
  if (request.pageToken !== '')
    throw invalidField('page_token', 'is for log queries, and for counts with a time budget; this query has no pages');
  const steps = stepsOf(request, parts.environment.clock.wallMs());
  const { byLeaf } = await run.listShards(parts, { ...request, text: query, query: parsed });

  const pass = passOf(parts, request, byLeaf);
  return pushedDown(parsed).some(({ range }) => range.isReduced)
    ? inPasses(run, pass, steps)
    : overSteps(run, pass, steps);
}

export function passOf(
  { configuration, largeEvaluations }: MetricParts,
  { query, stepMs }: QueryRequest,
  byLeaf: Pass['byLeaf'],
): Pass {
  const { series, resultBytes } = configuration.query;
  return { query, isInstant: stepMs === 0, limits: { series, resultBytes }, byLeaf, largeEvaluations };
}

/** The samples behind a small result, such as that of `topk`, need not fit into memory at once: no step depends on another. */
async function inPasses(run: QueryRun, pass: Pass, steps: EvaluationSteps): Promise<QueryOutput> {
  let messages: Uint8Array[] = [];
  for (let done = 0, width = steps.count; done < steps.count;) {
    const count = Math.min(width, steps.count - done);
    let later: QueryOutput;
    try {
      later = await overSteps(run, pass, {
        ...steps,
        firstNanos: steps.firstNanos + BigInt(done) * steps.stepNanos,
        count,
      });
    } catch (error) {
      const isTooLarge = isLogboomError(error, 'QUERY_LIMIT_EXCEEDED') && error.facts['limit'] === 'query.resultBytes';
      if (!isTooLarge || count === 1) throw error;
      width = Math.ceil(narrowing * count);
      continue;
    }
    if (count === steps.count) return later;
    const input = { messages: [...messages, ...later.messages], limits: pass.limits };
    messages = await run.permit.workers.run(joinSeriesTask, input, [], run.context.signal);
    done += count;
    width = Math.ceil(widening * width);
  }
  return { type: ResultType.RESULT_TYPE_MATRIX, messages };
}

export async function overSteps(run: QueryRun, pass: Pass, steps: EvaluationSteps): Promise<QueryOutput> {
  const { query, isInstant, limits, byLeaf, largeEvaluations } = pass;
  const { workers } = run.permit;
  const { signal } = run.context;
  // A query may have a hundred range aggregations. This is far more than evaluating them would accept.
  const heldBytesMax = 4 * limits.resultBytes + 64 * mib;
  const leaves = byLeaf.map((shards, leaf): { held: Partials; job: JointJob } => {
    const search = { type: 'samples', query, leaf, steps } as const;
    const held = partialsOf(workers, { search, limits }, signal, Math.max(mib, (8 * mib) / byLeaf.length));
    const job: JointJob = {
      shards,
      budget: pass.budget,
      search: () => search,
      async take({ partial }, { ranks }) {
        await held.add(ranks[0] as number, partial);
        if (leaves.reduce((sum, each) => sum + each.held.bytes, 0) <= heldBytesMax) return;
        const advice = 'Take a longer step, fewer series or fewer range aggregations.';
        throw limitExceeded('query.resultBytes', limits.resultBytes, 'The query has too many samples', advice);
      },
    };
    return { held, job };
  });
  await run.searchTogether(leaves.map(({ job }) => job));

  const partials: Uint8Array[] = [];
  for (const { held } of leaves) partials.push(await held.finish());
  const isLarge = partials.reduce((sum, { length }) => sum + length, 0) > largeBytes;
  const release = isLarge ? await largeEvaluations.acquire(1, signal) : undefined;
  return workers
    .run(evaluateTask, { query, steps, isInstant, limits, partials }, buffersOf(partials), signal)
    .finally(release);
}
