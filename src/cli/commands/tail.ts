import { Option, type Command } from 'commander';
import { countArgument, positiveArgument, withCommonOptions } from '../common/context.js';
import type { CommandIo } from '../common/io.js';
import { NameArgument } from '../common/name-arguments.js';
import { attributesOption } from '../output/record-output.js';
import { followStream, type FollowOptions } from './follow-stream.js';
import { addBoundOptions, addStartOptions } from './read.js';

interface TailCommandOptions extends FollowOptions {
  readonly lines: number;
}

const examples = `
Prints the newest records, then new ones as they arrive, until Ctrl-C. After a
lost connection it resumes without gaps or duplicates. It fails if retention
deletes records that it has not read yet, or if the stream is deleted. With
--output text, it prints on exit the --from value to continue with. For a topic
it follows every shard, including shards that are added later.

Examples:
  logboom tail web
  logboom tail web -n 100
  logboom tail web --since 5m
  logboom tail web -n 0 --limit 1
  logboom tail web -n 0 --output raw | grep --line-buffered error
`;

export function addTailCommand(program: Command, io: CommandIo): void {
  const lines = new Option('-n, --lines <n>', 'number of existing records to print first')
    .argParser(countArgument)
    .default(10);
  const command = program
    .command('tail')
    .description('follow a topic or a stream')
    .addArgument(new NameArgument('<stream>', 'name of the topic or stream', 'stream'))
    .addOption(lines)
    .option('-f, --follow', 'ignored: tail always follows')
    .addOption(new Option('--limit <n>', 'exit after this many records').argParser(positiveArgument))
    .addOption(attributesOption())
    .addHelpText('after', examples)
    .action((stream: string, options: TailCommandOptions) =>
      followStream(io, stream, options, { last: options.lines }),
    );
  withCommonOptions(addBoundOptions(addStartOptions(command)), io, ['text', 'json', 'raw']);
}
