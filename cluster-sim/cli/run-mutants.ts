/** `mutants`: proof that the checkers find bugs. Each deliberate bug runs, seed after seed, until it is caught. */
import { fork, type ChildProcess } from 'node:child_process';
import { mutantDescriptions } from '../mutants/descriptions.js';
import { accessMutants } from '../mutants/access-mutants.js';
import { stateMutants } from '../mutants/state-mutants.js';
import { alertMutants } from '../mutants/alert-mutants.js';
import { clockMutants } from '../mutants/clock-mutants.js';
import { fitnessMutants } from '../mutants/fitness-mutants.js';
import { growthMutants } from '../mutants/growth-mutants.js';
import { linkMutants } from '../mutants/link-mutants.js';
import { erasureMutants } from '../mutants/erasure-mutants.js';
import { mergingMutants } from '../mutants/merging-mutants.js';
import { operatorMutants } from '../mutants/operator-mutants.js';
import { sealingMutants } from '../mutants/sealing-mutants.js';
import { isSourceMutant } from '../mutants/source-mutants.js';
import { tieringMutants } from '../mutants/tiering-mutants.js';
import type { Profile } from '../plan.js';
import { bundleSimulator } from './bundle.js';
import { describeOutcome, kindOf, type SeedOptions, type SeedReport } from './run-seed.js';

export const defaultTries = 3;

export interface MutantsOptions {
  readonly only: readonly string[] | undefined;
  readonly tries: number;
  readonly seedsMax: number;
  readonly jobs: number;
  /** No further mutant is begun after so many wall milliseconds. */
  readonly forMs: number;
  /** The bundle without patches. */
  readonly program: string;
  readonly print: (line: string) => void;
}

interface Hunt {
  readonly mutant: string;
  readonly caughtAfter: readonly (number | undefined)[];
  readonly invariants: readonly string[];
  /** The first that caught it. */
  readonly seed: number | undefined;
}

export const isMutant = (name: string): boolean => Object.hasOwn(mutantDescriptions, name);

/** Where a bug shows itself soonest, if not in the default profile. */
const profileOf: Readonly<Record<string, Profile>> = {
  ...Object.fromEntries(Object.keys(sealingMutants).map((name) => [name, 'sealing'])),
  ...Object.fromEntries(Object.keys(tieringMutants).map((name) => [name, 'tiering'])),
  ...Object.fromEntries(Object.keys(accessMutants).map((name) => [name, 'access'])),
  ...Object.fromEntries(Object.keys(stateMutants).map((name) => [name, 'state'])),
  ...Object.fromEntries(Object.keys(alertMutants).map((name) => [name, 'alerts'])),
  ...Object.fromEntries(Object.keys(clockMutants).map((name) => [name, 'bad-node'])),
  ...Object.fromEntries(Object.keys(fitnessMutants).map((name) => [name, 'bad-node'])),
  ...Object.fromEntries(Object.keys(growthMutants).map((name) => [name, 'groups'])),
  ...Object.fromEntries(Object.keys(linkMutants).map((name) => [name, 'congestion'])),
  ...Object.fromEntries(Object.keys(erasureMutants).map((name) => [name, 'erasure'])),
  ...Object.fromEntries(Object.keys(mergingMutants).map((name) => [name, 'merging'])),
  ...Object.fromEntries(Object.keys(operatorMutants).map((name) => [name, 'operator'])),
  'accept-append-below-snapshot': 'bootstrap',
  'campaign-with-unapplied-conf-change': 'churn',
  'conf-change-before-current-term-commit': 'churn',
  'ignore-lease-drift-bound': 'lease',
  'any-receiver-answers': 'bad-node',
  'own-settings-delete': 'bad-node',
  'collect-without-grace': 'bootstrap',
  'control-waits-behind-data': 'congestion',
  'damage-is-cut-away': 'churn',
  'deleted-replica-is-forgotten': 'cluster',
  'epoch-is-never-withdrawn': 'quiet',
  'export-forgets-its-intent': 'exports',
  'export-step-is-not-compared': 'exports',
  'export-holds-nothing': 'exports',
  'half-import-accepted': 'bootstrap',
  'joint-election-by-all-voters': 'churn',
  'joint-election-by-new-voters': 'churn',
  'kafka-consumer-commits-any-shard': 'groups',
  'leaving-replica-is-gone': 'cluster',
  'lost-lease-commits': 'groups',
  'manifest-before-chunks': 'bootstrap',
  'new-shard-starts-at-its-end': 'groups',
  'old-commit-moves-the-checkpoint': 'groups',
  'peer-state-of-another-lsn': 'bootstrap',
  'rebuilt-replica-keeps-its-id': 'bootstrap',
  'record-in-hand-is-committed': 'groups',
  'removed-leader-counts-itself': 'churn',
  'repeat-changes-the-checkpoint': 'cluster',
  'replicas-move-at-once': 'cluster',
  'rotten-value-archived': 'bootstrap',
  'shards-counted-before-they-exist': 'cluster',
  'topic-shown-before-it-is-whole': 'cluster',
  'retention-switches-the-index-on': 'cluster',
  'sight-of-manifest-alone': 'bootstrap',
  'torn-tail-is-data': 'single',
  'trim-beyond-archived': 'bootstrap',
  'trim-ignores-persisted': 'bootstrap',
  'trim-to-applied': 'single',
  'trim-without-proof': 'bootstrap',
  'trim-touches-other-log': 'single',
  'wiped-disk-keeps-its-identity': 'bootstrap',
  'wiped-node-keeps-its-record': 'cluster',
};

/** What has to catch a bug whose consequences others may stumble over as well; of the rest, any check will do. */
const provenBy: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    Object.entries({
      ...accessMutants,
      ...alertMutants,
      ...clockMutants,
      ...fitnessMutants,
      ...growthMutants,
      ...linkMutants,
      ...erasureMutants,
      ...mergingMutants,
      ...operatorMutants,
      ...sealingMutants,
      ...stateMutants,
      ...tieringMutants,
    }).map(([name, mutant]) => [name, mutant.provenBy]),
  ),
  'accept-append-below-snapshot': 'commit-never-regresses',
  'any-receiver-answers': 'only-the-receiver-answers',
  'collect-without-grace': 'needed-chunks-stay',
  'control-waits-behind-data': 'elections-have-a-cause',
  'epoch-is-never-withdrawn': 'quiet-followers-have-a-leader',
  'quiet-although-a-follower-lags': 'quiet-groups-are-at-rest',
  'quiet-under-a-dead-leader': 'quiet-followers-have-a-leader',
  'rotten-value-archived': 'archived-is-restorable',
  'sight-of-manifest-alone': 'snapshots-are-seen-whole',
  'replicas-move-at-once': 'one-replica-of-a-group-moves',
  'leaving-replica-is-gone': 'placement-keeps-majorities',
  'campaign-without-pre-vote': 'campaigns-with-consent',
  'joint-election-by-all-voters': 'elected-by-a-quorum',
  'joint-election-by-new-voters': 'elected-by-a-quorum',
  'vote-for-a-shorter-log': 'votes-go-to-complete-logs',
  'time-spreads-over-the-partition': 'streams-keep-their-own-time',
  'time-reset-skips-stored-records': 'streams-keep-their-own-time',
  'shards-counted-before-they-exist': 'topics-are-whole',
  'topic-shown-before-it-is-whole': 'topics-are-whole',
  'retention-switches-the-index-on': 'index-stays-as-switched',
  'labels-left-out-for-old-readers': 'labels-are-kept',
  'labels-of-the-first-record': 'labels-are-kept',
  'repeat-changes-the-checkpoint': 'checkpoints-match-records',
  'lost-lease-commits': 'one-owner-a-shard',
  'kafka-consumer-commits-any-shard': 'one-owner-a-shard',
  'old-commit-moves-the-checkpoint': 'group-checkpoints-never-regress',
  'new-shard-starts-at-its-end': 'every-record-reaches-the-group',
  'record-in-hand-is-committed': 'every-record-reaches-the-group',
  'export-forgets-its-intent': 'records-are-exported-once',
  'export-step-is-not-compared': 'records-are-exported-once',
  'export-holds-nothing': 'records-are-exported-once',
  'own-settings-delete': 'one-setting-deletes-nothing',
  'fenced-producer-appends': 'fences-hold',
  'fencing-token-is-optional': 'fences-hold',
};

/** The mistakes of an operator come after this time, and are as many however long it is. `merging` and `bad-node` are made for short runs. */
const shortDurationsMs: Partial<Record<Profile, number>> = {
  operator: 10_000,
  merging: 20_000,
  'bad-node': 20_000,
  access: 60_000,
  congestion: 60_000,
  state: 30_000,
};
const durationOf = (profile: Profile): number => shortDurationsMs[profile] ?? 120_000;

export function listMutants(print: (line: string) => void): void {
  for (const [name, what] of Object.entries(mutantDescriptions)) print(`${name.padEnd(44)} ${what}`);
}

/** Answers the exit status: 1 when one was missed. */
export async function runMutants(options: MutantsOptions): Promise<number> {
  const { print, only, jobs } = options;
  const unknown = only?.filter((name) => !isMutant(name)) ?? [];
  if (unknown.length > 0) {
    print(`there is no mutant ${unknown.join(', ')}; npm run sim -- mutants --list names them`);
    return 1;
  }
  const queue = Object.keys(mutantDescriptions).filter((name) => only?.includes(name) !== false);
  // Where time may run out, it is not always the same ones that are left.
  if (options.forMs < Infinity) queue.push(...queue.splice(0, process.pid % queue.length));
  // All at once, so that a patch that no longer applies is reported first, and later edits of the sources change nothing.
  const patched = new Map<string, string>();
  for (const mutant of queue.filter(isSourceMutant)) patched.set(mutant, await bundleSimulator(mutant));
  const hunts: Hunt[] = [];
  const startedMs = performance.now();
  const next = (): string | undefined => (performance.now() - startedMs > options.forMs ? undefined : queue.shift());
  const work = async (): Promise<void> => {
    for (let mutant = next(); mutant !== undefined; mutant = next()) {
      const hunt = await huntDown(mutant, patched.get(mutant) ?? options.program, options);
      hunts.push(hunt);
      print(describe(hunt));
    }
  };
  await Promise.all(Array.from({ length: Math.max(1, jobs) }, work));
  print('');
  print('| mutant | what it does | median seeds until caught | of tries | caught by |');
  print('| --- | --- | --- | --- | --- |');
  for (const hunt of hunts.sort((a, b) => (a.mutant < b.mutant ? -1 : 1))) {
    const median = medianOf(hunt.caughtAfter) ?? 'MISSED';
    print(
      `| ${hunt.mutant} | ${mutantDescriptions[hunt.mutant]} | ${median} | ${triesText(hunt)} | ${hunt.invariants.join(', ')} |`,
    );
  }
  if (queue.length > 0) print(`LEFT OUT, for want of time: ${queue.join(', ')}`);
  return hunts.every(({ caughtAfter }) => medianOf(caughtAfter) !== undefined) ? 0 : 1;
}

async function huntDown(mutant: string, mutated: string, options: MutantsOptions): Promise<Hunt> {
  const caughtAfter: (number | undefined)[] = [];
  const invariants = new Set<string>();
  let seed: number | undefined;
  for (let attempt = 0; attempt < options.tries; attempt += 1) {
    const { seeds, report } = await runUntilCaught(mutant, mutated, 1 + 1000 * attempt, options);
    caughtAfter.push(report === undefined ? undefined : seeds);
    if (report !== undefined) invariants.add(kindOf(report.outcome));
    seed ??= report?.seed;
  }
  return { mutant, caughtAfter, invariants: [...invariants], seed };
}

/** @param mutated the bundle that runs the mutant */
async function runUntilCaught(
  mutant: string,
  mutated: string,
  firstSeed: number,
  options: MutantsOptions,
): Promise<Catch> {
  const { program, seedsMax, print } = options;
  const worker = new Worker(mutated, mutant);
  const profile = profileFor(mutant);
  try {
    return await huntSeeds({ mutant, firstSeed, seedsMax, print }, (seed, planted) =>
      planted === undefined
        ? controlRun(program, profile, seed)
        : worker.run(seed, { profile, durationMs: durationOf(profile), mutant }),
    );
  } finally {
    worker.end();
  }
}

/** The first few seeds of a profile catch most mutants, so those share the runs without a bug. */
const controlRuns = new Map<string, Promise<SeedReport>>();

function controlRun(program: string, profile: Profile, seed: number): Promise<SeedReport> {
  const key = `${profile} ${seed}`;
  let run = controlRuns.get(key);
  if (run === undefined) {
    const worker = new Worker(program, 'no mutant');
    run = worker.run(seed, { profile, durationMs: durationOf(profile), mutant: undefined }).finally(() => worker.end());
    controlRuns.set(key, run);
  }
  return run;
}

export interface Catch {
  /** That were run with the bug. */
  readonly seeds: number;
  /** Of the run that caught it; undefined when none did. */
  readonly report: SeedReport | undefined;
}

/** Seed after seed, until one fails with the bug and passes without it: what fails in either case says nothing about the bug. */
export async function huntSeeds(
  {
    mutant,
    firstSeed,
    seedsMax,
    print,
  }: { mutant: string; firstSeed: number; seedsMax: number; print: (line: string) => void },
  run: (seed: number, mutant: string | undefined) => Promise<SeedReport>,
): Promise<Catch> {
  for (let seeds = 1; seeds <= seedsMax; seeds += 1) {
    const seed = firstSeed + seeds - 1;
    const report = await run(seed, mutant);
    if (!isCaught(mutant, report)) continue;
    const { outcome } = await run(seed, undefined);
    if (outcome.type === 'passed') return { seeds, report };
    print(`seed ${seed} does not count for ${mutant}, for it fails without it, too: ${describeOutcome(outcome)}`);
  }
  return { seeds: seedsMax, report: undefined };
}

function isCaught(mutant: string, { outcome }: SeedReport): boolean {
  if (outcome.type === 'passed') return false;
  // Patches are not type-checked. One that uses a name which is gone fails every run, and proves no checker.
  if (/ is not (defined|a function)/.test(describeOutcome(outcome))) return false;
  return provenBy[mutant] === undefined || provenBy[mutant] === kindOf(outcome);
}

/** A process of its own, which runs one seed after another: a bug may also run it out of memory, or into the ground. */
class Worker {
  readonly #child: ChildProcess;
  readonly #gone: Promise<never>;

  constructor(program: string, mutant: string) {
    const child = fork(program, ['worker'], { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    this.#child = child;
    this.#gone = new Promise((_, reject) => {
      child.on('error', reject);
      child.on('exit', (code) => reject(new Error(`the simulator with ${mutant} ended with status ${code}`)));
    });
    // Whoever waits for a run is told; after the last one nobody does.
    this.#gone.catch(() => {});
  }

  run(seed: number, options: SeedOptions): Promise<SeedReport> {
    const answer = new Promise<SeedReport>((resolve) =>
      this.#child.once('message', (report) => resolve(report as SeedReport)),
    );
    this.#child.send({ seed, options });
    return Promise.race([answer, this.#gone]);
  }

  end(): void {
    if (this.#child.connected) this.#child.disconnect();
  }
}

/** Misses count as larger than anything. */
function medianOf(counts: readonly (number | undefined)[]): number | undefined {
  const sorted = counts.map((count) => count ?? Number.POSITIVE_INFINITY).sort((a, b) => a - b);
  const median = sorted[Math.floor((sorted.length - 1) / 2)];
  return median === undefined || !Number.isFinite(median) ? undefined : median;
}

function triesText({ caughtAfter }: Hunt): string {
  return caughtAfter.map((count) => count ?? 'missed').join(', ');
}

const profileFor = (mutant: string): Profile => profileOf[mutant] ?? 'wired';

/** With the command that shows how it came about. */
function describe(hunt: Hunt): string {
  const { mutant, invariants, seed } = hunt;
  const found = `${mutant.padEnd(44)} ${triesText(hunt)} (${invariants.join(', ')})`;
  if (seed === undefined) return found;
  const profile = profileFor(mutant);
  const flags = `--profile ${profile} --time ${durationOf(profile) / 1000}s --mutant ${mutant}`;
  return `${found}\n  npm run sim -- viz ${seed} ${flags}`;
}
