/** A fleet's logs and a dashboard's questions, beside VictoriaLogs: docs/overview/benchmarks.md has the method. */
import path from 'node:path';
import { readPieces } from '../corpus/corpus.js';
import { Comparison, comparisonCommand, type ComparisonFlags } from '../driver/comparison.js';
import { countArgument, positiveArgument } from '../support/flags.js';
import { scratchDirectory } from '../support/scratch.js';
import { stepMs } from './fleet.js';
import { measure, type Run, type RunFlags } from './measure.js';

interface Flags extends ComparisonFlags, RunFlags, Record<'lines' | 'perRequest' | 'seed', number> {
  readonly minutes?: number;
  readonly rate?: number;
  readonly keep?: string;
}

const command = comparisonCommand('fleet')
  .option('--lines <n>', 'lines in all', positiveArgument, 2_000_000)
  .option('--per-request <n>', 'lines that a pod sends at once', positiveArgument, 10)
  .option('--minutes <n>', 'the time that the lines span (default: 360 per 2000000 lines)', positiveArgument)
  .option('--seed <n>', 'the seed of the lines', countArgument, 1)
  .option('--connections <n>', 'pushes in flight', positiveArgument, 32)
  .option('--rate <n>', 'lines a second (default: unlimited, or 20000 with --agents)', positiveArgument)
  .option('--agents <n>', 'write the lines to files, which so many agents send; Logboom only', countArgument, 0)
  .option('--ask-during-ingest', 'also ask while the lines are sent')
  .option('--rounds <n>', 'how often each question is timed; 0 asks none', countArgument, 5)
  .option('--quiet-seconds <n>', 'how long a server must be idle before its work counts as done', countArgument, 10)
  .option('--keep <dir>', 'keep the data there; if it is there already, only ask the questions');
const flags = command.parse().opts<Flags>();
const { lines, perRequest, seed, agents } = flags;
if (flags.onlyPeer && agents > 0) command.error('error: --only-peer cannot be used with --agents');

const comparison = new Comparison({ ...flags, peer: flags.peer && agents === 0 });
// More lines make a longer history, so that the last five minutes hold the same at every size.
const minutes = flags.minutes ?? (360 * lines) / 2_000_000;
const endMs = Math.floor(Date.now() / stepMs) * stepMs;
const startMs = endMs - Math.ceil((minutes * 60_000) / stepMs) * stepMs;
const { origin, pieces } = readPieces();
const run: Run = {
  ...flags,
  plan: { lines, linesPerRequest: perRequest, seed, startMs, endMs },
  pieces,
  linesPerSecond: flags.rate ?? (agents > 0 ? 20_000 : Infinity),
  // The profiler's sampling keeps even an idle node busy.
  quietShare: flags.profile === undefined ? undefined : 0.3,
};

console.log(`${lines} lines, ${perRequest} at a time, from ${origin} and JSON`);
const directory = flags.keep ?? scratchDirectory(flags.directory);
await comparison.run(async () => {
  for (const name of comparison.names) await measure(comparison, name, path.join(directory, name), run);
});
