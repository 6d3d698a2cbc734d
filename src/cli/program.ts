import { Command, CommanderError } from 'commander';
import { packageVersion } from '../lib/platform/package-files.js';
import { addCommands } from './all-commands.js';
import {
  exitCode,
  failureJson,
  failureText,
  isWrongUsage,
  NoMatch,
  searchExitCode,
  UsageError,
} from './common/failure.js';
import { expandHomeInOptions } from './common/home-paths.js';
import { watchOutput, type CommandIo } from './common/io.js';
import { helpHint, usageErrorOf } from './common/usage.js';

const examples = `
Examples:
  logboom dev                            run a node
  logboom cluster local -n 3             run a cluster of three on this machine
  logboom demo                           fill the node with made-up logs
  logboom append web access.log          append a file, one record per line
  logboom agent --topic web '*.log'      follow files, and store each line once
  logboom read web --last 20             print the newest records
  logboom tail web                       follow a topic
  logboom search web timeout             print matching lines, as grep does
  logboom query 'level:error db'         search all topics by fields and words
  logboom status                         show health, topics and disk space

Exit codes: 0 success, 1 failure, 2 usage error; search uses those of grep.
\`logboom COMMAND --help\` shows examples of each command.
`;

/** Runs one command line, without the names of program and script, and returns the exit code. */
export async function runCommandLine(args: readonly string[], io: CommandIo): Promise<number> {
  const program = new Command('logboom')
    .description('A partitioned log server and its command line.')
    .version(packageVersion(), '-v, --version', 'print the version')
    .helpOption('-h, --help', 'show help')
    .addHelpText('after', examples)
    // Options after a command belong to that command. "trim", for example, has both options and subcommands.
    .enablePositionalOptions()
    .showSuggestionAfterError();
  const words = args[0] === 'ls' || args[0] === 'rm' ? ['stream', ...args] : args;
  if (words[0] !== '--version' && words[0] !== '-v') await addCommands(program, io, words[0] ?? '');
  for (const command of commandsOf(program)) configure(command, io);
  let chosen = program;
  program.hook('preAction', (_, command) => {
    chosen = command;
    checkOutputVariable(command, io);
    expandHomeInOptions(command, io);
  });
  const outputWritten = watchOutput(io.stdout);
  try {
    await program.parseAsync(words, { from: 'user' });
    // A full disk may show only now, and a truncated output must not pass for a complete one.
    await outputWritten();
    return exitCode.done;
  } catch (error) {
    // commander has printed the help. That is a failure only if the user did not ask for it.
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCode.done : exitCode.usage;
    if (error instanceof NoMatch) return searchExitCode.noMatch;
    const isUsage = error instanceof UsageError;
    const told = isUsage && error.hint === undefined ? new UsageError(error.message, helpHint(chosen)) : error;
    io.stderr.write(wantsJson(args, io) ? failureJson(told) : failureText(told));
    if (chosen.name() === 'search') return searchExitCode.failed;
    return isWrongUsage(error) ? exitCode.usage : exitCode.failed;
  }
}

function commandsOf(command: Command): Command[] {
  return [command, ...command.commands.flatMap(commandsOf)];
}

function configure(command: Command, io: CommandIo): void {
  const width = Math.max(60, Math.min(io.stdout.columns ?? 80, 100));
  if (command.name() === 'delete' || command.name() === 'remove') command.alias('rm');
  command
    .exitOverride((error) => {
      const isHelp = error.exitCode === 0 || error.code === 'commander.help';
      throw isHelp ? error : usageErrorOf(error, command);
    })
    .configureOutput({
      writeOut: (text) => io.stdout.write(text),
      writeErr: (text) => io.stderr.write(text),
      // `runCommandLine` prints these errors like all others.
      outputError: () => {},
      getOutHelpWidth: () => width,
      getErrHelpWidth: () => width,
    });
}

const outputFormats = ['text', 'json', 'raw'];

/** LOGBOOM_OUTPUT applies to all commands, so one that lacks the format falls back to text. */
function checkOutputVariable(command: Command, io: CommandIo): void {
  const wanted = io.env['LOGBOOM_OUTPUT'];
  if (wanted === undefined || outputFormats.includes(wanted)) return;
  const option = command.options.find(({ long }) => long === '--output');
  if (option === undefined || option.argChoices?.includes(wanted)) return;
  throw new UsageError(`LOGBOOM_OUTPUT: "${wanted}" is not valid: it must be one of ${outputFormats.join(', ')}`);
}

/** Scans the raw arguments, so that a script gets JSON errors even if the command line cannot be parsed. */
function wantsJson(args: readonly string[], io: CommandIo): boolean {
  if (args.includes('--json') && ['pipeline', 'agent'].includes(args[0] ?? '')) return true;
  const given = args.flatMap((arg, index) =>
    arg === '--json'
      ? ['json']
      : arg === '--output' || arg === '-o'
        ? [args[index + 1]]
        : (/^(?:--output=|-o)(.*)/.exec(arg)?.slice(1) ?? []),
  );
  return (given.at(-1) ?? io.env['LOGBOOM_OUTPUT']) === 'json';
}
