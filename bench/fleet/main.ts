/** A fleet's logs and a dashboard's questions, beside VictoriaLogs: docs/overview/benchmarks.md has the method. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { readPieces } from '../corpus/corpus.js';
import { requireProgram } from '../ingest/servers.js';
import { stepMs } from './fleet.js';
import { measure, type Run } from './measure.js';
import { printTable, type Figure } from './report.js';
import { logboomIn, victoriaLogsIn } from './systems.js';

const usage = `usage: npm run bench -- fleet [FLAGS]
  --lines N            lines in all (2000000)
  --per-request N      lines that a pod sends at once (10)
  --minutes N          the time that the lines span (360 for every 2000000 lines)
  --seed N             (1)
  --connections N      pushes in flight (32)
  --rate N             lines a second (as many as the server takes; 20000 with --agents)
  --agents N           write the lines to files, which so many agents send; Logboom only
  --ask-during-ingest  also ask while the lines are sent
  --rounds N           how often each question is timed (5); 0 asks none
  --quiet-seconds N    how long a server must be idle before its work counts as done (10)
  --no-peer            measure Logboom alone
  --only-peer          measure VictoriaLogs alone
  --directory DIR      where the data goes
  --keep DIR           keep the data in DIR; if it is there already, only ask the questions
  --profile DIR        write profiles of the node's threads to DIR
  --node-flag=FLAG     a further flag of Node.js, and with --server-flag=FLAG one of Logboom
  --json FILE          also write the figures to FILE
The lines of text are made up, or taken from the real logs in LOGBOOM_BENCH_LOGS.`;

const [text, texts, flag] = [{ type: 'string' }, { type: 'string', multiple: true }, { type: 'boolean' }] as const;
const { values } = parseArgs({
  options: {
    lines: text,
    'per-request': text,
    minutes: text,
    seed: text,
    connections: text,
    rate: text,
    agents: text,
    'ask-during-ingest': flag,
    rounds: text,
    'quiet-seconds': text,
    'no-peer': flag,
    'only-peer': flag,
    directory: text,
    keep: text,
    profile: text,
    'node-flag': texts,
    'server-flag': texts,
    json: text,
    help: flag,
  },
});

function refuse(problem: string): never {
  console.error(`${problem}${usage}`);
  process.exit(2);
}

function numberOf(name: keyof typeof values, otherwise: number, min = 1): number {
  if (values[name] === undefined) return otherwise;
  const number = Number(values[name]);
  return Number.isInteger(number) && number >= min ? number : refuse(`--${name} must be a whole number from ${min}\n`);
}

function runOfFlags(): Run {
  const [lines, agents] = [numberOf('lines', 2_000_000), numberOf('agents', 0)];
  // More lines make a longer history, so that the last five minutes hold the same at every size.
  const spanMs = Math.ceil((numberOf('minutes', (360 * lines) / 2_000_000) * 60_000) / stepMs) * stepMs;
  const endMs = Math.floor(Date.now() / stepMs) * stepMs;
  const { origin, pieces } = readPieces();
  const linesPerRequest = numberOf('per-request', 10);
  console.log(`${lines} lines, ${linesPerRequest} at a time, from ${origin} and JSON`);
  return {
    plan: { lines, linesPerRequest, seed: numberOf('seed', 1, 0), startMs: endMs - spanMs, endMs },
    pieces,
    agents,
    connections: numberOf('connections', 32),
    linesPerSecond: numberOf('rate', agents > 0 ? 20_000 : Infinity),
    asksDuringIngest: values['ask-during-ingest'] ?? false,
    quietSeconds: numberOf('quiet-seconds', 10, 0),
    // The profiler's sampling keeps even an idle node busy.
    quietShare: values.profile === undefined ? undefined : 0.3,
    rounds: numberOf('rounds', 5, 0),
  };
}

if (values.help) refuse('');
if (values['only-peer'] && (values['no-peer'] || values.agents !== undefined))
  refuse('--only-peer goes with neither --no-peer nor --agents\n');
const hasPeer = !values['no-peer'] && values.agents === undefined;
if (hasPeer) requireProgram('victoria-logs');
const run = runOfFlags();
const directory = values.keep ?? mkdtempSync(path.join(values.directory ?? tmpdir(), 'logboom-bench-fleet-'));
if (values.keep === undefined) process.once('exit', () => rmSync(directory, { recursive: true, force: true }));

const profiling = values.profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${values.profile}`];
const nodeFlags = [...profiling, ...(values['node-flag'] ?? [])];
const figures = { logboom: [] as Figure[], victoriaLogs: [] as Figure[] };
if (!values['only-peer']) {
  console.log('Logboom');
  const start = (data: string): ReturnType<typeof logboomIn> => logboomIn(data, values['server-flag'] ?? [], nodeFlags);
  figures.logboom = await measure(start, path.join(directory, 'logboom'), run);
}
if (hasPeer) {
  console.log('VictoriaLogs');
  figures.victoriaLogs = await measure(victoriaLogsIn, path.join(directory, 'victoria-logs'), run);
}
printTable(['Logboom', figures.logboom], ['VictoriaLogs', figures.victoriaLogs]);
if (values.json !== undefined) writeFileSync(values.json, JSON.stringify(figures, undefined, 2));
