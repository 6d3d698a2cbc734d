import { Option } from 'commander';
import type { Command } from 'commander';
import { countArgument, positiveArgument, withCommonOptions } from '../common/context.js';
import type { CommandIo } from '../common/io.js';
import { attributesOption } from '../output/record-output.js';
import { followStream } from './follow-stream.js';
import type { FollowOptions } from './follow-stream.js';
import { addBoundOptions, addStartOptions } from './read.js';

interface TailCommandOptions extends FollowOptions {
  readonly lines: number;
}

const examples = `
Prints the newest records and then what is appended, until Ctrl-C. A lost
connection is resumed without a gap or a repeat; when retention overtakes the
reader, or the stream is deleted, it ends with an error that says so. With
--output text it says at its end with which --from to go on. Of a topic it
follows every shard, also those that are added meanwhile.

Examples:
  logboom tail web
  logboom tail web -n 100
  logboom tail web --since 5m
  logboom tail web -n 0 --limit 1
  logboom tail web -n 0 --output raw | grep --line-buffered error
`;

export function addTailCommand(program: Command, io: CommandIo): void {
  const lines = new Option('-n, --lines <n>', 'newest records to begin with').argParser(countArgument).default(10);
  const command = program
    .command('tail')
    .description('follow a topic or a stream')
    .argument('<stream>', 'name of the topic or stream')
    .addOption(lines)
    .option('-f, --follow', 'accepted out of habit: tail always follows')
    .addOption(new Option('--limit <n>', 'end after so many records').argParser(positiveArgument))
    .addOption(attributesOption())
    .addHelpText('after', examples)
    .action((stream: string, options: TailCommandOptions) =>
      followStream(io, stream, options, { last: options.lines }),
    );
  withCommonOptions(addBoundOptions(addStartOptions(command)), io, ['text', 'json', 'raw']);
}
