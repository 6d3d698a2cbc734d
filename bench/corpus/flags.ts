/** The command line of the benchmarks that send a corpus. */
import { readdirSync } from 'node:fs';
import { InvalidArgumentError, Option, type Command } from 'commander';
import { decimalArgument, directoryArgument, positiveArgument, type CommonFlags } from '../support/flags.js';
import { scratchDirectory } from '../support/scratch.js';
import { writeCorpus } from './corpus.js';

export const copiesOption = new Option('--copies <n>', 'measure Logboom again with the corpus stored so many times')
  .default(1)
  .argParser((text) => {
    if (positiveArgument(text) > 100) throw new InvalidArgumentError('it must be at most 100');
    return Number(text);
  });

export function withCorpus(command: Command, megabytes = 1000): Command {
  return command
    .argument('[corpus]', 'a directory of plain log files', directoryArgument)
    .option('--megabytes <n>', 'without a corpus, write one of this size for the run', decimalArgument, megabytes);
}

/** Returns the directory of a run's corpus, and prints what it holds. A corpus that is written here is deleted at exit. */
export function prepareCorpus(command: Command): string {
  const [given] = command.args;
  if (given !== undefined) {
    const files = readdirSync(given).length;
    if (files === 0) command.error(`error: ${given} has no files: name a directory of log files, or none`);
    console.log(`corpus: the ${files} files in ${given}`);
    return given;
  }
  const flags = command.opts<CommonFlags & { megabytes: number }>();
  const directory = scratchDirectory(flags.directory);
  console.log(`writing a corpus to ${directory}`);
  console.log(`corpus: ${writeCorpus(directory, flags.megabytes)}`);
  return directory;
}
