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

export interface MetricSeries {
  /** @param labels rendered pairs, such as `topic="web"` */
  text(name: string, labels: readonly string[]): string;
}

/** All series of one metric, which differ in the values of the same labels. */
export class MetricFamily<Series extends MetricSeries> {
  readonly kind: MetricKind;
  readonly name: string;
  readonly help: string;
  readonly #make: () => Series;
  readonly #onDropped: () => void;
  readonly #series = new Map<string, { readonly labels: MetricLabels; readonly series: Series }>();
  /** These parallel arrays are the cache. Callers never change a label object after they have passed it. */
  #knownLabels: MetricLabels[] = [];
  #knownSeries: Series[] = [];
  #knownNext = 0;
  /** The sorted label names, or undefined before the first series. */
  #labelNames: string | undefined;

  /** `onDropped` is called for each value whose series would exceed the limit. */
  constructor(
    of: { readonly kind: MetricKind; readonly name: string; readonly help: string },
    make: () => Series,
    onDropped: () => void,
  ) {
    this.kind = of.kind;
    this.name = of.name;
    this.help = of.help;
    this.#make = make;
    this.#onDropped = onDropped;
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

  /** Renders the metric in the Prometheus text format. It is empty until the metric has had a series. */
  text(): string {
    if (this.#labelNames === undefined) return '';
    let text = `# HELP ${this.name} ${escapeText(this.help)}\n# TYPE ${this.name} ${this.kind}\n`;
    for (const { labels, series } of this.#series.values()) text += series.text(this.name, renderLabels(labels));
    return text;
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
    const given = names.join(',');
    const expected = (this.#labelNames ??= given);
    assert(given === expected, () => `metric ${this.name} has the labels [${expected}] and was given [${given}]`);
    const series = this.#make();
    this.#series.set(key, { labels: { ...labels }, series });
    return series;
  }
}

/** A counter or a gauge. */
export class NumberSeries implements MetricSeries {
  value = 0;

  text(name: string, labels: readonly string[]): string {
    return sampleLine(name, labels, this.value);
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

  text(name: string, labels: readonly string[]): string {
    let text = '';
    let upTo = 0;
    for (const [bucket, count] of this.#counts.entries()) {
      upTo += count;
      text += sampleLine(`${name}_bucket`, [`le="${this.#bounds[bucket] ?? '+Inf'}"`, ...labels], upTo);
    }
    return text + sampleLine(`${name}_sum`, labels, this.#sum) + sampleLine(`${name}_count`, labels, this.#count);
  }
}

function sampleLine(name: string, labels: readonly string[], value: number): string {
  const number = value === Infinity ? '+Inf' : value === -Infinity ? '-Inf' : value;
  return labels.length === 0 ? `${name} ${number}\n` : `${name}{${labels.join(',')}} ${number}\n`;
}

function renderLabels(labels: MetricLabels): string[] {
  return Object.entries(labels).map(([name, value]) => `${name}="${escapeText(value).replaceAll('"', '\\"')}"`);
}

function escapeText(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n');
}
