/** One system's part of a run: it takes the fleet's lines, becomes quiet, and answers the questions. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { usageOfTree } from '../support/proc.js';
import { latencies, spreadOf } from '../support/statistics.js';
import { Fleet, stepMs, type Plan, type Tally } from './fleet.js';
import { check, questionsOf, type Scope } from './questions.js';
import { push, writeForAgents, type Load } from './senders.js';
import { cpuSecondsWhenQuiet, diskBytesOf, watchMemory } from './usage.js';
import type { Piece } from '../corpus/made-up.js';
import type { Bounds, Figure } from './report.js';
import type { System } from './systems.js';

export interface Run {
  readonly plan: Plan;
  readonly pieces: readonly Piece[];
  readonly connections: number;
  readonly linesPerSecond: number;
  /** With none, the pods push. */
  readonly agents: number;
  readonly asksDuringIngest: boolean;
  readonly quietSeconds: number;
  /** The share of a core below which a server is quiet. */
  readonly quietShare: number | undefined;
  /** How often each question is timed. */
  readonly rounds: number;
}

/** What is kept beside a data directory, so that a later run can check the answers. */
interface Contents {
  readonly scope: Scope;
  readonly tally: readonly [string, number][];
}

const ingestBoundsOf = ({ linesPerRequest }: Plan): Bounds => [linesPerRequest < 1000 ? 1.1 : 1.3, 0.7];
const diskBounds: Bounds = [1.6, 0.8];
const memoryBounds: Bounds = [1.6, 1];
const pauseBetweenQuestionsMs = 200;
/** The lines that agents read get their times from the clock, and no run is longer than this. */
const agentRunMsMax = 3_600_000;

export async function measure(
  start: (dataDirectory: string) => Promise<System>,
  directory: string,
  run: Run,
): Promise<Figure[]> {
  const [data, contentsFile] = [path.join(directory, 'data'), path.join(directory, 'contents.json')];
  const isKept = existsSync(contentsFile);
  if (!isKept && existsSync(data)) throw new Error(`${directory} is from a run that did not end: delete it`);
  mkdirSync(data, { recursive: true });
  const system = await start(data);
  const memory = watchMemory(system.pid);
  try {
    const figures: Figure[] = [];
    if (isKept) {
      console.log(`  using the lines that are in ${directory}`);
      figures.push({
        name: 'start until quiet, CPU s',
        value: await cpuSecondsWhenQuiet(system.pid, run.quietSeconds, run.quietShare),
      });
    } else writeFileSync(contentsFile, JSON.stringify(await ingest(system, directory, run, figures)));
    figures.push({ name: 'disk without WAL, MB', value: diskBytesOf(data) / 1e6, bounds: diskBounds });
    figures.push(...(await ask(system, JSON.parse(readFileSync(contentsFile, 'utf8')) as Contents, run.rounds)));
    const { residentBytes, anonymousBytes } = memory.peaks();
    figures.push({ name: 'peak memory, MB', value: residentBytes / 1e6, bounds: memoryBounds });
    figures.push({ name: 'peak anonymous memory, MB', value: anonymousBytes / 1e6 });
    return figures;
  } finally {
    memory.stop();
    await system.stop();
  }
}

async function ingest(system: System, directory: string, run: Run, figures: Figure[]): Promise<Contents> {
  const fleet = new Fleet(run.plan, run.pieces);
  const isFromAgents = run.agents > 0;
  const thisStepMs = Math.floor(Date.now() / stepMs) * stepMs;
  const { startMs, endMs } = isFromAgents ? { startMs: thisStepMs, endMs: thisStepMs + agentRunMsMax } : run.plan;
  const scope = { ...fleet.subjects, startMs, endMs, isFromAgents };
  const progress = { sent: new Map<string, number>(), acknowledged: new Map<string, number>() };
  const load = { fleet, system, progress, linesPerSecond: run.linesPerSecond };
  const [cpuBefore, startedMs] = [usageOfTree(system.pid).cpuSeconds, performance.now()];
  const sending = send(load, directory, run);
  const [ofSending, ofAsking] = await Promise.all([
    sending,
    run.asksDuringIngest ? askDuring(sending, load, scope) : [],
  ]);
  const seconds = (performance.now() - startedMs) / 1000;
  await system.flush();
  const cpuSeconds = (await cpuSecondsWhenQuiet(system.pid, run.quietSeconds, run.quietShare)) - cpuBefore;
  figures.push(
    { name: 'text, MB', value: (progress.sent.get('bytes') ?? 0) / 1e6 },
    { name: 'ingest, s', value: seconds },
    run.asksDuringIngest
      ? { name: 'ingest and queries, CPU s', value: cpuSeconds }
      : { name: 'ingest, CPU s', value: cpuSeconds, bounds: ingestBoundsOf(run.plan) },
    ...ofSending,
    ...ofAsking,
  );
  return { scope, tally: [...progress.sent] };
}

async function send(load: Load, directory: string, { agents, connections }: Run): Promise<Figure[]> {
  if (agents === 0) return percentiles('a push', await push(load, connections));
  const files = mkdtempSync(path.join(directory, 'files-'));
  try {
    return [{ name: 'the agents, CPU s', value: await writeForAgents(load, agents, files) }];
  } finally {
    rmSync(files, { recursive: true, force: true });
  }
}

function percentiles(name: string, timesMs: readonly number[]): Figure[] {
  const { p50Ms, p99Ms } = latencies(timesMs);
  return [
    { name: `${name}, p50 ms`, value: p50Ms },
    { name: `${name}, p99 ms`, value: p99Ms },
  ];
}

/** Asks the questions in turn for as long as lines are sent. */
async function askDuring(sending: Promise<unknown>, { system, progress }: Load, scope: Scope): Promise<Figure[]> {
  const ended = sending.then(
    () => true,
    () => true,
  );
  const asked = questionsOf(scope).map((question) => ({ question, timesMs: [] as number[] }));
  for (let turn = 0; !(await Promise.race([ended, delay(pauseBetweenQuestionsMs, false)])); turn += 1) {
    const { question, timesMs } = asked[turn % asked.length] as (typeof asked)[number];
    // A quantile does not only grow, so it has no bounds while lines arrive.
    const isBounded = question.tolerance === undefined;
    const least = question.expected(
      isBounded && system.findsAtOnce ? progress.acknowledged : new Map<string, number>(),
    );
    const askedMs = performance.now();
    const answer = await system.ask(question, scope);
    timesMs.push(performance.now() - askedMs);
    if (isBounded) check(question, answer, least, question.expected(progress.sent));
  }
  return asked.flatMap(({ question, timesMs }) => percentiles(`during ingest: ${question.name}`, timesMs));
}

/** A wrong answer has no time and fails the run, but the other questions are still asked. */
async function ask(system: System, contents: Contents, rounds: number): Promise<Figure[]> {
  const tally: Tally = new Map(contents.tally);
  const figures: Figure[] = [];
  for (const question of rounds > 0 ? questionsOf(contents.scope) : []) {
    const expected = question.expected(tally);
    const timesMs: number[] = [];
    try {
      // The first round warms up.
      for (let round = 0; round <= rounds; round += 1) {
        const askedMs = performance.now();
        const answer = await system.ask(question, contents.scope);
        if (round > 0) timesMs.push(performance.now() - askedMs);
        check(question, answer, expected, expected);
      }
    } catch (error) {
      console.error(`  WRONG: ${(error as Error).message}\n    ${question.logql}`);
      process.exitCode = 1;
      timesMs.length = 0;
    }
    figures.push({ name: `${question.name}, ms`, value: spreadOf(timesMs).median, bounds: question.bounds });
  }
  return figures;
}
