import { Option, type Command } from 'commander';
import { countArgument, makeContext, toJsonLine, withCommonOptions, type CommonOptions } from '../common/context.js';
import type { CommandIo } from '../common/io.js';
import {
  needsOneShard,
  readSourceOf,
  shardOption,
  withReadingClient,
  type ShardOptions,
} from '../common/read-source.js';
import { NameArgument } from '../common/name-arguments.js';
import { attributesOption, RecordPrinter, type PrintOptions } from '../output/record-output.js';
import { addBoundOptions, type BoundOptions } from './read.js';

interface ContextCommandOptions extends CommonOptions, BoundOptions, PrintOptions, ShardOptions {
  readonly before: number;
  readonly after: number;
  readonly context?: number;
  readonly sameProducer?: boolean;
}

const examples = `
Prints the records around one record, by position rather than time. The record
itself is marked with >. With --same-producer, only records from the same
producer are shown. For a topic with several shards, give --shard.

Examples:
  logboom context web 4711
  logboom context web 4711 -B 0 -A 50
  logboom context web 4711 --same-producer
  logboom context web 4711 --shard 2
`;

export function addContextCommand(program: Command, io: CommandIo): void {
  const command: Command = program
    .command('context')
    .description('print the records around one record')
    .addArgument(new NameArgument('<stream>', 'name of the topic, or of a shard such as web#2', 'stream'))
    .argument('<seq>', 'position of the record', countArgument)
    .addOption(new Option('-B, --before <n>', 'records before it').argParser(countArgument).default(5))
    .addOption(new Option('-A, --after <n>', 'records after it').argParser(countArgument).default(5))
    .addOption(new Option('-C, --context <n>', 'both').argParser(countArgument))
    .option('--same-producer', 'only records of the same producer')
    .addOption(shardOption())
    .addOption(attributesOption())
    .addHelpText('after', examples)
    .action((stream: string, seq: number, options: ContextCommandOptions) => {
      const side = (name: 'before' | 'after'): number =>
        command.getOptionValueSource(name) === 'default' ? (options.context ?? options[name]) : options[name];
      return context(io, stream, seq, { ...options, before: side('before'), after: side('after') });
    });
  withCommonOptions(addBoundOptions(command), io, ['text', 'json', 'raw']);
}

async function context(io: CommandIo, stream: string, seq: number, options: ContextCommandOptions): Promise<void> {
  const commandContext = makeContext(io, options.output);
  const { before, after, sameProducer, minLsn, stale } = options;
  const { name, isTopic } = readSourceOf(stream, options);
  await withReadingClient(options, async (client) => {
    const { signal, output } = commandContext;
    if (isTopic) {
      const isStale = stale === true || minLsn !== undefined;
      const { shardCount } = await client.readTopicPage(name, { last: 0, stale: isStale, signal });
      if (shardCount > 1) throw needsOneShard(`position ${seq}`, name, shardCount);
    }
    const found = await client.context(name, seq, { before, after, sameProducer, minLsn, stale, signal });
    await new RecordPrinter(commandContext, options).print(found.records, { marked: seq });
    const { beforeCount, afterCount, moreBefore, moreAfter, firstSeq, nextSeq } = found;
    if (options.output !== 'json') {
      const isCut = (moreBefore && beforeCount < before) || (moreAfter && afterCount < after);
      if (isCut)
        commandContext.note(
          `only ${beforeCount} before it and ${afterCount} after it: more would exceed the size limit of a response`,
        );
      return;
    }
    await output.write(toJsonLine({ beforeCount, afterCount, moreBefore, moreAfter, firstSeq, nextSeq }));
  });
}
