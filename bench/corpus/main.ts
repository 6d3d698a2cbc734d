/** Writes a corpus that several runs can share: docs/overview/benchmarks.md#the-logs. */
import { Command } from 'commander';
import { countArgument, decimalArgument } from '../support/flags.js';
import { writeCorpus } from './corpus.js';

new Command('npx tsx bench/corpus/main.ts')
  .description('Writes log files from the real logs in LOGBOOM_BENCH_LOGS, or else from made-up ones.')
  .argument('<directory>')
  .option('--megabytes <n>', 'the size of all files together', decimalArgument, 1000)
  .option('--seed <n>', 'the seed of the lines', countArgument)
  .showHelpAfterError()
  .action((directory: string, { megabytes, seed }: { megabytes: number; seed?: number }) => {
    console.log(`wrote ${writeCorpus(directory, megabytes, seed)}`);
  })
  .parse();
