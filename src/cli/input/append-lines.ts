/**
 * Implements `append` for input that is read once, from start to end: pipes, JSON documents, and files without a
 * producer.
 */
import { parseErrorKey } from '../../lib/base/marks.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { shardName } from '../../lib/base/shards.js';
import type { AppenderOptions, Labels, LogboomClient, TopicAppender } from '../../client/index.js';
import { ContentError } from '../../lib/content/content-error.js';
import { LineReader } from '../../lib/content/line-reader.js';
import { describeNotText, notTextHeadBytes } from '../../lib/content/not-text.js';
import { MismatchError } from '../../collect/tailer/common/events.js';
import { encodingMarkOf } from '../../collect/tailer/encoding-mark.js';
import { markOf, markReserveBytes, type LineTimes } from '../../collect/tailer/line-times.js';
import { StoredLines } from '../../collect/tailer/stored-lines.js';
import { lastValuesOf, lineBytesMaxOf } from '../../collect/tailer/stream-sink.js';
import { CommandError } from '../common/failure.js';
import { admitLine, contentFailure, countMark, type LongLinePolicy } from './content.js';
import type { EarlierRuns } from './earlier-runs.js';
import { EventReader } from './event-reader.js';
import type { InputSource } from './sources.js';
import type { LineObserver } from './times.js';
import { storedBy, usedShards, type AppendCommandTotals } from './totals.js';

export interface AppendLinesOptions {
  readonly producerId: string | undefined;
  readonly key?: string | undefined;
  readonly labels?: Labels | undefined;
  readonly fencingToken: string | undefined;
  readonly codec: 'zstd' | 'none';
  readonly encoding: string | undefined;
  readonly binary: boolean;
  readonly longLines: LongLinePolicy;
  /** The user says that the last line of the last source is whole, also without LF. */
  readonly complete: boolean;
  /** With this, records get the times of their lines. */
  readonly times?: LineTimes | undefined;
  /** With this, a record is an event of a JSON document, not a line. */
  readonly events?: { readonly recordsField: string | undefined } | undefined;
  readonly onLine?: LineObserver | undefined;
  readonly onNotice: (message: string) => void;
  /** Unlike a notice, a warning is shown in every output format. */
  readonly onWarning: (message: string) => void;
  readonly earlierRuns?: EarlierRuns | undefined;
  /** Aborts for a graceful stop, in which the lines that were read are still appended. */
  readonly signal: AbortSignal;
  /** These are called when the server stops accepting appends, and when it resumes. */
  readonly onInterruption: (error: Error) => void;
  readonly onResumption: () => void;
}

/**
 * Appends every line of the sources as a record, in bounded memory. With a producer id the lines are its record numbers,
 * counted over all sources in their order, so that lines the server has are skipped once they are shown to be the same.
 *
 * @throws CommandError LINE_TOO_LONG, after everything before was appended; PRODUCER_MISMATCH, PRODUCER_BUSY at once
 */
export async function appendLines(
  client: LogboomClient,
  topic: string,
  sources: readonly InputSource[],
  options: AppendLinesOptions,
  totals: AppendCommandTotals,
): Promise<void> {
  const { producerId, key, labels, fencingToken, codec, signal, onInterruption, onResumption } = options;
  // A new epoch fences what an earlier run, killed a moment ago, may still have in flight.
  const producer: AppenderOptions['producer'] =
    producerId === undefined ? undefined : { id: producerId, takeOver: true };
  const reservedBytes = options.times || options.events ? markReserveBytes : 0;
  const lineBytesMax = Math.max(1, lineBytesMaxOf(await client.cluster.limits(), labels) - reservedBytes);
  const appender = await client.topicAppender(topic, {
    producer,
    key,
    labels,
    fencingToken,
    codec,
    inFlightBatchesMax: 8,
    onInterruption,
    onResumption,
  });
  totals.stored = storedBy(appender);
  const stream = shardName(topic, appender.producerShard ?? 0);
  const count = appender.nextRecordNumber;
  const lastValues = producerId === undefined ? [] : await lastLines(client, stream, producerId, count, signal);
  if (count === 0 && options.earlierRuns?.haveAppended)
    options.onWarning(
      `the server has forgotten producer ${producerId} (producers.expiryMs), so this run starts at the first line, ` +
        'and repeats any that earlier runs have appended',
    );
  let failure: unknown;
  try {
    const stored = new StoredLines(count, lastValues);
    for (const source of sources) {
      // If an unfinished last line grew, a later run would find other content under the same record number.
      const mayGrow = producerId !== undefined && source === sources.at(-1) && source.mayGrow && !options.complete;
      await appendSource(source, !mayGrow, { appender, stored, lineBytesMax, options, totals });
    }
    if (!signal.aborted) stored.checkPassed();
  } catch (error) {
    failure = error instanceof MismatchError ? mismatchFailure(producerId ?? '', error) : error;
  }
  try {
    // The lines before a failure are appended too.
    await appender.close();
  } catch (error) {
    // The server's refusal is the cause of whatever came after it.
    failure = isLogboomError(error) || failure === undefined ? error : failure;
  }
  if (count + appender.appendedRecords > 0) await options.earlierRuns?.noteAppended();
  if (appender.shardCount > 1) totals.shards = usedShards(appender);
  if (failure !== undefined) throw failure as Error;
}

interface Run {
  readonly appender: TopicAppender;
  readonly stored: StoredLines;
  readonly lineBytesMax: number;
  readonly options: AppendLinesOptions;
  readonly totals: AppendCommandTotals;
}

/** @param toEnd whether an incomplete last line is a record once the source ends */
async function appendSource(source: InputSource, toEnd: boolean, run: Run): Promise<void> {
  const { appender, stored, lineBytesMax, options, totals } = run;
  const { encoding, binary, signal, times, onLine } = options;
  const reading = { lineBytesMax, encoding, binary };
  const events = options.events && new EventReader(reading, options.events.recordsField);
  const reader = events ?? new LineReader(reading);
  const take = (): void => {
    const isUsual = reader.oversizeBytes === 0 && reader.warning === undefined;
    if (!isUsual && !admitLine(reader, { file: source.name, line: reader.lineNumber }, lineBytesMax, options, totals))
      return;
    // The time is also parsed from lines that are already stored, because the next line may continue them.
    const timestampNanos = times?.find(reader)?.nanos;
    if (!stored.isPassed) {
      stored.pass(reader, source.name, reader.lineNumber);
      if (stored.isPassed) totals.skipped = stored.count;
      return;
    }
    const { buffer, start, end } = reader;
    const problem = (binary ? undefined : encodingMarkOf(reader)) ?? events?.problem ?? times?.problem;
    // A line that fills the record stays whole; then only the summary reports it.
    const fits = times !== undefined || events !== undefined || end - start + markReserveBytes <= lineBytesMax;
    const attributes = problem !== undefined && fits ? { [parseErrorKey]: markOf(problem) } : undefined;
    if (timestampNanos === undefined && attributes === undefined) appender.enqueueBytes(buffer, start, end);
    else appender.enqueue({ value: buffer.subarray(start, end), timestampNanos, attributes });
    if (problem !== undefined)
      countMark({ file: source.name, line: reader.lineNumber, problem }, totals, options.onNotice);
    if (!events?.problem) onLine?.(reader, source.name, reader.lineNumber, timestampNanos !== undefined);
  };
  const takeAll = async (): Promise<void> => {
    while (reader.next()) {
      if (appender.full) await appender.ready();
      take();
    }
  };
  let head = Buffer.alloc(0);
  try {
    const years = times && (await source.years?.(signal));
    for await (const chunk of source.chunks(signal)) {
      // The check uses the bytes received so far, so that the first line of a pipe is not delayed.
      if (!binary && reader.lineNumber === 0 && head.length < notTextHeadBytes) {
        head = Buffer.concat([head, chunk.subarray(0, notTextHeadBytes)]);
        const kind = describeNotText(head, encoding);
        if (kind !== undefined) throw new ContentError('FORMAT_UNSUPPORTED', kind);
      }
      totals.readBytes += chunk.length;
      times?.select(source.name, source.modifiedMs, years);
      reader.push(chunk);
      await takeAll();
    }
    // A progress bar may still get its LF, and the producer's next run would then count other lines.
    const mayGetLineFeed = signal.aborted ? options.producerId !== undefined : !toEnd && stored.isPassed;
    if (reader instanceof LineReader && !mayGetLineFeed && reader.settle()) await takeAll();
    await appender.ready();
    // An unfinished line that the server already has is compared, and not left for the next run.
    const leavesRest = signal.aborted || (!toEnd && stored.isPassed);
    if (reader instanceof EventReader) {
      reader.close(signal.aborted || !toEnd);
      await takeAll();
      totals.leftBytes += reader.incompleteBytes;
    } else if (leavesRest) totals.leftBytes += reader.incompleteBytes;
    else while (reader.finish()) take();
  } catch (error) {
    throw contentFailure(error, source.name, reader.lineNumber);
  }
}

/**
 * Returns the lines that a producer appended last.
 *
 * @param count how many lines it had appended a moment ago
 * @throws CommandError PRODUCER_BUSY
 */
async function lastLines(
  client: LogboomClient,
  stream: string,
  producerId: string,
  count: number,
  signal: AbortSignal,
): Promise<Buffer[]> {
  const { nextRecordNumber, lastSeq } = await client.producer(stream, producerId);
  if (nextRecordNumber === count) return lastValuesOf(client, stream, lastSeq, signal);
  throw new CommandError(
    'PRODUCER_BUSY',
    `another process is appending as producer ${producerId}, or did so until a moment ago; nothing was appended`,
    'Wait for that process or stop it, then run the same command again. Other input needs another --producer ID.',
  );
}

export function mismatchFailure(producerId: string, { message }: MismatchError): CommandError {
  return new CommandError(
    'PRODUCER_MISMATCH',
    `cannot tell where in the input producer ${producerId} stopped: ${message}; nothing was appended`,
    'Give the --state-dir of the earlier runs, or all of their files in order. To append this input from its first line instead, use another --producer ID.',
  );
}
