/** What history costs that only the repository has: docs/overview/benchmarks.md has the method. */
import path from 'node:path';
import { readPieces } from '../corpus/corpus.js';
import { Report } from '../driver/report.js';
import {
  benchCommand,
  countArgument,
  jsonOption,
  positiveArgument,
  repeatable,
  serverFlagOption,
} from '../support/flags.js';
import { requireProgram } from '../support/programs.js';
import { scratchDirectory } from '../support/scratch.js';
import { startBucket } from './bucket.js';
import { ingest } from './ingest.js';
import { leaveDisk, measureQuestion, newNodeSeconds, readRate, restarted, tierQuestionsOf } from './measure.js';
import { say, startNode, stopNode, type Node } from './nodes.js';

type Numbers = Record<'lines' | 'linesPerRequest' | 'delayMs', number>;

const flags = benchCommand('tiers')
  .addOption(repeatable('--parts <list>', 'what to measure', ['search', 'read', 'node']))
  .option('--lines <n>', "the fleet's lines; a segment takes about 150000", positiveArgument, 20_000_000)
  .option('--lines-per-request <n>', 'lines in each push', positiveArgument, 10)
  .option('--delay-ms <n>', 'the delay that the proxy adds to each request', countArgument, 30)
  .addOption(serverFlagOption)
  .addOption(jsonOption)
  .parse()
  .opts<Numbers & { directory: string; parts: string[]; serverFlag: string[]; json?: string }>();
const { parts, lines, linesPerRequest, delayMs } = flags;

/** The newest lines are not sealed. */
const recordsToRead = Math.min(5_000_000, Math.floor(0.75 * lines));

const directory = scratchDirectory(flags.directory);
const bucket = await startBucket(requireProgram('s3'), path.join(directory, 'bucket'), delayMs);
process.once('SIGINT', () => process.exit(130));
const { origin, pieces } = readPieces();
say(`the lines are from ${origin}`);
const start = (name: string): Promise<Node> =>
  startNode(path.join(directory, name), [`--snapshots-repository=${bucket.urlOf(name)}`, ...flags.serverFlag]);
const report = new Report();
const note = (name: string, value: number): void => report.add('Logboom', { [name]: value });

let node = await start('tenth');
try {
  let tenthSeconds = Number.NaN;
  if (parts.includes('node')) {
    await ingest(node, pieces, { lines: Math.ceil(lines / 10), linesPerRequest });
    await leaveDisk(node);
    note('a new node with a tenth of the history: ready, s', (tenthSeconds = await newNodeSeconds(node)));
  }
  await stopNode(node);

  node = await start('whole');
  const sent = await ingest(node, pieces, { lines, linesPerRequest });
  const localRate = parts.includes('read') ? await readRate((node = await restarted(node)), recordsToRead) : Number.NaN;
  const storedBytes = await leaveDisk(node);
  if (storedBytes === 0) throw new Error('no segment was sealed: give more --lines');
  note('in the repository alone, MB', storedBytes / 1e6);
  for (const question of parts.includes('search') ? tierQuestionsOf(sent.scope) : []) {
    node = await restarted(node);
    report.add('Logboom', await measureQuestion(node, question, { bucket, sent, storedBytes }));
  }
  if (parts.includes('read')) {
    const rate = await readRate((node = await restarted(node)), recordsToRead);
    note('catch-up read: from the disk, records/s', localRate);
    note('catch-up read: from the repository, records/s', rate);
    note('catch-up read: to the local rate', rate / localRate);
  }
  if (parts.includes('node')) {
    const seconds = await newNodeSeconds(node);
    note('a new node: ready, s', seconds);
    note('a new node: to the time with a tenth of the history', seconds / tenthSeconds);
  }
} finally {
  await stopNode(node);
}

report.print(flags.json);
// The S3 server and the proxy end with this process.
process.exit();
