/** What a steady, modest load and one open dashboard cost: docs/overview/benchmarks.md has the method. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { readPieces } from '../corpus/corpus.js';
import { printTable, type Bounds, type Figure } from '../fleet/report.js';
import { logboomOf, victoriaLogsIn, type System } from '../fleet/systems.js';
import { requireProgram } from '../ingest/servers.js';
import { startNodeProcess } from '../support/node-process.js';
import { measureDay, type Cost, type Day } from './measure.js';

const usage = `usage: npm run bench -- day [FLAGS]
  --topics N,N        one run for each number of topics (1,200,2000)
  --nodes N           with more than one, Logboom is measured alone (1)
  --rate N            lines a second (1000)
  --per-request N     lines that a pod sends at once (5)
  --refresh N         seconds between two refreshes of the dashboard (5); 0 closes it
  --warm-up N         seconds before the measurement (60)
  --seconds N         the length of the measurement (60)
  --no-peer           measure Logboom alone
  --server-flag=FLAG  a further flag of Logboom
The lines of text are made up, or taken from the real logs in LOGBOOM_BENCH_LOGS.`;

const { values } = parseArgs({
  options: {
    topics: { type: 'string', default: '1,200,2000' },
    nodes: { type: 'string', default: '1' },
    rate: { type: 'string', default: '1000' },
    'per-request': { type: 'string', default: '5' },
    refresh: { type: 'string', default: '5' },
    'warm-up': { type: 'string', default: '60' },
    seconds: { type: 'string', default: '60' },
    'no-peer': { type: 'boolean' },
    'server-flag': { type: 'string', multiple: true, default: [] },
    help: { type: 'boolean' },
  },
});

function refuse(problem: string): never {
  console.error(`${problem}${usage}`);
  process.exit(2);
}

function numberOf(name: keyof typeof values, min: number, text = values[name]): number {
  const number = Number(text);
  return Number.isInteger(number) && number >= min ? number : refuse(`--${name} must be a whole number from ${min}\n`);
}

type CostBounds = Partial<Record<keyof Cost, Bounds>>;

const boundsByTopics = new Map<number, CostBounds>([
  [1, { cpuPercent: [1.7, 1], refreshMs: [2, 0.7], memoryMb: [6, 3] }],
  [200, { cpuPercent: [3, 1.2], refreshMs: [5, 1], memoryMb: [7.5, 3.5] }],
]);
const tenfoldTopicsBounds: CostBounds = { cpuPercent: [2, 1], refreshMs: [2, 1] };

const rows = [
  ['cpuPercent', 'CPU, % of a core'],
  ['refreshMs', 'refresh, median ms'],
  ['memoryMb', 'memory, mean MB'],
  ['acknowledgementMs', 'acknowledgement, median ms'],
  ['linesPerSecond', 'lines a second'],
] as const;

const figuresOf = (cost: Cost | undefined, bounds: CostBounds = {}): Figure[] =>
  cost === undefined ? [] : rows.map(([key, name]) => ({ name, value: cost[key], bounds: bounds[key] }));

if (values.help) refuse('');
const topicCounts = values.topics.split(',').map((text) => numberOf('topics', 1, text));
const nodes = numberOf('nodes', 1);
const { origin, pieces } = readPieces();
const day: Omit<Day, 'topics'> = {
  pieces,
  linesPerSecond: numberOf('rate', 1),
  linesPerRequest: numberOf('per-request', 1),
  refreshMs: 1000 * numberOf('refresh', 0),
  warmUpMs: 1000 * numberOf('warm-up', 0),
  lengthMs: 1000 * numberOf('seconds', 1),
};
const hasVictoriaLogs = nodes === 1 && !values['no-peer'];
if (hasVictoriaLogs) requireProgram('victoria-logs');
const parentDirectory = mkdtempSync(path.join(tmpdir(), 'logboom-bench-day-'));
process.once('exit', () => rmSync(parentDirectory, { recursive: true, force: true }));

const startLogboom = async (): Promise<System> =>
  logboomOf(await startNodeProcess({ parentDirectory, nodes, flags: values['server-flag'] }));

async function costOf(title: string, system: Promise<System>, topics: number): Promise<Cost> {
  console.log(`measuring ${title} for ${(day.warmUpMs + day.lengthMs) / 1000} s`);
  return measureDay(await system, { ...day, topics });
}

console.log(`${day.linesPerSecond} lines a second, ${day.linesPerRequest} at a time, from ${origin} and JSON`);
// VictoriaLogs has no topics, so one run serves every comparison.
const victoriaLogs = hasVictoriaLogs
  ? await costOf('VictoriaLogs', victoriaLogsIn(path.join(parentDirectory, 'victoria-logs')), 1)
  : undefined;
const costs = new Map<number, Cost>();
for (const topics of topicCounts) {
  const title = topics === 1 ? 'one topic' : `${topics} topics`;
  const cost = await costOf(title, startLogboom(), topics);
  costs.set(topics, cost);
  printTable([title, figuresOf(cost, boundsByTopics.get(topics))], ['VictoriaLogs', figuresOf(victoriaLogs)]);
  const ofTenth = costs.get(topics / 10);
  if (ofTenth !== undefined)
    printTable([title, figuresOf(cost, tenfoldTopicsBounds)], [`${topics / 10} topics`, figuresOf(ofTenth)]);
}
