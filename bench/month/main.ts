/** A month of logs, searched, counted and asked in SQL, beside VictoriaLogs: docs/overview/benchmarks.md has the method. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { readPieces } from '../corpus/corpus.js';
import { unlessWrong } from '../driver/answers.js';
import { Comparison, comparisonCommand, type ComparisonFlags, type SystemName } from '../driver/comparison.js';
import { push, type System } from '../driver/systems.js';
import { decimalArgument, expressionArgument, positiveArgument } from '../support/flags.js';
import { removeDirectory, scratchDirectory } from '../support/scratch.js';
import { geometricMean, medianMsOf } from '../support/statistics.js';
import { cpuSecondsWhenQuiet, diskBytesOf } from '../support/usage.js';
import { askerOf } from './ask.js';
import { Company, dayMs, type Plan, type Subjects } from './company.js';
import { questionsOf, type Question } from './questions.js';

const flags = comparisonCommand('month')
  .option('--gigabytes <n>', 'the size of the text', decimalArgument, 10)
  .option('--only <expression>', 'only the questions whose "KIND NAME" matches', expressionArgument)
  .option('--seed <n>', 'the seed of the lines', positiveArgument, 1)
  .option('--keep <directory>', "keep each server's data there, and use what it has already")
  .parse()
  .opts<ComparisonFlags & { gigabytes: number; only?: RegExp; seed: number; keep?: string }>();
const comparison = new Comparison(flags);
const root = flags.keep ?? scratchDirectory(flags.directory);

const connections = 3;
const quietSeconds = 10;

interface Load {
  readonly subjects: Subjects;
  readonly cpuSeconds: number;
}

/** Returns what an earlier run has noted in the file, or else notes there what `make` gives. */
async function kept<Value>(file: string, make: () => Value | Promise<Value>): Promise<Value> {
  mkdirSync(path.dirname(file), { recursive: true });
  if (!existsSync(file)) writeFileSync(file, JSON.stringify(await make()));
  return JSON.parse(readFileSync(file, 'utf8')) as Value;
}

async function load(name: SystemName, dataDirectory: string, plan: Plan): Promise<Load> {
  removeDirectory(dataDirectory);
  const system = await comparison.start(name, dataDirectory);
  const company = new Company(plan, readPieces().pieces);
  const showProgress = (): void =>
    console.log(`${system.title} has ${company.lines} lines, ${(company.bytes / 1e9).toFixed(1)} GB`);
  const timer = setInterval(showProgress, 30_000).unref();
  const bodies = company.pushes();
  const sendSome = async (): Promise<void> => {
    for (const body of bodies) await push(system.pushUrl, body);
  };
  await Promise.all(Array.from({ length: connections }, sendSome));
  clearInterval(timer);
  showProgress();
  await system.flush();
  const cpuSeconds = await cpuSecondsWhenQuiet(system.pid, quietSeconds);
  await system.stop();
  return { subjects: company.subjects, cpuSeconds };
}

/** The first server's answers, which the second must give too. */
const answers = new Map<Question, number>();

async function measure(system: System, kind: string, questions: readonly Question[], { endMs }: Plan): Promise<void> {
  const timesMs: number[] = [];
  for (const question of questions) {
    const what = `${system.title}, ${kind}: ${question.name}`;
    const medianMs = await unlessWrong(what, async () => {
      const ask = await askerOf(system, question, endMs);
      return medianMsOf(async () => {
        const answer = await ask();
        const expected = answers.get(question) ?? answer;
        if (answer !== expected) throw new Error(`the answer is ${answer}, and the first one was ${expected}`);
        answers.set(question, answer);
      });
    });
    timesMs.push(medianMs);
    console.log(`${what}, ${medianMs.toFixed(1)} ms`);
    comparison.report.add(system.title, { [`  ${kind}: ${question.name}, ms`]: medianMs });
  }
  comparison.report.add(system.title, { [`${kind}, mean`]: geometricMean(timesMs) });
}

await comparison.run(async () => {
  const plan = await kept<Plan>(path.join(root, 'plan.json'), () => ({
    bytes: flags.gigabytes * 1e9,
    seed: flags.seed,
    endMs: Math.floor(Date.now() / dayMs) * dayMs,
  }));
  console.log(`${plan.bytes / 1e9} GB with the seed ${plan.seed}, in ${root}`);
  const systems: System[] = [];
  let questions: Record<string, Question[]> = {};
  for (const name of comparison.names) {
    const data = path.join(root, name, 'data');
    const { subjects, cpuSeconds } = await kept(path.join(root, name, 'load.json'), () => load(name, data, plan));
    const system = await comparison.start(name, data);
    await cpuSecondsWhenQuiet(system.pid, 2, 0.1);
    comparison.report.add(system.title, { 'ingest, CPU s': cpuSeconds, 'disk, MB': diskBytesOf(data) / 1e6 });
    systems.push(system);
    questions = questionsOf(subjects);
  }
  for (const [kind, all] of Object.entries(questions)) {
    const chosen = all.filter(({ name }) => flags.only?.test(`${kind} ${name}`) ?? true);
    if (chosen.length === 0) continue;
    for (const system of systems) await measure(system, kind, chosen, plan);
  }
});
