/** The tasks of the query pool that plan and match rules, and decode their query results. */
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { type AlertSample } from '../../../lib/proto/generated/logboom/v1/alerts.js';
import { QueryResponse } from '../../../lib/proto/generated/logboom/v1/query.js';
import { topicLabel } from '../../query/common/records.js';
import { errorLabel, newSyntaxIn, formatQuery, lineFiltersIn } from '../../query/for-tasks.js';
import { leavesOf, type LogQuery, type MetricQuery } from '../../query/for-any-thread.js';
import { namedByLogs, planTask } from '../../query/for-query-worker.js';
import { cutText } from '../common/labels.js';
import { alertLimits } from '../common/limits.js';
import type { TemplateData } from '../common/ports.js';
import type { RuleLeaf, RuleAnalysis, RuleReplay, ReplayRequest } from '../common/queries.js';
import { matchBatches } from './match-task.js';
import type { MatchInput, MatchOutput } from './pages.js';
import { pitfallsOf } from './pitfalls.js';
import { labelsOf, replaySeries } from './replay.js';

type Planned = Awaited<ReturnType<typeof planTask.run>>;

/** Planning also compiles the query. */
const planned = (query: string, topics: readonly string[]): Planned => planTask.run({ query, topics }) as Planned;

const msOf = (nanos: bigint): number => Number(nanos / 1_000_000n);

function planOf(expr: string): RuleAnalysis {
  const { query } = planned(expr, []);
  const ranges = query.type === 'log' ? [] : leavesOf(query);
  const logs = query.type === 'log' ? [query] : ranges.map(({ log }) => log);
  const topics = logs.map(
    ({ selector }) => selector.find(({ name, operator }) => name === topicLabel && operator === '=')?.value,
  );
  const leafOf = (log: LogQuery, rangeMs = 0, offsetMs = 0): RuleLeaf => ({
    // Text in the query has its line ends escaped, so those that are left are layout.
    query: formatQuery(log).replaceAll(/\n\s*/g, ' '),
    rangeMs,
    offsetMs,
  });
  return {
    kind: query.type === 'log' ? 'log' : 'metric',
    topics: [...new Set(topics.filter((topic) => topic !== undefined))],
    isOpen: topics.includes(undefined),
    patterns: namedByLogs(logs).patterns,
    leaves:
      query.type === 'log'
        ? [leafOf(query)]
        : ranges.map((each) => leafOf(each.log, msOf(each.rangeNanos), msOf(each.offsetNanos))),
    madeLabels: query.type === 'log' ? [] : madeLabelsOf(query),
    selectors: [...new Set(logs.map((log) => leafOf({ ...log, stages: [] }).query))],
    pitfalls: pitfallsOf(query),
    firesOnSilence: query.type !== 'log' && firesOnSilence(query),
    hasLineCondition: logs
      .flatMap(({ stages }) => stages)
      .some((stage) => stage.type === 'label-filter' && lineFiltersIn(stage).length > 0),
    newSyntax: newSyntaxIn(query),
  };
}

function madeLabelsOf(query: MetricQuery): string[] {
  if (query.type === 'label-replace') return [query.target, ...madeLabelsOf(query.operand)];
  if (query.type === 'aggregation') return madeLabelsOf(query.operand);
  if (query.type !== 'binary') return [];
  return [...(query.matching?.group?.names ?? []), ...madeLabelsOf(query.left), ...madeLabelsOf(query.right)];
}

function firesOnSilence(query: MetricQuery): boolean {
  if (query.type === 'aggregation' || query.type === 'label-replace') return firesOnSilence(query.operand);
  if (query.type !== 'binary') return query.type === 'range' && query.operation === 'absent_over_time';
  const { operator, left, right } = query;
  const lesser = operator.startsWith('<') ? left : operator.startsWith('>') ? right : undefined;
  if (lesser !== undefined && lesser.type !== 'literal') return true;
  return ['==', '!=', 'unless'].includes(operator) || firesOnSilence(left) || firesOnSilence(right);
}

export const planRulesTask: Task<readonly string[], (RuleAnalysis | { readonly problem: string })[]> = {
  name: 'plan-rules',
  run: (exprs) =>
    exprs.map((expr) => {
      try {
        return planOf(expr);
      } catch (error) {
        if (!isLogboomError(error)) throw error;
        return { problem: error.message };
      }
    }),
};

export const narrowRulesTask: Task<
  { readonly exprs: readonly string[]; readonly topics: readonly string[] },
  string[][]
> = {
  name: 'narrow-rules',
  run: ({ exprs, topics }) => exprs.map((expr) => planned(expr, topics).topics.flat()),
};

/** Rewrites a metric query so that it leaves out the records on which a stage fails. */
export const skipFailuresTask: Task<string, string> = {
  name: 'skip-rule-failures',
  run(expr) {
    // The parsed query is cached, so a copy is changed.
    const query = structuredClone(planned(expr, []).query);
    const filter = { type: 'text', name: errorLabel, operator: '=', value: '' } as const;
    const stage = { type: 'label-filter', filter, position: 0 } as const;
    for (const { log, unwrap } of query.type === 'log' ? [] : leavesOf(query)) {
      if (unwrap === undefined) Object.assign(log, { stages: [...log.stages, stage] });
      else Object.assign(unwrap, { filters: [...unwrap.filters, stage] });
    }
    return formatQuery(query);
  },
};

export const matchRulesTask: Task<MatchInput, MatchOutput> = { name: 'match-rules', run: matchBatches };

/** The encoded response of a query. */
interface EncodedResponse {
  readonly messages: readonly Uint8Array[];
}

const decoded = ({ messages }: EncodedResponse): QueryResponse[] =>
  messages.map((bytes) => QueryResponse.decode(asBuffer(bytes)));

export const readSeriesTask: Task<EncodedResponse & { readonly seriesMax: number }, TemplateData[]> = {
  name: 'read-rule-series',
  run: (input) =>
    decoded(input)
      .flatMap(({ series }) => series)
      .slice(0, input.seriesMax + 1)
      .map(({ labels, values }) => ({ labels: labelsOf(labels), value: values[0] ?? NaN })),
};

export const replayRuleTask: Task<EncodedResponse & { readonly request: ReplayRequest }, RuleReplay> = {
  name: 'replay-rule',
  run: (input) =>
    replaySeries(
      decoded(input).flatMap(({ series }) => series),
      input.request,
    ),
};

export const readSamplesTask: Task<EncodedResponse, AlertSample[]> = {
  name: 'read-rule-samples',
  run: (input) =>
    decoded(input)
      .flatMap(({ hits }) => hits)
      .reverse()
      .map(({ topic, shard, seq, timeUnixNanos, line }) => ({
        ...{ topic, shard, seq, timeUnixMs: msOf(BigInt(timeUnixNanos)) },
        line: cutText(line, alertLimits.sampleBytes),
      })),
};

export const alertTasks = [
  planRulesTask,
  narrowRulesTask,
  skipFailuresTask,
  matchRulesTask,
  readSeriesTask,
  replayRuleTask,
  readSamplesTask,
];
