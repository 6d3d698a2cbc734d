import { Option, type Command } from 'commander';
import type { LogRecord, Page, ReadOptions } from '../../client/index.js';
import {
  countArgument,
  makeContext,
  positiveArgument,
  timeArgument,
  toJsonLine,
  withCommonOptions,
} from '../common/context.js';
import type { CommonOptions } from '../common/context.js';
import { CommandError, UsageError } from '../common/failure.js';
import { escapeControls, formatTime, plural } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import {
  inTermsOfFlags,
  needsOneShard,
  readSourceOf,
  shardOption,
  withReadingClient,
  type ShardOptions,
} from '../common/read-source.js';
import { NameArgument, NameOption } from '../common/name-arguments.js';
import { attributesOption, noRecordsText, RecordPrinter, type PrintOptions } from '../output/record-output.js';
import { followStream } from './follow-stream.js';

interface ReadCommandOptions extends CommonOptions, BoundOptions, PrintOptions, ShardOptions {
  readonly from?: number;
  readonly since?: number;
  readonly last?: number;
  readonly pageToken?: string;
  readonly reverse?: boolean;
  readonly follow?: boolean;
  readonly limit?: number;
  readonly to?: number;
  readonly until?: number;
  readonly archive?: string;
  readonly partial?: boolean;
}

const examples = `
By default, reads the whole stream from the oldest record, or from the newest
with --reverse. TIME is ISO 8601 (2026-01-31T12:00:00Z), 18:00, yesterday, an
age (10m), Unix time, or the output of date. It is compared with append time.

The shards of a topic are merged by append time, and each record is shown with
its shard. --from, --to and --min-lsn need a single shard: use --shard N.

At the end, prints a page token from which a later read can continue. It goes to
standard error, or with --output json into a last line as next_page_token.
--output raw prints each record's bytes and an LF, and no token. In JSON, a
record that is not valid UTF-8 has value_base64 instead of value.

Lost records are left out and reported. The read goes on to its end, and then
exits with 1, unless you give --partial.

A read includes every acknowledged append, which requires a leader. With --stale
or --min-lsn any replica can answer, even without a leader. --output json gives
each record's lsn, and the applied LSN in the last line.

--archive reads the files of an export, including records that retention has
deleted. Its page tokens also work without it, and the other way round. The
topic may be left out.

Examples:
  logboom read web --last 20
  logboom read web --last 20 --attributes
  logboom read web --since 10m --limit 100
  logboom read web --since 2026-01-31T12:00Z --until 2026-01-31T13:00Z
  logboom read web --from 100 --to 199
  logboom read web --shard 2 --from 100
  logboom read web --reverse --limit 5
  logboom read web --last 20 --stale
  logboom read web --output raw > copy.log
  logboom read web -n 20 -f
  logboom read --archive lake --since 2026-01-31 --limit 100
  logboom read web -o json |
    jq -r 'select(.seq) | .value // (.value_base64 | @base64d)'
`;

const aboutOtherTimes = `--since and --until of read go by the time of the append, which -a shows.
To select by the times that these records state, use search or query.`;

/** The options that decide how stale a read may be. */
export interface BoundOptions {
  readonly minLsn?: number;
  readonly stale?: boolean;
}

export function addBoundOptions(command: Command): Command {
  return command
    .addOption(
      new Option('--min-lsn <lsn>', 'read from any replica that has applied this LSN of the partition')
        .argParser(countArgument)
        .conflicts(['stale']),
    )
    .option('--stale', 'read from any replica, even if it is behind');
}

/** Adds the start and shard options that `read` and `tail` share. */
export function addStartOptions(command: Command): Command {
  return command
    .addOption(
      new Option('--from <seq>', 'start at this record')
        .argParser(countArgument)
        .conflicts(['since', 'last', 'pageToken']),
    )
    .addOption(
      new Option('--since <time>', 'start at the first record appended at or after this time')
        .argParser(timeArgument)
        .conflicts(['last', 'pageToken']),
    )
    .addOption(new Option('--page-token <token>', 'continue where an earlier read ended'))
    .addOption(shardOption());
}

export function addReadCommand(program: Command, io: CommandIo): void {
  const command = program
    .command('read')
    .description('print records of a topic or a stream')
    .addArgument(new NameArgument('[stream]', 'name of the topic or stream', 'stream'))
    .addOption(
      new Option('-n, --last <n>', 'start with the last N records')
        .argParser(positiveArgument)
        .conflicts(['pageToken']),
    )
    .addOption(
      new Option('-f, --follow', 'keep printing new records, as tail does').conflicts(['reverse', 'to', 'until']),
    )
    .option('-r, --reverse', 'newest first')
    .addOption(new Option('--limit <n>', 'maximum number of records').argParser(positiveArgument))
    .addOption(new Option('--to <seq>', 'stop after this record').argParser(countArgument))
    .addOption(
      new Option('--until <time>', 'only records appended before this time')
        .argParser(timeArgument)
        .conflicts(['reverse']),
    )
    .addOption(
      new NameOption('--archive <export>', 'read the files of this export', 'export').conflicts([
        'follow',
        'minLsn',
        'stale',
      ]),
    )
    .option('--partial', 'succeed even if some of the records are lost')
    .addOption(attributesOption())
    .addHelpText('after', examples)
    .action((stream: string | undefined, options: ReadCommandOptions) => {
      const { follow, last, archive } = options;
      if (stream === undefined && archive === undefined) throw new UsageError('missing required argument stream');
      return follow && stream !== undefined
        ? followStream(io, stream, options, last === undefined ? { sinceMs: 0 } : { last })
        : read(io, stream, options);
    });
  withCommonOptions(addBoundOptions(addStartOptions(command)), io, ['text', 'json', 'raw']);
}

function whereItEnded(
  { end, nextPageToken, nextSeq, shardCount }: Page,
  { reverse, archive }: ReadCommandOptions,
): string {
  if (end === 'limit') return `more with --page-token ${nextPageToken}${reverse ? ' --reverse' : ''}`;
  if (reverse) return 'that was the oldest';
  if (archive !== undefined) return `end of the archive; continue without --archive: --page-token ${nextPageToken}`;
  const place = shardCount > 1 ? 'end of the topic' : `end of the stream, next seq ${nextSeq}`;
  return `${place}; to continue: --page-token ${nextPageToken}`;
}

/** Returns the fields of the last JSON line that describe the stream. */
function stateOf({ shardCount, firstSeq, nextSeq, appliedLsn, filter }: Page): object {
  return { ...(shardCount > 1 ? { shardCount } : { firstSeq, nextSeq, appliedLsn }), filter };
}

/** Returns a test for records beyond `--to` or `--until`, or undefined if neither is given. */
function boundOf({ to, until, reverse }: ReadCommandOptions): ((record: LogRecord) => boolean) | undefined {
  if (to === undefined && until === undefined) return undefined;
  const isBehind = ({ seq }: LogRecord): boolean => to !== undefined && (reverse ? seq < to : seq > to);
  return (record) => isBehind(record) || (until !== undefined && record.appendTimeMs >= until);
}

async function read(io: CommandIo, stream: string | undefined, options: ReadCommandOptions): Promise<void> {
  const context = makeContext(io, options.output);
  const { from: fromSeq, since: sinceMs, last, pageToken, reverse, limit, minLsn, stale, archive } = options;
  const start = { fromSeq, sinceMs, last, pageToken };
  const wanted: ReadOptions = { ...start, reverse, limit, minLsn, stale, archive, signal: context.signal };
  const printer = new RecordPrinter(context, options);
  await withReadingClient(options, async (client) => {
    const named = stream ?? (await client.exports.describe(archive ?? '', { signal: context.signal })).topic;
    const { name, isTopic } = readSourceOf(named, options);
    let end: Page | undefined;
    const isBeyond = boundOf(options);
    let beyond: LogRecord | undefined;
    let isEmpty = true;
    try {
      for await (const page of client[isTopic ? 'readTopicPages' : 'readPages'](name, wanted)) {
        if (options.to !== undefined && page.shardCount > 1) throw needsOneShard('--to', name, page.shardCount);
        if (end === undefined && page.filter !== undefined)
          context.note(`the archive has only the records that passed its filter: ${escapeControls(page.filter)}`);
        if (page.hasEarlierTopic)
          context.note(
            `this leaves out the files of an earlier topic ${named}; SQL reads all: SELECT * FROM archive."${archive}"`,
          );
        const records = isBeyond === undefined ? undefined : [...page];
        beyond = isBeyond && records?.find(isBeyond);
        await printer.print(records?.slice(0, beyond && records.indexOf(beyond)) ?? page, page);
        isEmpty &&= page.recordCount === 0 || (beyond !== undefined && beyond === records?.[0]);
        end = page;
        context.signal.throwIfAborted();
        if (beyond) break;
      }
    } catch (error) {
      // An interrupt is an error, so that a script does not mistake a partial copy for a complete one.
      if (io.interrupted.aborted) throw new CommandError('INTERRUPTED', 'interrupted: not everything was read');
      if (!context.output.closed.aborted) throw inTermsOfFlags(error);
      return;
    }
    const hasBounds = sinceMs !== undefined || options.until !== undefined;
    if (isEmpty && hasBounds) context.note(noRecordsText(options));
    if (printer.hasOtherTimes && hasBounds) context.note(context.messagePalette.dim(aboutOtherTimes));
    if (!end) return;
    // The page token would skip the page's records after the bound, so it is not printed.
    if (beyond) {
      const start = end.shardCount > 1 ? `--since ${formatTime(beyond.appendTimeMs)}` : `--from ${beyond.seq}`;
      const goOn = `more with ${start}${reverse ? ' --reverse' : ''}`;
      if (options.output === 'json') await context.output.write(toJsonLine({ end: 'bound', ...stateOf(end) }));
      else if (options.output === 'text') context.note(context.messagePalette.dim(goOn));
      return;
    }
    if (options.output === 'json')
      await context.output.write(toJsonLine({ nextPageToken: end.nextPageToken, end: end.end, ...stateOf(end) }));
    else if (options.output === 'text') context.note(context.messagePalette.dim(whereItEnded(end, options)));
  });
  if (printer.lostRecords > 0 && !options.partial && !context.output.closed.aborted)
    throw new CommandError('RECORDS_LOST', `the output lacks ${plural(printer.lostRecords, 'lost record')}`);
}
