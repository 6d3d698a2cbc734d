/** What an erasure derives from its log query. */
import type { LabelFilter, LogQuery, Stage } from '../../query/for-any-thread.js';
import { isErrorLabel } from '../../query/for-services.js';

type LineFilter = Stage & { readonly type: 'line-filter' };

/**
 * Returns the query that finds the texts of this one in any part of a record, among the records of the same selector. The
 * texts are those of the line filters or, without any, the values that labels must have. Returns undefined if there is
 * no text, or if the query searches that widely itself.
 *
 * @param isIndexed whether to search only with `anywhere`, which the index answers and a node of 0.4.0 knows
 */
export function textSearchOf({ selector, stages }: LogQuery, isIndexed = false): LogQuery | undefined {
  const widest = isIndexed ? 'anywhere' : 'everywhere';
  const wanted = stages.filter((stage) => stage.type === 'line-filter').filter(asksForText);
  if (wanted.length === stages.length && wanted.every(({ scope }) => scope === widest)) return undefined;
  const filters = wanted.length > 0 ? wanted : stages.flatMap(filtersForValues);
  if (filters.length === 0) return undefined;
  return { type: 'log', selector, stages: filters.map((filter) => ({ ...filter, scope: widest })) };
}

/** A network is no text, and the `|= ""` that Grafana adds to its queries is in every record. */
const asksForText = ({ isNegated, values }: LineFilter): boolean =>
  !isNegated && values.length > 0 && !values.includes('');

function filtersForValues(stage: Stage): LineFilter[] {
  if (stage.type !== 'label-filter') return [];
  const { position } = stage;
  return requiredTexts(stage.filter).map((values) => ({
    ...({ type: 'line-filter', kind: 'text', isNegated: false } as const),
    values,
    position,
  }));
}

/** A record that passes the filter has one text of each group. */
function requiredTexts(filter: LabelFilter): string[][] {
  if (filter.type === 'field') return filter.isNegated || filter.test.type !== 'text' ? [] : requiredTexts(filter.test);
  if (!('left' in filter)) return isEquality(filter) && !isErrorLabel(filter.name) ? [[filter.value]] : [];
  const left = requiredTexts(filter.left);
  const right = requiredTexts(filter.right);
  if (filter.type === 'and') return [...left, ...right];
  return left[0] === undefined || right[0] === undefined ? [] : [[...left[0], ...right[0]]];
}

const isEquality = (filter: LabelFilter): filter is LabelFilter & { readonly type: 'text' } =>
  filter.type === 'text' && filter.operator === '=' && filter.value !== '';

/** When one of these stages fails, later filters see what it was to replace. */
const rewriters: readonly Stage['type'][] = ['line-format', 'label-format', 'unpack'];

/**
 * Whether a node of release 0.3.0 may find more than the query asks for. Such a node compares numbers as floats, and
 * lets a record pass because a stage has failed on it.
 */
export function isMisreadByOlderNodes({ stages }: LogQuery): boolean {
  const hasParser = stages.some(({ type }) => type === 'json' || type === 'logfmt' || type === 'unpack');
  const isMisread = (filter: LabelFilter): boolean => {
    if ('left' in filter) return isMisread(filter.left) || isMisread(filter.right);
    if (filter.type === 'text') return hasParser && !isErrorLabel(filter.name) && !isEquality(filter);
    return filter.type !== 'ip';
  };
  const lastFilter = stages.findLastIndex(({ type }) => type === 'label-filter' || type === 'line-filter');
  return stages.some((stage, index) =>
    stage.type === 'label-filter' ? isMisread(stage.filter) : index < lastFilter && rewriters.includes(stage.type),
  );
}
