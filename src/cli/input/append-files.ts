/** Implements `append --follow` and `append --producer` for regular files with the tailer. */
import { randomUUID } from 'node:crypto';
import path from 'node:path';
import type { LogboomClient } from '../../client/index.js';
import { CheckpointFile, noCheckpoints, removeObsolete } from '../../collect/tailer/checkpoints.js';
import type { LocalCheckpoints } from '../../collect/tailer/checkpoints.js';
import { MismatchError, TakenOverError } from '../../collect/tailer/common/events.js';
import type { TailerLoss, TailerEvent } from '../../collect/tailer/common/events.js';
import { lineBytesMaxWith } from '../../collect/tailer/line-times.js';
import type { HistoryFilter } from '../../collect/tailer/common/paths.js';
import { isStreamGone, StreamSink, withRetries, type SinkKey } from '../../collect/tailer/stream-sink.js';
import { tailFiles } from '../../collect/tailer/tailer.js';
import { CommandError, describeFileProblem } from '../common/failure.js';
import { formatBytes } from '../common/format.js';
import { stateHome } from '../common/home-paths.js';
import type { CommandIo } from '../common/io.js';
import { mismatchFailure, type AppendLinesOptions } from './append-lines.js';
import { admitLine, contentFailure, countMark } from './content.js';
import { listedMax, type AppendCommandTotals } from './totals.js';

export interface AppendFilesOptions extends AppendLinesOptions, StateOptions {
  readonly follow: boolean;
  readonly history: HistoryFilter;
}

/** @throws CommandError PRODUCER_MISMATCH, PRODUCER_FENCED, LINE_TOO_LONG */
export async function appendFiles(
  client: LogboomClient,
  topic: string,
  paths: readonly string[],
  options: AppendFilesOptions,
  totals: AppendCommandTotals,
): Promise<void> {
  const { producerId = `auto-${randomUUID()}`, follow, signal, times, onLine, onNotice } = options;
  const giveUpAfterMs = follow ? Infinity : 60_000;
  const source = { producerId: options.producerId, key: options.key, labels: options.labels };
  const { stream, shard, shardCount, topicEpoch } = await withRetries(
    () => client.shardOf(topic, source, { signal }),
    { ...options, giveUpAfterMs: follow ? Infinity : 0 },
    signal,
  );
  const isResumable = options.producerId !== undefined;
  const keyed = options.key !== undefined;
  const sink = await StreamSink.of(client, { ...options, isResumable, keyed, stream, producerId, giveUpAfterMs });
  totals.stored = sink;
  // Checkpoints are keyed by topic, because a producer that the server has forgotten may get another shard, and must
  // not read its files again.
  const key = shard === 0 ? sink.key : { ...sink.key, stream: topic, streamEpoch: topicEpoch };
  const checkpoints = isResumable ? await openCheckpoints(client, key, options) : undefined;
  if (sink.isProducerNew && ((await checkpoints?.load())?.firstNumber ?? 0) > 0)
    options.onWarning(
      `the server has forgotten producer ${producerId} (producers.expiryMs), so this run continues from the local checkpoint; ` +
        'if the last run was killed, the lines of its last second may be appended again',
    );
  // Messages name a file as the user did.
  const names = new Map(paths.map((given) => [path.resolve(given), given]));
  const nameOf = (file: string): string => names.get(file) ?? file;
  try {
    await tailFiles(
      {
        paths,
        sink,
        checkpoints,
        follow,
        signal,
        history: options.history,
        encoding: options.encoding,
        binary: options.binary,
        isComplete: options.complete,
        times,
        onLine: (line, file, lineNumber, hasTime, problem) => {
          if (problem !== undefined) countMark({ file: nameOf(file), line: lineNumber, problem }, totals, onNotice);
          onLine?.(line, nameOf(file), lineNumber, hasTime);
        },
        judgeLine: (line, file, lineNumber) =>
          admitLine(
            line,
            { file: nameOf(file), line: lineNumber },
            lineBytesMaxWith(times, sink.lineBytesMax),
            options,
            totals,
          ),
        contentFailure: (error, file, lines) => contentFailure(error, nameOf(file), lines) as Error,
        onEvent: (event) => {
          const file = nameOf(event.file);
          onNotice(eventText({ ...event, file }));
          if (event.type !== 'loss') return;
          totals.lostBytes += event.bytes;
          if (totals.losses.length < listedMax) totals.losses.push({ file, cause: event.cause, bytes: event.bytes });
        },
      },
      totals,
    );
  } catch (error) {
    if (error instanceof MismatchError) throw mismatchFailure(producerId, error);
    if (!(error instanceof TakenOverError)) throw error;
    const reason = sink.appendedRecords > 0 ? 'PRODUCER_FENCED' : 'PRODUCER_BUSY';
    const hint = 'Only one process at a time can append with an ID. Other input needs another --producer ID.';
    throw new CommandError(reason, `another process is appending as producer ${producerId}`, hint);
  } finally {
    if (shardCount > 1) totals.shards = sink.appendedRecords > 0 ? [shard] : [];
  }
}

function eventText(event: TailerEvent): string {
  switch (event.type) {
    case 'absent':
      return `${event.file} does not exist; waiting for it`;
    case 'replaced':
      return `${event.file} was replaced or moved; reading it to its end, and the new file from its beginning`;
    case 'truncated':
      return `${event.file} was truncated; reading the rest from its copy, then the file from its beginning`;
    case 'edited':
      return event.keptLines === undefined
        ? `${event.file} seems to have been edited or written anew; reading it from its beginning, so lines may be appended again`
        : `${event.file} was edited; continuing after line ${event.keptLines}, the last one that was read before`;
    case 'doubted':
      return `${event.file} got a new time and no new bytes, as on a full disk; if its lines were written anew, they are not appended again`;
    case 'unreadable':
      return describeFileProblem(event.error) ?? `${event.file} cannot be read: ${event.error.message}`;
    case 'loss':
      return lossText(event);
  }
}

function lossText({ file, cause, bytes, offset, detail }: TailerLoss): string {
  if (cause === 'damaged')
    return `lost: ${file} (${formatBytes(bytes)}) ${detail}; its content after byte ${offset} was not appended`;
  const what = `${file} was ${cause === 'truncated' ? 'truncated' : 'deleted or moved away'}, and no complete copy was found`;
  return bytes === 0
    ? `${what}; anything written to it after byte ${offset} is lost`
    : `lost: ${what}; at least ${formatBytes(bytes)} after byte ${offset} were not appended`;
}

interface StateOptions {
  readonly stateDir: string | undefined;
  readonly env: CommandIo['env'];
  readonly onNotice: (message: string) => void;
  readonly signal: AbortSignal;
}

/**
 * Opens the local checkpoints of `append --producer`, and handles failures to write them.
 * @throws CommandError STATE_DIRECTORY_UNUSABLE if a directory was given, as do the methods of the result
 */
async function openCheckpoints(client: LogboomClient, key: SinkKey, options: StateOptions): Promise<LocalCheckpoints> {
  const { stateDir, env, onNotice, signal } = options;
  let isTold = false;
  const onFailure = (error: unknown): undefined => {
    if (error instanceof TakenOverError) throw error;
    const problem = `checkpoints cannot be written: ${(error as Error).message}`;
    if (stateDir !== undefined)
      throw new CommandError('STATE_DIRECTORY_UNUSABLE', problem, 'Give a --state-dir that this user can write.');
    // A job in a read-only container, or on a full disk, still runs. Each save tries again.
    if (!isTold) onNotice(`${problem}; without a --state-dir the next run relies on what the server remembers`);
    isTold = true;
  };
  const directory = stateDir ?? stateHome(env);
  if (directory === undefined) {
    onFailure(new Error('the user has no home directory'));
    return noCheckpoints;
  }
  const file = new CheckpointFile(directory, key);
  await file.prepare().catch(onFailure);
  await removeObsolete<SinkKey>(
    directory,
    async (other) => other.clusterId === key.clusterId && isStreamGone(client, other, signal),
  );
  return {
    load: () => file.load().catch(onFailure),
    save: (checkpoint) => file.save(checkpoint).catch(onFailure),
  };
}
