/** Measures three nodes whose links are full, and a client that is far away: `npm run bench -- links --help`. */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { Option } from 'commander';
import { KernelNetwork } from '../../test/cluster-faults/links/kernel-network.js';
import type { Limit, LimitedNetwork } from '../../test/cluster-faults/links/limited-network.js';
import { founders, LinkedCluster, thisBuild, type Build } from '../../test/cluster-faults/links/linked-cluster.js';
import { load, type Data, type SmallAppends } from '../../test/cluster-faults/links/loads.js';
import { ProxyNetwork } from '../../test/cluster-faults/links/proxy-network.js';
import { bulkLoad, catchUp, type SceneOptions } from '../../test/cluster-faults/links/scenes.js';
import {
  benchCommand,
  decimalArgument,
  positiveArgument,
  repeatable,
  serverFlagOption,
  type CommonFlags,
} from '../support/flags.js';
import { removeDirectory, scratchDirectory } from '../support/scratch.js';
import { latencies } from '../support/statistics.js';

interface Flags extends CommonFlags {
  readonly row: readonly string[];
  readonly mbit: readonly string[];
  readonly load: readonly SceneOptions['layout'][];
  readonly checkout: readonly string[];
  readonly data: Data;
  readonly seconds: number;
  readonly partitions: number;
  readonly network: 'kernel' | 'proxy';
  readonly limit: Limit['scope'];
  readonly queueMs: number;
  readonly delayMs?: number;
  readonly loss?: number;
  readonly congestion?: string;
  readonly farMs: number;
  readonly serverFlag: readonly string[];
  readonly logs?: true;
}

const command = benchCommand('links')
  .description(
    'Measures three nodes on limited links. The row bulk has elections, broken connections, the rate of a bulk load and ' +
      'the time of small appends beside it; catch-up the bytes sent to a follower that returns; far one distant appender.',
  )
  .addOption(repeatable('--row <name>', 'what to measure', ['bulk', 'catch-up', 'far']))
  .addOption(repeatable('--mbit <n>', 'the rate of a link in Mbit/s', undefined, ['10', '100', '1000']))
  .addOption(repeatable('--load <name>', 'whether one partition is loaded, or all', ['one', 'spread']))
  .addOption(repeatable('--checkout <dir>', 'a built checkout whose nodes and client are measured', undefined, ['.']))
  .addOption(
    new Option('--data <kind>', 'text is compressed and sealed, and its segments cross the links too')
      .choices(['random', 'text'])
      .default('random'),
  )
  .option('--seconds <n>', 'a load is what the links carry in this time', decimalArgument, 20)
  .option('--partitions <n>', 'how many partitions the cluster has', positiveArgument, 32)
  .addOption(
    new Option('--network <kind>', "the kernel's queues, which need root, or proxies")
      .choices(['kernel', 'proxy'])
      .default(process.getuid?.() === 0 ? 'kernel' : 'proxy'),
  )
  .addOption(new Option('--limit <scope>', 'what has the rate').choices(['pair', 'uplink']).default('pair'))
  .option('--queue-ms <n>', 'the depth of the queue before a link', decimalArgument, 100)
  .option('--delay-ms <n>', 'half of the round trip between nodes', decimalArgument)
  .option('--loss <share>', 'the share of packets that is lost, such as 0.01; only with the kernel', decimalArgument)
  .option('--congestion <name>', "TCP's congestion control, such as cubic or bbr; only with the kernel")
  .option('--far-ms <n>', "the distant appender's round trip", decimalArgument, 140)
  .addOption(serverFlagOption)
  .option('--logs', "print the nodes' warnings and errors after each run");
const flags = command.parse().opts<Flags>();
const rates = flags.mbit.flatMap((text) => text.split(',')).map(Number);
if (!rates.every((rate) => rate > 0)) command.error('error: --mbit takes numbers above 0');
if (flags.network === 'proxy' && (flags.loss ?? flags.congestion) !== undefined)
  command.error('error: --loss and --congestion need --network kernel');

/** A load that has not ended after so many times its due time has failed. */
const patience = 3;

const megabytes = (bytes: number): string => (bytes / 1e6).toFixed(1);
const failed = (failure: string | undefined): string => (failure === undefined ? '' : `; FAILED: ${failure}`);

function describeSmall(where: string, { timesMs, failures }: SmallAppends): string[] {
  if (timesMs.length === 0) return [];
  const { p50Ms, p99Ms, maxMs } = latencies(timesMs);
  const times = `p50 ${p50Ms.toFixed()} ms, p99 ${p99Ms.toFixed()} ms, max ${maxMs.toFixed()} ms`;
  const reason = failures.length === 0 ? '' : `, the first with: ${failures[0]}`;
  return [`small appends to ${where}: ${times}; ${failures.length} of ${timesMs.length} failed${reason}`];
}

async function bulkRow(cluster: LinkedCluster, options: SceneOptions): Promise<string[]> {
  const outcome = await bulkLoad(cluster, options);
  const { elections, brokenConnections, storedBytes, seconds, linkShare, sentRatio, failure } = outcome;
  const rate = `${megabytes(storedBytes)} MB in ${seconds.toFixed(1)} s, ${linkShare.toFixed(2)} of what the links carry`;
  return [
    `${elections} elections, ${brokenConnections} broken connections`,
    `${failure === undefined ? `${rate}; ${sentRatio.toFixed(2)} bytes sent for each that followers need` : `no rate after ${seconds.toFixed()} s`}${failed(failure)}`,
    ...describeSmall('a loaded partition', outcome.samePartition),
    ...describeSmall("the leader's other partitions", outcome.otherPartitions),
  ];
}

async function catchUpRow(cluster: LinkedCluster, options: SceneOptions): Promise<string[]> {
  const { elections, brokenConnections, lackedBytes, sentBytes, seconds, failure } = await catchUp(cluster, options);
  return [
    `${elections} elections, ${brokenConnections} broken connections`,
    `${(sentBytes / lackedBytes).toFixed(2)} bytes sent for each that it lacked: ${megabytes(sentBytes)} MB for ` +
      `${megabytes(lackedBytes)} MB; it had the log after ${seconds.toFixed(1)} s${failed(failure)}`,
  ];
}

async function farRow(cluster: LinkedCluster): Promise<string[]> {
  const [shard] = await cluster.shardsOf('bulk');
  const [offerMs, startedMs] = [flags.seconds * 500, performance.now()];
  const { failure } = await load(cluster.client, new Map([[shard!.name, Infinity]]), {
    data: flags.data,
    offerMs,
    timeoutMs: 120_000,
  });
  const seconds = (performance.now() - startedMs) / 1000;
  return [`${megabytes((await cluster.storedBytes()) / seconds)} MB/s over ${seconds.toFixed(1)} s${failed(failure)}`];
}

async function buildOf(checkout: string): Promise<Build> {
  const script = path.resolve(checkout, 'bin/logboom.cjs');
  if (script === thisBuild.script) return thisBuild;
  const client = pathToFileURL(path.resolve(checkout, 'dist/client/index.js'));
  return { script, Client: ((await import(client.href)) as { LogboomClient: Build['Client'] }).LogboomClient };
}

function limitedNetwork(): Promise<LimitedNetwork> {
  const { delayMs, loss, congestion } = flags;
  return flags.network === 'kernel'
    ? KernelNetwork.make({ nodes: founders, delayMs, loss, congestion })
    : ProxyNetwork.make({ nodes: founders, delayMs, scope: flags.limit });
}

/** Measures a row on a new cluster of each checkout. */
async function measure(
  title: string,
  makeNetwork: () => Promise<LimitedNetwork>,
  row: (cluster: LinkedCluster) => Promise<string[]>,
): Promise<void> {
  for (const checkout of flags.checkout) {
    console.log(`\n${title}${flags.checkout.length > 1 ? `, ${checkout}` : ''}`);
    const [build, directory] = [await buildOf(checkout), scratchDirectory(flags.directory)];
    const cluster = new LinkedCluster(await makeNetwork(), {
      directory,
      build,
      partitions: flags.partitions,
      flags: flags.serverFlag,
    });
    try {
      await cluster.form();
      for (const line of await row(cluster)) console.log(`  ${line}`);
    } finally {
      if (flags.logs) for (const line of cluster.warnings()) console.log(`  ${line}`);
      await cluster.discard();
      removeDirectory(directory);
    }
  }
}

for (const [name, row, seconds] of [
  ['bulk', bulkRow, flags.seconds],
  // The load itself takes time too, before the follower returns.
  ['catch-up', catchUpRow, flags.seconds / 2],
] as const) {
  if (!flags.row.includes(name)) continue;
  for (const megabits of rates) {
    for (const layout of flags.load) {
      const limit = { megabits, scope: flags.limit, queueMs: flags.queueMs };
      const times = { seconds, offerMs: seconds * 1000, timeoutMs: Math.max(30, patience * flags.seconds) * 1000 };
      const title = `${name}, ${megabits} Mbit/s for each ${flags.limit}, ${layout === 'one' ? 'one partition' : 'all partitions'}`;
      await measure(title, limitedNetwork, (cluster) => row(cluster, { limit, layout, data: flags.data, ...times }));
    }
  }
}
if (flags.row.includes('far')) {
  const options = { nodes: founders, scope: flags.limit, clientDelayMs: flags.farMs / 2 };
  await measure(`far, one appender ${flags.farMs} ms away`, () => ProxyNetwork.make(options), farRow);
}
