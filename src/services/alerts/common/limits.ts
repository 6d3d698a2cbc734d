/** The limits and the defaults of rules. */

export const alertLimits = {
  /** The number of rules in the cluster. */
  rules: 5000,
  /** The size of all rule groups as JSON. */
  definitionBytes: 16 * 1024 * 1024,
  rulesPerGroup: 1000,
  /** The size of the name of a namespace, a group or a rule. */
  nameBytes: 256,
  exprBytes: 16 * 1024,
  /** The combined size of one rule's labels and annotations. */
  templateBytes: 16 * 1024,
  /** The number of one rule's labels and annotations. The consensus thread iterates over them for each alert. */
  templates: 100,
  /** The size of one request's groups as JSON. */
  applyBytes: 1024 * 1024,
  /** Pending and firing alerts both count. A recording rule may have as many series. */
  alertsPerRule: 1000,
  /** The number of active alerts in the cluster. As many resolved alerts may wait for a receiver. */
  alerts: 20_000,
  /** The number of series that the cluster records. As many ended series may wait for remote write. */
  series: 20_000,
  /** The size of one alert's labels. */
  labelBytes: 4096,
  /** The size of one alert's annotations. Longer annotations are truncated. */
  annotationBytes: 8192,
  silences: 1000,
  samples: 3,
  sampleBytes: 1024,
  intervalMs: { min: 1000, max: 24 * 3_600_000 },
  /** The largest value of `for`, `keep_firing_for` and `query_offset`, and the longest silence. */
  durationMs: 365 * 24 * 3_600_000,
  /** Missed ticks are made up from this far back, and for this long. */
  makeUp: { backMs: 3_600_000, forMs: 60_000 },
  /** After an outage, senders get twice its length to catch up, and at most this long. */
  catchUpMs: 2 * 60_000,
} as const;

export const defaultIntervalMs = 60_000;
/** The default `keep_firing_for` of a rule with a log query. */
export const defaultQuietMs = 5 * 60_000;
