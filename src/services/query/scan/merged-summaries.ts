/**
 * Counts consecutive segments for a statement by one summary, in which the sources that it cannot tell apart are merged.
 * A source then costs an addition in each segment, and its group is found only once.
 */
import { SegmentPeriod } from '../columns/period.js';
import type { QueryPipeline, SeqRange, TimeRange } from '../common/records.js';
import type { SearchSegment } from '../common/segments.js';
import { recordsIn } from '../common/spans.js';
import { cached } from '../pipeline/query-cache.js';
import { withSegmentFile } from '../segment/segment-file.js';
import { noTotals } from '../segment/source-totals.js';
import { summaryOf, type Summary } from '../segment/summary.js';
import { pipelineOf } from './compiled.js';
import type { RowGroups } from './inputs/row-groups.js';
import type { Grouping, Reduction, WantedColumns } from './row-columns.js';
import { scanFailureOf } from './segment-blocks.js';
import { SourceVerdicts, verdictCodes } from './source-verdicts.js';

interface Work {
  readonly segment: SearchSegment;
  readonly range: SeqRange;
}

interface CountedQuery {
  readonly query: string;
  readonly topic: string;
  readonly time: TimeRange;
  readonly wanted: WantedColumns;
}

/** SQL sees labels and attributes as one list, so an attribute that the query asks for leaves the verdict open. */
const sqlVerdictsOf = cached((query) => {
  const pipeline = pipelineOf(query);
  return new SourceVerdicts((labels, mayHaveAttribute) => {
    let isOpen = false;
    const verdict = pipeline.judge(labels, (name) => {
      isOpen ||= mayHaveAttribute(name);
      return false;
    });
    return isOpen ? 'some' : verdict;
  });
});

export class SummaryCounter {
  readonly #topic: string;
  readonly #groups: RowGroups;
  readonly #pipeline: QueryPipeline;
  readonly #verdicts: SourceVerdicts;
  readonly #period: SegmentPeriod;
  readonly #names: readonly string[];
  /** This is undefined if the statement does not read the time. */
  readonly #times: Grouping | undefined;
  #isUseful: boolean;

  constructor({ query, topic, time, wanted }: CountedQuery, { inputs, grouping }: Reduction, groups: RowGroups) {
    this.#topic = topic;
    this.#groups = groups;
    this.#pipeline = pipelineOf(query);
    this.#verdicts = sqlVerdictsOf(query);
    this.#period = new SegmentPeriod(time);
    this.#names = inputs.flatMap((input) => ('name' in input ? [input.name] : []));
    this.#times = wanted.time ? grouping : undefined;
    this.#isUseful = groups.mayUseSummaries && this.#pipeline.requirements.literals.length === 0;
  }

  /** Counts as many of the first local segments as one summary can stand for, and returns their number. */
  count(works: readonly Work[], untilMs: number): number {
    let merged: MergedSummary | undefined;
    let count = 0;
    for (const work of this.#isUseful ? works : []) {
      const summary = this.#summaryOf(work);
      if (summary === undefined) break;
      merged ??= new MergedSummary(summary, this.#names, (minMs, maxMs) => this.#isOneTime(minMs, maxMs));
      if (!merged.add(summary, this.#verdicts.of(summary))) break;
      count += 1;
      if (performance.now() >= untilMs) break;
    }
    if (merged === undefined || count === 0) return 0;
    // If the labels do not give the inputs here, they will hardly do so in the next segments.
    this.#isUseful = this.#groups.addSummary(merged, this.#pipeline, this.#period);
    return this.#isUseful ? count : 0;
  }

  #summaryOf({ segment, range }: Work): Summary | undefined {
    if (segment.shared !== undefined || recordsIn(range) < recordsIn(segment)) return undefined;
    try {
      return withSegmentFile(segment, (file) => summaryOf(file, this.#topic));
    } catch (error) {
      // The failure is reported when the segment is read alone.
      scanFailureOf(error);
      return undefined;
    }
  }

  #isOneTime(minMs: number, maxMs: number): boolean {
    const { grainMs = 0, cutsMs = [] } = this.#times ?? {};
    const isOneBucket = grainMs === 0 || Math.floor(minMs / grainMs) === Math.floor((maxMs + 1) / grainMs);
    return isOneBucket && this.#period.holds(minMs, maxMs) && !cutsMs.some((ms) => minMs <= ms && ms <= maxMs);
  }
}

/** Each source stands for all that pass the query and agree with it on some labels. Their bytes are not added up. */
class MergedSummary implements Summary {
  readonly totals: Summary['totals'];
  readonly minNanos: number[] = [];
  readonly maxNanos: number[] = [];
  readonly attributesKey = '';
  readonly #names: readonly string[];
  readonly #fits: (minMs: number, maxMs: number) => boolean;
  readonly #summaries: Summary[] = [];
  readonly #placeOfKey = new Map<string, number>();
  /** The place in `totals` of each source, plus one, by the source's number. */
  #places = new Int32Array(0);
  #minMs = Infinity;
  #maxMs = -Infinity;

  constructor(first: Summary, names: readonly string[], fits: (minMs: number, maxMs: number) => boolean) {
    this.totals = noTotals(first.totals.labelSets);
    this.#names = names;
    this.#fits = fits;
  }

  readonly mayHaveAttribute = (name: string): boolean => this.#summaries.some((each) => each.mayHaveAttribute(name));
  readonly mayHaveInLine = (): boolean => true;

  /** Adds nothing and returns false if the rows of a source must be looked at, or if the times would not fit. */
  add(summary: Summary, codes: Uint8Array): boolean {
    const { labelSets, sources, minMs, maxMs } = summary.totals;
    if (labelSets !== this.totals.labelSets) return false;
    let first = this.#minMs;
    let last = this.#maxMs;
    for (let at = 0; at < sources.length; at += 1) {
      const code = codes[sources[at] as number];
      if (code === verdictCodes.some) return false;
      if (code === verdictCodes.none) continue;
      first = Math.min(first, minMs[at] as number);
      last = Math.max(last, maxMs[at] as number);
    }
    if (first <= last && !this.#fits(first, last)) return false;
    this.#minMs = first;
    this.#maxMs = last;
    this.#summaries.push(summary);
    if (this.#places.length < labelSets.size) this.#places = new Int32Array(2 * labelSets.size);
    for (let at = 0; at < sources.length; at += 1)
      if (codes[sources[at] as number] === verdictCodes.all) this.#addSource(summary, at);
    return true;
  }

  #addSource({ totals, minNanos, maxNanos }: Summary, at: number): void {
    const source = totals.sources[at] as number;
    const place = (this.#places[source] ||= this.#placeOf(source) + 1) - 1;
    const { records, minMs, maxMs } = this.totals;
    records[place] = (records[place] as number) + (totals.records[at] as number);
    const firstMs = totals.minMs[at] as number;
    if ((firstMs - (minMs[place] as number) || (minNanos[at] as number) - (this.minNanos[place] as number)) < 0) {
      minMs[place] = firstMs;
      this.minNanos[place] = minNanos[at] as number;
    }
    const lastMs = totals.maxMs[at] as number;
    if ((lastMs - (maxMs[place] as number) || (maxNanos[at] as number) - (this.maxNanos[place] as number)) > 0) {
      maxMs[place] = lastMs;
      this.maxNanos[place] = maxNanos[at] as number;
    }
  }

  #placeOf(source: number): number {
    const { labelSets, sources, records, minMs, maxMs } = this.totals;
    const labels = labelSets.at(source);
    const key = JSON.stringify(this.#names.map((name) => labels.get(name)));
    const known = this.#placeOfKey.get(key);
    if (known !== undefined) return known;
    this.#placeOfKey.set(key, sources.length);
    records.push(0);
    minMs.push(Infinity);
    maxMs.push(-Infinity);
    return sources.push(source) - 1;
  }
}
