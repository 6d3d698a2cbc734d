/** Ingest beside VictoriaLogs, and a cluster under the same load: docs/overview/benchmarks.md has the method. */
import { tmpdir } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { freePorts } from '../../test/integration/support/free-ports.js';
import { corpusUsage, megabytesOption, prepareCorpus } from '../corpus/corpus.js';
import { ClusterProcesses } from '../support/cluster-process.js';
import { anonymousBytesOf, peakResidentBytesOf, watchCpu } from '../support/proc.js';
import { loadOf, protocols, send, shipperProtocols } from './requests.js';
import { countRecords, logboomUrl, requireProgram, startLogboom, startVictoriaLogs, topic } from './servers.js';
import type { Load, Protocol } from './requests.js';
import type { Server } from './servers.js';

const usage = `usage: npm run bench -- ingest [CORPUS | --megabytes N] [--protocol ${protocols.join('|')}]... [--no-single] [--no-peer]
         [--no-cluster] [--directory DIR] [--profile DIR]
${corpusUsage}
Data goes under DIR; profiles of the node's threads to --profile.`;

/** A new cluster balances the metadata leader after `leader-return-delay-ms`, and the others as long again after that. */
const settleMs = 25_000;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    megabytes: megabytesOption,
    protocol: { type: 'string', multiple: true, default: [...protocols] },
    'no-single': { type: 'boolean' },
    'no-peer': { type: 'boolean' },
    'no-cluster': { type: 'boolean' },
    directory: { type: 'string', default: tmpdir() },
    profile: { type: 'string' },
  },
});
if (positionals.length > 1 || !values.protocol.every((name) => protocols.includes(name as Protocol))) {
  console.error(usage);
  process.exit(2);
}
if (!values['no-peer'] && !values['no-single']) requireProgram('victoria-logs');
const corpus = prepareCorpus(positionals[0], values);

function requireAll(stored: number, { lines }: Load): void {
  if (stored !== lines) throw new Error(`${lines} lines were sent, and ${stored} are stored`);
}

/** Answers MB of log text per second of the server's CPU. */
async function measure(name: string, server: Server, load: Load): Promise<number> {
  let anonymousBytes = 0;
  const sampler = setInterval(() => (anonymousBytes = Math.max(anonymousBytes, anonymousBytesOf(server.pid))), 50);
  try {
    const [startedMs, cpuSince] = [performance.now(), watchCpu(server.pid)];
    await send(load, [server.urlOf(load.protocol)]);
    await server.settle();
    const megabytes = load.textBytes / 1e6;
    const cpu = cpuSince();
    const perCpuSecond = megabytes / cpu.seconds;
    const perSecond = (1000 * megabytes) / (performance.now() - startedMs);
    const memory = [anonymousBytes, peakResidentBytesOf(server.pid)].map((bytes) => (bytes / 1e6).toFixed(0));
    requireAll(await server.countRecords(), load);
    console.log(
      `  ${name.padEnd(13)} ${perCpuSecond.toFixed(1)} MB a CPU second, ${perSecond.toFixed(1)} MB/s, ` +
        `${((100 * cpu.mainThreadSeconds) / cpu.seconds).toFixed(0)} % of the CPU on the main thread, ` +
        `at most ${memory[0]} MB anonymous and ${memory[1]} MB resident`,
    );
    return perCpuSecond;
  } finally {
    clearInterval(sampler);
    await server.stop();
  }
}

async function measureCluster(load: Load): Promise<void> {
  const firstPort = await freePorts(3);
  const cluster = await ClusterProcesses.start({
    parentDirectory: values.directory,
    flagsOfNode: (index) => ['--api-enabled', `--api-port=${firstPort + index}`],
  });
  try {
    const client = cluster.client();
    await client.topics.create(topic, { shards: 8 });
    const terms = async (): Promise<number> =>
      (await client.cluster.describe()).leaders.reduce((sum, { term }) => sum + term, 0);
    // Leaderships are balanced after a start, and a transfer raises a term as an election does.
    let before = await terms();
    for (let earlier = -1; earlier !== before; [earlier, before] = [before, await terms()]) await delay(settleMs);
    const startedMs = performance.now();
    await send(
      load,
      cluster.nodes.map((_, index) => logboomUrl(firstPort + index, load.protocol)),
    );
    const perSecond = load.textBytes / 1000 / (performance.now() - startedMs);
    const elections = (await terms()) - before;
    console.log(`  three nodes   ${perSecond.toFixed(1)} MB/s, ${elections} elections`);
    requireAll(await countRecords(client), load);
  } finally {
    await cluster.stop();
  }
}

let jsonLinesRate: number | undefined;
/** The protocols of shippers may take this many times the CPU of JSON Lines. */
const shipperCostMax = 1.3;

async function measureSingle(load: Load, isShipper: boolean): Promise<void> {
  const nodeFlags = values.profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${values.profile}`];
  const own = await measure('Logboom', await startLogboom(values.directory, nodeFlags), load);
  if (load.protocol === 'json-lines') jsonLinesRate = own;
  if (isShipper && jsonLinesRate !== undefined) {
    const cost = jsonLinesRate / own;
    console.log(`  CPU           ${cost.toFixed(2)} times that of json-lines, at most ${shipperCostMax}`);
    if (cost > shipperCostMax) process.exitCode = 1;
  }
  if (!values['no-peer'] && !isShipper) {
    const peer = await measure('VictoriaLogs', await startVictoriaLogs(values.directory), load);
    console.log(`  ratio         ${(own / peer).toFixed(2)}`);
  }
}

for (const protocol of values.protocol as Protocol[]) {
  console.log(`${protocol}: making the requests`);
  const load = loadOf(protocol, corpus);
  console.log(`  ${load.lines} lines, ${(load.textBytes / 1e6).toFixed(0)} MB of text, ${load.bodies.length} requests`);
  const isShipper = shipperProtocols.some((name) => name === protocol);
  if (!values['no-single']) await measureSingle(load, isShipper);
  if (!values['no-cluster'] && !isShipper) await measureCluster(load);
}
