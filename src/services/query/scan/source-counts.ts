/** Counts records by their labels, for ListSources. */
import { passed, unsure, type BlockRows } from '../columns/block-rows.js';
import { SegmentPeriod } from '../columns/period.js';
import { isLokiMode } from '../common/modes.js';
import type { PipelineEntry, Labels, QueryPipeline } from '../common/records.js';
import { serviceLabel, serviceOf } from '../common/service-name.js';
import type { SourcesSearch } from '../common/shard-search.js';
import type { Run } from '../segment/group-reader.js';
import type { LabelSets } from '../segment/label-sets.js';
import type { IndexedSources, SourceTotals } from '../segment/source-totals.js';
import { listedLabels, SourceList, type ListedLabels, type Tally } from './source-list.js';

/** What a search makes of a source whose records have none of `attributes`. */
interface Judged {
  readonly verdict: ReturnType<QueryPipeline['judge']>;
  readonly attributes: readonly string[] | undefined;
  tally: Tally | undefined;
}

/** The indexes of the totals that count as they are, and of those whose rows decide. The others do not count. */
export interface SortedSources {
  readonly whole: readonly number[];
  readonly undecided: readonly number[];
}

/** The result for all labels of a source depends on no search, apart from `service_name`. */
const allLabels = {
  stored: new WeakMap<Labels, ListedLabels>(),
  withService: new WeakMap<Labels, ListedLabels>(),
};

const unlisted: ListedLabels = { key: '', encoded: undefined };

export class SourceCollector {
  readonly #search: SourcesSearch;
  readonly #pipeline: QueryPipeline;
  readonly #period: SegmentPeriod;
  /** The names of `by` in ascending order, or undefined for all names. */
  readonly #by: readonly string[] | undefined;
  readonly #showsService: boolean;
  readonly #list = new SourceList();
  readonly #tallies = new WeakMap<Labels, Tally>();
  /** The sources by their numbers in `#labelSets`. */
  #judged: (Judged | undefined)[] = [];
  #labelSets: LabelSets | undefined;
  #last: { readonly labels: Labels; readonly shown: Labels } | undefined;
  /** The attributes that the pipeline has asked for while it judges a source. */
  #asked: string[] | undefined;

  constructor(search: SourcesSearch, pipeline: QueryPipeline) {
    this.#search = search;
    this.#pipeline = pipeline;
    this.#period = new SegmentPeriod(search.time);
    this.#by = search.by.length === 0 ? undefined : [...new Set(search.by)].sort();
    this.#showsService = isLokiMode(search.selector) && (this.#by?.includes(serviceLabel) ?? true);
  }

  add({ record }: PipelineEntry): void {
    const service = this.#needsAttribute(record.labels) ? record.attributes().get(serviceLabel) : undefined;
    const labels = service === undefined ? record.labels : this.#withAttribute(record.labels, service);
    this.#count(labels, 1, record.end - record.start);
  }

  addRun(rows: BlockRows, run: Run): void {
    if (this.#needsAttribute(run.labels) && rows.group.mayHaveAttribute(serviceLabel))
      return rows.change(run, passed, unsure);
    const { records, bytes } = rows.totalsOf(run);
    if (records > 0) this.#count(run.labels, records, bytes);
  }

  /** This counts nothing yet, so the caller may still search the rows instead. */
  sort({ totals, mayHaveAttribute }: IndexedSources): SortedSources {
    const { labelSets, sources, minMs, maxMs } = totals;
    const judged = this.#judgedOf(labelSets);
    const period = this.#period;
    const whole: number[] = [];
    const undecided: number[] = [];
    for (let at = 0; at < sources.length; at += 1) {
      const first = minMs[at] as number;
      const last = maxMs[at] as number;
      if (!period.touches(first, last)) continue;
      const source = sources[at] as number;
      const { verdict, attributes } = (judged[source] ??= this.#judge(labelSets.at(source)));
      if (attributes?.some(mayHaveAttribute) === true) {
        if (this.#pipeline.judge(labelSets.at(source), mayHaveAttribute) !== 'none') undecided.push(at);
      } else if (verdict !== 'none') (verdict === 'all' && this.#isDecidedBy(first, last) ? whole : undecided).push(at);
    }
    return { whole, undecided };
  }

  /** @param whole as the last call of `sort` has returned it */
  countWhole({ labelSets, sources, records, bytes }: SourceTotals, whole: readonly number[]): void {
    for (const at of whole) {
      const source = sources[at] as number;
      const tally = ((this.#judged[source] as Judged).tally ??= this.#tallyOf(labelSets.at(source)));
      tally.records += records[at] as number;
      tally.bytes += bytes[at] as number;
    }
  }

  finish(): Uint8Array {
    return this.#list.encode(this.#search.limit);
  }

  #judgedOf(labelSets: LabelSets): (Judged | undefined)[] {
    if (labelSets !== this.#labelSets) this.#judged = new Array<undefined>(labelSets.size).fill(undefined);
    this.#labelSets = labelSets;
    while (this.#judged.length < labelSets.size) this.#judged.push(undefined);
    return this.#judged;
  }

  #judge(labels: Labels): Judged {
    this.#asked = undefined;
    const verdict = this.#pipeline.judge(labels, this.#ask);
    if (verdict !== 'none' && this.#needsAttribute(labels)) this.#ask(serviceLabel);
    return { verdict, attributes: this.#asked, tally: undefined };
  }

  readonly #ask = (name: string): false => {
    if (this.#asked === undefined) this.#asked = [name];
    else this.#asked.push(name);
    return false;
  };

  /** One record in the period is enough to list a source's names. */
  #isDecidedBy(minMs: number, maxMs: number): boolean {
    const period = this.#period;
    return this.#search.namesOnly
      ? period.holds(minMs, minMs) || period.holds(maxMs, maxMs)
      : period.holds(minMs, maxMs);
  }

  /** A selector finds a record by its attribute `service_name`, so the record is listed under that. */
  #needsAttribute(labels: Labels): boolean {
    return this.#showsService && !this.#search.namesOnly && !labels.has(serviceLabel);
  }

  #withAttribute(labels: Labels, service: string): Labels {
    if (this.#last?.labels !== labels || this.#last.shown.get(serviceLabel) !== service)
      this.#last = { labels, shown: new Map(labels).set(serviceLabel, service) };
    return this.#last.shown;
  }

  #count(labels: Labels, records: number, bytes: number): void {
    let tally = this.#tallies.get(labels);
    if (tally === undefined) this.#tallies.set(labels, (tally = this.#tallyOf(labels)));
    tally.records += records;
    tally.bytes += bytes;
  }

  #tallyOf(labels: Labels): Tally {
    const by = this.#by;
    if (!this.#search.namesOnly) return this.#list.tally(by ? this.#listed(labels, by) : this.#allOf(labels));
    const { names } = this.#list;
    for (const name of labels.keys()) if (by?.includes(name) ?? true) names.add(name);
    if (this.#showsService) names.add(serviceLabel);
    return { labels: unlisted, records: 0, bytes: 0 };
  }

  #allOf(labels: Labels): ListedLabels {
    const known = this.#showsService ? allLabels.withService : allLabels.stored;
    let listed = known.get(labels);
    if (listed !== undefined) return listed;
    const names = [...labels.keys(), ...(this.#showsService && !labels.has(serviceLabel) ? [serviceLabel] : [])];
    known.set(labels, (listed = this.#listed(labels, names.sort())));
    return listed;
  }

  #listed(labels: Labels, names: readonly string[]): ListedLabels {
    return listedLabels(
      names,
      (name) => labels.get(name) ?? (name === serviceLabel && this.#showsService ? serviceOf(labels) : undefined),
    );
  }
}
