/** One run, and how it is told. */
import { makePlan } from '../faults/make-plan.js';
import { isSimulationMutant } from '../mutants/adapter-mutants.js';
import { patchedMutant } from '../mutants/patched-mutant.js';
import { isSourceMutant } from '../mutants/source-mutants.js';
import type { Plan, Profile } from '../plan.js';
import { exitStatus, runSimulation, type Outcome, type RunOptions, type RunResult } from '../simulation.js';

export interface SeedOptions {
  readonly profile: Profile;
  readonly durationMs: number;
  readonly mutant?: string | undefined;
}

/** What is left of a run when it crosses from one process to another. */
export interface SeedReport {
  readonly seed: number;
  readonly outcome: Outcome;
  readonly traceHash: string;
  readonly simulatedMs: number;
  readonly wallMs: number;
  readonly cpuMs: number;
  readonly events: number;
  readonly counts: Readonly<Record<string, number>>;
}

/** @throws Error for a mutant that does not exist, and when this code was bundled with other patches than the run needs */
export function mutantOptions(mutant: string | undefined): Pick<RunOptions, 'mutant'> {
  const needed = isSourceMutant(mutant) ? mutant : undefined;
  if (needed !== patchedMutant) {
    throw new Error(
      `this run needs a bundle with ${needed ?? 'no mutant'}, but the code has ${patchedMutant ?? 'no mutant'}; ` +
        'start it with npm run sim, or load it with importMutated in a test',
    );
  }
  if (mutant === undefined || mutant === patchedMutant) return {};
  if (isSimulationMutant(mutant)) return { mutant };
  throw new Error(`there is no mutant ${mutant}; npm run sim -- mutants --list names them`);
}

/** Not to be called from promise reactions: see `World`. */
export function runPlan(plan: Plan, options: Omit<RunOptions, 'plan'> = {}): { result: RunResult; report: SeedReport } {
  const cpu = process.cpuUsage();
  const startedMs = Number(process.hrtime.bigint() / 1_000_000n);
  const result = runSimulation({ plan, ...options });
  const { user, system } = process.cpuUsage(cpu);
  const { outcome, traceHash, simulatedMs, events, counts } = result;
  const wallMs = Number(process.hrtime.bigint() / 1_000_000n) - startedMs;
  return {
    result,
    report: { seed: plan.seed, outcome, traceHash, simulatedMs, wallMs, cpuMs: (user + system) / 1000, events, counts },
  };
}

/** A cluster under faults refuses all the time, and nobody reads the stacks of those errors: a seed that fails is run again for them. */
export function runSeed(seed: number, { profile, durationMs, mutant }: SeedOptions): SeedReport {
  const run = (): SeedReport => runPlan(makePlan(seed, profile, durationMs), mutantOptions(mutant)).report;
  const report = withoutStacks(run);
  if (report.outcome.type === 'passed' || mutant !== undefined) return report;
  const again = run();
  if (again.events === report.events && kindOf(again.outcome) === kindOf(report.outcome)) return again;
  const error = `a second run took another course; the first: ${describeOutcome(report.outcome)}`;
  return { ...report, outcome: { type: 'crashed', error, atMs: report.simulatedMs } };
}

function withoutStacks<Result>(work: () => Result): Result {
  const { stackTraceLimit } = Error;
  // Not 0: then `stack` would still be put together, of no frames.
  Object.assign(Error, { stackTraceLimit: undefined });
  try {
    return work();
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}

export function statusOf(outcome: Outcome): number {
  switch (outcome.type) {
    case 'passed':
      return exitStatus.passed;
    case 'crashed':
      return exitStatus.crashed;
    case 'no-liveness':
      return exitStatus.noLiveness;
    case 'violated':
      return exitStatus.violated;
  }
}

/** Two outcomes that have the same cause, as far as their kind tells. */
export function kindOf(outcome: Outcome): string {
  return outcome.type === 'violated' ? outcome.violation.invariant : outcome.type;
}

export function describeOutcome(outcome: Outcome): string {
  switch (outcome.type) {
    case 'passed':
      return 'passed';
    case 'crashed':
      return `CRASHED at ${outcome.atMs.toFixed(3)} ms: ${outcome.error}`;
    case 'no-liveness':
      return `NO LIVENESS at ${outcome.atMs.toFixed(3)} ms: missing is ${outcome.missing}`;
    case 'violated':
      return `BROKEN ${outcome.violation.invariant} at ${outcome.violation.atMs.toFixed(3)} ms: ${outcome.violation.message}`;
  }
}

/** Told of every run, by the names of their counts. */
const countsTold = [
  'elections',
  'log truncations',
  'snapshots installed',
  'trims',
  'configuration changes',
  'crashes',
  'power losses',
];

/** Without them nobody can tell whether replicas survive the end of their logs. */
const proofs = [
  ['snapshots installed', 'no snapshot installed'],
  ['trims', 'no trim'],
] as const;

/** What nothing was learned about; undefined when all of it happened. */
export function unprovenBy(counts: Readonly<Record<string, number>>): string | undefined {
  const missing = proofs.filter(([name]) => (counts[name] ?? 0) === 0).map(([, what]) => what);
  if (missing.length === 0) return undefined;
  return `${missing.join(', ')}: nothing is proved about ${missing.length === 1 ? 'that' : 'them'}`;
}

function describeCounts(counts: SeedReport['counts']): string {
  const told = countsTold.filter((name) => (counts[name] ?? 0) > 0).map((name) => `${name} ${counts[name]}`);
  return [...told, unprovenBy(counts) ?? []].flat().join(', ');
}

export function describeReport(report: SeedReport): string {
  const { seed, traceHash, simulatedMs, wallMs, cpuMs, counts } = report;
  const perSecond = (ms: number): string => Math.round(simulatedMs / Math.max(1, ms)).toLocaleString('en');
  return (
    `seed ${seed} trace ${traceHash} ${(simulatedMs / 1000).toFixed(0)} s simulated in ${(wallMs / 1000).toFixed(1)} s ` +
    `(${perSecond(wallMs)} a wall second, ${perSecond(cpuMs)} a core second; ` +
    `${describeCounts(counts)}) ${describeOutcome(report.outcome)}`
  );
}
