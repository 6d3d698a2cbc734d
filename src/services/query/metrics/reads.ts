/** What a range aggregation reads of the entries that pass its log query. */
import { isLokiMode } from '../common/modes.js';
import { serviceLabel, serviceSources } from '../common/service-name.js';
import { looksAtFields, type RangeAggregation, type Stage } from '../common/syntax.js';
import {
  allLabels,
  effectsOf,
  errorLabels,
  lineFiltersIn,
  namesInFilter,
  theLine,
  withErrorPair,
} from '../pipeline/effects.js';
import { extractedSuffix } from '../pipeline/stage.js';
import type { PushedDownLeaf } from './push-down.js';

const stagesWithoutErrors: readonly Stage['type'][] = ['line-filter', 'drop', 'keep', 'decolorize'];
const stagesWithoutConditions: readonly Stage['type'][] = [...stagesWithoutErrors, 'json', 'logfmt', 'unpack'];

type Leaf = Pick<PushedDownLeaf, 'range' | 'grouping'>;

export const countsBytes = ({ operation }: RangeAggregation): boolean =>
  operation === 'bytes_over_time' || operation === 'bytes_rate';

/** Whether a record that still has an error after the last stage may fail the query. */
export function mayFail(text: string, { range, grouping }: Leaf): boolean {
  // Loki runs no parser for a total that needs none of its fields, so a line that does not parse is counted there.
  const isTotal = grouping.mode === 'by' && grouping.names.length === 0 && range.unwrap === undefined;
  const harmless = isTotal && isLokiMode(text) ? stagesWithoutConditions : stagesWithoutErrors;
  return range.log.stages.some((stage) => !harmless.includes(stage.type));
}

export function readsOf(text: string, leaf: Leaf): readonly string[] {
  const { range, grouping } = leaf;
  const { unwrap } = range;
  return withErrorPair([
    ...(grouping.mode === 'by' ? grouping.names : [allLabels]),
    ...(unwrap === undefined ? [] : [unwrap.name, ...unwrap.filters.flatMap(({ filter }) => namesInFilter(filter))]),
    ...(countsBytes(range) ? [theLine] : []),
    ...(mayFail(text, leaf) ? errorLabels : []),
  ]);
}

/** Returns the labels of a source that the columns of a range aggregation read, or undefined if they may read any. */
export function sourceLabelsOf(text: string, leaf: Leaf): ReadonlySet<string> | undefined {
  const { selector, stages } = leaf.range.log;
  const names = new Set([
    ...selector.map(({ name }) => name),
    ...stages.flatMap((stage) => effectsOf(stage).reads),
    ...readsOf(text, leaf),
  ]);
  if (names.has(allLabels) || stages.flatMap(lineFiltersIn).some(({ scope }) => looksAtFields(scope))) return undefined;
  // A field gets the suffix if a label has its name. The loop also visits the names that it adds.
  for (const name of names) if (name.endsWith(extractedSuffix)) names.add(name.slice(0, -extractedSuffix.length));
  if (names.has(serviceLabel)) for (const name of serviceSources) names.add(name);
  return names;
}
