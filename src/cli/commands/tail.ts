import { Option } from 'commander';
import type { Command } from 'commander';
import type { TailPage } from '../../client/index.js';
import { countArgument, makeContext, positiveArgument, withClient, withCommonOptions } from '../common/context.js';
import type { CommonOptions } from '../common/context.js';
import type { CommandIo } from '../common/io.js';
import { RecordPrinter } from '../output/record-output.js';
import { addBoundOptions, addStartOptions, noRecordsText } from './read.js';
import type { BoundOptions } from './read.js';

interface TailCommandOptions extends CommonOptions, BoundOptions {
  readonly lines: number;
  readonly from?: number;
  readonly since?: number;
  readonly pageToken?: string;
  readonly limit?: number;
}

const examples = `
Prints the newest records and then what is appended, until Ctrl-C. A lost
connection is resumed without a gap or a repeat; when retention overtakes the
reader, or the stream is deleted, it ends with an error that says so. With
--output text it says at its end with which --from to go on.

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
    .description('follow a stream')
    .argument('<stream>', 'name of the stream')
    .addOption(lines)
    .addOption(new Option('--limit <n>', 'end after so many records').argParser(positiveArgument))
    .addHelpText('after', examples)
    .action((stream: string, options: TailCommandOptions) => tail(io, stream, options));
  withCommonOptions(addBoundOptions(addStartOptions(command)), io, ['text', 'json', 'raw']);
}

/** Position behind the page's last record; its own `nextSeq` is that of the stream. */
function endOf({ batches }: TailPage): number {
  const last = batches.at(-1);
  return last === undefined ? 0 : last.firstSeq + last.windowOffset + last.recordCount;
}

async function tail(io: CommandIo, stream: string, options: TailCommandOptions): Promise<void> {
  const context = makeContext(io, options.output);
  const { from: fromSeq, since: sinceMs, pageToken, minLsn, stale } = options;
  const named = fromSeq !== undefined || sinceMs !== undefined || pageToken !== undefined;
  const start = named ? { fromSeq, sinceMs, pageToken } : { last: options.lines };
  await withClient(options, async (client) => {
    const printer = new RecordPrinter(context);
    let left = options.limit ?? Number.POSITIVE_INFINITY;
    let nextSeq: number | undefined;
    try {
      // The tail itself says nothing until a record comes.
      if (sinceMs !== undefined && options.output !== 'json') {
        const first = { sinceMs, limit: 1, minLsn, stale, signal: context.signal };
        // What is wrong with the stream or the server is for the tail to report, or to wait out.
        const page = await client.readPage(stream, first).catch(() => undefined);
        if (page?.recordCount === 0) context.note(`${noRecordsText(options)} so far; waiting`);
      }
      const pages = client.tailPages(stream, {
        ...start,
        minLsn,
        stale,
        signal: context.signal,
        onInterruption: (error) => context.note(context.messagePalette.yellow(`${error.message}; resuming`)),
        onResumption: () => context.note(context.messagePalette.green('resumed')),
      });
      for await (const page of pages) {
        await printer.print(page.recordCount > left ? [...page].slice(0, left) : page);
        nextSeq = endOf(page) - Math.max(0, page.recordCount - left);
        left -= page.recordCount;
        if (left <= 0) break;
      }
    } catch (error) {
      // An interrupt is its ordinary end.
      if (!context.signal.aborted) throw error;
    }
    const isRead = options.output === 'text' && !context.output.closed.aborted;
    if (isRead && nextSeq !== undefined)
      context.note(context.messagePalette.dim(`what comes later: --from ${nextSeq}`));
  });
}
