/** Implements `AlertQueries` with the node's search. Workers decode every response. */
import { orAborted } from '../../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import type { TaskName } from '../../../lib/platform/worker-pool.js';
import type { Init } from '../../../lib/proto/codec.js';
import { QueryRequest, type QueryResponse } from '../../../lib/proto/generated/logboom/v1/query.js';
import { Direction } from '../../../lib/proto/generated/logboom/v1/streams.js';
import { methods } from '../../../lib/proto/methods.js';
import { LocalCall, type CallContext } from '../../../server/api/index.js';
import type { Caller } from '../../../server/auth/authenticator.js';
import { errorOfGap, listShards, type QueryParts } from '../../query/for-services.js';
import { alertLimits } from '../common/limits.js';
import { problemOf } from '../common/problems.js';
import type { AlertQueries, QueryCaller } from '../common/queries.js';
import { shardQueries, type MatchBatches, type PageParts } from './pages.js';
import type * as tasks from './tasks.js';

const planRules: TaskName<typeof tasks.planRulesTask> = { name: 'plan-rules' };
const narrowRules: TaskName<typeof tasks.narrowRulesTask> = { name: 'narrow-rules' };
const skipFailures: TaskName<typeof tasks.skipFailuresTask> = { name: 'skip-rule-failures' };
const matchRules: TaskName<typeof tasks.matchRulesTask> = { name: 'match-rules' };
const readSeries: TaskName<typeof tasks.readSeriesTask> = { name: 'read-rule-series' };
const replayRule: TaskName<typeof tasks.replayRuleTask> = { name: 'replay-rule' };
const readSamples: TaskName<typeof tasks.readSamplesTask> = { name: 'read-rule-samples' };

type Parts = QueryParts & PageParts;

const nanosOf = (timeMs: number): string => String(BigInt(Math.floor(timeMs)) * 1_000_000n);

export function nodeQueries(parts: Parts): AlertQueries {
  const { workers, configuration } = parts;
  const match: MatchBatches = (input, signal) =>
    workers.run(matchRules, input, [], signal).catch((error: unknown) => {
      if (signal.aborted || !isLogboomError(error, 'DEADLINE_EXCEEDED')) throw error;
      // The rule is at fault, and not the shard.
      throw new LogboomError('QUERY_LIMIT_EXCEEDED', 'The query is too slow for these records. Simplify it.');
    });
  return {
    plan: (exprs, signal) => workers.run(planRules, exprs, [], signal),
    narrow: (exprs, topics, signal) => workers.run(narrowRules, { exprs, topics }, [], signal),
    async listShards(topics, signal) {
      const request = {
        topics: topics ?? [],
        allowMissingTopics: true,
        query: { type: 'log', selector: [], stages: [] },
      } as const;
      const { shards, gaps } = await asCall(parts, { signal }, (context) => listShards(parts, request, context));
      return {
        ends: new Map(
          shards.map(({ stream, epoch, nextSeq, lastAppendMs }) => [stream, { epoch, seq: nextSeq, lastAppendMs }]),
        ),
        recovered: new Map(
          shards.flatMap(({ stream, recoveredSeq }) => (recoveredSeq ? [[stream, recoveredSeq]] : [])),
        ),
        gaps: gaps.map((gap) => ({ topic: gap.topic, error: withoutAdvice(errorOfGap(gap)) })),
      };
    },
    ...shardQueries(parts, match),
    async evaluate({ expr, atMs, seriesMax }, queryCaller) {
      const { messages, ...rest } = await metricQuery(parts, { query: expr, endUnixNanos: nanosOf(atMs) }, queryCaller);
      return { ...rest, series: await workers.run(readSeries, { messages, seriesMax }, [], queryCaller.signal) };
    },
    async replay(request, queryCaller) {
      const { expr, fromMs, toMs, stepMs } = request;
      const range = { startUnixNanos: nanosOf(fromMs), endUnixNanos: nanosOf(toMs), stepMs };
      const { messages, ...rest } = await metricQuery(parts, { query: expr, ...range }, queryCaller);
      return { ...(await workers.run(replayRule, { messages, request }, [], queryCaller.signal)), ...rest };
    },
    async samples(text, { fromMs, toMs }, queryCaller) {
      // A range aggregation includes its end and excludes its start.
      const [startUnixNanos, endUnixNanos] = [fromMs, toMs].map((timeMs) => String(BigInt(nanosOf(timeMs)) + 1n));
      const page = {
        direction: Direction.DIRECTION_BACKWARD,
        limit: Math.min(alertLimits.samples, configuration.query.hits),
      };
      const { messages } = await query(parts, { query: text, startUnixNanos, endUnixNanos, ...page }, queryCaller);
      return workers.run(readSamples, { messages }, [], queryCaller.signal);
    },
  };
}

async function asCall<Result>(
  parts: Parts,
  { signal, authorization = parts.authorization(), onRead }: Omit<QueryCaller, 'mayRead'>,
  work: (context: CallContext) => Promise<Result>,
): Promise<Result> {
  const call = new LocalCall(parts.environment.clock, { signal, authorization, onRead });
  try {
    return await orAborted(parts.services.calls.run('Query', call, work), call.signal);
  } finally {
    call.end();
  }
}

/** A query lists the topics that its caller may read, and at its end requires the right on each one that it has searched. */
async function query(
  parts: Parts,
  request: Init<QueryRequest>,
  queryCaller: QueryCaller,
): Promise<{ messages: Buffer[]; topics: string[] }> {
  const messages: Buffer[] = [];
  const topics: Set<string> = new Set();
  const write = (message: Init<QueryResponse> | Buffer): Promise<void> => {
    messages.push(Buffer.isBuffer(message) ? message : methods.Query.response.encode(message));
    return Promise.resolve();
  };
  const narrowed = (caller: Caller): Caller => ({
    isUnlimited: false,
    mayOn: (stream, anyOf) => queryCaller.mayRead(topicOfStream(stream)) && caller.mayOn(stream, anyOf),
    mayOnCluster: () => false,
    require(requirement, stream) {
      caller.require(requirement, stream);
      topics.add(topicOfStream(stream));
    },
    leave: () => {},
  });
  await asCall(parts, queryCaller, (context) =>
    parts.services
      .methodsOf('QueryService')
      .query(QueryRequest.fromPartial(request as never), { write }, { ...context, caller: narrowed(context.caller) }),
  ).catch((error: unknown) => {
    throw isLogboomError(error) ? withoutAdvice(error) : error;
  });
  return { messages, topics: [...topics] };
}

/** Runs a metric query. If a stage fails on a record, it runs again without such records, so that the others still count. */
async function metricQuery(
  parts: Parts,
  request: Init<QueryRequest> & { readonly query: string },
  queryCaller: QueryCaller,
): Promise<{ messages: Buffer[]; topics: string[]; skipped?: string }> {
  try {
    return await query(parts, request, queryCaller);
  } catch (error) {
    if (!isLogboomError(error, 'QUERY_FAILED') || error.facts['error'] === undefined) throw error;
    const skipping = await parts.workers.run(skipFailures, request.query, [], queryCaller.signal);
    const skipped = `Some records are not counted. ${problemOf(error)}`;
    return { ...(await query(parts, { ...request, query: skipping }, queryCaller)), skipped };
  }
}

/** Removes the advice to allow partial results, which a rule cannot follow. */
function withoutAdvice(error: LogboomError): LogboomError {
  const message = error.message.replace(
    / (Try again later|Search another time range), or allow partial results\.$/,
    '',
  );
  return message === error.message ? error : new LogboomError(error.reason, message, { facts: error.facts });
}
