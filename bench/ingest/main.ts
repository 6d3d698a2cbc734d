/** Ingest beside VictoriaLogs, and a cluster under the same load: docs/overview/benchmarks.md has the method. */
import { setTimeout as delay } from 'node:timers/promises';
import { prepareCorpus, withCorpus } from '../corpus/flags.js';
import { Comparison, comparisonCommand, type ComparisonFlags, type SystemName } from '../driver/comparison.js';
import { ingestUrlOf } from '../driver/systems.js';
import { repeatable } from '../support/flags.js';
import { countRecords, startCluster, topic } from '../support/nodes.js';
import { peakResidentBytesOf, watchCpu } from '../support/proc.js';
import { removeDirectory, scratchDirectory } from '../support/scratch.js';
import { peakAnonymousBytesDuring } from '../support/usage.js';
import { loadOf, protocols, send, shipperProtocols, type Load, type Protocol } from './requests.js';

/** A new cluster balances the metadata leader after `leader-return-delay-ms`, and the others as long again after that. */
const settleMs = 25_000;

const command = withCorpus(comparisonCommand('ingest'))
  .addOption(repeatable('--protocol <name>', 'how the lines are sent', protocols))
  .option('--no-single', 'leave out the single node and VictoriaLogs')
  .option('--no-cluster', 'leave out the cluster of three nodes');
const flags = command.parse().opts<ComparisonFlags & { protocol: Protocol[]; single: boolean; cluster: boolean }>();
const comparison = new Comparison({ ...flags, peer: flags.peer && flags.single });
const corpus = prepareCorpus(command);

function requireAll(stored: number, { lines }: Load): void {
  if (stored !== lines) throw new Error(`${lines} lines were sent, and ${stored} are stored`);
}

/** Returns the CPU seconds that the system took, or undefined if the flags leave it out. */
async function measureSingle(name: SystemName, load: Load): Promise<number | undefined> {
  if (!flags.single || !comparison.names.includes(name)) return undefined;
  const system = await comparison.start(name);
  const startedMs = performance.now();
  const cpuSince = watchCpu(system.pid);
  const anonymousBytes = await peakAnonymousBytesDuring(system.pid, async () => {
    await send(load, [system.ingestUrl(load.protocol)]);
    await system.untilIndexed();
  });
  const cpu = cpuSince();
  const figures = {
    'MB per CPU second': load.textBytes / 1e6 / cpu.seconds,
    'MB/s': load.textBytes / 1000 / (performance.now() - startedMs),
    ...(system.node && { 'main thread, % of the CPU': (100 * cpu.mainThreadSeconds) / cpu.seconds }),
    'peak memory, MB': peakResidentBytesOf(system.pid) / 1e6,
    'peak anonymous memory, MB': anonymousBytes / 1e6,
  };
  requireAll(await system.countRecords(), load);
  comparison.report.add(system.title, figures, `${load.protocol}: `);
  await system.stop();
  removeDirectory(system.dataDirectory);
  return cpu.seconds;
}

async function measureCluster(load: Load): Promise<void> {
  const options = { flags: ['--api-enabled', ...flags.serverFlag], nodeFlags: flags.nodeFlag };
  const cluster = await startCluster(scratchDirectory(flags.directory), options);
  await cluster.client.topics.create(topic, { shards: 8 });
  // Leaderships are balanced after a start, and a transfer raises a term as an election does.
  let terms: number;
  do {
    terms = await cluster.terms();
    await delay(settleMs);
  } while (terms !== (await cluster.terms()));
  const urls = cluster.nodes.map((node) => ingestUrlOf(node, load.protocol));
  const startedMs = performance.now();
  await send(load, urls);
  const rate = load.textBytes / 1000 / (performance.now() - startedMs);
  const elections = (await cluster.terms()) - terms;
  requireAll(await countRecords(cluster.client), load);
  comparison.report.add('Logboom', { 'MB/s': rate, elections }, `${load.protocol}: three nodes, `);
  await cluster.discard();
}

await comparison.run(async () => {
  let jsonLinesSeconds: number | undefined;
  for (const protocol of flags.protocol) {
    console.log(`${protocol}: making the requests`);
    const load = loadOf(protocol, corpus);
    console.log(`  ${load.lines} lines, ${(load.textBytes / 1e6).toFixed(0)} MB, ${load.bodies.length} requests`);
    const seconds = await measureSingle('logboom', load);
    if (protocol === 'json-lines') jsonLinesSeconds = seconds;
    if (!shipperProtocols.some((name) => name === protocol)) {
      await measureSingle('victoria-logs', load);
      if (flags.cluster && !flags.onlyPeer) await measureCluster(load);
    } else if (seconds !== undefined && jsonLinesSeconds !== undefined) {
      comparison.report.add('Logboom', { [`${protocol}: CPU, ratio to json-lines`]: seconds / jsonLinesSeconds });
    }
  }
});
