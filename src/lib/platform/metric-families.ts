/**
 * Stores the values of metrics. An observation costs a series lookup and a few additions. Text is rendered only on
 * request.
 */
import { assert } from '../base/assert.js';
import type { MetricLabels } from '../base/ports/metrics.js';

/** The maximum number of series per metric. Further ones are dropped and counted, so that labels cannot fill the memory. */
const seriesMax = 5000;
/** The number of label objects whose series is cached by identity. Frequent callers reuse the same objects. */
const knownMax = 8;
const noLabels: MetricLabels = {};

export type MetricKind = 'counter' | 'gauge' | 'histogram';

/** A line of the text format, as prom-client's registry takes it. */
export interface MetricValue {
  readonly labels: Readonly<Record<string, string | number>>;
  readonly value: number;
  readonly metricName?: string;
  readonly sharedLabels?: MetricLabels;
}

export interface MetricSeries {
  lines(name: string, labels: MetricLabels): MetricValue[];
}

/** All series of one metric, which differ in the values of the same labels. */
export class MetricFamily<Series extends MetricSeries> {
  readonly kind: MetricKind;
  readonly name: string;
  readonly help: string;
  readonly #make: () => Series;
  readonly #onFirst: () => void;
  readonly #onDropped: () => void;
  readonly #series = new Map<string, { readonly labels: MetricLabels; readonly series: Series }>();
  /** These parallel arrays are the cache. Callers never change a label object after they have passed it. */
  #knownLabels: MetricLabels[] = [];
  #knownSeries: Series[] = [];
  #knownNext = 0;
  /** The sorted label names, or undefined before the first series. */
  #labelNames: string | undefined;

  /**
   * `onFirst` is called for the first series, because a metric without series is not shown. `onDropped` is called for
   * each value whose series would exceed the limit.
   */
  constructor(
    of: { readonly kind: MetricKind; readonly name: string; readonly help: string },
    make: () => Series,
    events: { readonly onFirst: () => void; readonly onDropped: () => void },
  ) {
    this.kind = of.kind;
    this.name = of.name;
    this.help = of.help;
    this.#make = make;
    this.#onFirst = events.onFirst;
    this.#onDropped = events.onDropped;
  }

  /** Returns the series with these labels, or undefined when there are too many. */
  of(labels: MetricLabels = noLabels): Series | undefined {
    const known = this.#knownLabels.indexOf(labels);
    return known >= 0 ? this.#knownSeries[known] : this.#findOrAdd(labels);
  }

  /** Drops the series that have these labels, among others. */
  forget(labels: MetricLabels): void {
    const wanted = Object.entries(labels);
    for (const [key, { labels: own }] of this.#series) {
      if (wanted.every(([name, value]) => own[name] === value)) this.#series.delete(key);
    }
    this.#knownLabels = [];
    this.#knownSeries = [];
    this.#knownNext = 0;
  }

  values(): MetricValue[] {
    return [...this.#series.values()].flatMap(({ labels, series }) => series.lines(this.name, labels));
  }

  #findOrAdd(labels: MetricLabels): Series | undefined {
    const names = Object.keys(labels).sort();
    let key = '';
    for (const name of names) key += `${name}=${labels[name]}\n`;
    const found = this.#series.get(key)?.series ?? this.#add(key, names, labels);
    if (found === undefined) return undefined;
    this.#knownLabels[this.#knownNext] = labels;
    this.#knownSeries[this.#knownNext] = found;
    this.#knownNext = (this.#knownNext + 1) % knownMax;
    return found;
  }

  #add(key: string, names: readonly string[], labels: MetricLabels): Series | undefined {
    if (this.#series.size >= seriesMax) {
      this.#onDropped();
      return undefined;
    }
    const isFirst = this.#labelNames === undefined;
    const given = names.join(',');
    const expected = (this.#labelNames ??= given);
    assert(given === expected, () => `metric ${this.name} has the labels [${expected}] and was given [${given}]`);
    const series = this.#make();
    this.#series.set(key, { labels: { ...labels }, series });
    if (isFirst) this.#onFirst();
    return series;
  }
}

/** A counter or a gauge. */
export class NumberSeries implements MetricSeries {
  value = 0;

  lines(_name: string, labels: MetricLabels): MetricValue[] {
    return [{ labels, value: this.value }];
  }
}

export class HistogramSeries implements MetricSeries {
  readonly #bounds: readonly number[];
  /** The counts are not cumulative. The last one counts what is above all bounds. */
  readonly #counts: Float64Array;
  #sum = 0;
  #count = 0;

  constructor(bounds: readonly number[]) {
    this.#bounds = bounds;
    this.#counts = new Float64Array(bounds.length + 1);
  }

  observe(value: number): void {
    const bounds = this.#bounds;
    let bucket = 0;
    while (bucket < bounds.length && value > (bounds[bucket] as number)) bucket += 1;
    this.#counts[bucket] = (this.#counts[bucket] as number) + 1;
    this.#sum += value;
    this.#count += 1;
  }

  lines(name: string, labels: MetricLabels): MetricValue[] {
    const lines: MetricValue[] = [];
    let upTo = 0;
    const add = (suffix: string, value: number, own: MetricValue['labels']): void => {
      lines.push({ metricName: `${name}_${suffix}`, value, labels: own, sharedLabels: labels });
    };
    for (const [bucket, bound] of this.#bounds.entries()) {
      upTo += this.#counts[bucket] ?? 0;
      add('bucket', upTo, { le: bound });
    }
    add('bucket', this.#count, { le: '+Inf' });
    add('sum', this.#sum, {});
    add('count', this.#count, {});
    return lines;
  }
}
