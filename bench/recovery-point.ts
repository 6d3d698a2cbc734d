/** Measures how much a restore would lose, and what that costs: `npm run bench -- recovery-point --help`. */
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Report } from './driver/report.js';
import { benchCommand, jsonOption, positiveArgument, type CommonFlags } from './support/flags.js';
import { startCluster, topic, type Cluster } from './support/nodes.js';
import { makePayloads } from './support/payloads.js';
import { cpuSecondsOf } from './support/proc.js';
import { requireProgram } from './support/programs.js';
import { scratchDirectory } from './support/scratch.js';
import { startBucket } from './tiers/bucket.js';

const appendEveryMs = 1000;
const lineBytes = 200;
const bucketDelayMs = 30;
const maxAges = ['5m', '30s'];

const flags = benchCommand('recovery-point')
  .description(`Runs two clusters of one partition side by side, with snapshots.maxAgeMs at ${maxAges.join(' and ')}.`)
  .option('--seconds <n>', 'how long to measure', positiveArgument, 1200)
  .option('--lines-per-second <n>', `lines of ${lineBytes} bytes for each cluster`, positiveArgument, 500)
  .addOption(jsonOption)
  .parse()
  .opts<CommonFlags & { seconds: number; linesPerSecond: number; json?: string }>();

const directory = scratchDirectory(flags.directory);
const payloads = makePayloads();

/** Appends at a steady rate, and returns the longest time for which an acknowledged record was in no snapshot. */
async function longestUnarchivedMs({ client }: Cluster): Promise<number> {
  const length = Math.ceil((flags.linesPerSecond * appendEveryMs) / 1000);
  const begunMs = performance.now();
  let unarchived: { readonly lsn: number; readonly atMs: number }[] = [];
  let longestMs = 0;
  for (let dueMs = begunMs; dueMs < begunMs + flags.seconds * 1000; dueMs += appendEveryMs) {
    await delay(Math.max(0, dueMs - performance.now()));
    const lines = Array.from({ length }, () => payloads.next('text', lineBytes));
    await client.append(topic, lines);
    const atMs = performance.now();
    const [partition] = await client.cluster.partitions();
    if (partition === undefined) throw new Error('the cluster lists no partition');
    unarchived.push({ lsn: Math.max(...partition.replicas.map(({ appliedLsn }) => appliedLsn)), atMs });
    longestMs = Math.max(longestMs, performance.now() - (unarchived[0]?.atMs ?? atMs));
    unarchived = unarchived.filter(({ lsn }) => partition.replicas.every(({ archivedLsn = 0 }) => lsn > archivedLsn));
  }
  return longestMs;
}

async function measure(maxAge: string): Promise<Record<string, number>> {
  const home = path.join(directory, maxAge);
  const bucket = await startBucket(requireProgram('s3'), path.join(home, 'bucket'), bucketDelayMs);
  const snapshots = [`--snapshots-repository=${bucket.urlOf('logs')}`, `--snapshots-max-age-ms=${maxAge}`];
  const cluster = await startCluster(home, { flags: ['--partitions=1', ...snapshots] });
  try {
    await cluster.client.topics.create(topic);
    const cpuSeconds = (): number => cluster.nodes.reduce((sum, node) => sum + cpuSecondsOf(node.pid), 0);
    const before = await bucket.traffic();
    const cpuBefore = cpuSeconds();
    const longestMs = await longestUnarchivedMs(cluster);
    const after = await bucket.traffic();
    const hours = flags.seconds / 3600;
    const figures: Record<string, number> = {
      'the most that a restore would lose, s': longestMs / 1000,
      'CPU of three nodes, % of a core': (100 * (cpuSeconds() - cpuBefore)) / flags.seconds,
      'uploaded, MB an hour': (after.uploadedBytes - before.uploadedBytes) / 1e6 / hours,
    };
    for (const kind of Object.keys(after.byKind).sort())
      figures[`${kind}, an hour`] = ((after.byKind[kind] ?? 0) - (before.byKind[kind] ?? 0)) / hours;
    return figures;
  } finally {
    await cluster.discard();
  }
}

process.once('SIGINT', () => process.exit(130));
let minutesLeft = Math.ceil(flags.seconds / 60);
console.error(`measuring for ${minutesLeft} min; the lines are from ${payloads.textSource}`);
setInterval(() => console.error(`${Math.max(0, (minutesLeft -= 1))} min left`), 60_000);
const report = new Report();
await Promise.all(maxAges.map(async (maxAge) => report.add(maxAge, await measure(maxAge))));
report.print(flags.json);
// The S3 servers and their proxies end with this process.
process.exit();
