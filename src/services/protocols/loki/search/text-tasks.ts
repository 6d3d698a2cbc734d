/** The query pool's tasks that parse the text of a query for Loki's routes. */
import { topicLabel } from '../../../query/common/records.js';
import { extractedSuffix, formatQuery, labelNamesIn, parseQuery, tokenize } from '../../../query/for-tasks.js';
import { leavesOf, type LogQuery, type Stage } from '../../../query/for-any-thread.js';

export const lokiFormatTask = {
  name: 'loki-format',
  run: ({ query }: { readonly query: string }): string => formatQuery(parseQuery(query)),
} as const;

export interface TopicJob {
  readonly query: string;
  /** The query found no topic to search. */
  readonly hasNoTopic: boolean;
}

export interface TopicProbes {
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
