/** One system's part of a run: it takes the fleet's lines, becomes quiet, and answers the questions. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { check, unlessWrong } from '../driver/answers.js';
import type { Comparison, SystemName } from '../driver/comparison.js';
import type { System } from '../driver/systems.js';
import { usageOfTree } from '../support/proc.js';
import { latencies, spreadOf, timed, type Figures } from '../support/statistics.js';
import { cpuSecondsWhenQuiet, diskBytesOf, watchMemory } from '../support/usage.js';
import { Fleet, stepMs, type Plan } from './fleet.js';
import { questionsOf, type Question, type Scope } from './questions.js';
import { push, writeForAgents, type Load } from './senders.js';
import type { Piece } from '../corpus/made-up.js';

export interface RunFlags extends Readonly<Record<'connections' | 'agents' | 'quietSeconds' | 'rounds', number>> {
  readonly askDuringIngest?: true;
}

export interface Run extends RunFlags {
  readonly plan: Plan;
  readonly pieces: readonly Piece[];
  readonly linesPerSecond: number;
  /** The share of a core below which a server is quiet. */
  readonly quietShare: number | undefined;
}

/** What is kept beside a data directory, so that a later run can check the answers. */
interface Contents {
  readonly scope: Scope;
  readonly tally: readonly [string, number][];
}

const pauseBetweenQuestionsMs = 200;
/** The lines that agents read get their times from the clock, and no run is longer than this. */
const agentRunMsMax = 3_600_000;

const contentsFileIn = (directory: string): string => path.join(directory, 'contents.json');

export async function measure(comparison: Comparison, name: SystemName, directory: string, run: Run): Promise<void> {
  const data = path.join(directory, 'data');
  const isKept = existsSync(contentsFileIn(directory));
  if (!isKept && existsSync(data)) throw new Error(`${directory} is from a run that did not end: delete it`);
  mkdirSync(data, { recursive: true });
  const system = await comparison.start(name, data);
  console.log(`measuring ${system.title}${isKept ? `, with the lines that are in ${directory}` : ''}`);
  const add = (figures: Figures): void => comparison.report.add(system.title, figures);
  const memoryPeaks = watchMemory(system.pid);
  if (isKept)
    add({ 'start until quiet, CPU s': await cpuSecondsWhenQuiet(system.pid, run.quietSeconds, run.quietShare) });
  else add(await ingest(system, directory, run));
  add({ 'disk without WAL, MB': diskBytesOf(data) / 1e6 });
  const contents = JSON.parse(readFileSync(contentsFileIn(directory), 'utf8')) as Contents;
  for (const question of run.rounds > 0 ? questionsOf(contents.scope) : []) {
    const medianMs = await unlessWrong(question.logql, () => medianMsOf(system, question, contents, run.rounds));
    add({ [`${question.name}, ms`]: medianMs });
  }
  const { residentBytes, anonymousBytes } = memoryPeaks();
  add({ 'peak memory, MB': residentBytes / 1e6, 'peak anonymous memory, MB': anonymousBytes / 1e6 });
  await system.stop();
}

async function ingest(system: System, directory: string, run: Run): Promise<Figures> {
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
    run.askDuringIngest ? askDuring(sending, load, scope) : {},
  ]);
  const seconds = (performance.now() - startedMs) / 1000;
  await system.flush();
  const cpuSeconds = (await cpuSecondsWhenQuiet(system.pid, run.quietSeconds, run.quietShare)) - cpuBefore;
  writeFileSync(contentsFileIn(directory), JSON.stringify({ scope, tally: [...progress.sent] } satisfies Contents));
  return {
    'text, MB': (progress.sent.get('bytes') ?? 0) / 1e6,
    'ingest, s': seconds,
    [run.askDuringIngest ? 'ingest and queries, CPU s' : 'ingest, CPU s']: cpuSeconds,
    ...ofSending,
    ...ofAsking,
  };
}

async function send(load: Load, directory: string, { agents, connections }: Run): Promise<Figures> {
  if (agents === 0) return percentiles('a push', await push(load, connections));
  const files = mkdtempSync(path.join(directory, 'files-'));
  try {
    return { 'the agents, CPU s': await writeForAgents(load, agents, files) };
  } finally {
    rmSync(files, { recursive: true, force: true });
  }
}

function percentiles(name: string, timesMs: readonly number[]): Figures {
  const { p50Ms, p99Ms } = latencies(timesMs);
  return { [`${name}, p50 ms`]: p50Ms, [`${name}, p99 ms`]: p99Ms };
}

/** Asks the questions in turn for as long as lines are sent. */
async function askDuring(sending: Promise<unknown>, { system, progress }: Load, scope: Scope): Promise<Figures> {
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
    const answer = await timed(timesMs, () => system.ask(question, { ...scope, stepMs }));
    if (isBounded) check(question, answer, least, question.expected(progress.sent));
  }
  return Object.fromEntries(
    asked.flatMap(({ question, timesMs }) => Object.entries(percentiles(`during ingest: ${question.name}`, timesMs))),
  );
}

async function medianMsOf(system: System, question: Question, contents: Contents, rounds: number): Promise<number> {
  const expected = question.expected(new Map(contents.tally));
  const timesMs: number[] = [];
  for (let round = 0; round <= rounds; round += 1)
    check(question, await timed(timesMs, () => system.ask(question, { ...contents.scope, stepMs })), expected);
  // The first round warms up.
  return spreadOf(timesMs.slice(1)).median;
}
