import { fstatSync } from 'node:fs';
import { Option, type Command } from 'commander';
import { orAborted } from '../../../lib/async/abort.js';
import type { Consumer, LogboomClient, RecordLoss } from '../../../client/index.js';
import {
  durationOption,
  interruptionNotes,
  makeContext,
  positiveArgument,
  toJsonLine,
  warn,
  withCommonOptions,
  type CommandContext,
  type CommonOptions,
} from '../../common/context.js';
import { UsageError } from '../../common/failure.js';
import { plural } from '../../common/format.js';
import { written, type CommandIo } from '../../common/io.js';
import { NameArgument, NameOption } from '../../common/name-arguments.js';
import { attributesOption, RecordPrinter, type PrintOptions } from '../../output/record-output.js';
import { withGroupClient } from './hints.js';

interface ConsumeCommandOptions extends CommonOptions, PrintOptions {
  readonly group: string;
  readonly start: 'oldest' | 'newest';
  readonly limit?: number;
  readonly untilEnd?: boolean;
  readonly sessionTimeout: number;
  readonly clientId: string;
}

/** At most so many records are written twice when the output breaks off. */
const pageRecords = 500;
/** How long the command waits for a blocked standard output after an interrupt. */
const outputGraceMs = 2000;

const examples = `
Commands with the same --group share the shards of the topics, and the next one
resumes where the group stopped. Each record is printed at least once, in the
order of its shard. Ctrl-C and SIGTERM commit and leave the group.

A record is committed once it is written to standard output. A pipe takes more
than its reader may use, so take a number of records with -n, not with head;
without -n, the command warns when it commits records that went into a pipe.
Records that retention deleted first are reported on standard error.

Examples:
  logboom consume web --group billing
  logboom consume web,api --group audit --output json
  logboom consume web --group alerts --start newest
  logboom consume web --group billing -n 100
  logboom consume web --group backup --until-end --output raw >> web.log
`;

export function addConsumeCommand(program: Command, io: CommandIo): void {
  const command = program
    .command('consume')
    .description('print the records of topics as a member of a consumer group')
    .addArgument(new NameArgument('<topics>', 'name of the topic, or several with commas between them', 'topics'))
    .addOption(
      new NameOption('-g, --group <name>', 'the group; it is created if it is missing', 'group').makeOptionMandatory(),
    )
    .addOption(
      new Option('--start <end>', 'where a group without checkpoints begins')
        .choices(['oldest', 'newest'])
        .default('oldest'),
    )
    .option('-n, --limit <n>', 'exit after this many records', positiveArgument)
    .option('--until-end', 'exit when the group has consumed all records stored so far')
    .addOption(durationOption('--session-timeout', 'how long the group waits for this member if it dies', '10s'))
    .option('--client-id <name>', 'name of this member in `group describe`', 'logboom-cli')
    .addOption(attributesOption())
    .addHelpText('after', examples)
    .action((list: string, options: ConsumeCommandOptions) => {
      const topics = [...new Set(list.split(',').filter((topic) => topic !== ''))];
      if (topics.length === 0) throw new UsageError('no topic is given');
      if (options.sessionTimeout < 1) throw new UsageError('--session-timeout must be more than 0');
      return withGroupClient(
        options,
        (client) => consume(client, makeContext(io, options.output), topics, options),
        options.group,
      );
    });
  withCommonOptions(command, io, ['text', 'json', 'raw']);
}

async function consume(
  client: LogboomClient,
  context: CommandContext,
  topics: readonly string[],
  options: ConsumeCommandOptions,
): Promise<void> {
  const { group, start, untilEnd, clientId, sessionTimeout: sessionTimeoutMs } = options;
  const { signal } = context;
  const consumer = client.consume(topics, {
    group,
    start,
    untilEnd,
    clientId,
    sessionTimeoutMs,
    commit: 'manual',
    onLoss: (loss) => reportLoss(context, loss),
    ...interruptionNotes(context),
  });
  const outputTimeout = new AbortController();
  let timer: NodeJS.Timeout | undefined;
  const stop = (): void => {
    consumer.stop();
    timer = setTimeout(() => outputTimeout.abort(), outputGraceMs);
  };
  if (signal.aborted) return;
  signal.addEventListener('abort', stop, { once: true });
  try {
    await printAll(consumer, context, { ...options, hasSeveralTopics: topics.length > 1 }, outputTimeout.signal);
  } finally {
    signal.removeEventListener('abort', stop);
    clearTimeout(timer);
  }
}

async function printAll(
  consumer: Consumer,
  context: CommandContext,
  options: ConsumeCommandOptions & { readonly hasSeveralTopics: boolean },
  outputTimeout: AbortSignal,
): Promise<void> {
  const printer = new RecordPrinter(context, options);
  // A topic may grow at any time, so the shard is always shown.
  const style = { withShard: true, withTopic: options.hasSeveralTopics || context.format === 'json' };
  let left = options.limit ?? Number.POSITIVE_INFINITY;
  let hasCommitted = false;
  // The writer cannot learn how much of a pipe was used, and a short output ends before its reader goes away.
  const warnsAtOnce = options.limit === undefined && isPipe(context.io.stdout);
  for await (const page of consumer.pages({ recordsMax: pageRecords })) {
    const records = page.records.slice(0, left);
    const printing = printer.print(records, style).then(() => written(context.io.stdout));
    await orAborted(printing, outputTimeout).catch((error: unknown) => {
      if (!outputTimeout.aborted) throw error;
    });
    const last = records.at(-1);
    if (last === undefined || outputTimeout.aborted || context.output.closed.aborted) break;
    if (warnsAtOnce && !hasCommitted) warnOfPipe(context, options.group);
    consumer.markProcessed(last);
    hasCommitted = true;
    left -= records.length;
    if (left === 0) break;
  }
  const { code } = (context.output.closed.reason ?? {}) as NodeJS.ErrnoException;
  if (hasCommitted && !warnsAtOnce && code === 'EPIPE') warnOfPipe(context, options.group);
}

function isPipe(stream: CommandIo['stdout']): boolean {
  return 'fd' in stream && typeof stream.fd === 'number' && fstatSync(stream.fd).isFIFO();
}

function warnOfPipe(context: CommandContext, group: string): void {
  const warning =
    `records are committed when they enter the pipe, so group ${group} skips those that its reader leaves unused. ` +
    'Take a few with -n, not with head; `logboom group reset` goes back.';
  warn(context, warning);
}

/** Reports the loss in every output format, so that it is never silent. */
function reportLoss({ io, format, messagePalette }: CommandContext, loss: RecordLoss): void {
  const { topic, shard, firstSeq, nextSeq } = loss;
  const text = `lost ${plural(nextSeq - firstSeq, 'record')} to retention: ${topic} shard ${shard}, seq ${firstSeq} to ${nextSeq - 1}`;
  io.stderr.write(format === 'json' ? toJsonLine({ lost: loss }) : `${messagePalette.yellow(text)}\n`);
}
