/** The command line of the simulator: `npm run sim -- COMMAND`. docs/internals/simulator.md explains each. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { Command, InvalidArgumentError, Option } from 'commander';
import { defaultTries, isMutant, listMutants, runMutants } from './cli/run-mutants.js';
import { inMacrotask, runRange, serveAsWorker } from './cli/run-range.js';
import { describeReport, kindOf, mutantOptions, runPlan, statusOf } from './cli/run-seed.js';
import { parseDuration, parseSeeds } from './cli/seeds.js';
import { shrinkPlan } from './cli/shrink.js';
import { makePlan } from './faults/make-plan.js';
import { profiles, type Plan, type Profile } from './plan.js';
import { timeLinePage } from './report/time-line-page.js';
import { storedSeeds } from './seeds/seeds.js';

const program = fileURLToPath(import.meta.url);
const print = (line: string): void => console.log(line);

interface SeedFlags {
  readonly profile: Profile;
  readonly time: number;
  readonly mutant?: string;
  readonly plan?: string;
}

function commit(): string {
  try {
    const git = (...args: string[]): string => execFileSync('git', args, { encoding: 'utf8' }).trim();
    return (
      git('rev-parse', '--short', 'HEAD') +
      (git('status', '--porcelain', '--', 'cluster-sim', 'src') === '' ? '' : '-modified')
    );
  } catch {
    return 'unknown';
  }
}

function planOf(seed: string, { profile, time, plan }: SeedFlags): Plan {
  if (plan !== undefined) return JSON.parse(readFileSync(plan, 'utf8')) as Plan;
  return makePlan(Number(seed), profile, time);
}

/** A file among the artifacts, in a directory that exists then. */
function artifact(name: string): string {
  const directory = path.resolve('artifacts/simulator');
  mkdirSync(directory, { recursive: true });
  return path.join(directory, name);
}

function withSeedFlags(command: Command): Command {
  return command
    .addOption(
      new Option('--profile <profile>', 'the workload and the faults to inject').choices(profiles).default('swarm'),
    )
    .option(
      '--time <duration>',
      'simulated time with faults, such as 90s, 10m, 1h',
      parseDuration,
      parseDuration('10m'),
    )
    .option('--mutant <name>', 'run with this mutant (a deliberate bug); see `mutants --list`', knownMutant);
}

function knownMutant(name: string): string {
  if (isMutant(name)) return name;
  throw new InvalidArgumentError('npm run sim -- mutants --list names those that there are');
}

const forOption = [
  '--for <duration>',
  'real-time limit: start no more runs after it, and list those that were skipped',
  parseDuration,
  Infinity,
] as const;

const sim = new Command('sim').description('Runs a simulated Logboom cluster under faults, and checks its invariants.');

withSeedFlags(sim.command('run').description('runs a range of seeds'))
  .requiredOption('--seeds <range>', 'the seeds to run, such as 1..200 or 3,7', parseSeeds)
  .option('--jobs <count>', 'number of parallel processes', Number, 1)
  .option(...forOption)
  .action(async (flags: SeedFlags & { seeds: number[]; jobs: number; for: number }) => {
    const { seeds, jobs, profile, time, mutant } = flags;
    process.exitCode = await runRange({
      seeds,
      jobs,
      forMs: flags.for,
      profile,
      durationMs: time,
      mutant,
      commit: commit(),
      program,
      print,
    });
  });

sim
  .command('stored')
  .description('runs the seeds that have found a bug')
  .option('--up-to <duration>', 'run only the seeds that simulate at most this much time', parseDuration)
  .action(async ({ upTo = Infinity }: { upTo?: number }) => {
    let status = 0;
    for (const { seed, profile, durationMs, found } of storedSeeds) {
      if (durationMs > upTo) continue;
      const { report } = await inMacrotask(() => runPlan(makePlan(seed, profile, durationMs), {}));
      print(`${profile}, --time ${durationMs / 1000}s, ${describeReport(report)}`);
      if (report.outcome.type !== 'passed') print(`FAILED; the bug that this seed once found: ${found}`);
      status = Math.max(status, statusOf(report.outcome));
    }
    process.exitCode = status;
  });

withSeedFlags(sim.command('replay <seed>').description('runs one seed twice, and compares the traces'))
  .option('--plan <file>', 'use a plan that `shrink` wrote, instead of the seed')
  .option('--trace', 'prints every event and message')
  .action(async (seed: string, flags: SeedFlags & { trace?: boolean }) => {
    const plan = planOf(seed, flags);
    const lines: string[] = [];
    const options = {
      ...mutantOptions(flags.mutant),
      ...(flags.trace === true ? { onLine: (line: string) => lines.push(line) } : {}),
    };
    const { report } = await inMacrotask(() => runPlan(plan, options));
    const again = await inMacrotask(() => runPlan(plan, mutantOptions(flags.mutant)));
    for (const line of lines) print(line);
    print(`commit ${commit()} ${describeReport(report)}`);
    for (const [name, count] of Object.entries(report.counts)) print(`${String(count).padStart(12)}  ${name}`);
    const isSame = again.report.traceHash === report.traceHash;
    print(
      isSame
        ? 'a second run took the same course'
        : `NOT DETERMINISTIC: a second run has trace ${again.report.traceHash}`,
    );
    process.exitCode = isSame ? statusOf(report.outcome) : 127;
  });

withSeedFlags(sim.command('shrink <seed>').description('reduces a failing run to a smaller one that still fails'))
  .option('--plan <file>', 'continue shrinking this plan')
  .option('--runs <count>', 'maximum number of runs', Number, 400)
  .action(async (seed: string, flags: SeedFlags & { runs: number }) => {
    const plan = planOf(seed, flags);
    const options = mutantOptions(flags.mutant);
    const { report: first, result } = await inMacrotask(() => runPlan(plan, options));
    print(describeReport(first));
    if (first.outcome.type === 'passed') return;
    const kind = kindOf(first.outcome);
    const fails = (candidate: Plan): boolean => kindOf(runPlan(candidate, options).report.outcome) === kind;
    const failedAtMs = Math.min(plan.durationMs, Math.ceil(first.simulatedMs));
    const smallest = await inMacrotask(() => {
      const cut = { ...plan, durationMs: failedAtMs, actions: plan.actions.filter(({ atMs }) => atMs <= failedAtMs) };
      const { operationCrashes } = result;
      return shrinkPlan(fails(cut) ? cut : plan, { fails, operationCrashes, print, runsMax: flags.runs });
    });
    const file = artifact(`shrunk-${seed}.json`);
    writeFileSync(file, `${JSON.stringify(smallest, undefined, 2)}\n`);
    print(describeReport((await inMacrotask(() => runPlan(smallest, options))).report));
    for (const action of smallest.actions) print(JSON.stringify(action));
    print(
      `${smallest.nodes} nodes, ${smallest.actions.length} actions: ${file} (replay ${seed} --plan ${file}, viz ${seed} --plan ${file})`,
    );
    process.exitCode = statusOf(first.outcome);
  });

withSeedFlags(sim.command('viz <seed>').description('writes the time line of a run as one HTML page'))
  .option('--plan <file>', 'use a plan that `shrink` wrote, instead of the seed')
  .option('--out <file>', 'the HTML file to write')
  .action(async (seed: string, flags: SeedFlags & { out?: string }) => {
    const plan = planOf(seed, flags);
    const { result, report } = await inMacrotask(() =>
      runPlan(plan, { ...mutantOptions(flags.mutant), keepTimeLine: true }),
    );
    const file = flags.out ?? artifact(`time-line-${seed}.html`);
    writeFileSync(file, timeLinePage(result, { commit: commit(), mutant: flags.mutant }));
    print(describeReport(report));
    print(file);
    process.exitCode = statusOf(report.outcome);
  });

sim
  .command('mutants')
  .description('runs every mutant (a deliberate bug) until a checker catches it')
  .option('--list', 'list the mutants')
  .option('--only <names>', 'run only these mutants, separated by commas')
  .option(
    '--tries <count>',
    'tries per mutant, each with different seeds; the median is reported',
    Number,
    defaultTries,
  )
  .option('--seeds <count>', 'seeds per try, after which the mutant counts as missed', Number, 60)
  .option('--jobs <count>', 'number of parallel processes', Number, 1)
  .option(...forOption)
  .action(async (flags: { list?: boolean; only?: string; tries: number; seeds: number; jobs: number; for: number }) => {
    if (flags.list === true) return listMutants(print);
    process.exitCode = await runMutants({
      ...flags,
      seedsMax: flags.seeds,
      forMs: flags.for,
      only: flags.only?.split(','),
      program,
      print,
    });
  });

sim.command('worker', { hidden: true }).action(serveAsWorker);

await sim.parseAsync();
