import { randomInt } from 'node:crypto';
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises';
import { backoffMs } from '../../lib/async/backoff.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { encodeLabels } from '../../client/append/labels.js';
import { isRetryable } from '../../client/common/errors.js';
import type { Appender, Labels, Limits, LogboomClient, ProducerState } from '../../client/index.js';
import type { Batch } from './batch.js';
import type { Sink } from './sink.js';

export interface RetryPolicy {
  /** For one call; Infinity waits without end. */
  readonly giveUpAfterMs: number;
  readonly onInterruption: (error: Error) => void;
  readonly onResumption: () => void;
}

export interface StreamSinkOptions extends RetryPolicy {
  readonly stream: string;
  readonly producerId: string;
  readonly labels?: Labels | undefined;
  readonly fencingToken: string | undefined;
  readonly codec: 'zstd' | 'none';
  /** Ends the wait for everything but `send`. */
  readonly signal: AbortSignal;
}

export interface SinkKey {
  readonly clusterId: string;
  readonly stream: string;
  readonly streamEpoch: number;
  readonly producer: string;
}

/** Encoding adds this much to a value at most: the field's tag and its length. */
const encodingBytesMax = 6;
const comparedRecordsMax = 5000;
/** Shorter interruptions, such as an election, are not worth a notice. */
const quietMs = 1000;
/** The caller cuts and bounds the batches, and waits for an absent server. */
const appenderLimits = {
  batchBytesMax: Infinity,
  batchRecordsMax: Infinity,
  pendingBytesMax: Infinity,
  pendingRecordsMax: Infinity,
  inFlightBatchesMax: 8,
  giveUpAfterMs: 3000,
};

/** What labels add to each record where the cluster takes them only as attributes. */
const labelBytesOf = (labels: Labels | undefined): number => encodeLabels(labels)?.bytes.length ?? 0;

/** The same before and after an upgrade of the cluster, so that a line is cut alike. */
export const lineBytesMaxOf = (limits: Limits, labels: Labels | undefined): number =>
  Math.max(1, limits.recordBytes - encodingBytesMax - labelBytesOf(labels));

/** Calls again while the server is absent or refuses for now. Only for calls that do no harm when they are repeated. */
export async function withRetries<Result>(
  call: () => Promise<Result>,
  policy: RetryPolicy,
  signal: AbortSignal,
): Promise<Result> {
  const startedMs = performance.now();
  let isTold = false;
  for (let failures = 1; ; failures++)
    try {
      const result = await call();
      if (isTold) policy.onResumption();
      return result;
    } catch (error) {
      const waitedMs = performance.now() - startedMs;
      const mayPass = isRetryable(error, true) || isLogboomError(error, 'DEADLINE_EXCEEDED');
      if (!mayPass || waitedMs >= policy.giveUpAfterMs) throw error;
      signal.throwIfAborted();
      if (!isTold && waitedMs >= quietMs) {
        isTold = true;
        policy.onInterruption(error as Error);
      }
      await sleep(backoffMs({ minMs: 50, maxMs: 2000 }, failures), undefined, { signal });
    }
}

/** A producer of a Logboom stream. */
export class StreamSink implements Sink {
  readonly nextNumber: number;
  readonly lineBytesMax: number;
  readonly batchLinesMax: number;
  readonly batchBytes: number;
  /** Whose numbers these are: a checkpoint holds for no other cluster, and for no later stream of the same name. */
  readonly key: SinkKey;
  /** What this sink has stored. */
  appendedRecords = 0;
  appendedBytes = 0;
  firstSeq: number | undefined;
  lastSeq: number | undefined;
  readonly #client: LogboomClient;
  readonly #options: StreamSinkOptions;
  readonly #streamEpoch: number;
  readonly #epoch: number;
  readonly #lastSeqAtOpen: number | undefined;
  /** Aborted by the signal that it was opened with. */
  #appender: Appender | undefined;

  static async open(client: LogboomClient, options: StreamSinkOptions): Promise<StreamSink> {
    const { stream, producerId, signal } = options;
    const [cluster, producer] = await withRetries(
      () => Promise.all([client.cluster.describe({ signal }), client.producer(stream, producerId, { signal })]),
      // Only a follower waits for a server that it has never seen.
      { ...options, giveUpAfterMs: options.giveUpAfterMs === Infinity ? Infinity : 0 },
      signal,
    );
    return new StreamSink(client, options, cluster, producer);
  }

  private constructor(
    client: LogboomClient,
    options: StreamSinkOptions,
    { clusterId, limits }: { clusterId: string; limits: Limits },
    producer: ProducerState,
  ) {
    this.#client = client;
    this.#options = options;
    this.#streamEpoch = producer.streamEpoch;
    // Fences earlier runs. The step is random so that two runs that start together do not get the same epoch.
    this.#epoch = producer.epoch + randomInt(1, 1001);
    this.#lastSeqAtOpen = producer.lastSeq;
    this.nextNumber = producer.nextRecordNumber;
    this.lineBytesMax = lineBytesMaxOf(limits, options.labels);
    // Halved, because a record's framing may take more than the four bytes that are counted for it.
    const batchBytes = Math.max(
      1,
      Math.min(4 * 1024 * 1024, (limits.batchBytes - limits.recordBytes - encodingBytesMax) / 2),
    );
    // Half of a batch is left for the labels of its lines.
    const labelBytes = labelBytesOf(options.labels);
    this.batchBytes = labelBytes === 0 ? batchBytes : Math.ceil(batchBytes / 2);
    this.batchLinesMax = Math.min(limits.batchRecords, Math.max(1, Math.floor(this.batchBytes / labelBytes)));
    this.key = { clusterId, stream: options.stream, streamEpoch: producer.streamEpoch, producer: options.producerId };
  }

  async send(
    firstRecordNumber: number,
    values: readonly Buffer[],
    signal: AbortSignal,
  ): Promise<'stored' | 'forgotten'> {
    try {
      await withRetries(() => this.#append(firstRecordNumber, values, signal), this.#options, signal);
    } catch (error) {
      const next = isLogboomError(error) ? Number(error.facts['next_record_number']) : NaN;
      if (isLogboomError(error, 'PRODUCER_GAP') && next === 0) return 'forgotten';
      if (!isLogboomError(error, 'PRODUCER_OVERLAP') || !(next >= firstRecordNumber + values.length)) throw error;
      // An attempt whose answer was lost has stored them, and retention has deleted them since. Records that are still there
      // would have been answered as a repeat: they are another process's.
      if (await withRetries(() => this.#hasRecords(signal), this.#options, signal)) throw error;
    }
    this.appendedRecords += values.length;
    for (const value of values) this.appendedBytes += value.length;
    return 'stored';
  }

  async sendTogether(firstNumber: number, parts: readonly Batch[], signal: AbortSignal): Promise<number> {
    if (this.#appender?.nextRecordNumber !== firstNumber) {
      this.#appender?.abort();
      this.#appender = await this.#openAppender(signal).catch(() => undefined);
    }
    const appender = this.#appender;
    if (appender?.nextRecordNumber !== firstNumber) return 0;
    const { appendedRecords, appendedBytes } = appender;
    try {
      let flushed: Promise<void> | undefined;
      for (const part of parts) {
        // Filled and flushed in one turn, so that the appender makes one batch of it.
        part.forEach((buffer, start, end) => appender.enqueueBytes(buffer, start, end));
        flushed = appender.flush();
        // The last flush fails too.
        flushed.catch(() => {});
        // Lets this part leave while the next is encoded.
        await turn();
      }
      await flushed;
    } catch {
      appender.abort();
      this.#appender = undefined;
    }
    this.#notePositions(appender);
    let records = appender.appendedRecords - appendedRecords;
    this.appendedRecords += records;
    this.appendedBytes += appender.appendedBytes - appendedBytes;
    return parts.filter(({ count }) => (records -= count) >= 0).length;
  }

  lastValues(): Promise<Buffer[]> {
    const { stream, signal } = this.#options;
    const lastSeq = this.lastSeq ?? this.#lastSeqAtOpen;
    return withRetries(() => lastValuesOf(this.#client, stream, lastSeq, signal), this.#options, signal);
  }

  async #append(firstRecordNumber: number, values: readonly Buffer[], signal: AbortSignal): Promise<void> {
    const { stream, producerId: id, labels, fencingToken, codec } = this.#options;
    const producer = { id, epoch: this.#epoch, firstRecordNumber };
    const options = { producer, labels, fencingToken, codec, expectedEpoch: this.#streamEpoch, signal };
    this.#notePositions(await this.#client.append(stream, values, options));
  }

  #notePositions({ firstSeq, lastSeq }: Pick<Appender, 'firstSeq' | 'lastSeq'>): void {
    this.firstSeq ??= firstSeq;
    if (lastSeq !== undefined) this.lastSeq = Math.max(lastSeq, this.lastSeq ?? lastSeq);
  }

  async #openAppender(signal: AbortSignal): Promise<Appender | undefined> {
    const { stream, producerId: id, labels, fencingToken, codec } = this.#options;
    const producer = { id, epoch: this.#epoch };
    const appender = await this.#client.appender(stream, {
      producer,
      labels,
      fencingToken,
      codec,
      signal,
      ...appenderLimits,
    });
    // It is bound to the stream of that name as it is now, which may be a later one.
    const state = await this.#client.producer(stream, id, { signal }).catch(() => undefined);
    if (state?.streamEpoch === this.#streamEpoch) return appender;
    appender.abort();
    return undefined;
  }

  async #hasRecords(signal: AbortSignal): Promise<boolean> {
    const { stream, producerId } = this.#options;
    const { lastSeq } = await this.#client.producer(stream, producerId, { signal });
    return (await lastValuesOf(this.#client, stream, lastSeq, signal)).length > 0;
  }
}

/** Whether the server says that the stream of another sink was deleted. */
export async function isStreamGone(client: LogboomClient, key: SinkKey, signal: AbortSignal): Promise<boolean> {
  try {
    const { streamEpoch } = await client.producer(key.stream, key.producer, { signal, deadlineMs: 1000 });
    return streamEpoch !== key.streamEpoch;
  } catch (error) {
    return isLogboomError(error, 'STREAM_NOT_FOUND');
  }
}

/** The newest records of the producer whose last one is at `lastSeq`, oldest first; none when retention has deleted them. */
export async function lastValuesOf(
  client: LogboomClient,
  stream: string,
  lastSeq: number | undefined,
  signal: AbortSignal,
): Promise<Buffer[]> {
  if (lastSeq === undefined) return [];
  try {
    const around = { before: comparedRecordsMax - 1, after: 0, sameProducer: true, signal };
    return (await client.context(stream, lastSeq, around)).records.map(({ value }) => Buffer.from(value));
  } catch (error) {
    if (isLogboomError(error, 'RECORD_TRIMMED')) return [];
    throw error;
  }
}
