/** Implements `tail` and `read --follow`. */
import type { TailPage } from '../../client/index.js';
import { interruptionNotes, makeContext, type CommonOptions } from '../common/context.js';
import type { CommandIo } from '../common/io.js';
import { inTermsOfFlags, readSourceOf, withReadingClient, type ShardOptions } from '../common/read-source.js';
import { noRecordsText, RecordPrinter, type PrintOptions } from '../output/record-output.js';

export interface FollowOptions extends CommonOptions, PrintOptions, ShardOptions {
  readonly from?: number;
  readonly since?: number;
  readonly pageToken?: string;
  readonly limit?: number;
  readonly minLsn?: number;
  readonly stale?: boolean;
}

/**
 * Returns the flag that resumes after a page whose last `unprinted` records were not printed. A page token can resume
 * only after a whole page.
 */
function resumeFlag({ batches, shardCount, nextPageToken }: TailPage, unprinted: number): string | undefined {
  if (shardCount > 1)
    return unprinted === 0
      ? `--page-token ${nextPageToken}`
      : 'no page token for this exact position; `logboom read --limit` always prints one';
  const last = batches.at(-1);
  return last && `--from ${last.firstSeq + last.windowOffset + last.recordCount - unprinted}`;
}

/** @param defaultStart where to begin when the options name no place */
export async function followStream(
  io: CommandIo,
  stream: string,
  options: FollowOptions,
  defaultStart: { last: number } | { sinceMs: number },
): Promise<void> {
  const context = makeContext(io, options.output);
  const { from: fromSeq, since: sinceMs, pageToken, minLsn, stale } = options;
  const named = fromSeq !== undefined || sinceMs !== undefined || pageToken !== undefined;
  const start = named ? { fromSeq, sinceMs, pageToken } : defaultStart;
  const { name, isTopic } = readSourceOf(stream, options);
  await withReadingClient(options, async (client) => {
    const printer = new RecordPrinter(context, options);
    let left = options.limit ?? Number.POSITIVE_INFINITY;
    let goOn: string | undefined;
    try {
      // A tail is silent until a record arrives, so a read checks whether there are any.
      if (sinceMs !== undefined && options.output !== 'json') {
        const first = { sinceMs, limit: 1, minLsn, stale, signal: context.signal };
        // Errors are ignored here, because the tail reports or retries them.
        const page = await client[isTopic ? 'readTopicPage' : 'readPage'](name, first).catch(() => undefined);
        if (page?.recordCount === 0) context.note(`${noRecordsText(options)} so far; waiting`);
      }
      const pages = client[isTopic ? 'tailTopicPages' : 'tailPages'](name, {
        ...start,
        minLsn,
        stale,
        signal: context.signal,
        ...interruptionNotes(context),
      });
      for await (const page of pages) {
        await printer.print(page.recordCount > left ? [...page].slice(0, left) : page, page);
        goOn = resumeFlag(page, Math.max(0, page.recordCount - left));
        left -= page.recordCount;
        if (left <= 0) break;
      }
    } catch (error) {
      // An interrupt is the normal way to end a tail.
      if (!context.signal.aborted) throw inTermsOfFlags(error);
    }
    const isRead = options.output === 'text' && !context.output.closed.aborted;
    if (isRead && goOn !== undefined) context.note(context.messagePalette.dim(`to continue: ${goOn}`));
  });
}
