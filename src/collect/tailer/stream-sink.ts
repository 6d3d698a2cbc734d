import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs } from '../../lib/async/backoff.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { encodeLabels, type LabelSet } from '../../client/append/labels.js';
import { isTransient } from '../../client/common/errors.js';
import type { ProducerWriter, Labels, Limits, LogboomClient, ProducerState } from '../../client/index.js';
import { TakenOverError } from './common/events.js';
import type { LineSink, SinkWriter } from './sink.js';

export interface RetryPolicy {
  /** The retry timeout of one call. Infinity retries forever. */
  readonly giveUpAfterMs: number;
  readonly onInterruption: (error: Error) => void;
  readonly onResumption: () => void;
}

export interface StreamSinkOptions extends RetryPolicy {
  readonly stream: string;
  readonly producerId: string;
  /** A later run may resume this producer, so its position is worth storing. */
  readonly isResumable: boolean;
  /** Whether a key has chosen the shard. */
  readonly keyed?: boolean;
  readonly labels?: Labels | undefined;
  readonly fencingToken: string | undefined;
  readonly codec: 'zstd' | 'none';
  /** Aborts all calls except those of the writer. */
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
const batchBytesMax = 1024 * 1024;
/** After this timeout, a run with `--follow` opens a new writer. */
const writerTimeoutMs = 60_000;

/** Returns the bytes that labels add to each record if the cluster accepts them only as attributes. */
const labelBytesOf = (labels: Labels | undefined): number => encodeLabels(labels)?.bytes.length ?? 0;

/** The limit is the same before and after a cluster upgrade, so that a line is always cut at the same place. */
export const lineBytesMaxOf = (limits: Limits, labels: Labels | undefined): number =>
  Math.max(1, limits.recordBytes - encodingBytesMax - labelBytesOf(labels));

/** Retries while the server is unavailable or refuses temporarily. The call must be idempotent. */
export async function withRetries<Result>(
  call: () => Promise<Result>,
  policy: RetryPolicy,
  signal: AbortSignal,
): Promise<Result> {
  const startedMs = performance.now();
  let isReported = false;
  for (let failures = 1; ; failures++)
    try {
      const result = await call();
      if (isReported) policy.onResumption();
      return result;
    } catch (error) {
      const waitedMs = performance.now() - startedMs;
      if (!isTransient(error) || waitedMs >= policy.giveUpAfterMs) throw error;
      signal.throwIfAborted();
      if (!isReported && waitedMs >= quietMs) {
        isReported = true;
        policy.onInterruption(error as Error);
      }
      await sleep(backoffMs({ minMs: 50, maxMs: 2000 }, failures), undefined, { signal });
    }
}

/** A producer of a Logboom stream. */
export class StreamSink implements LineSink {
  readonly lineBytesMax: number;
  readonly batchBytes: number;
  readonly labels: LabelSet | undefined;
  readonly hasLabelSets: boolean;
  readonly checkpointLimits: Limits['checkpoints'];
  /**
   * The scope of the record numbers. A checkpoint is invalid for another cluster, or for a later stream of the same
   * name.
   */
  readonly key: SinkKey;
  /** The server knew no records of the producer when the run began. */
  readonly isProducerNew: boolean;
  appendedRecords = 0;
  appendedBytes = 0;
  firstSeq: number | undefined;
  lastSeq: number | undefined;
  readonly #client: LogboomClient;
  readonly #options: StreamSinkOptions;
  #writer: ProducerWriter<Limits> | undefined;
  #isInterrupted = false;

  static async of(client: LogboomClient, options: StreamSinkOptions): Promise<StreamSink> {
    const { stream, producerId, signal } = options;
    const [cluster, producer] = await withRetries(
      () => Promise.all([client.cluster.describe({ signal }), client.producer(stream, producerId, { signal })]),
      // Only a run with `--follow` waits for a server that it has never reached.
      { ...options, giveUpAfterMs: options.giveUpAfterMs === Infinity ? Infinity : 0 },
      signal,
    );
    return new StreamSink(client, options, cluster, producer);
  }

  private constructor(
    client: LogboomClient,
    options: StreamSinkOptions,
    { clusterId, limits }: { clusterId: string; limits: Limits },
    { streamEpoch, nextRecordNumber }: ProducerState,
  ) {
    this.isProducerNew = nextRecordNumber === 0;
    this.#client = client;
    // An outage is reported once, even if it outlasts several writers.
    this.#options = {
      ...options,
      onInterruption: (error) => {
        if (!this.#isInterrupted) options.onInterruption(error);
        this.#isInterrupted = true;
      },
      onResumption: () => {
        if (this.#isInterrupted) options.onResumption();
        this.#isInterrupted = false;
      },
    };
    this.lineBytesMax = lineBytesMaxOf(limits, options.labels);
    // The last line may be of the largest size. Half of the rest is left for the position.
    this.batchBytes = Math.max(1, Math.min(batchBytesMax, Math.floor((limits.batchBytes - limits.recordBytes) / 2)));
    this.labels = encodeLabels(options.labels);
    this.hasLabelSets = limits.labels !== undefined;
    this.checkpointLimits = options.isResumable ? limits.checkpoints : undefined;
    this.key = { clusterId, stream: options.stream, streamEpoch, producer: options.producerId };
  }

  async peek(signal: AbortSignal): ReturnType<LineSink['peek']> {
    const { stream, producerId } = this.#options;
    const { checkpoints } = this.#client;
    const found = await withRetries(() => checkpoints.read(stream, producerId, { signal }), this.#options, signal);
    return { nextNumber: found.nextRecordNumber, saved: found.entries };
  }

  async open(signal: AbortSignal): Promise<SinkWriter> {
    const { stream, producerId, fencingToken, codec, keyed, onInterruption, onResumption } = this.#options;
    const { checkpoints } = this.#client;
    const retries = { giveUpAfterMs: writerTimeoutMs, onInterruption, onResumption };
    const options = { fencingToken, codec, keyed, signal, inFlightBatchesMax: 8, ...retries };
    const open = (): Promise<ProducerWriter<Limits>> =>
      this.checkpointLimits
        ? checkpoints.writer(stream, producerId, options)
        : checkpoints.plainWriter(stream, producerId, options);
    const writer = (this.#writer = await withRetries(open, this.#options, signal));
    const { saved, limits } = writer;
    this.#checkStream(saved);
    return {
      nextNumber: saved.nextRecordNumber,
      saved: saved.entries,
      limits: { ...limits, changeEntries: limits.checkpoints?.changeEntries ?? 0 },
      send: (records, edit) => writer.send(records, edit),
      close: () => writer.close(),
    };
  }

  async reopen(failure: unknown, signal: AbortSignal): Promise<SinkWriter> {
    const isOutage = isTransient(failure) && this.#options.giveUpAfterMs === Infinity;
    const isForgotten =
      (isLogboomError(failure, 'PRODUCER_GAP') || isLogboomError(failure, 'CHECKPOINT_MISMATCH')) &&
      Number(failure.facts['next_record_number']) === 0;
    // An attempt whose response was lost may have stored the batch, and retention may have deleted it since.
    const isOverlap = isLogboomError(failure, 'PRODUCER_OVERLAP');
    if (!isOutage && !isForgotten && !isOverlap) throw failure;
    const now = await this.#producer(signal);
    this.#checkStream(now);
    const { epoch = 0, nextRecordNumber = 0 } = this.#writer?.saved ?? {};
    if (now.epoch > epoch || (now.epoch < epoch && now.nextRecordNumber > nextRecordNumber))
      throw isOutage ? new TakenOverError('another process has appended during the outage') : failure;
    if (now.nextRecordNumber > nextRecordNumber) this.lastSeq = now.lastSeq;
    return this.open(signal);
  }

  async isCurrent(): Promise<boolean> {
    return (await this.#producer(this.#options.signal)).epoch === this.#writer?.saved.epoch;
  }

  onStored(recordCount: number, valueBytes: number): void {
    this.appendedRecords += recordCount;
    this.appendedBytes += valueBytes;
    this.firstSeq ??= this.#writer?.firstSeq;
    this.lastSeq = this.#writer?.lastSeq ?? this.lastSeq;
    this.#options.onResumption();
  }

  async lastValues(): Promise<Buffer[]> {
    const { stream, signal } = this.#options;
    const { lastSeq } = await this.#producer(signal);
    return withRetries(() => lastValuesOf(this.#client, stream, lastSeq, signal), this.#options, signal);
  }

  #producer(signal: AbortSignal): Promise<ProducerState> {
    const { stream, producerId } = this.#options;
    return withRetries(() => this.#client.producer(stream, producerId, { signal }), this.#options, signal);
  }

  #checkStream({ streamEpoch }: { readonly streamEpoch: number }): void {
    if (streamEpoch === this.key.streamEpoch) return;
    const message = `The stream ${JSON.stringify(this.key.stream)} was restored or created again; run the command again.`;
    throw new LogboomError('STREAM_EPOCH_MISMATCH', message);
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
