/** `logboom stream reset-time` repairs the append times of streams that were written while a clock was ahead. */
import type { Command } from 'commander';
import type { LogboomClient, StreamInfo } from '../../../client/index.js';
import { withAction, type Action } from '../../common/action.js';
import { printResult } from '../../common/context.js';
import { CommandError, UsageError } from '../../common/failure.js';
import { formatTime } from '../../common/format.js';
import type { CommandIo } from '../../common/io.js';

interface ResetOptions {
  readonly all?: boolean;
  readonly dryRun?: boolean;
}

/** A smaller lead is skew between this machine's clock and the server's, and needs no reset. */
const aheadMsMax = 60_000;

const isAhead = ({ lastAppendMs = 0 }: StreamInfo): boolean => lastAppendMs > Date.now() + aheadMsMax;

const resetTimeHelp = `
Append time never decreases, so a stream keeps a future time from a clock that
ran ahead. Correct the clock first. This command then sets append times that are
in the future to the current time. Nothing else about the records changes.

Examples:
  logboom stream reset-time --all --dry-run
  logboom stream reset-time web
`;

export function addResetTime(stream: Command, io: CommandIo): void {
  const command = stream
    .command('reset-time')
    .description('reset append times that are in the future')
    .argument('[names...]', 'names of topics, with all their shards, or of single shards')
    .option('--all', 'every stream whose last append time is in the future')
    .option('--dry-run', 'change nothing; list the streams');
  withAction(command, io, resetTimeHelp, resetTimes);
}

/** The name of a topic stands for all its shards, as it does in `read`. Each stream is listed once. */
async function streamsNamed(
  client: LogboomClient,
  names: readonly string[],
  signal: AbortSignal,
): Promise<StreamInfo[]> {
  const streams = new Map<string, StreamInfo>();
  for (const name of names) {
    const first = await client.streams.get(name, { signal });
    const shards = first.shardCount > 1 ? (await client.topics.get(name, { signal })).shards : [first];
    for (const shard of shards) streams.set(shard.name, shard);
  }
  return [...streams.values()];
}

const resetTimes: Action<ResetOptions> = async (client, context, names, { all = false, dryRun = false }) => {
  if (names.length > 0 === all) throw new UsageError('give either names of topics or --all');
  const { signal } = context;
  const ahead: StreamInfo[] = [];
  const infos = all ? client.streams.list({ signal }) : await streamsNamed(client, names, signal);
  for await (const info of infos) if (isAhead(info)) ahead.push(info);
  if (ahead.length === 0)
    context.note(`nothing to reset: no last append time is in the future by this machine's clock`);
  for (const { name, lastAppendMs: fromMs = 0 } of ahead) {
    const after = dryRun ? undefined : await client.streams.resetTime(name, { signal });
    if (after && isAhead(after)) {
      throw new CommandError(
        'APPEND_TIME_AHEAD',
        `the last append time of stream ${name} is still ${formatTime(after.lastAppendMs ?? 0)}`,
        "The server's clock is ahead of this machine's, or the server runs version 0.1.0. See `logboom cluster status`.",
      );
    }
    const toMs = after?.lastAppendMs ?? Date.now();
    const text = `${name}: ${dryRun ? 'would be' : 'was'} set back from ${formatTime(fromMs)} to ${formatTime(toMs)}`;
    await printResult(context, { name, fromMs, toMs, dryRun }, text);
  }
};
