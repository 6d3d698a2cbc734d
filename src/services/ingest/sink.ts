/** Where every ingest protocol writes: a body goes in, and the answer comes when its records are durable on a quorum. */
import { setMaxListeners } from 'node:events';
import { shuttingDown } from '../../server/api/common/admission.js';
import { withAnySignal } from '../../lib/async/abort.js';
import { jitteredBackoffMs } from '../../lib/async/backoff.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { secondFeatureLevel } from '../../lib/base/feature-level.js';
import { sleep } from '../../lib/base/ports/clock.js';
import { Codec } from '../../lib/base/ports/compressor.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import { shardName } from '../../lib/base/shards.js';
import { freeBytes, hasOwnMemory } from '../../lib/platform/free-bytes.js';
import { validateStreamName } from '../../core/streams/index.js';
import { bodyTooLarge, notConfirmed } from './errors.js';
import { IngestMetrics } from './ingest-metrics.js';
import { TopicDirectory } from './topic-directory.js';
import type { Api, RequestContext } from '../../server/api/api.js';
import type { Authenticator } from '../../server/auth/authenticator.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { Workers } from '../../lib/platform/worker-pool.js';
import type { Decoded, DecodeJob } from './decode-task.js';
import type { Format } from './format.js';
import type { StoredRequest } from './ingest-metrics.js';
import type { IngestLimits } from './limits.js';
import type { TimeSetting } from './record-times.js';
import type { Mark, Problem, RecordWriter, Routing, WrittenRecords } from './record-writer.js';

export interface SinkParts {
  readonly environment: Pick<Environment, 'clock' | 'logger' | 'metrics' | 'random'>;
  readonly api: Api;
  readonly authenticator: Authenticator;
  readonly workers: Workers;
  readonly workerThreads: number;
  readonly featureLevel: () => number;
  readonly limits: IngestLimits;
  readonly inFlightBytes: number;
  /** How long a request waits for memory, and how long for a leader. */
  readonly waitMs: number;
}

export interface IngestProducer {
  readonly id: string;
  readonly epoch: number;
  /** Of the first record that is accepted. Rejected records take no number. */
  readonly firstRecordNumber: number;
}

export interface IngestRequest<Options, Report = unknown> {
  /** The label of metrics. */
  readonly protocol: string;
  readonly topic: string;
  readonly format: Format<Options, RecordWriter, Report>;
  readonly options: Options;
  readonly body: Uint8Array;
  /** The caller needs the body no more, nor anything else in its memory. Otherwise it is copied, and can be written again. */
  readonly givesBody?: boolean;
  /** As in Content-Encoding. */
  readonly encodings?: readonly string[] | undefined;
  /** Makes the write idempotent. Without it, a record may be stored twice when a leader changes. */
  readonly producer?: IngestProducer | undefined;
  /** Each of its parts wins over that of the topic's setting. */
  readonly time?: TimeSetting;
  /** A random number. Writes with the same one put their records without key and labels into the same shard. */
  readonly shardChoice?: number;
}

export interface IngestResult<Report = unknown> {
  readonly accepted: number;
  readonly rejected: number;
  /** Of the first few rejected records. */
  readonly problems: readonly Problem[];
  /** Of those accepted, how many the producer had stored before. */
  readonly repeated: number;
  /** Of those accepted, how many have a mark. */
  readonly marked: number;
  /** Of the first few marked records. */
  readonly marks: readonly Mark[];
  /** What the format has returned. */
  readonly report: Report;
}

const retryBackoff = { minMs: 20, maxMs: 1000 };

export class Sink {
  readonly limits: IngestLimits;
  readonly #parts: SinkParts;
  readonly #topics: TopicDirectory;
  readonly #metrics: IngestMetrics;
  readonly #budget: Semaphore;
  readonly #growth: Semaphore;
  readonly #turns: Semaphore;
  readonly #writes = new Set<Promise<unknown>>();
  readonly #stop = new AbortController();
  #isClosed = false;

  constructor(parts: SinkParts) {
    this.#parts = parts;
    this.limits = parts.limits;
    this.#topics = new TopicDirectory(parts.api, parts.environment.clock);
    this.#metrics = new IngestMetrics(parts.environment);
    // Those who wait are bounded by the listeners' limits on connections.
    this.#budget = new Semaphore(parts.inFlightBytes);
    this.#growth = new Semaphore(parts.inFlightBytes);
    this.#turns = new Semaphore(parts.workerThreads);
    setMaxListeners(0, this.#stop.signal);
  }

  /**
   * Whether the sender may append to the topic; to be asked before its body is read. `write` asks again.
   *
   * @throws LogboomError TOKEN_MISSING, TOKEN_INVALID, TOKEN_EXPIRED, STREAM_NAME_INVALID, PERMISSION_DENIED
   */
  authorize(topic: string, { authorization }: RequestContext): void {
    const caller = this.#parts.authenticator.enter('Append', authorization, () => {});
    try {
      validateStreamName(topic);
      caller.require({ on: 'stream', anyOf: ['append'] }, topic);
    } finally {
      caller.leave();
    }
  }

  /**
   * Memory for a body, from before it is read until its write has ended. Resolves with the function that gives it back.
   *
   * @throws LogboomError QUEUE_FULL, SHUTTING_DOWN; the signal's reason
   */
  async reserve(bytes: number, signal?: AbortSignal): Promise<() => void> {
    if (this.#isClosed) throw shuttingDown();
    const release = this.#budget.tryAcquire(bytes);
    if (release !== undefined) return release;
    const { environment, waitMs, inFlightBytes } = this.#parts;
    const late = new AbortController();
    const timer = environment.clock.setTimer(waitMs, () => late.abort(noMemory(inFlightBytes)));
    try {
      return await this.#until([late.signal, signal], (any) => this.#budget.acquire(bytes, any));
    } finally {
      timer.cancel();
    }
  }

  /** Whether a call of `reserve` is waiting. */
  get isMemoryAwaited(): boolean {
    return this.#budget.isAwaited;
  }

  /**
   * Creates a missing topic, and waits through elections. After a failure some of the records may be stored; `isTransient`
   * says whether the sender is to send them again. Failures are counted here.
   *
   * @throws LogboomError
   */
  async write<Options, Report>(
    request: IngestRequest<Options, Report>,
    context: RequestContext,
  ): Promise<IngestResult<Report>> {
    const write = this.#until([context.signal], (signal) => this.#write(request, { ...context, signal }));
    this.#writes.add(write);
    try {
      return (await write) as IngestResult<Report>;
    } catch (error) {
      this.#metrics.refused(request.protocol, error);
      throw error;
    } finally {
      this.#writes.delete(write);
    }
  }

  /** Counts records that a listener has appended by itself, because its senders choose their shards. */
  stored(request: StoredRequest, accepted: number): void {
    this.#metrics.stored(request, {
      accepted,
      rejectedByReason: new Map(),
      problems: [],
      markedByKind: new Map(),
      marks: [],
    });
  }

  /** Counts and logs a request or connection that a listener refuses before it comes to `write`. */
  refused(protocol: string, error: unknown): void {
    this.#metrics.refused(protocol, error);
  }

  /** Counts and logs records that a listener drops before they come to `write`. */
  dropped(protocol: string, records: number, error: LogboomError): void {
    this.#metrics.rejected(protocol, error.reason, records, { cause: error.message });
  }

  /** Refuses further writes; resolves when those in progress have ended. */
  async drain(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled(this.#writes);
  }

  /** Ends what is in progress with SHUTTING_DOWN. */
  stop(): void {
    this.#isClosed = true;
    this.#stop.abort(shuttingDown());
  }

  async #write<Options>(request: IngestRequest<Options>, context: WriteContext): Promise<IngestResult> {
    if (this.#isClosed) throw shuttingDown();
    this.authorize(request.topic, context);
    if (request.body.length > this.limits.bodyBytes) throw bodyTooLarge(this.limits.bodyBytes);
    const { body, givesBody = false } = request;
    const own = { ...request, body: givesBody && hasOwnMemory(body) ? body : new Uint8Array(body) };
    try {
      return await this.#store(own, context);
    } catch (error) {
      if (!isLogboomError(error) || error.reason !== 'STREAM_NOT_FOUND') throw error;
      // The topic was deleted since it was looked up, and with it whatever this write had stored.
      this.#topics.forget(request.topic);
      return await this.#store(own, context);
    } finally {
      freeBytes(own.body);
    }
  }

  async #store<Options>(
    request: IngestRequest<Options> & { body: Uint8Array },
    context: WriteContext,
  ): Promise<IngestResult> {
    const { protocol, topic, format, options, encodings = [] } = request;
    const { clock } = this.#parts.environment;
    const startedMs = clock.monotonicMs();
    const { routing, time } = await this.#retrying(context, (attempt) => this.#route(request, attempt));
    const { body } = request;
    const timing = {
      mode: request.time?.mode ?? time.mode,
      zone: request.time?.zone ?? time.zone,
      nowMs: clock.wallMs(),
    };
    const job: DecodeJob = { format: format.name, options, body, encodings, limits: this.limits, routing, timing };
    const { written, release } = await this.#decode(job, context.signal);
    request.body = written.body;
    const codec = routing.hasLabelCodec ? Codec.zstdLabels : Codec.zstd;
    const outcomes = await Promise.allSettled(
      written.shards.map((shard) => this.#append(shard, codec, request, context)),
    );
    release?.();
    let repeated = 0;
    for (const outcome of outcomes) {
      if (outcome.status === 'rejected') throw outcome.reason;
      repeated += outcome.value;
    }
    const seconds = (clock.monotonicMs() - startedMs) / 1000;
    this.#metrics.stored({ protocol, topic, bodyBytes: request.body.length, seconds }, written);
    const { accepted, rejectedByReason, problems, markedByKind, marks, report } = written;
    return {
      accepted,
      rejected: sumOf(rejectedByReason),
      problems,
      repeated,
      marked: sumOf(markedByKind),
      marks,
      report,
    };
  }

  /**
   * A body that was compressed better than its batches are needs more memory than it has reserved. It keeps its turn until it has
   * that, so that no further bodies are decoded meanwhile. `release` gives it back.
   */
  async #decode(job: DecodeJob, signal: AbortSignal): Promise<{ written: Decoded; release: (() => void) | undefined }> {
    const endTurn = await this.#turns.acquire(1, signal);
    try {
      // Awaited even when the sender has left: the body counts against its reservation until a worker has taken it.
      const written = await this.#parts.workers.run<DecodeJob, Decoded>({ name: 'decode' }, job, [
        job.body.buffer as ArrayBuffer,
      ]);
      const batches = written.shards.flatMap((shard) => shard.batches);
      const growth = batches.reduce((sum, { compressed }) => sum + compressed.length, -written.body.length);
      return { written, release: growth > 0 ? await this.#growth.acquire(growth, signal) : undefined };
    } finally {
      endTurn();
    }
  }

  async #route(
    { topic, producer, shardChoice }: Destination,
    context: RequestContext,
  ): Promise<{ routing: Routing; time: TimeSetting }> {
    const hasLabelCodec = this.#parts.featureLevel() >= secondFeatureLevel;
    if (producer !== undefined) {
      const { shard, time } = await this.#topics.shardOfProducer(topic, producer.id, context);
      return { routing: { shardCount: shard + 1, defaultShard: shard, isPinned: true, hasLabelCodec }, time };
    }
    const { shardCount, time } = await this.#topics.describe(topic, context);
    // By chance: a counter that all topics share would give senders that take turns the same shards every time.
    const defaultShard = (shardChoice ?? this.#parts.environment.random.nextUint32()) % shardCount;
    return { routing: { shardCount, defaultShard, isPinned: false, hasLabelCodec }, time };
  }

  /** One batch after another, so that a retry cannot change their order. Answers how many records were stored before. */
  async #append(
    { shard, batches }: WrittenRecords['shards'][number],
    codec: Codec,
    { topic, producer: first }: Destination,
    context: RequestContext,
  ): Promise<number> {
    const stream = shardName(topic, shard);
    let producer = first;
    let repeated = 0;
    for (const batch of batches) {
      const { buffer, byteOffset, length } = batch.compressed;
      const request = {
        stream,
        batch: { ...batch, codec, compressed: Buffer.from(buffer, byteOffset, length) },
        producer,
      };
      const stored = await this.#retrying(context, (attempt) => this.#parts.api.call('Append', request, attempt));
      if (stored.repeated) repeated += batch.recordCount;
      producer &&= { ...producer, firstRecordNumber: producer.firstRecordNumber + batch.recordCount };
    }
    return repeated;
  }

  /** Senders retry little or not at all, so a late answer is better than an error. A full disk does not pass by waiting. */
  async #retrying<Result>(
    context: RequestContext,
    call: (attempt: RequestContext) => Promise<Result>,
  ): Promise<Result> {
    const { clock, random } = this.#parts.environment;
    const deadlineUnixMs = Math.min(context.deadlineUnixMs ?? Infinity, clock.wallMs() + this.#parts.waitMs);
    for (let failures = 1; ; failures += 1) {
      try {
        return await call({ ...context, deadlineUnixMs });
      } catch (error) {
        if (this.#stop.signal.aborted) throw shuttingDown();
        if (!isLogboomError(error) || !error.retryable || error.reason === 'DISK_FULL') throw error;
        const delayMs = jitteredBackoffMs(retryBackoff, failures, random);
        if (clock.wallMs() + delayMs >= deadlineUnixMs)
          throw error.reason === 'DEADLINE_EXCEEDED' ? notConfirmed(error) : error;
        await sleep(clock, delayMs, context.signal);
      }
    }
  }

  #until<Value>(
    signals: readonly (AbortSignal | undefined)[],
    work: (signal: AbortSignal) => Promise<Value>,
  ): Promise<Value> {
    return withAnySignal([this.#stop.signal, ...signals.filter((signal) => signal !== undefined)], (signal) => {
      // The appends to all shards of a topic listen to it.
      setMaxListeners(0, signal);
      return work(signal);
    });
  }
}

type WriteContext = RequestContext & { readonly signal: AbortSignal };
type Destination = Pick<IngestRequest<unknown>, 'topic' | 'producer' | 'shardChoice'>;

const sumOf = (counts: ReadonlyMap<string, number>): number =>
  [...counts.values()].reduce((sum, count) => sum + count, 0);

function noMemory(inFlightBytes: number): LogboomError {
  return new LogboomError(
    'QUEUE_FULL',
    `the node holds as many requests as ingest.inFlightBytes (${inFlightBytes}) allows; send again later`,
    { facts: { limit: 'ingest.inFlightBytes', max: inFlightBytes }, retryAfterMs: 1000 },
  );
}
