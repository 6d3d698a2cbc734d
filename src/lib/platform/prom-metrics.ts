/** Implements the Metrics port for Prometheus. prom-client measures the process. */
import { readFileSync } from 'node:fs';
import { Counter, Gauge, Registry, collectDefaultMetrics } from 'prom-client';
import { assert } from '../base/assert.js';
import type { MetricLabels, Metrics } from '../base/ports/metrics.js';
import { HistogramSeries, MetricFamily, NumberSeries, type MetricKind, type MetricSeries } from './metric-families.js';

function anonymousBytes(): number {
  try {
    const kib = /^RssAnon:\s+(\d+) kB$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1];
    return Number(kib ?? 0) * 1024;
  } catch {
    // Only Linux has this file.
    return 0;
  }
}

/** Each node has its own registry, so that several nodes of a process stay apart. */
export class PromMetrics implements Metrics {
  readonly #registry = new Registry();
  readonly #families = new Map<string, MetricFamily<MetricSeries>>();
  readonly #dropped: Counter;

  constructor(options: { processMetrics?: boolean } = {}) {
    if (options.processMetrics ?? true) this.#collectProcessMetrics();
    this.#dropped = new Counter({
      name: 'logboom_metrics_dropped_series_total',
      help: 'Metric samples dropped because their metric has too many series.',
      registers: [this.#registry],
    });
  }

  counter(name: string, help: string): ReturnType<Metrics['counter']> {
    const family = this.#numbers('counter', name, help);
    return {
      add: (value, labels) => {
        assert(value >= 0 && value < Infinity, () => `counter ${name} was given ${value}`);
        const series = family.of(labels);
        if (series !== undefined) series.value += value;
      },
    };
  }

  gauge(name: string, help: string): ReturnType<Metrics['gauge']> {
    const family = this.#numbers('gauge', name, help);
    return {
      set: (value, labels) => {
        const series = family.of(labels);
        if (series !== undefined) series.value = value;
      },
    };
  }

  histogram(name: string, help: string, bounds: readonly number[]): ReturnType<Metrics['histogram']> {
    const kept = [...bounds];
    // The kind decides the type of what is stored.
    const family = this.#family(
      'histogram',
      name,
      help,
      () => new HistogramSeries(kept),
    ) as MetricFamily<HistogramSeries>;
    return {
      observe: (value, labels) => {
        assert(Number.isFinite(value), () => `histogram ${name} was given ${value}`);
        family.of(labels)?.observe(value);
      },
    };
  }

  forget(labels: MetricLabels): void {
    for (const family of this.#families.values()) family.forget(labels);
  }

  /** Renders all metrics in the Prometheus text format. */
  async text(): Promise<string> {
    // Three gauges of prom-client end in _total, which Prometheus keeps for counters. Dashboards know these names, so
    // the type changes instead.
    const builtIn = (await this.#registry.metrics()).replaceAll(/^(# TYPE \w+_total) gauge$/gm, '$1 untyped');
    return `${builtIn}\n${this.recordedText()}`;
  }

  /** Renders only the metrics that were recorded through the port. */
  recordedText(): string {
    const texts = Array.from(this.#families.values(), (family) => family.text());
    return texts.filter((text) => text !== '').join('\n');
  }

  close(): void {
    this.#registry.clear();
  }

  #collectProcessMetrics(): void {
    // Event loop monitoring runs a timer, which at prom-client's default of 10 ms would cost an idle node more than all
    // else it does.
    collectDefaultMetrics({ register: this.#registry, eventLoopMonitoringPrecision: 100 });
    // Resident memory counts the mapped tables of LevelDB, which the system takes back when it needs to.
    new Gauge({
      name: 'logboom_process_anonymous_bytes',
      help: 'Resident memory of the process that is not backed by files (RssAnon); 0 if the system does not report it.',
      registers: [this.#registry],
      collect() {
        this.set(anonymousBytes());
      },
    });
  }

  #numbers(kind: 'counter' | 'gauge', name: string, help: string): MetricFamily<NumberSeries> {
    return this.#family(kind, name, help, () => new NumberSeries()) as MetricFamily<NumberSeries>;
  }

  #family(kind: MetricKind, name: string, help: string, make: () => MetricSeries): MetricFamily<MetricSeries> {
    const known = this.#families.get(name);
    if (known !== undefined) {
      assert(known.kind === kind, () => `metric ${name} is a ${known.kind} and was asked for as a ${kind}`);
      return known;
    }
    const family = new MetricFamily({ kind, name, help }, make, () => this.#dropped.inc());
    this.#families.set(name, family);
    return family;
  }
}
