/** Writes a corpus that several runs can share: docs/overview/benchmarks.md#the-logs. */
import { parseArgs } from 'node:util';
import { megabytesOption, writeCorpus } from './corpus.js';

const usage = `usage: npx tsx bench/corpus/main.ts DIRECTORY [--megabytes N] [--seed N]
Writes log files of N MB together (1000): from the real logs in LOGBOOM_BENCH_LOGS, or else from made-up ones.`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { megabytes: megabytesOption, seed: { type: 'string' }, help: { type: 'boolean' } },
});
const [directory] = positionals;
if (directory === undefined || positionals.length > 1 || values.help) {
  console.error(usage);
  process.exit(2);
}
const seed = values.seed === undefined ? undefined : Number(values.seed);
console.log(`wrote ${writeCorpus(directory, Number(values.megabytes), seed)}`);
