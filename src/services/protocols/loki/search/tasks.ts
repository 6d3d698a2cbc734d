/** The tasks that Loki's search routes run in the query pool. */
import { FindPatternsResponse } from '../../../../lib/proto/generated/logboom/v1/query.js';
import { topicLabel } from '../../../query/common/records.js';
import { leavesOf, type LogQuery, type Stage } from '../../../query/for-any-thread.js';
import { extractedSuffix, formatQuery, labelNamesIn, parseQuery, tokenize } from '../../../query/for-tasks.js';
import { renderingTask } from '../../http/search/rendering.js';
import type { Messages } from '../../http/search/searches.js';
import { lokiFieldsTask } from './fields-task.js';
import { lokiResultTask } from './result-task.js';
import { lokiSourcesTask, lokiVolumeTask } from './source-lists.js';

export const lokiFormatTask = {
  name: 'loki-format',
  run: ({ query }: { readonly query: string }): string => formatQuery(parseQuery(query)),
} as const;

interface TopicJob {
  readonly query: string;
  /** The query found no topic to search. */
  readonly hasNoTopic: boolean;
}

interface TopicProbes {
  readonly probes: readonly string[];
  /** How far the windows of the query reach back. */
  readonly reachNanos: bigint;
}

const none: TopicProbes = { probes: [], reachNanos: 0n };
const ownTopic = topicLabel + extractedSuffix;
const probesMax = 4;

/**
 * Finds out whether a query means a `topic` of the records, which the built-in label hides. Returns true if its text
 * shows that, and otherwise the log queries that would find such a record.
 */
export const lokiTopicTask = {
  name: 'loki-topic',
  run({ query: text, hasNoTopic }: TopicJob): true | TopicProbes {
    if (labelNamesIn(text).has(ownTopic)) return none;
    const query = parseQuery(text);
    const leaves = query.type === 'log' ? [] : leavesOf(query);
    const logs = query.type === 'log' ? [query] : leaves.map(({ log }) => log);
    if (logs.some(({ stages }) => stages.some(extractsTopic))) return true;
    const matchers = logs.flatMap(({ selector }) => selector).filter(({ name }) => name === topicLabel);
    const isUsedLater = usesOfTopic(text) > matchers.length;
    // The usual query names a topic that exists, and costs no second search.
    if (!isUsedLater && !hasNoTopic && matchers.every(({ operator }) => operator === '=')) return none;
    return {
      probes: [...new Set(logs.flatMap((log) => probesOf(log, hasNoTopic, isUsedLater)))].slice(0, probesMax),
      reachNanos: leaves.map((leaf) => leaf.rangeNanos + leaf.offsetNanos).reduce((a, b) => (a > b ? a : b), 0n),
    };
  },
} as const;

function extractsTopic(stage: Stage): boolean {
  if ('extractions' in stage) return stage.extractions.some(({ name }) => name === topicLabel);
  return 'expression' in stage && stage.expression.includes(`<${topicLabel}>`);
}

function usesOfTopic(text: string): number {
  const isUse = (token: string): boolean => token === topicLabel || (token.includes('{{') && /\.topic\b/.test(token));
  return tokenize(text).filter((token) => isUse(token.text)).length;
}

function probesOf({ selector, stages }: LogQuery, hasNoTopic: boolean, isUsedLater: boolean): string[] {
  const kept = selector.filter(({ name, operator }) => name !== topicLabel || (operator === '=' && !hasNoTopic));
  const wanted = hasNoTopic
    ? selector.find(({ name, operator }) => name === topicLabel && operator === '=')
    : undefined;
  const own = { operator: '!=', value: '', position: 0, ...wanted, name: ownTopic } as const;
  const stored = formatQuery({ type: 'log', selector: [...kept, own], stages: [] });
  const reading = stages.filter(({ type }) => ['line-filter', 'json', 'logfmt', 'unpack'].includes(type));
  if (!isUsedLater || reading.every(({ type }) => type === 'line-filter')) return [stored];
  // With this filter the index skips the blocks whose lines have no such key.
  const hasKey: Stage = { type: 'line-filter', kind: 'text', isNegated: false, values: [topicLabel], position: 0 };
  return [stored, `${formatQuery({ type: 'log', selector: kept, stages: [hasKey, ...reading] })} | ${ownTopic}!=""`];
}

interface PatternsJob extends Messages {
  readonly startUnixMs: number;
  readonly stepMs: number;
  readonly warnings: readonly string[] | undefined;
}

/** Runs in the query pool, and renders messages of FindPatterns as Loki's response. */
export const lokiPatternsTask = renderingTask('loki-patterns', (job: PatternsJob) => {
  const secondOf = (step: number): number => Math.floor((job.startUnixMs + step * job.stepMs) / 1000);
  const data = FindPatternsResponse.decode(Buffer.concat(job.messages)).patterns.map(({ pattern, level, trend }) => ({
    pattern,
    level,
    samples: trend.flatMap((count, step) => (count > 0 ? [[secondOf(step), count]] : [])),
  }));
  return JSON.stringify({ status: 'success', data, warnings: job.warnings });
});

export const lokiTasks = [
  lokiResultTask,
  lokiSourcesTask,
  lokiVolumeTask,
  lokiFieldsTask,
  lokiPatternsTask,
  lokiFormatTask,
  lokiTopicTask,
];
