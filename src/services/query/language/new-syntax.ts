/** Finds the LogQL that earlier releases cannot parse. Whatever any node may have to evaluate later waits for its feature level. */
import { fifthFeatureLevel, sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import {
  leavesOf,
  type FieldCondition,
  type LabelFilter,
  type LogQuery,
  type MetricQuery,
  type Stage,
} from '../common/syntax.js';
import { lineFiltersIn } from '../pipeline/effects.js';

export interface NewSyntax {
  /** These words name the syntax in an error. */
  readonly name: string;
  readonly level: number;
}

/** Returns the syntax that needs the highest level, or undefined if release 0.4.0 parses the query. */
export function newSyntaxIn(query: LogQuery | MetricQuery): NewSyntax | undefined {
  const stages: readonly Stage[] =
    query.type === 'log'
      ? query.stages
      : leavesOf(query).flatMap(({ log, unwrap }) => [...log.stages, ...(unwrap?.filters ?? [])]);
  const fields = stages.flatMap((stage) => (stage.type === 'label-filter' ? fieldsIn(stage.filter) : []));
  const newest = fields.find(({ test }) => test.type === 'ip' || test.type === 'empty');
  if (newest !== undefined) return { name: `field() = ${newest.test.type}()`, level: sixthFeatureLevel };
  const name = fields.length > 0 ? 'field() in a label filter' : fifthLevelWordIn(stages);
  return name === undefined ? undefined : { name, level: fifthFeatureLevel };
}

function fifthLevelWordIn(stages: readonly Stage[]): string | undefined {
  if (stages.some((stage) => stage.type === 'label-format' && stage.assignments.some((each) => 'field' in each)))
    return 'field() in label_format';
  const filters = stages.flatMap(lineFiltersIn);
  if (filters.some(({ scope }) => scope === 'everywhere')) return 'everywhere in a line filter';
  return filters.some(({ isPlain }) => isPlain) ? 'plain in a line filter' : undefined;
}

const fieldsIn = (filter: LabelFilter): FieldCondition[] =>
  'left' in filter ? [filter.left, filter.right].flatMap(fieldsIn) : filter.type === 'field' ? [filter] : [];
