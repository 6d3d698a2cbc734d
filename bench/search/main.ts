/** Search beside VictoriaLogs, and at a multiple of the data: docs/overview/benchmarks.md has the method. */
import { deepStrictEqual } from 'node:assert';
import { tmpdir } from 'node:os';
import { parseArgs } from 'node:util';
import { LogboomClient } from '../../src/client/index.js';
import { corpusUsage, megabytesOption, prepareCorpus } from '../corpus/corpus.js';
import { loadOf, send } from '../ingest/requests.js';
import { apiPortOf, awaitIndex, logboomUrl, requireProgram, startVictoriaLogs, topic } from '../ingest/servers.js';
import { startNodeProcess, type NodeProcess } from '../support/node-process.js';
import { watchCpu } from '../support/proc.js';
import { workloadsOf, type Answer, type Question, type Workload } from './questions.js';

const usage = `usage: npm run bench -- search [CORPUS | --megabytes N] [--copies N] [--no-peer] [--directory DIR] [--profile DIR]
${corpusUsage}
With --copies the corpus is then stored N times.
Data goes under DIR; profiles of the node's threads to --profile.`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    megabytes: megabytesOption,
    copies: { type: 'string', default: '1' },
    'no-peer': { type: 'boolean' },
    directory: { type: 'string', default: tmpdir() },
    profile: { type: 'string' },
  },
});
const copies = Number(values.copies);
if (positionals.length > 1 || !Number.isInteger(copies) || copies < 1 || copies > 100) {
  console.error(usage);
  process.exit(2);
}
requireProgram('ripgrep');
if (!values['no-peer']) requireProgram('victoria-logs');
const corpus = prepareCorpus(positionals[0], values);

const hourMs = 3_600_000;
type Ask = (question: Question) => Promise<Answer>;

async function textOf(url: string, parameters: Record<string, string>): Promise<string> {
  const answer = await fetch(`${url}?${new URLSearchParams(parameters).toString()}`);
  const text = await answer.text();
  if (!answer.ok) throw new Error(`${url} answered ${answer.status}: ${text}`);
  return text;
}

interface LokiAnswer {
  readonly data: { readonly result: { metric?: { app?: string }; value?: [number, string]; values?: unknown[] }[] };
}

/** As Grafana asks. */
function askLogboom(node: NodeProcess): Ask {
  const api = `http://127.0.0.1:${apiPortOf(node)}/loki/api/v1`;
  return async ({ logQl: query }) => {
    const isCount = query.startsWith('sum');
    const start = String(Math.floor((Date.now() - 7 * 24 * hourMs) / 1000));
    const text = await (isCount ? textOf(`${api}/query`, { query }) : textOf(`${api}/query_range`, { query, start }));
    const { result } = (JSON.parse(text) as LokiAnswer).data;
    if (!isCount) return { '': result.reduce((sum, stream) => sum + (stream.values?.length ?? 0), 0) };
    return Object.fromEntries(result.map(({ metric, value }) => [metric?.app ?? '', Number(value?.[1])]));
  };
}

function askVictoriaLogs(url: string): Ask {
  return async ({ logsQl: query }) => {
    const lines = (await textOf(`${new URL(url).origin}/select/logsql/query`, { query })).split('\n').slice(0, -1);
    if (!query.includes('count()')) return { '': lines.length };
    const rows = lines.map((line) => JSON.parse(line) as { app?: string; n: string });
    return Object.fromEntries(rows.map(({ app = '', n }) => [app, Number(n)]));
  };
}

async function timesOf(
  ask: Ask,
  { questions }: Workload,
  expectedOf: (question: Question) => Answer,
): Promise<{ medianMs: number; text: string }> {
  const timesMs: number[] = [];
  for (const question of questions) {
    const startedMs = performance.now();
    const answer = await ask(question);
    timesMs.push(performance.now() - startedMs);
    deepStrictEqual(answer, expectedOf(question));
  }
  const timed = timesMs.slice(1).toSorted((a, b) => a - b);
  const medianMs = timed[timed.length >> 1] ?? Number.NaN;
  return { medianMs, text: `${medianMs.toFixed(1)} ms (first ${timesMs[0]?.toFixed(0)})` };
}

/** A page has 100 lines; a count grows with the copies. */
function expectedAt(stored: number, { logQl, expected }: Question): Answer {
  const most = logQl.startsWith('sum') ? Infinity : 100;
  return Object.fromEntries(Object.entries(expected).map(([name, count]) => [name, Math.min(most, count * stored)]));
}

/** Starts the node again, so that its memory is that of searching alone. */
async function measure(stored: number, peer: Ask | undefined): Promise<void> {
  await awaitIndex(node);
  await node.kill('SIGTERM');
  const nodeFlags = values.profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${values.profile}`];
  node = await startNodeProcess({ parentDirectory: values.directory, dataDirectory: node.dataDirectory, nodeFlags });
  const indexBytes = await awaitIndex(node);
  const client = new LogboomClient({ address: node.address });
  const diskBytes = (await client.topics.get(topic)).shards.reduce((sum, shard) => sum + shard.diskBytes!, indexBytes);
  await client.close();
  console.log(`${stored} x the corpus: ${megabytes(diskBytes)} on disk, with the search index`);
  let anonymousBytes = 0;
  const sampler = setInterval(() => (anonymousBytes = Math.max(anonymousBytes, node.anonymousBytes())), 50);
  await timeWorkloads(stored, peer).finally(() => clearInterval(sampler));
  console.log(`  at most ${megabytes(anonymousBytes)} of anonymous memory, without the query processes`);
}

async function timeWorkloads(stored: number, peer: Ask | undefined): Promise<void> {
  for (const workload of workloads) {
    const cpuSince = watchCpu(node.pid);
    const own = await timesOf(askLogboom(node), workload, (question) => expectedAt(stored, question));
    const cpu = cpuSince();
    const cpuMs = ((1000 * cpu.seconds) / workload.questions.length).toFixed(0);
    const cost = `${cpuMs} ms of CPU, ${((100 * cpu.mainThreadSeconds) / cpu.seconds).toFixed(0)} % on the main thread`;
    const other = peer && (await timesOf(peer, workload, (question) => question.expectedOfPeer ?? question.expected));
    const beside = other ? `, VictoriaLogs ${other.text}, ratio ${(own.medianMs / other.medianMs).toFixed(3)}` : '';
    console.log(`  ${workload.name.padEnd(28)} ${own.text}, ${cost}${beside}`);
  }
}

const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(0)} MB`;

/** Each copy is an hour newer than the one before. */
async function store(copy: number, urls: readonly string[]): Promise<void> {
  console.log(`storing copy ${copy + 1} of ${copies}`);
  const load = loadOf('json-lines', corpus, Date.now() - (copies - copy) * hourMs);
  for (const url of urls) await send(load, [url]);
}

console.log('counting with ripgrep');
const workloads = workloadsOf(corpus);
let node = await startNodeProcess({ parentDirectory: values.directory });
const urlOfNode = (): string => logboomUrl(apiPortOf(node), 'json-lines');
try {
  const peer = values['no-peer'] ? undefined : await startVictoriaLogs(values.directory);
  try {
    const peerUrl = peer?.urlOf('json-lines');
    await store(0, peerUrl === undefined ? [urlOfNode()] : [peerUrl, urlOfNode()]);
    await peer?.settle();
    await measure(1, peerUrl === undefined ? undefined : askVictoriaLogs(peerUrl));
  } finally {
    await peer?.stop();
  }
  for (let copy = 1; copy < copies; copy++) await store(copy, [urlOfNode()]);
  if (copies > 1) await measure(copies, undefined);
} finally {
  await node.stop();
}
