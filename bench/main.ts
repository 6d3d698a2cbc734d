/** Benchmarks of one node, `npm run bench -- --help`: client in this process, server in another, fsync before every acknowledgement. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { Command } from 'commander';
import { positiveArgument } from '../src/cli/common/context.js';
import { LogboomClient } from '../src/client/index.js';
import { checkRatios } from './check.js';
import { measureMachine, type MachineFigures } from './support/machine.js';
import { startNodeProcess } from './support/node-process.js';
import { makePayloads, type Payloads } from './support/payloads.js';
import { printResults, type WorkloadResult } from './support/report.js';
import type { Figures, Workload } from './support/workload.js';
import { appendWorkloads } from './workloads/append.js';
import { idleWorkloads } from './workloads/idle.js';
import { readWorkloads } from './workloads/read.js';
import { snapshotWorkloads } from './workloads/snapshot.js';
import { steadyWorkloads } from './workloads/steady.js';
import { tailWorkloads } from './workloads/tail.js';

const workloads: readonly Workload[] = [
  ...appendWorkloads,
  ...readWorkloads,
  ...tailWorkloads,
  ...steadyWorkloads,
  ...idleWorkloads,
  ...snapshotWorkloads,
];

interface RunOptions {
  readonly seconds: number | undefined;
  readonly repeat: number;
  readonly directory: string;
  readonly profile: boolean;
}

async function runOnce(workload: Workload, payloads: Payloads, options: RunOptions): Promise<Figures> {
  const node = await startNodeProcess({
    parentDirectory: options.directory,
    flags: workload.nodeFlags ?? [],
    nodeFlags: options.profile ? ['--cpu-prof'] : [],
  });
  const client = new LogboomClient({ address: node.address });
  try {
    return await workload.run({ client, node, payloads, seconds: options.seconds ?? workload.seconds });
  } finally {
    await client.close();
    await node.stop();
  }
}

async function runAll(chosen: readonly Workload[], options: RunOptions): Promise<WorkloadResult[]> {
  const payloads = makePayloads();
  process.stderr.write(`text is ${payloads.textSource}\n`);
  const results: WorkloadResult[] = [];
  for (const workload of chosen) {
    const runs: Figures[] = [];
    const machine: MachineFigures[] = [];
    for (let run = 1; run <= options.repeat; run += 1) {
      process.stderr.write(`${workload.name} (${run} of ${options.repeat}) ... `);
      // What the workload before left in the page cache would be written during this one.
      execFileSync('sync');
      machine.push(await measureMachine(options.directory));
      runs.push(await runOnce(workload, payloads, options));
      process.stderr.write('done\n');
    }
    results.push({ workload, runs, machine });
  }
  return results;
}

/** Those that tell the most about the machine's limits. */
const checked = ['append-100b', 'append-64k-random', 'append-one-in-flight'];

const list = (): string => workloads.map(({ name, description }) => `  ${name.padEnd(22)} ${description}`).join('\n');

interface Flags {
  readonly seconds?: number;
  readonly repeat: number;
  readonly json?: string;
  readonly directory: string;
  readonly list?: true;
  readonly check?: true;
  readonly profile?: true;
}

await new Command('npm run bench --')
  .description('Measures one node: a client here, the server in a process of its own.')
  .argument('[workloads...]', 'what to measure; everything by default')
  .option('--seconds <n>', 'measured part of each workload; by default as each needs it', positiveArgument)
  .option('--repeat <n>', 'how often each is measured', positiveArgument, 1)
  .option('--directory <dir>', 'for the data of the server; it decides which disk is measured', tmpdir())
  .option('--json <file>', 'where all figures go')
  .option('--profile', 'let each server write a CPU profile into the current directory')
  .option('--check', `compare ratios to what the machine can do with stored bounds; ${checked.join(', ')} by default`)
  .option('--list', 'only name the workloads')
  .addHelpText('after', () => `\nWorkloads:\n${list()}`)
  .showHelpAfterError('(--help shows what there is)')
  .action(async (chosen: string[], flags: Flags, command: Command) => {
    if (flags.list) return void process.stdout.write(`${list()}\n`);
    const unknown = chosen.filter((name) => !workloads.some((workload) => workload.name === name));
    if (unknown.length > 0) command.error(`error: no such workload: ${unknown.join(', ')}`);
    const names = chosen.length > 0 ? chosen : flags.check ? checked : workloads.map(({ name }) => name);
    const results = await runAll(
      workloads.filter(({ name }) => names.includes(name)),
      {
        seconds: flags.seconds ?? (flags.check ? 4 : undefined),
        repeat: flags.repeat,
        directory: flags.directory,
        profile: flags.profile === true,
      },
    );
    printResults(results);
    if (flags.json !== undefined) writeFileSync(flags.json, JSON.stringify(results, undefined, 2));
    if (flags.check) checkRatios(results);
  })
  .parseAsync();
