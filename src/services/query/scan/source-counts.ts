/** Counts records by their labels, for ListSources. */
import { ListSourcesResponse } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { Source } from '../../../lib/proto/generated/logboom/v1/query.js';
import { passed, unsure, type BlockRows } from '../columns/block-rows.js';
import { isLokiMode } from '../common/loki-mode.js';
import type { PipelineEntry, Labels, SourceCount } from '../common/records.js';
import { serviceLabel, withService } from '../common/service-name.js';
import type { SourcesSearch } from '../common/shard-search.js';
import { isIn } from '../common/spans.js';
import type { Run } from '../segment/group-reader.js';

/** A list also ends when its labels have this many characters: a label set may have 64 KiB. */
const textMax = 8 * 1024 * 1024;

interface Tally {
  readonly labels: Source['labels'];
  records: number;
  bytes: number;
}

/** Returns a key that sorts as the labels do, name by name and value by value. */
const keyOf = (labels: Source['labels']): string =>
  labels.map(({ key, value }) => `${key}\0\0${value.replaceAll('\0', '\0\x01')}\0\0`).join('');

/**
 * Keeps the first sources and names in sort order. A source among the first overall is also among the first of each
 * partial result that contains it, so the remaining counts are exact.
 */
class SourceList {
  readonly names = new Set<string>();
  readonly #tallies = new Map<string, Tally>();
  readonly #limit: number;
  isTruncated = false;

  constructor(limit: number) {
    this.#limit = limit;
  }

  tally(labels: Source['labels']): Tally {
    const key = keyOf(labels);
    const tally = this.#tallies.get(key) ?? { labels, records: 0, bytes: 0 };
    this.#tallies.set(key, tally);
    return tally;
  }

  encode(): Uint8Array {
    const sources = this.#first(this.#tallies.keys()).map((key) => this.#tallies.get(key) as Tally);
    const labelNames = this.#first(this.names);
    return ListSourcesResponse.encode({
      sources,
      labelNames,
      truncated: this.isTruncated,
      stats: undefined,
      gaps: [],
    }).finish();
  }

  #first(keys: Iterable<string>): string[] {
    const all = [...keys].sort();
    let count = 0;
    for (let text = 0; count < Math.min(all.length, this.#limit) && text < textMax;) text += all[count++]?.length ?? 0;
    this.isTruncated ||= count < all.length;
    return all.slice(0, count);
  }
}

export class SourceCollector {
  readonly #search: SourcesSearch;
  readonly #list: SourceList;
  readonly #tallies = new WeakMap<Labels, Tally>();
  readonly #showsService: boolean;
  #last: { readonly labels: Labels; readonly shown: Labels } | undefined;

  constructor(search: SourcesSearch) {
    this.#search = search;
    this.#list = new SourceList(search.limit);
    this.#showsService = isLokiMode(search.selector) && (search.by.length === 0 || search.by.includes(serviceLabel));
  }

  add({ record }: PipelineEntry): void {
    const service = this.#needsAttribute(record.labels) ? record.attributes().get(serviceLabel) : undefined;
    const tally = this.#tallyOf(service === undefined ? record.labels : this.#withAttribute(record.labels, service));
    tally.records += 1;
    tally.bytes += record.end - record.start;
  }

  addRun(rows: BlockRows, run: Run): void {
    if (this.#needsAttribute(run.labels) && rows.group.mayHaveAttribute(serviceLabel))
      return rows.change(run, passed, unsure);
    const totals = rows.totalsOf(run);
    if (totals.records > 0) this.count({ labels: run.labels, ...totals });
  }

  canCount({ labels, minNanos, maxNanos }: SourceCount, mayHaveAttribute: (name: string) => boolean): boolean {
    if (this.#needsAttribute(labels) && mayHaveAttribute(serviceLabel)) return false;
    const [isFirstIn, isLastIn] = [isIn(minNanos, this.#search.time), isIn(maxNanos, this.#search.time)];
    return this.#search.namesOnly ? isFirstIn || isLastIn : isFirstIn && isLastIn;
  }

  count({ labels, records, bytes }: Pick<SourceCount, 'labels' | 'records' | 'bytes'>): void {
    const tally = this.#tallyOf(labels);
    tally.records += records;
    tally.bytes += bytes;
  }

  finish(): Uint8Array {
    return this.#list.encode();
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

  #tallyOf(labels: Labels): Tally {
    let tally = this.#tallies.get(labels);
    if (tally !== undefined) return tally;
    const { by, namesOnly } = this.#search;
    const shown = this.#showsService ? withService(labels) : labels;
    const names = [...shown.keys()].filter((name) => by.length === 0 || by.includes(name)).sort();
    if (namesOnly) for (const name of names) this.#list.names.add(name);
    tally = namesOnly
      ? { labels: [], records: 0, bytes: 0 }
      : this.#list.tally(names.map((key) => ({ key, value: shown.get(key) ?? '' })));
    this.#tallies.set(labels, tally);
    return tally;
  }
}

export function mergeSources(partials: readonly Uint8Array[], limit: number): Uint8Array {
  const list = new SourceList(limit);
  for (const partial of partials) {
    const { sources, labelNames, truncated } = ListSourcesResponse.decode(partial);
    list.isTruncated ||= truncated;
    for (const name of labelNames) list.names.add(name);
    for (const { labels, records, bytes } of sources) {
      const tally = list.tally(labels);
      tally.records += records;
      tally.bytes += bytes;
    }
  }
  return list.encode();
}
