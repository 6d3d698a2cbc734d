/** Everyday questions on two data sets, beside VictoriaLogs: docs/overview/benchmarks.md has the method. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { printTable, type Bounds, type Figure } from '../fleet/report.js';
import { call, logboomIn, victoriaLogsIn, type System } from '../fleet/systems.js';
import { cpuSecondsWhenQuiet, diskBytesOf } from '../fleet/usage.js';
import { requireProgram } from '../ingest/servers.js';
import { answerAt, logboomUrl, medianMsOf, victoriaLogsUrl } from './ask.js';
import { dataSets, prepare, pushesIn, workOutAnswers, type DataSet, type Facts } from './data-sets.js';
import { kinds, type Question } from './question.js';

function positive(text: string): number {
  if (!(Number(text) > 0)) throw new InvalidArgumentError('It must be a number above 0.');
  return Number(text);
}

const flags = new Command('npm run bench -- questions')
  .addOption(new Option('--data <name>', 'only this data set').choices(Object.keys(dataSets)))
  .option('--only <expression>', 'only the questions whose "SET KIND NAME" matches', '')
  .option('--scale <factor>', 'of the number of lines', positive, 1)
  .option('--seed <number>', 'of the lines', positive, 1)
  .option('--keep <directory>', "keep the lines and each server's data there, and use what it has already")
  .option('--no-peer', 'measure Logboom alone')
  .option('--only-peer', 'measure VictoriaLogs alone')
  .option('--profile <directory>', "write profiles of the node's threads and processes there")
  .addHelpText('after', "\nThe fleet's lines of text are made up, or taken from the real logs in LOGBOOM_BENCH_LOGS.")
  .parse()
  .opts<{
    data?: string;
    only: string;
    scale: number;
    seed: number;
    keep?: string;
    peer: boolean;
    onlyPeer?: true;
    profile?: string;
  }>();

const bounds: Readonly<Record<Question['kind'] | 'worst' | 'disk', Bounds>> = {
  'look-up': [3, 0.5],
  fields: [2.5, 0.7],
  scan: [1.5, 0.5],
  small: [4, 1],
  worst: [20, 2],
  disk: [1.25, 0.8],
};
const connections = 4;
const quietSeconds = 2;

interface Side {
  readonly name: string;
  readonly start: (directory: string) => Promise<System>;
  readonly urlOf: (system: System, question: Question, facts: Facts) => string;
  readonly figures: Figure[];
}

const profiling = flags.profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${flags.profile}`];
const ours: Side = { name: 'logboom', start: (data) => logboomIn(data, [], profiling), urlOf: logboomUrl, figures: [] };
const peer: Side = { name: 'victoria-logs', start: victoriaLogsIn, urlOf: victoriaLogsUrl, figures: [] };

/** Starts the server, and sends it the lines unless an earlier run has. */
async function startWithLines({ name, start }: Side, directory: string): Promise<System> {
  const [data, doneFile] = [path.join(directory, name, 'data'), path.join(directory, name, 'loaded')];
  const isLoaded = existsSync(doneFile);
  if (!isLoaded) rmSync(data, { recursive: true, force: true });
  mkdirSync(data, { recursive: true });
  const system = await start(data);
  if (isLoaded) return system;
  console.log(`sending the lines to ${name}`);
  const sending: Promise<unknown>[] = [];
  for await (const body of pushesIn(directory))
    if (sending.push(call(system.pushUrl, body)) === connections) await sending.shift();
  await Promise.all(sending);
  await system.flush();
  writeFileSync(doneFile, '');
  return system;
}

/** A wrong answer has no time and fails the run, but the other questions are still asked. */
async function timeOf(side: Side, system: System, question: Question, facts: Facts): Promise<number> {
  const url = side.urlOf(system, question, facts);
  const expected = side === ours ? facts.answers[question.logql] : undefined;
  try {
    const answer = expected === undefined ? undefined : await answerAt(url);
    if (answer !== expected) throw new Error(`the answer is ${answer}, not ${expected}`);
    return await medianMsOf(url);
  } catch (error) {
    console.error(`WRONG: ${question.name}, of ${side.name}: ${(error as Error).message}`);
    process.exitCode = 1;
    return NaN;
  }
}

const geometricMean = (values: readonly number[]): number =>
  Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length);

async function measure(name: string, dataSet: DataSet, directory: string): Promise<void> {
  const facts = await prepare(directory, dataSet, Math.ceil(dataSet.lines * flags.scale), flags.seed);
  const sets = Object.entries(dataSet.questions).map(([set, questionsOf]) => ({
    set,
    questions: questionsOf(facts).filter((each) => new RegExp(flags.only).test(`${set} ${each.kind} ${each.name}`)),
  }));
  await workOutAnswers(
    directory,
    facts,
    sets.flatMap(({ questions }) => questions),
  );
  const running = new Map<Side, System>();
  try {
    for (const side of flags.onlyPeer ? [peer] : flags.peer ? [ours, peer] : [ours])
      running.set(side, await startWithLines(side, directory));
    await Promise.all([...running.values()].map(({ pid }) => cpuSecondsWhenQuiet(pid, quietSeconds, 0.1)));
    for (const { set, questions } of sets) {
      for (const kind of kinds) {
        const own = questions.filter((question) => question.kind === kind);
        if (own.length === 0) continue;
        for (const [side, system] of running) {
          const timesMs: number[] = [];
          for (const question of own) {
            const value = await timeOf(side, system, question, facts);
            timesMs.push(value);
            console.log(`${side.name}, ${set}: ${question.name}, ${value.toFixed(1)} ms`);
            side.figures.push({ name: `  ${set}: ${question.name}, ms`, value, bounds: bounds.worst });
          }
          side.figures.push({ name: `${set}: ${kind}, mean`, value: geometricMean(timesMs), bounds: bounds[kind] });
        }
      }
    }
    for (const side of running.keys()) {
      const value = diskBytesOf(path.join(directory, side.name, 'data')) / 1e6;
      side.figures.push({ name: `${name}: disk, MB`, value, bounds: name === 'fleet' ? bounds.disk : undefined });
    }
  } finally {
    await Promise.all([...running.values()].map((system) => system.stop()));
  }
}

if (flags.peer) requireProgram('victoria-logs');
const root = flags.keep ?? mkdtempSync(path.join(tmpdir(), 'logboom-bench-questions-'));
if (flags.keep === undefined) process.once('exit', () => rmSync(root, { recursive: true, force: true }));
for (const [name, dataSet] of Object.entries(dataSets))
  if ((flags.data ?? name) === name) await measure(name, dataSet, path.join(root, name));
printTable(['Logboom', ours.figures], ['VictoriaLogs', peer.figures]);
