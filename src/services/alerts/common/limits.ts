/** The limits and the defaults of rules. */

export const alertLimits = {
  /** In the cluster. */
  rules: 5000,
  /** Of all groups, as JSON. */
  definitionBytes: 16 * 1024 * 1024,
  rulesPerGroup: 1000,
  /** Of a namespace, a group or a rule. */
  nameBytes: 256,
  exprBytes: 16 * 1024,
  /** Of one rule: its labels and annotations together. */
  templateBytes: 16 * 1024,
  /** Their number. The thread that runs consensus goes through them for each alert. */
  templates: 100,
  /** Of the groups of one request, as JSON. */
  applyBytes: 1024 * 1024,
  /** Pending and firing. */
  alertsPerRule: 1000,
  /** In the cluster, with those that wait for a receiver. */
  alerts: 20_000,
  /** Of one alert's labels. */
  labelBytes: 4096,
  /** Of one alert's annotations. Longer ones are cut. */
  annotationBytes: 8192,
  samples: 3,
  sampleBytes: 1024,
  intervalMs: { min: 1000, max: 24 * 3_600_000 },
  /** Of `for`, `keep_firing_for` and `query_offset`. */
  durationMs: 365 * 24 * 3_600_000,
} as const;

export const defaultIntervalMs = 60_000;
/** `keep_firing_for` of a log query. */
export const defaultQuietMs = 5 * 60_000;
