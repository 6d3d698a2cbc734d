/** Turns the records that pass the pipeline of a range aggregation into a partial result. */
import { LogboomError } from '../../../lib/base/errors.js';
import { topicLabel, type Labels, type PipelineEntry, type TimeRange } from '../common/records.js';
import type { EvaluationSteps } from '../common/shard-search.js';
import type { Grouping, MetricQuery, RangeAggregation, Stage, Unwrap } from '../common/syntax.js';
import { detectedLevelLabel } from '../pipeline/detected-level.js';
import { namesInFilter } from '../pipeline/effects.js';
import { impliedNamesOf, type ImpliedNames } from '../pipeline/implied.js';
import { partlyRead } from '../pipeline/json.js';
import { compileLabelFilter } from '../pipeline/label-filter.js';
import { checkLength } from '../pipeline/plain-entry.js';
import { errorDetailsLabel, errorLabel } from '../pipeline/stage.js';
import { parseLogqlBytes, parseDurationSeconds, parseNumber } from '../pipeline/units.js';
import { excerpt, labelSetOf } from './label-sets.js';
import { leafAt } from './push-down.js';
import { countsBytes, mayFail, sourceLabelsOf } from './reads.js';
import { SampleTable, type SampleLimits } from './sample-table.js';
import { SeriesKey } from './series-key.js';
import { intervalAt, timeOfLeaf, type Interval } from './windows.js';

/** Loki keeps only these errors for a query that asks for them. Those of label filters and of `unwrap` still fail it. */
const parserErrors: readonly string[] = ['JSONParserErr', 'LogfmtParserErr'];

export const unwrapConversions: Record<
  Unwrap['conversion'],
  { parse: (text: string) => number | undefined; noun: string }
> = {
  number: { parse: parseNumber, noun: 'a number' },
  duration: { parse: parseDurationSeconds, noun: 'a duration' },
  bytes: { parse: parseLogqlBytes, noun: 'a size in bytes' },
};

/** A trie of a record's label values, which finds its row without sorting them or building a key. */
interface RowCache {
  row: number | undefined;
  next: Map<string, RowCache> | undefined;
}

/** Without a limit, records with their fields in different orders could grow the trie without adding series. */
const cacheNodesMax = 50_000;

/** `add` and `seriesOfSource` throw LogboomError QUERY_LIMIT_EXCEEDED; `add` also QUERY_FAILED. */
export class SampleCollector {
  /** Records outside this range are in no window. */
  readonly time: TimeRange;
  readonly #leaf: RangeAggregation;
  /** The names are distinct and sorted. */
  readonly grouping: Grouping;
  readonly #steps: EvaluationSteps;
  /** The shard of the records that are added next, which breaks ties between records with the same time. */
  shard = 0;
  readonly table: SampleTable;
  /** See `sourceLabelsOf`. */
  readonly sourceLabels: ReadonlySet<string> | undefined;
  readonly countsBytes: boolean;
  /** Whether a record that still has an error after the last stage may fail the query. */
  readonly mayFail: boolean;
  /** As in Loki, a query that reads `__error__` or groups by it counts the lines that do not parse. */
  readonly #asksForErrors: boolean;
  readonly #implied: ImpliedNames | undefined;
  readonly #unwrapFilters: readonly ReturnType<typeof compileLabelFilter>[];
  /** The interval of the previous record, which nearly always contains the next record too. */
  #interval: Interval = { startNanos: 0n, endNanos: 0n, key: undefined };
  #cache: RowCache = { row: undefined, next: undefined };
  #cacheNodes = 0;
  readonly #key = new SeriesKey();

  /** @param leaf the position among the query's range aggregations, counted from the left and from 0 */
  constructor(text: string, query: MetricQuery, leaf: number, steps: EvaluationSteps, limits: SampleLimits) {
    const { range, grouping } = leafAt(query, leaf);
    this.time = timeOfLeaf(range, steps);
    this.#leaf = range;
    this.grouping = { mode: grouping.mode, names: [...new Set(grouping.names)].sort() };
    this.sourceLabels = sourceLabelsOf(text, { range, grouping });
    this.#steps = steps;
    this.table = new SampleTable(range, limits);
    this.countsBytes = countsBytes(range);
    this.mayFail = mayFail(text, { range, grouping });
    this.#asksForErrors =
      (grouping.mode === 'by' && grouping.names.includes(errorLabel)) ||
      [...range.log.stages, ...(range.unwrap?.filters ?? [])].some(readsError);
    this.#implied = impliedNamesOf(text);
    this.#unwrapFilters = range.unwrap?.filters.map((stage) => compileLabelFilter(text, stage)) ?? [];
  }

  add(entry: PipelineEntry): void {
    const { key } = this.intervalAt(entry.record.timeNanos());
    if (key === undefined) return;
    const { unwrap } = this.#leaf;
    let value: number | undefined = this.countsBytes ? entry.lineBytes() : 1;
    if (unwrap !== undefined) value = this.#unwrapped(entry, unwrap);
    if (value === undefined) return;
    if (this.mayFail && this.#hasFailed(entry)) {
      const advice = `Add | ${errorLabel}="" to skip such records, or | drop ${errorLabel} to count them.`;
      throw this.#failure(entry, entry.label(errorLabel), entry.label(errorDetailsLabel), advice);
    }
    this.table.add(this.#rowOf(entry), key, this.table.accumulator.of(value, entry.record, this.shard));
  }

  /** Whether the totals of a source's records are all that counts, and for one series, given that the pipeline judges them `all`. */
  canCount(labels: Labels, mayHaveAttribute: (name: string) => boolean): boolean {
    if (this.#leaf.unwrap !== undefined || this.grouping.mode === 'without') return false;
    const isNoAttribute = (name: string): boolean => name !== detectedLevelLabel && !mayHaveAttribute(name);
    const isOfSource = (name: string): boolean =>
      isNoAttribute(name) &&
      isNoAttribute(name.replace(/_extracted$/, '')) &&
      (this.#implied === undefined || this.#implied.ofSource(labels, name, mayHaveAttribute) !== undefined);
    return this.grouping.names.every((name) => labels.has(name) || isOfSource(name));
  }

  /** `canCount` must have returned true for the source. */
  seriesOfSource(labels: Labels): number {
    const { names } = this.grouping;
    const writer = this.#key;
    writer.begin();
    for (const name of names)
      writer.addText(name, labels.get(name) ?? this.#implied?.ofSource(labels, name, () => false) ?? '');
    const { bytes, length } = writer.finish();
    return this.table.seriesOfKey(bytes, 0, length);
  }

  /** Returns the encoded partial result, which is empty if there are no samples. */
  finish(): Uint8Array {
    return this.table.toPartial();
  }

  intervalAt(nanos: bigint): Interval {
    if (nanos < this.#interval.startNanos || nanos >= this.#interval.endNanos) {
      this.#interval = intervalAt(this.#leaf, this.#steps, nanos);
    }
    return this.#interval;
  }

  #hasFailed(entry: PipelineEntry): boolean {
    const error = entry.label(errorLabel);
    if (error === '' || (this.#asksForErrors && parserErrors.includes(error))) return false;
    return entry.label(errorDetailsLabel) !== partlyRead.details;
  }

  /** Returns undefined for a record that lacks the label, or that a filter after `unwrap` rejects. */
  #unwrapped(entry: PipelineEntry, { name, conversion }: Unwrap): number | undefined {
    const text = entry.label(name);
    if (text === '') return undefined;
    const { parse, noun } = unwrapConversions[conversion];
    const value = parse(text);
    let failure: { readonly error: string; readonly details: string } | undefined;
    if (value === undefined) {
      failure = { error: 'SampleExtractionErr', details: `${name}=${JSON.stringify(excerpt(text))} is not ${noun}` };
    }
    for (const passes of this.#unwrapFilters) {
      const label = (other: string): string =>
        (other === errorLabel ? failure?.error : other === errorDetailsLabel ? failure?.details : undefined) ??
        entry.label(other);
      if (!passes(label, (cause) => void (failure ??= cause))) return undefined;
    }
    if (failure !== undefined) {
      const advice = `Add | ${errorLabel}="" after the unwrap and its filters to skip such records.`;
      throw this.#failure(entry, failure.error, failure.details, advice);
    }
    // Adding 0 turns -0 into 0, which would otherwise tie with it in an order that varies.
    return (value ?? NaN) + 0;
  }

  #failure(entry: PipelineEntry, error: string, details: string, advice: string): LogboomError {
    const { labels, seq } = entry.record;
    const line = JSON.stringify(excerpt(Buffer.from(entry.line().subarray(0, 512)).toString()));
    const cause = details === '' ? excerpt(error) : `${excerpt(error)} (${excerpt(details)})`;
    const place = `topic ${labels.get(topicLabel) ?? ''}, shard ${this.shard}, seq ${seq}`;
    return new LogboomError('QUERY_FAILED', `A stage failed with ${cause} on the line ${line} (${place}). ${advice}`, {
      facts: { error: excerpt(error) },
    });
  }

  #rowOf(entry: PipelineEntry): number {
    const { mode, names } = this.grouping;
    if (mode === 'by') return this.#rowBy(entry);
    const { labels, attributes, parsed } = entry.fields();
    let node = this.#cacheRoot();
    for (const fields of [labels, attributes, parsed]) {
      for (const [name, value] of fields) if (!names.includes(name)) node = this.#child(this.#child(node, name), value);
    }
    return (node.row ??= this.table.seriesOf(
      labelSetOf([...labels, ...attributes, ...parsed].filter(([name]) => !names.includes(name))),
    ));
  }

  #rowBy(entry: PipelineEntry): number {
    const { names } = this.grouping;
    let node = this.#cacheRoot();
    for (const name of names) node = this.#child(node, entry.label(name));
    if (node.row !== undefined) return node.row;
    const pairs = new Map(names.map((name) => [name, entry.label(name)]));
    checkLength(entry.record, pairs.values());
    return (node.row = this.table.seriesOf(labelSetOf(pairs)));
  }

  #cacheRoot(): RowCache {
    if (this.#cacheNodes > cacheNodesMax) {
      this.#cache = { row: undefined, next: undefined };
      this.#cacheNodes = 0;
    }
    return this.#cache;
  }

  #child(node: RowCache, text: string): RowCache {
    node.next ??= new Map();
    let child = node.next.get(text);
    if (child === undefined) {
      node.next.set(text, (child = { row: undefined, next: undefined }));
      this.#cacheNodes += 1;
    }
    return child;
  }
}

function readsError(stage: Stage): boolean {
  const inTemplate = (template: string): boolean => /\{\{[^}]*\.__error__\b/.test(template);
  if (stage.type === 'label-filter') return namesInFilter(stage.filter).includes(errorLabel);
  if (stage.type === 'line-format') return inTemplate(stage.template);
  if (stage.type !== 'label-format') return false;
  return stage.assignments.some((each) =>
    'from' in each ? each.from === errorLabel : 'template' in each && inTemplate(each.template),
  );
}
