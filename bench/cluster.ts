/** Benchmarks of a cluster of three nodes on this machine: `npm run bench:cluster -- --help`. */
import { appendFileSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { Argument, Command } from 'commander';
import { positiveArgument } from '../src/cli/common/context.js';
import { measureFailovers } from './cluster/failover.js';
import { measureIdle } from './cluster/idle.js';
import { measureTransfers } from './cluster/transfers.js';
import { ClusterProcesses } from './support/cluster-process.js';
import { latencies, spreadOf } from './support/statistics.js';

type Sample = Readonly<Record<string, unknown>>;

interface Flags {
  readonly count: number;
  readonly seconds: number;
  readonly partitions?: number;
  readonly samples?: string;
  readonly directory: string;
  readonly flags: string;
  readonly profile?: string;
}

const program = new Command('npm run bench:cluster --')
  .description('Measures a cluster of three nodes on this machine.')
  .addArgument(
    new Argument('<what>', 'leaderships handed over under load, leaders killed, or nothing to do').choices([
      'transfers',
      'failover',
      'idle',
    ]),
  )
  .option('--count <n>', 'how many transfers or failovers', positiveArgument, 50)
  .option('--seconds <n>', 'how long nothing is done', positiveArgument, 30)
  .option('--partitions <n>', '4 by default, and 256 when nothing is done', positiveArgument)
  .option('--samples <file>', 'adds each sample to it, as a line of JSON, and sums up all that it holds: for many runs')
  .option('--directory <dir>', 'for the data of the nodes', tmpdir())
  .option('--flags <flags>', 'of the nodes, such as "--wal-segment-bytes=32MiB --cluster-heartbeat-ms=50"', '')
  .option('--profile <dir>', 'where each node writes a CPU profile')
  .showHelpAfterError('(--help shows what there is)')
  .parse();
const values: Flags = program.opts();
const what = program.args[0] as string;
const partitions = values.partitions ?? (what === 'idle' ? 256 : 4);

async function measure(name: string, cluster: ClusterProcesses): Promise<readonly Sample[]> {
  switch (name) {
    case 'transfers':
      return (await measureTransfers(cluster, values.count)).map((sample) => ({ ...sample }));
    case 'failover':
      return (await measureFailovers(cluster, values.count)).map((sample) => ({ ...sample }));
    default:
      return [{ ...(await measureIdle(cluster, values.seconds)) }];
  }
}

function summary(name: string, samples: readonly Sample[]): void {
  const print = (line: string): void => void process.stdout.write(`${line}\n`);
  print(`${name}: ${samples.length} samples`);
  for (const figure of Object.keys(samples[0] ?? {})) {
    const numbers = samples.map((sample) => sample[figure]).filter((value) => typeof value === 'number');
    if (numbers.length === 0) {
      print(`  ${figure.padEnd(20)} ${JSON.stringify(samples.at(-1)?.[figure])}`);
      continue;
    }
    const { p50Ms, p99Ms, maxMs } = latencies(numbers);
    const { min } = spreadOf(numbers);
    const [p50, p99, max, least] = [p50Ms, p99Ms, maxMs, min].map((value) => value.toFixed(1));
    print(`  ${figure.padEnd(20)} min ${least}, p50 ${p50}, p99 ${p99}, max ${max}`);
  }
}

const cluster = await ClusterProcesses.start({
  parentDirectory: values.directory,
  flags: [`--partitions=${partitions}`, ...values.flags.split(' ').filter((flag) => flag !== '')],
  nodeFlags: values.profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${values.profile}`],
});
let samples: readonly Sample[];
try {
  samples = await measure(what, cluster);
} finally {
  await cluster.stop();
}
if (values.samples !== undefined) {
  for (const sample of samples) appendFileSync(values.samples, `${JSON.stringify(sample)}\n`);
  const lines = readFileSync(values.samples, 'utf8').trim().split('\n');
  samples = lines.map((line) => JSON.parse(line) as Sample);
}
summary(what, samples);
