/** `run`: a range of seeds, over several processes, and what they met together. */
import { fork } from 'node:child_process';
import { coverageSeedsMin, missingCoverage } from '../report/coverage.js';
import { describeReport, runSeed, statusOf, unprovenBy, type SeedOptions, type SeedReport } from './run-seed.js';

export interface RangeOptions extends SeedOptions {
  readonly seeds: readonly number[];
  readonly jobs: number;
  /** No further seed is begun after so many wall milliseconds. */
  readonly forMs: number;
  readonly commit: string;
  /** The main program, for further processes. */
  readonly program: string;
  readonly print: (line: string) => void;
}

/** The exit status of a range whose runs passed, but which did not meet what it was to meet. */
const notCovered = 1;
const lengthFactorMax = 4;

/**
 * Yields the range's seeds, and then the following ones while a required event is missing. A range that always met the rarest
 * event would have to be several times as long.
 *
 * @param reports grows as the runs end
 */
export function* seedsToRun(
  { profile, seeds }: Pick<RangeOptions, 'profile' | 'seeds'>,
  reports: readonly Pick<SeedReport, 'counts' | 'outcome'>[],
): Generator<number, undefined> {
  yield* seeds;
  if (seeds.length < coverageSeedsMin) return;
  const last = seeds.reduce((one, other) => Math.max(one, other));
  for (let extra = 1; seeds.length + extra <= lengthFactorMax * seeds.length; extra += 1) {
    if (reports.some(({ outcome }) => outcome.type !== 'passed')) return;
    if (missingCoverage(profile, sumOfCounts(reports)).length === 0) return;
    yield last + extra;
  }
}

/** Answers the exit status. */
export async function runRange(options: RangeOptions): Promise<number> {
  const { seeds, jobs, print, profile, durationMs, commit } = options;
  print(
    `profile ${profile}, commit ${commit}, ${seeds.length} seeds of ${durationMs / 1000} simulated s, ${jobs} jobs`,
  );
  const reports: SeedReport[] = [];
  const onReport = (report: SeedReport): void => {
    reports.push(report);
    print(describeReport(report));
  };
  const startedMs = performance.now();
  const queue = seedsToRun(options, reports);
  const next = (): number | undefined =>
    reports.length > 0 && performance.now() - startedMs > options.forMs ? undefined : queue.next().value;
  if (jobs <= 1) await runHere(options, next, onReport);
  else await runInChildren(options, next, onReport);
  const wallMs = performance.now() - startedMs;
  const counts = sumOfCounts(reports);
  for (const [name, count] of Object.entries(counts)) print(`${String(count).padStart(12)}  ${name}`);
  const simulatedMs = reports.reduce((sum, report) => sum + report.simulatedMs, 0);
  const cpuMs = reports.reduce((sum, report) => sum + report.cpuMs, 0);
  print(
    `${(simulatedMs / 1000).toFixed(0)} simulated s in ${(wallMs / 1000).toFixed(1)} wall s: ${Math.round(simulatedMs / wallMs)} a wall ` +
      `second, ${Math.round(simulatedMs / Math.max(1, cpuMs))} a core second`,
  );
  return concludeRange(options, reports, counts);
}

/** Says what the runs of a range prove, and what they do not; answers the exit status. */
export function concludeRange(
  { profile, seeds, print }: Pick<RangeOptions, 'profile' | 'seeds' | 'print'>,
  reports: readonly Pick<SeedReport, 'seed' | 'outcome'>[],
  counts: Readonly<Record<string, number>>,
): number {
  const leftOut = seeds.length - reports.length;
  if (leftOut > 0) print(`LEFT OUT, for want of time: ${leftOut} of ${seeds.length} seeds`);
  const missing = missingCoverage(profile, counts);
  if (missing.length > 0) print(`never happened: ${missing.join(', ')}`);
  const unproven = unprovenBy(counts);
  if (unproven !== undefined) print(unproven);
  const failed = reports.filter(({ outcome }) => outcome.type !== 'passed');
  if (failed.length > 0) {
    print(`FAILED seeds: ${failed.map(({ seed }) => seed).join(' ')} (npm run sim -- viz SEED, shrink SEED)`);
    return Math.max(...failed.map(({ outcome }) => statusOf(outcome)));
  }
  if (missing.length === 0) {
    print('all passed, and everything that was to happen happened');
    return 0;
  }
  // One or two that are left out do not switch this off; a machine too slow for most of them has proved nothing.
  if (seeds.length >= coverageSeedsMin && reports.length >= 0.9 * coverageSeedsMin) return notCovered;
  print(`all passed (a range of fewer than ${coverageSeedsMin} seeds need not meet everything)`);
  return 0;
}

/** Answers the next seed; undefined when none is left, or no time. */
type NextSeed = () => number | undefined;

/** Each run in a macrotask of its own, as `World` demands. */
async function runHere(options: SeedOptions, next: NextSeed, onReport: (report: SeedReport) => void): Promise<void> {
  for (let seed = next(); seed !== undefined; seed = next()) {
    const current = seed;
    onReport(await inMacrotask(() => runSeed(current, options)));
  }
}

export function inMacrotask<Result>(work: () => Result): Promise<Result> {
  return new Promise((resolve, reject) => {
    setImmediate(() => {
      try {
        resolve(work());
      } catch (error) {
        reject(error instanceof Error ? error : new Error(String(error)));
      }
    });
  });
}

function runInChildren(
  options: RangeOptions,
  nextSeed: NextSeed,
  onReport: (report: SeedReport) => void,
): Promise<void> {
  const { seeds, jobs, program, profile, durationMs, mutant } = options;
  const work = (): Promise<void> =>
    new Promise((resolve, reject) => {
      const child = fork(program, ['worker'], { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
      let current: number | undefined;
      const next = (): void => {
        current = nextSeed();
        if (current === undefined) child.disconnect();
        else child.send({ seed: current, options: { profile, durationMs, mutant } });
      };
      child.on('message', (report: SeedReport) => {
        onReport(report);
        next();
      });
      child.on('error', reject);
      child.on('exit', (code) => {
        if (current === undefined) return resolve();
        // The process itself died: a stack or heap that ran over, for one.
        const error = `the simulator ended with status ${code}`;
        onReport({
          seed: current,
          outcome: { type: 'crashed', error, atMs: 0 },
          traceHash: '',
          simulatedMs: 0,
          wallMs: 0,
          cpuMs: 0,
          events: 0,
          counts: {},
        });
        resolve(work());
      });
      next();
    });
  return Promise.all(Array.from({ length: Math.min(jobs, seeds.length) }, work)).then(() => {});
}

/** The other end: runs what it is sent, until nobody is there any more. */
export function serveAsWorker(): void {
  process.on('message', ({ seed, options }: { seed: number; options: SeedOptions }) => {
    setImmediate(() => process.send?.(runSeed(seed, options)));
  });
}

/** Told also when they never happened. */
const alwaysTold = ['elections', 'snapshots archived', 'snapshots installed', 'trims'];

function sumOfCounts(reports: readonly Pick<SeedReport, 'counts'>[]): Record<string, number> {
  const sum = new Map<string, number>(alwaysTold.map((name) => [name, 0]));
  for (const { counts } of reports) {
    for (const [name, count] of Object.entries(counts)) sum.set(name, (sum.get(name) ?? 0) + count);
  }
  return Object.fromEntries([...sum].sort(([a], [b]) => (a < b ? -1 : 1)));
}
