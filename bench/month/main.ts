/** A month of logs, searched, counted and asked in SQL, beside VictoriaLogs: docs/overview/benchmarks.md has the method. */
import { unlessWrong } from '../driver/answers.js';
import { Comparison, comparisonCommand, type ComparisonFlags } from '../driver/comparison.js';
import type { System } from '../driver/systems.js';
import { decimalArgument, expressionArgument, positiveArgument } from '../support/flags.js';
import { scratchDirectory } from '../support/scratch.js';
import { geometricMean, medianMsOf } from '../support/statistics.js';
import { cpuSecondsWhenQuiet, diskBytesOf } from '../support/usage.js';
import { askerOf } from './ask.js';
import type { Plan } from './company.js';
import { keptLoad, keptPlan } from './load.js';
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
  const plan = await keptPlan(root, flags);
  console.log(`${plan.bytes / 1e9} GB with the seed ${plan.seed}, in ${root}`);
  const systems: System[] = [];
  let questions: Record<string, Question[]> = {};
  for (const name of comparison.names) {
    const { data, subjects, cpuSeconds } = await keptLoad(root, name, plan, (data) => comparison.start(name, data));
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
