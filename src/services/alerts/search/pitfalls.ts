/** Detects valid queries that do not behave as their author expects in a rule. */
import { topicLabel } from '../../query/common/records.js';
import { leavesOf, type LabelFilter, type MetricQuery, type Query, type Stage } from '../../query/for-any-thread.js';
import { errorLabel, extractedSuffix } from '../../query/for-tasks.js';

const mirrored: Readonly<Record<string, string>> = { '>': '<', '>=': '<=', '==': '==' };

const nouns = { number: 'a number', duration: 'a duration', bytes: 'a size' } as const;

export function pitfallsOf(query: Query): string[] {
  if (query.type === 'log')
    return [...new Set([...unreadableValues(query.stages, false), ...hiddenTopic(query.stages)])];
  const ofLeaves = leavesOf(query).flatMap(({ log, unwrap }) => {
    const stages = [...log.stages, ...(unwrap?.filters ?? [])];
    return [...unreadableValues(stages, true), ...hiddenTopic(stages)];
  });
  return [...new Set([operatorPitfall(query), ...ofLeaves])].filter((text) => text !== undefined);
}

const conditionsOf = (filter: LabelFilter): LabelFilter[] =>
  'left' in filter ? [...conditionsOf(filter.left), ...conditionsOf(filter.right)] : [filter];

const parsers: ReadonlySet<Stage['type']> = new Set(['json', 'logfmt', 'regexp', 'pattern', 'unpack']);

/** In Loki, a filter of `topic` after a parser tests the line's own field, which logs of Kafka and MQTT programs have. */
function hiddenTopic(stages: readonly Stage[]): string[] {
  const parsedAt = stages.findIndex(({ type }) => parsers.has(type));
  const conditions = stages
    .slice(parsedAt < 0 ? stages.length : parsedAt)
    .flatMap((stage) => (stage.type === 'label-filter' ? conditionsOf(stage.filter) : []));
  if (!conditions.some((each) => each.type === 'text' && each.name === topicLabel)) return [];
  return [
    `The filter of ${topicLabel} tests the topic that a record is stored in. For a field of that name, write ${topicLabel}${extractedSuffix}.`,
  ];
}

/** A record passes a comparison that cannot convert its value, unless a later filter looks at the error before it is dropped. */
function unreadableValues(stages: readonly Stage[], isCounted: boolean): string[] {
  const warnings: string[] = [];
  let unchecked: string[] = [];
  const warn = (effect: string): void => {
    for (const what of unchecked.splice(0))
      warnings.push(`A line whose ${what} ${effect}. Add | ${errorLabel}="" after the comparison.`);
  };
  for (const stage of stages) {
    if (stage.type === 'drop' && stage.labels.includes(errorLabel)) warn('passes the comparison');
    for (const condition of stage.type === 'label-filter' ? conditionsOf(stage.filter) : []) {
      if (condition.type === 'text' && condition.name === errorLabel) unchecked = [];
      else if (condition.type === 'number' || condition.type === 'duration' || condition.type === 'bytes')
        unchecked.push(`${condition.name} is not ${nouns[condition.type]}`);
    }
  }
  warn(isCounted ? 'raises LogboomRuleFailing' : 'passes the comparison, and fires the alert');
  return warnings;
}

/** Checks only the outermost operator, because an expression around a comparison may fix the problem. */
function operatorPitfall(query: MetricQuery): string | undefined {
  if (query.type !== 'binary') return undefined;
  if (query.returnsBool)
    return 'With `bool` a series stays when the comparison is false, and fires with the value 0. Remove `bool`.';
  const { left, right, operator } = query;
  const waitsForSilence =
    left.type === 'literal' ? holdsAtZero(right, mirrored[operator], left) : holdsAtZero(left, operator, right);
  if (!waitsForSilence) return undefined;
  return 'Without lines a count has no value, not 0, so this does not fire when they stop. Use absent_over_time, or (COUNT or vector(0)).';
}

function holdsAtZero(count: MetricQuery, operator: string | undefined, bound: MetricQuery): boolean {
  if (bound.type !== 'literal' || !isCount(count)) return false;
  return operator === '==' ? bound.value === 0 : operator === '<' || operator === '<=';
}

function isCount(query: MetricQuery): boolean {
  if (query.type === 'aggregation') return !query.operation.startsWith('std') && isCount(query.operand);
  if (query.type === 'label-replace') return isCount(query.operand);
  return query.type === 'range' && query.unwrap === undefined && query.operation !== 'absent_over_time';
}
