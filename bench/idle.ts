/** Measures the CPU time, memory and disk of a cluster that nobody uses: `npm run bench -- idle --help`. */
import { setTimeout as delay } from 'node:timers/promises';
import { benchCommand, positiveArgument, profileOption, profilingFlags, type CommonFlags } from './support/flags.js';
import { startCluster, type BenchNode, type Cluster } from './support/nodes.js';
import { anonymousBytesOf, cpuSecondsOf } from './support/proc.js';
import { scratchDirectory } from './support/scratch.js';
import { diskBytesOf } from './support/usage.js';

/** After the start: stores are flushed, caches are filled, and what runs once a second is compiled. */
const settleMs = 120_000;
/** Leaderships are handed over until they are even. At rest, the nodes still send about ten heartbeats and checks a second. */
const restMessagesPerSecondMax = 20;
const restLookMs = 5000;
const restMsMax = 300_000;

const flags = benchCommand('idle')
  .description('Measures the CPU time, memory and disk of three idle nodes on this machine.')
  .option('--seconds <n>', 'how long to measure', positiveArgument, 30)
  .option('--partitions <n>', 'how many partitions the cluster has', positiveArgument, 256)
  .addOption(profileOption)
  .parse()
  .opts<CommonFlags & { seconds: number; partitions: number }>();

async function measure(cluster: Cluster): Promise<void> {
  console.log(`waiting at least ${settleMs / 1000} s for the cluster to come to rest`);
  await delay(settleMs);
  await atRest(cluster);
  const cpuSeconds = (): number => cluster.nodes.reduce((sum, node) => sum + cpuSecondsOf(node.pid), 0);
  const [messagesBefore, cpuBefore, begunMs] = [await sentMessages(cluster), cpuSeconds(), performance.now()];
  await delay(flags.seconds * 1000);
  const seconds = (performance.now() - begunMs) / 1000;
  const percent = (100 * (cpuSeconds() - cpuBefore)) / seconds;
  const messages = ((await sentMessages(cluster)) - messagesBefore) / seconds;
  console.log(`the nodes together take ${percent.toFixed(1)} % of a core, and send ${messages.toFixed(1)} messages/s`);
  const megabytes = (bytesOf: (node: BenchNode) => number): string =>
    (cluster.nodes.reduce((sum, node) => sum + bytesOf(node), 0) / cluster.nodes.length / 1e6).toFixed(1);
  const memory = megabytes(({ pid }) => anonymousBytesOf(pid));
  const disk = megabytes(({ dataDirectory }) => diskBytesOf(dataDirectory));
  console.log(`each node has ${memory} MB of memory without mapped files, and ${disk} MB on disk`);
}

async function atRest(cluster: Cluster): Promise<void> {
  const untilMs = performance.now() + restMsMax;
  let before = await sentMessages(cluster);
  while (performance.now() < untilMs) {
    await delay(restLookMs);
    const now = await sentMessages(cluster);
    if (now - before < (restMessagesPerSecondMax * restLookMs) / 1000) return;
    before = now;
  }
  throw new Error(`the cluster has not come to rest within ${restMsMax / 1000} s`);
}

async function sentMessages(cluster: Cluster): Promise<number> {
  let sum = 0;
  for (const node of cluster.nodes) sum += (await node.metrics()).sum('logboom_link_sent_messages_total');
  return sum;
}

console.log(`starting three nodes with ${flags.partitions} partitions`);
const started = await startCluster(scratchDirectory(flags.directory), {
  flags: [`--partitions=${flags.partitions}`],
  nodeFlags: profilingFlags(flags),
});
await measure(started).finally(() => started.discard());
