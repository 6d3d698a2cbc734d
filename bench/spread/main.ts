/** How evenly a cluster shares its work, and what shards cost: docs/overview/benchmarks.md has the method. */
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { Report } from '../driver/report.js';
import {
  benchCommand,
  decimalArgument,
  jsonOption,
  positiveArgument,
  profileOption,
  profilingFlags,
  repeatable,
  serverFlagOption,
  type CommonFlags,
} from '../support/flags.js';
import { startCluster, topic, type Cluster } from '../support/nodes.js';
import { usageOfTree } from '../support/proc.js';
import { removeDirectory, scratchDirectory } from '../support/scratch.js';
import type { Figures } from '../support/statistics.js';
import { cpuSecondsWhenQuiet, diskBytesOf } from '../support/usage.js';
import { limitCpu } from './cpu-quota.js';
import { Load } from './load.js';

const flagsOfTopics = {
  one: [],
  eight: ['--new-topics-shards=8'],
  growing: ['--new-topics-max-shards=24'],
};
type TopicKind = keyof typeof flagsOfTopics;

interface Flags extends CommonFlags {
  readonly nodes: number;
  readonly megabytes: number;
  readonly shards: readonly TopicKind[];
  readonly quota?: number;
  readonly senders?: number;
  readonly scans: boolean;
  readonly serverFlag: readonly string[];
  readonly json?: string;
}

const flags = benchCommand('spread')
  .description('Sends logs to one automatic topic through all nodes, scans them, and compares what each node takes.')
  .option('--nodes <n>', 'the size of the cluster', positiveArgument, 6)
  .option('--megabytes <n>', 'the size of the text, whose first half is not measured', positiveArgument, 1000)
  .addOption(repeatable('--shards <kind>', 'the shards of the topic', Object.keys(flagsOfTopics)))
  .option('--quota <cores>', 'hold each node to this CPU, so that rates can be compared (needs root)', decimalArgument)
  .option('--senders <n>', 'the connections that push at once; by default 2, and more with --quota', positiveArgument)
  .option('--no-scans', 'measure only ingest')
  .addOption(serverFlagOption)
  .addOption(profileOption)
  .addOption(jsonOption)
  .parse()
  .opts<Flags>();

const quietSeconds = 5;
/** An idle node of a cluster takes less of a core than this. */
const quietShare = 0.06;
/** Nodes that are held to a quota need this many senders each to use it up. */
const connectionsPerHeldNode = 2;

const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);

/** Returns the CPU seconds of each node for the work and for what follows it in the background. */
async function cpuSecondsOf({ nodes }: Cluster, work: () => Promise<void>): Promise<number[]> {
  const before = nodes.map(({ pid }) => usageOfTree(pid).cpuSeconds);
  await work();
  await Promise.all(nodes.map(({ pid }) => cpuSecondsWhenQuiet(pid, quietSeconds, quietShare)));
  return nodes.map(({ pid }, index) => usageOfTree(pid).cpuSeconds - (before[index] as number));
}

/** On machines of their own, the busiest node would limit the cluster. */
function sharesOf(name: string, unit: string, byNode: readonly number[]): Figures {
  console.log(`  ${name}, ${unit} of each node: ${byNode.map((each) => each.toFixed(1)).join(' ')}`);
  return {
    [`${name}, ${unit} in all`]: sum(byNode),
    [`${name}, the largest to an even share`]: (Math.max(...byNode) * byNode.length) / sum(byNode),
  };
}

async function measure(cluster: Cluster): Promise<Figures> {
  const load = new Load(cluster);
  const megabytes = flags.megabytes / 2;
  const connections = flags.senders ?? (flags.quota === undefined ? 2 : connectionsPerHeldNode * flags.nodes);
  const sendHalf = (): Promise<void> => load.send(megabytes * 1e6, connections);
  await cpuSecondsOf(cluster, sendHalf);
  let sendSeconds = 0;
  const ingest = await cpuSecondsOf(cluster, async () => {
    const startedMs = performance.now();
    await sendHalf();
    sendSeconds = (performance.now() - startedMs) / 1000;
  });
  const disks = cluster.nodes.map(({ dataDirectory }) => diskBytesOf(dataDirectory) / 1e6);
  const figures = {
    shards: (await cluster.client.topics.get(topic)).shards.length,
    'ingest, MB/s': megabytes / sendSeconds,
    ...sharesOf('ingest', 'CPU s', ingest),
    ...sharesOf('disk', 'MB', disks),
  };
  if (!flags.scans) return figures;
  await cpuSecondsOf(cluster, () => load.scan());
  return { ...figures, ...sharesOf('scans', 'CPU s', await cpuSecondsOf(cluster, () => load.scan())) };
}

async function run(kind: TopicKind): Promise<Figures> {
  const directory = scratchDirectory(flags.directory);
  const repository = path.join(directory, 'repository');
  mkdirSync(repository);
  const nodeFlags = [
    '--api-enabled=true',
    `--snapshots-repository=${repository}`,
    // All nodes share this machine's cores, and would otherwise hold elections under load.
    '--cluster-election-timeout-ms=3s',
    ...flagsOfTopics[kind],
    ...flags.serverFlag,
  ];
  const cluster = await startCluster(directory, { flags: nodeFlags, nodeFlags: profilingFlags(flags) }, flags.nodes);
  const { quota } = flags;
  const removers = quota === undefined ? [] : cluster.nodes.map(({ pid }) => limitCpu(pid, quota));
  try {
    return await measure(cluster);
  } finally {
    await cluster.discard();
    for (const remove of removers) remove();
    removeDirectory(directory);
  }
}

const report = new Report();
for (const kind of flags.shards) {
  console.log(`${flags.nodes} nodes, shards: ${kind}`);
  report.add(kind, await run(kind));
}
report.print(flags.json);
