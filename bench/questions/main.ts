/** Everyday questions on two data sets, beside VictoriaLogs: docs/overview/benchmarks.md has the method. */
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { Option } from 'commander';
import { unlessWrong } from '../driver/answers.js';
import { Comparison, comparisonCommand, type ComparisonFlags, type SystemName } from '../driver/comparison.js';
import { call, type System } from '../driver/systems.js';
import { decimalArgument, expressionArgument, positiveArgument } from '../support/flags.js';
import { scratchDirectory } from '../support/scratch.js';
import { geometricMean } from '../support/statistics.js';
import { cpuSecondsWhenQuiet, diskBytesOf } from '../support/usage.js';
import { checkAndTime } from './ask.js';
import { dataSets, prepare, pushesIn, workOutAnswers, type DataSet } from './data-sets.js';
import { kinds } from './question.js';

const flags = comparisonCommand('questions')
  .addOption(new Option('--data <name>', 'only this data set').choices(Object.keys(dataSets)))
  .option('--only <expression>', 'only the questions whose "SET KIND NAME" matches', expressionArgument)
  .option('--scale <factor>', 'multiplies the number of lines', decimalArgument, 1)
  .option('--seed <n>', 'the seed of the lines', positiveArgument, 1)
  .option('--keep <directory>', "keep the lines and each server's data there, and use what it has already")
  .parse()
  .opts<ComparisonFlags & { data?: string; only?: RegExp; scale: number; seed: number; keep?: string }>();
const comparison = new Comparison(flags);

const connections = 4;
const quietSeconds = 2;

/** Starts the server, and sends it the lines unless an earlier run has. */
async function startWithLines(name: SystemName, directory: string): Promise<System> {
  const [data, doneFile] = [path.join(directory, name, 'data'), path.join(directory, name, 'loaded')];
  const isLoaded = existsSync(doneFile);
  if (!isLoaded) rmSync(data, { recursive: true, force: true });
  mkdirSync(data, { recursive: true });
  const system = await comparison.start(name, data);
  if (isLoaded) return system;
  console.log(`sending the lines to ${system.title}`);
  const sending: Promise<unknown>[] = [];
  for await (const body of pushesIn(directory))
    if (sending.push(call(system.pushUrl, body)) === connections) await sending.shift();
  await Promise.all(sending);
  await system.flush();
  writeFileSync(doneFile, '');
  return system;
}

async function measure(name: string, dataSet: DataSet, directory: string): Promise<void> {
  const facts = await prepare(directory, dataSet, Math.ceil(dataSet.lines * flags.scale), flags.seed);
  const sets = Object.entries(dataSet.questions).map(([set, questionsOf]) => ({
    set,
    questions: questionsOf(facts).filter((each) => flags.only?.test(`${set} ${each.kind} ${each.name}`) ?? true),
  }));
  await workOutAnswers(
    directory,
    facts,
    sets.flatMap(({ questions }) => questions),
  );
  const systems: System[] = [];
  for (const systemName of comparison.names) systems.push(await startWithLines(systemName, directory));
  await Promise.all(systems.map(({ pid }) => cpuSecondsWhenQuiet(pid, quietSeconds, 0.1)));
  for (const { set, questions } of sets) {
    for (const kind of kinds) {
      const own = questions.filter((question) => question.kind === kind);
      if (own.length === 0) continue;
      for (const system of systems) {
        const timesMs: number[] = [];
        for (const question of own) {
          const what = `${system.title}, ${set}: ${question.name}`;
          const medianMs = await unlessWrong(what, () => checkAndTime(system, question, facts));
          timesMs.push(medianMs);
          console.log(`${what}, ${medianMs.toFixed(1)} ms`);
          comparison.report.add(system.title, { [`  ${set}: ${question.name}, ms`]: medianMs });
        }
        comparison.report.add(system.title, { [`${set}: ${kind}, mean`]: geometricMean(timesMs) });
      }
    }
  }
  for (const { title, dataDirectory } of systems)
    comparison.report.add(title, { [`${name}: disk, MB`]: diskBytesOf(dataDirectory) / 1e6 });
  await Promise.all(systems.map((system) => system.stop()));
}

const root = flags.keep ?? scratchDirectory(flags.directory);
await comparison.run(async () => {
  for (const [name, dataSet] of Object.entries(dataSets))
    if ((flags.data ?? name) === name) await measure(name, dataSet, path.join(root, name));
});
