/** The parts that the benchmarks' command lines share. */
import { statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';

export { countArgument, positiveArgument } from '../../src/cli/common/context.js';

export interface CommonFlags {
  readonly directory: string;
  readonly profile?: string;
}

/** A wrong flag prints the help, and exits with 2. */
export function benchCommand(name: string): Command {
  return new Command(`npm run bench -- ${name}`)
    .showHelpAfterError()
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
    .option('--directory <dir>', 'where the data goes, and so which disk is measured', directoryArgument, tmpdir());
}

export const profileOption = new Option('--profile <dir>', "write CPU profiles of Logboom's threads there");
export const jsonOption = new Option('--json <file>', 'also write the figures to this file');
export const serverFlagOption = repeatable('--server-flag <flag>', 'a further flag of Logboom');

/** Returns the flags of Node.js that `--profile` stands for. */
export function profilingFlags({ profile }: CommonFlags): string[] {
  return profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${path.resolve(profile)}`];
}

/** An option that takes several values, by repetition or, if it has choices, also with commas. */
export function repeatable(
  flags: string,
  description: string,
  choices?: readonly string[],
  defaults = choices ?? [],
): Option {
  return new Option(flags, `${description}${choices ? `: ${choices.join(', ')}` : ''}; repeatable`)
    .default(defaults, defaults === choices ? 'all' : defaults.join() || 'none')
    .argParser((text, earlier: readonly string[]) => {
      const values = choices ? text.split(',') : [text];
      if (choices && !values.every((value) => choices.includes(value)))
        throw new InvalidArgumentError(`it must be one of ${choices.join(', ')}`);
      return earlier === defaults ? values : [...earlier, ...values];
    });
}

export function decimalArgument(text: string): number {
  const value = Number(text);
  if (!Number.isFinite(value) || value <= 0) throw new InvalidArgumentError('it must be a number above 0');
  return value;
}

export function directoryArgument(text: string): string {
  if (!statSync(text, { throwIfNoEntry: false })?.isDirectory())
    throw new InvalidArgumentError('it is not a directory');
  return text;
}

export function expressionArgument(text: string): RegExp {
  try {
    return new RegExp(text);
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}
