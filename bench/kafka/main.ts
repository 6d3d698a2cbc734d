/** Produce and Fetch beside Kafka: three nodes each, the same Java client, and records of 1 KiB of log text. */
import { spawn } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { freePorts } from '../../test/integration/support/free-ports.js';
import { endOf, killAll, watchOver } from '../../test/support/processes/launcher.js';
import { readText } from '../corpus/corpus.js';
import { directories } from '../peers/install/directories.js';
import { ensureInstalled } from '../peers/install/install.js';
import { Servers } from '../peers/servers.js';
import { kafkas } from '../peers/systems/kafka/system.js';
import { logboom } from '../peers/systems/logboom/system.js';
import {
  benchCommand,
  positiveArgument,
  profileOption,
  profilingFlags,
  repeatable,
  type CommonFlags,
} from '../support/flags.js';
import { cpuSecondsOf } from '../support/proc.js';
import { scratchDirectory } from '../support/scratch.js';
import { spreadOf } from '../support/statistics.js';
import type { System } from '../peers/systems/system.js';

const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd'];
const flags = benchCommand('kafka')
  .description('It needs Java 17 and Maven.')
  .option('--records <n>', 'records in each round', positiveArgument, 300_000)
  .option('--rounds <n>', 'how often each workload is timed', positiveArgument, 3)
  .option('--batch-bytes <n>', "the producer's batch size", positiveArgument, 256 * 1024)
  .addOption(repeatable('--codec <name>', "the producer's compression", codecs, ['none', 'lz4']))
  .addOption(repeatable('--system <name>', 'the servers', ['logboom', 'kafka']))
  .addOption(profileOption)
  .parse()
  .opts<CommonFlags & { records: number; rounds: number; batchBytes: number; codec: string[]; system: string[] }>();
const { records, rounds } = flags;
const partitions = 6;

const logboomForKafka: System = {
  ...logboom,
  async layOut(settings) {
    const firstPort = await freePorts(3);
    const { nodes } = await logboom.layOut(settings);
    return {
      endpoints: nodes.map((_, index) => `127.0.0.1:${firstPort + index}`),
      nodes: nodes.map((node, at) => ({
        ...node,
        args: [...profilingFlags(flags), ...node.args, '--kafka-enabled', `--kafka-port=${firstPort + at}`],
      })),
    };
  },
};

/** By workload, the median of its rounds in MB/s. */
async function measure(system: System, parent: string, textFile: string): Promise<Map<string, number>> {
  const servers = await Servers.start(system, parent, partitions);
  const java = [
    '-Xmx512m',
    '-Dorg.slf4j.simpleLogger.defaultLogLevel=error',
    '-cp',
    path.join(directories.kafka, 'libs', '*'),
  ];
  const args = [path.join(import.meta.dirname, 'Load.java'), servers.endpoints.join(), textFile, String(partitions)];
  const load = spawn('java', [...java, ...args], { stdio: ['pipe', 'pipe', 'inherit'] });
  watchOver(load);
  const answers = createInterface(load.stdout)[Symbol.asyncIterator]();
  const cpuSeconds = (): number => servers.pids.reduce((sum, pid) => sum + cpuSecondsOf(pid), 0);
  const run = async (command: string): Promise<{ rate: number; perCpuSecond: number }> => {
    const cpuBefore = cpuSeconds();
    load.stdin.write(`${command}\n`);
    const answer = await answers.next();
    if (answer.done) throw new Error(`the client failed at "${command}"\n${servers.logs()}`);
    // A process that is being profiled is never idle.
    if (flags.profile === undefined) await untilIdle(cpuSeconds);
    const [count = 0, nanos = 0] = answer.value.split(' ').map(Number);
    const megabytes = (count * 1024) / 1e6;
    return { rate: megabytes / (nanos / 1e9), perCpuSecond: megabytes / (cpuSeconds() - cpuBefore) };
  };
  try {
    const medians = new Map<string, number>();
    for (const codec of flags.codec) {
      const results: Record<'produce' | 'fetch', Awaited<ReturnType<typeof run>>[]> = { produce: [], fetch: [] };
      // Round 0 warms up the servers and the client.
      for (let round = 0; round <= rounds; round += 1) {
        const topic = `${codec}-${round}`;
        await run(`create ${topic}`);
        results.produce.push(await run(`produce ${topic} ${records} ${codec} ${flags.batchBytes}`));
        results.fetch.push(await run(`fetch ${topic} ${records}`));
      }
      for (const [workload, all] of Object.entries(results)) {
        const { min, median, max } = spreadOf(all.slice(1).map(({ rate }) => rate));
        const perCpuSecond = spreadOf(all.slice(1).map((each) => each.perCpuSecond)).median;
        const name = `${workload}, ${codec}`;
        medians.set(name, median);
        console.log(
          `${system.title.padEnd(8)} ${name.padEnd(16)} ${median.toFixed(1)} MB/s (${min.toFixed(1)} to ${max.toFixed(1)}), ` +
            `${perCpuSecond.toFixed(1)} MB a CPU second of the servers`,
        );
      }
    }
    return medians;
  } finally {
    load.stdin.end();
    await endOf(load);
    if (flags.profile !== undefined && system === logboomForKafka) await stopGently(servers.pids);
    await servers.stop();
  }
}

/** What servers do after a load, such as indexing, counts for its CPU time, and does not slow the next load. */
async function untilIdle(cpuSeconds: () => number): Promise<void> {
  const idleCores = 0.2;
  for (let seconds = 0; seconds < 30; seconds += 1) {
    const before = cpuSeconds();
    await delay(1000);
    if (cpuSeconds() - before < idleCores) return;
  }
}

/** A profile is written only when its process ends by itself. */
async function stopGently(pids: readonly number[]): Promise<void> {
  for (const pid of pids) process.kill(pid, 'SIGTERM');
  while (pids.some((pid) => existsSync(`/proc/${pid}`))) await delay(100);
}

async function compare(systems: readonly System[], text: Buffer): Promise<void> {
  const missing = await ensureInstalled('kafka', console.log);
  if (missing !== undefined)
    throw new Error(`Kafka cannot be installed: ${missing}. It needs Java 17 and Maven on the PATH.`);
  const parent = scratchDirectory(flags.directory);
  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    process.on(signal, () => void killAll().then(() => process.exit(1)));
  const textFile = path.join(parent, 'text');
  writeFileSync(textFile, text);
  const rates = new Map<string, Map<string, number>>();
  for (const system of systems) rates.set(system.name, await measure(system, parent, textFile));
  for (const [name, theirs] of rates.get('kafka') ?? []) {
    const ours = rates.get('logboom')?.get(name);
    if (ours !== undefined) console.log(`ratio    ${name.padEnd(16)} ${(ours / theirs).toFixed(2)}`);
  }
}

const systems = [logboomForKafka, kafkas[0] as System].filter(({ name }) => flags.system.includes(name));
const text = readText();
console.log(`records of 1 KiB, cut from ${text.source}`);
await compare(systems, text.bytes);
