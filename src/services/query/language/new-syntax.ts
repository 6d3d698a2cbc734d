/** Finds the LogQL that release 0.4.0 cannot parse. Whatever any node may have to evaluate later waits for feature level 5 to use it. */
import { leavesOf, type LabelFilter, type LogQuery, type MetricQuery, type Stage } from '../common/syntax.js';
import { lineFiltersIn } from '../pipeline/effects.js';

/** Returns words that name the syntax in an error, or undefined if the query has none. */
export function fifthLevelSyntaxIn(query: LogQuery | MetricQuery): string | undefined {
  const stages: readonly Stage[] =
    query.type === 'log'
      ? query.stages
      : leavesOf(query).flatMap(({ log, unwrap }) => [...log.stages, ...(unwrap?.filters ?? [])]);
  if (stages.some((stage) => stage.type === 'label-filter' && hasField(stage.filter)))
    return 'field() in a label filter';
  if (stages.some((stage) => stage.type === 'label-format' && stage.assignments.some((each) => 'field' in each)))
    return 'field() in label_format';
  const filters = stages.flatMap(lineFiltersIn);
  if (filters.some(({ scope }) => scope === 'everywhere')) return 'everywhere in a line filter';
  return filters.some(({ isPlain }) => isPlain) ? 'plain in a line filter' : undefined;
}

const hasField = (filter: LabelFilter): boolean =>
  'left' in filter ? hasField(filter.left) || hasField(filter.right) : filter.type === 'field';
