/** The options of a run, and what follows from them. If half an hour stands for a month, retention is six days. */

export const optionVariables = {
  minutes: 'LOGBOOM_TEST_MINUTES',
  rate: 'LOGBOOM_TEST_RATE',
  seed: 'LOGBOOM_TEST_SEED',
  stretch: 'LOGBOOM_TEST_STRETCH',
} as const;

export interface Plan {
  readonly seed: number;
  readonly lengthMs: number;
  /** The same work takes this many times as long. Deadlines and the intervals of rules stay as they are. */
  readonly stretch: number;
  /** The fleet's lines a second, unless the run is stretched. */
  readonly rate: number;
  readonly retentionMs: number;
  readonly localAgeMs: number;
  readonly killEveryMs: number;
  readonly eraseAtMs: number;
  readonly replaceAtMs: number;
  /** Whether the cluster is full, and has warmed up, by about the end of the first third. */
  readonly judgesLevels: boolean;
}

export function planOf(environment: NodeJS.ProcessEnv): Plan {
  const option = (name: keyof typeof optionVariables, usual: number, least: number): number => {
    const given = environment[optionVariables[name]];
    const value = Number(given ?? usual);
    if (Number.isSafeInteger(value) && value >= least) return value;
    throw new Error(`--${name} takes a whole number of at least ${least}, not "${given}"`);
  };
  const stretch = option('stretch', 1, 1);
  const minuteMs = 60_000 * stretch;
  const lengthMs = option('minutes', 30, 2) * minuteMs;
  const retentionMs = Math.max(minuteMs, lengthMs / 5);
  return {
    seed: option('seed', 1, 0),
    lengthMs,
    stretch,
    rate: option('rate', 200, 50),
    retentionMs,
    localAgeMs: retentionMs / 4,
    killEveryMs: Math.min(minuteMs, lengthMs / 5),
    // An erasure compacts every store and sweeps the repository. They must have filled again when the middle third is measured.
    eraseAtMs: 0.18 * lengthMs,
    replaceAtMs: 0.4 * lengthMs,
    // The repository is full some minutes after retention has begun, and that delay does not shrink with the run.
    judgesLevels: lengthMs >= 20 * minuteMs,
  };
}
