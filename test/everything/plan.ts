/** The options of a run, and what follows from them. If half an hour stands for a month, retention is six days. */

export const optionVariables = {
  minutes: 'LOGBOOM_TEST_MINUTES',
  rate: 'LOGBOOM_TEST_RATE',
  seed: 'LOGBOOM_TEST_SEED',
} as const;

export interface Plan {
  readonly seed: number;
  readonly lengthMs: number;
  /** The fleet's lines a second. */
  readonly rate: number;
  readonly retentionMs: number;
  readonly localAgeMs: number;
  readonly killEveryMs: number;
  readonly eraseAtMs: number;
  readonly replaceAtMs: number;
  /** Whether the cluster is full, and has warmed up, within the first third. */
  readonly judgesLevels: boolean;
}

const minuteMs = 60_000;

export function planOf(environment: NodeJS.ProcessEnv): Plan {
  const option = (name: keyof typeof optionVariables, usual: number, least: number): number => {
    const given = environment[optionVariables[name]];
    const value = Number(given ?? usual);
    if (Number.isSafeInteger(value) && value >= least) return value;
    throw new Error(`--${name} takes a whole number of at least ${least}, not "${given}"`);
  };
  const lengthMs = option('minutes', 30, 2) * minuteMs;
  const retentionMs = Math.max(minuteMs, lengthMs / 5);
  return {
    seed: option('seed', 1, 0),
    lengthMs,
    rate: option('rate', 500, 50),
    retentionMs,
    localAgeMs: retentionMs / 4,
    killEveryMs: Math.min(minuteMs, lengthMs / 5),
    // An erasure compacts every store, so a later one would hide a disk that fills.
    eraseAtMs: 0.3 * lengthMs,
    replaceAtMs: 0.4 * lengthMs,
    judgesLevels: lengthMs >= 10 * minuteMs,
  };
}
