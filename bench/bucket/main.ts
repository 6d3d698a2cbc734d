/** The month in an object store: docs/overview/benchmarks.md has the method. */
import { cpSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { unlessWrong } from '../driver/answers.js';
import { Report } from '../driver/report.js';
import { call, logboomOf } from '../driver/systems.js';
import { askerOf } from '../month/ask.js';
import { keptLoad, keptPlan } from '../month/load.js';
import { questionsOf, type Question } from '../month/questions.js';
import {
  benchCommand,
  countArgument,
  decimalArgument,
  expressionArgument,
  jsonOption,
  positiveArgument,
  repeatable,
  serverFlagOption,
} from '../support/flags.js';
import { startNode, topic } from '../support/nodes.js';
import { requireProgram } from '../support/programs.js';
import { scratchDirectory } from '../support/scratch.js';
import { geometricMean } from '../support/statistics.js';
import { startBucket } from '../tiers/bucket.js';
import { say } from '../tiers/nodes.js';
import { BucketCluster, until } from './cluster.js';

const sample = /^look-up (an absent word|a request id|an order number|a pod that is gone)$|^count (the hist|a compar)/;

const flags = benchCommand('bucket')
  .addOption(repeatable('--parts <list>', 'what to measure', ['grow', 'search']))
  .option('--gigabytes <n>', 'the size of the text', decimalArgument, 10)
  .option('--only <expression>', `the month's questions whose "KIND NAME" matches`, expressionArgument, sample)
  .option('--seed <n>', 'the seed of the lines', positiveArgument, 1)
  .option('--keep <directory>', 'as for the benchmark "month", whose data this one copies')
  .option('--delay-ms <n>', 'the delay that the proxy adds to each request', countArgument, 30)
  .addOption(serverFlagOption)
  .addOption(jsonOption)
  .parse()
  .opts<
    Record<'gigabytes' | 'seed' | 'delayMs', number> &
      Record<'parts' | 'serverFlag', string[]> & { directory: string; only: RegExp; keep?: string; json?: string }
  >();

const directory = scratchDirectory(flags.directory);
const bucket = await startBucket(requireProgram('s3'), path.join(directory, 'bucket'), flags.delayMs);
process.once('SIGINT', () => process.exit(130));
const root = flags.keep ?? directory;
const plan = await keptPlan(root, flags);
const { data, subjects } = await keptLoad(root, 'logboom', plan, async (dataDirectory) =>
  logboomOf(await startNode(dataDirectory, { flags: flags.serverFlag })),
);
const cluster = new BucketCluster(directory, [`--snapshots-repository=${bucket.urlOf('month')}`, ...flags.serverFlag]);
const report = new Report();
const note = (name: string, value: number): void => report.add('Logboom', { [name]: value });
const ask = async (question: Question): Promise<number> =>
  (await askerOf(logboomOf(cluster.first), question, plan.endMs))();

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await work();
  return (performance.now() - startedMs) / 1000;
}

async function measureGrowth(storedBytes: number): Promise<void> {
  say('adding two nodes');
  const state = { isGrown: false, slowestSeconds: 0 };
  const grow = async (): Promise<void> => {
    await cluster.growTo(3);
    const haveAll = async (): Promise<boolean> =>
      Math.min(...(await cluster.sums('sealing_local_bytes'))) >= storedBytes;
    await until('the new nodes have all files', haveAll);
  };
  // These lines are later than the month, and have none of its fields.
  const append = async (): Promise<void> => {
    for (; !state.isGrown; await delay(50)) {
      const seconds = await secondsOf(() =>
        call(`${cluster.first.apiUrl}/v1/topics/${topic}/records`, '{"probe":1}\n'),
      );
      state.slowestSeconds = Math.max(state.slowestSeconds, seconds);
    }
  };
  const [seconds] = await Promise.all([secondsOf(grow).finally(() => (state.isGrown = true)), append()]);
  note('two new nodes have all files, s', seconds);
  note('the slowest append meanwhile, ms', 1000 * state.slowestSeconds);
}

/** Returns the requests of the first time that the question is asked. */
async function measureQuestion(name: string, question: Question, expected: number): Promise<number> {
  say(`asking: ${name}`);
  await cluster.restart();
  const costOfAsking = async (): Promise<Record<'seconds' | 'requests' | 'bytes', number>> => {
    const before = await bucket.traffic();
    const seconds = await secondsOf(async () => {
      const answer = await ask(question);
      if (answer !== expected) throw new Error(`the answer is ${answer}, and ${expected} from the disk`);
    });
    const after = await bucket.traffic();
    return { seconds, requests: after.requests - before.requests, bytes: after.bytes - before.bytes };
  };
  const { seconds, requests, bytes } = await costOfAsking();
  const again = await costOfAsking();
  const figures = { s: seconds, requests, MB: bytes / 1e6, 'requests when asked again': again.requests };
  report.add('Logboom', figures, `  ${name}: `);
  return requests;
}

async function measureSearches(storedBytes: number): Promise<void> {
  const chosen = Object.entries(questionsOf(subjects))
    .flatMap(([kind, all]) => all.map((question) => ({ name: `${kind} ${question.name}`, question })))
    .filter(({ name }) => flags.only.test(name));
  const answers: number[] = [];
  for (const { question } of chosen) answers.push(await ask(question));
  say('leaving all sealed files to the repository');
  const [segments = 0] = await cluster.sums('sealing_files');
  await cluster.first.client.topics.update(topic, { localBytes: 1 });
  await until('all files are evicted', async () => {
    await cluster.snapshot();
    // The metric also counts the few files of the system's own streams, which stay.
    return Math.max(...(await cluster.sums('sealing_local_bytes'))) < storedBytes / 1000;
  });
  note('segments', segments);
  const requests: number[] = [];
  for (const [at, { name, question }] of chosen.entries())
    requests.push(await unlessWrong(name, () => measureQuestion(name, question, answers[at] as number)));
  note('requests for a segment, mean', geometricMean(requests) / segments);
}

try {
  cpSync(data, cluster.dataDirectoryOf(0), { recursive: true });
  await cluster.growTo(1);
  await until('the node has counted its files', async () => (await cluster.sums('sealing_local_bytes'))[0] !== 0);
  const [storedBytes = 0] = await cluster.sums('sealing_local_bytes');
  note('sealed, MB', storedBytes / 1e6);
  say('taking the first snapshot');
  await until('the repository is adopted', async () => {
    await cluster.first.client.cluster.adoptRepository({ allowEmpty: true });
    return true;
  });
  note('the first snapshot, s', await secondsOf(() => cluster.snapshot()));
  if (flags.parts.includes('grow')) await measureGrowth(storedBytes);
  if (flags.parts.includes('search')) await measureSearches(storedBytes);
} finally {
  await cluster.stop();
  report.print(flags.json);
}
// The S3 server and the proxy end with this process.
process.exit();
