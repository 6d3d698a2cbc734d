/** The registry of metrics. Names are `logboom_<component>_<what>_<unit>`; see docs/reference/metrics.md. */
export interface Metrics {
  counter(name: string, help: string): Counter;
  gauge(name: string, help: string): Gauge;
  /** @param bounds the upper bucket bounds, ascending, in the unit of the name. */
  histogram(name: string, help: string, bounds: readonly number[]): Histogram;
  /** Removes every series that has these labels, because the thing that they name is gone. */
  forget(labels: MetricLabels): void;
}
/** A labels object must not change after it is passed. Reusing the same object is fastest. */
export type MetricLabels = Readonly<Record<string, string>>;
export interface Counter {
  add(value: number, labels?: MetricLabels): void;
}
export interface Gauge {
  set(value: number, labels?: MetricLabels): void;
}
export interface Histogram {
  observe(value: number, labels?: MetricLabels): void;
}

/** Latency bucket bounds in seconds, 0.1 ms to 10 s. */
export const latencyBoundsSeconds: readonly number[] = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

const nothing = { add: () => {}, set: () => {}, observe: () => {} };
/** Discards all measurements. */
export const noMetrics: Metrics = {
  counter: () => nothing,
  gauge: () => nothing,
  histogram: () => nothing,
  forget: () => {},
};
