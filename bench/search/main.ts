/** Search beside VictoriaLogs, and at a multiple of the data: docs/overview/benchmarks.md has the method. */
import { copiesOption, prepareCorpus, withCorpus } from '../corpus/flags.js';
import { check, linesMax, lokiAnswer, victoriaLogsAnswer, type Answer } from '../driver/answers.js';
import { Comparison, comparisonCommand, type ComparisonFlags } from '../driver/comparison.js';
import type { System } from '../driver/systems.js';
import { loadOf, send } from '../ingest/requests.js';
import { topic, type BenchNode } from '../support/nodes.js';
import { watchCpu } from '../support/proc.js';
import { requireProgram } from '../support/programs.js';
import { removeDirectory } from '../support/scratch.js';
import { spreadOf, timed } from '../support/statistics.js';
import { peakAnonymousBytesDuring } from '../support/usage.js';
import { workloadsOf, type Question, type Workload } from './questions.js';

const hourMs = 3_600_000;

const command = withCorpus(comparisonCommand('search')).addOption(copiesOption.conflicts('onlyPeer'));
const flags = command.parse().opts<ComparisonFlags & { copies: number }>();
const ripgrep = requireProgram('ripgrep');
const comparison = new Comparison(flags);
const corpus = prepareCorpus(command);
console.log('counting with ripgrep');
const workloads = workloadsOf(ripgrep, corpus);

async function ask({ node, queryUrl }: System, question: Question): Promise<Answer> {
  const get = async (route: string, parameters: Record<string, string>): Promise<string> => {
    const response = await fetch(`${queryUrl}/${route}?${new URLSearchParams(parameters).toString()}`);
    const text = await response.text();
    if (!response.ok) throw new Error(`${queryUrl}/${route} answered ${response.status}: ${text}`);
    return text;
  };
  if (!node) return victoriaLogsAnswer(await get('query', { query: question.logsql }), question);
  if (question.kind === 'instant') return lokiAnswer(await get('query', { query: question.logql }), question);
  const start = String(Math.floor((Date.now() - 7 * 24 * hourMs) / 1000));
  return lokiAnswer(await get('query_range', { query: question.logql, start }), question);
}

/** Counts grow with the copies, but Logboom returns at most one page of lines. */
function expectedOf({ node }: System, { kind, expected, expectedOfPeer = expected }: Question, copies: number): Answer {
  if (!node) return expectedOfPeer;
  const most = kind === 'lines' ? linesMax : Infinity;
  return new Map([...expected].map(([name, count]) => [name, Math.min(most, count * copies)]));
}

const prefixOf = (copies: number): string => (copies === 1 ? '' : `${copies} copies: `);

async function timeWorkload(system: System, workload: Workload, copies: number): Promise<void> {
  console.log(`asking ${system.title}: ${workload.name}`);
  const timesMs: number[] = [];
  const cpuSince = watchCpu(system.pid);
  for (const question of workload.questions)
    check(workload, await timed(timesMs, () => ask(system, question)), expectedOf(system, question, copies));
  const cpu = cpuSince();
  const figures = {
    ms: spreadOf(timesMs.slice(1)).median,
    'first query, ms': timesMs[0] ?? Number.NaN,
    'CPU ms': (1000 * cpu.seconds) / timesMs.length,
    ...(system.node && { 'main thread, % of the CPU': (100 * cpu.mainThreadSeconds) / cpu.seconds }),
  };
  comparison.report.add(system.title, figures, `${prefixOf(copies)}${workload.name}, `);
}

async function diskBytesOf(node: BenchNode): Promise<number> {
  const indexBytes = (await node.metrics()).sum('logboom_index_bytes');
  return (await node.client.topics.get(topic)).shards.reduce((sum, shard) => sum + shard.diskBytes!, indexBytes);
}

async function measure(systems: readonly System[], copies: number): Promise<void> {
  const timeAll = async (): Promise<void> => {
    for (const workload of workloads) for (const system of systems) await timeWorkload(system, workload, copies);
  };
  const node = systems[0]?.node;
  if (!node) return timeAll();
  const figures = {
    'disk with the search index, MB': (await diskBytesOf(node)) / 1e6,
    'peak anonymous memory without query processes, MB': (await peakAnonymousBytesDuring(node.pid, timeAll)) / 1e6,
  };
  comparison.report.add('Logboom', figures, prefixOf(copies));
}

/** Logboom is started again, so that its memory and its profile are those of searching alone. */
async function readyToSearch(system: System): Promise<System> {
  await system.untilIndexed();
  if (!system.node) return system;
  await system.stop();
  const restarted = await comparison.start('logboom', system.dataDirectory);
  await restarted.untilIndexed();
  return restarted;
}

/** Each copy is an hour newer than the one before. */
async function store(copy: number, systems: readonly System[]): Promise<void> {
  console.log(`storing copy ${copy + 1} of ${flags.copies}`);
  const load = loadOf('json-lines', corpus, Date.now() - (flags.copies - copy) * hourMs);
  for (const system of systems) await send(load, [system.ingestUrl('json-lines')]);
}

await comparison.run(async () => {
  const unprofiled = { nodeFlags: flags.nodeFlag };
  const started = await Promise.all(comparison.names.map((name) => comparison.start(name, undefined, unprofiled)));
  await store(0, started.toReversed());
  const systems = await Promise.all(started.map(readyToSearch));
  await measure(systems, 1);
  if (flags.copies === 1) return;
  const [logboom, peer] = systems as [System, System?];
  await peer?.stop();
  if (peer) removeDirectory(peer.dataDirectory);
  for (let copy = 1; copy < flags.copies; copy++) await store(copy, [logboom]);
  await measure([await readyToSearch(logboom)], flags.copies);
});
