/**
 * Every ingest protocol writes through the sink. A write takes a body, and resolves when its records are durable on a
 * quorum.
 */
import { setMaxListeners } from 'node:events';
import {
  AppendIds,
  shuttingDown,
  type Api,
  type IngestApi,
  type RequestContext,
} from '../../server/api/for-protocols.js';
import { abortWatchers, withAnySignal } from '../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { fifthFeatureLevel, secondFeatureLevel } from '../../lib/base/feature-level.js';
import { sleep } from '../../lib/base/ports/clock.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import { freeBytes, hasOwnMemory } from '../../lib/platform/free-bytes.js';
import { validateStreamName } from '../../core/streams/index.js';
import { bodyTooLarge } from './errors.js';
import { IngestMetrics, type StoredRequest } from './ingest-metrics.js';
import { retrying, type RetryParts } from './retrying.js';
import { RulePlans } from './rule-plans.js';
import { Throttles, type Flow } from './throttles.js';
import { TopicDirectory, type Topic } from './topic-directory.js';
import { WriteQueues } from './write-queues.js';
import type { Authenticator, Caller } from '../../server/auth/authenticator.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { Workers } from '../../lib/platform/worker-pool.js';
import type { DecodedRequest } from './group-decoder.js';
import type { InlineDecoder } from './inline-decoder.js';
import type { Format } from './format.js';
import type { IngestLimits } from './limits.js';
import type { TimeSetting } from './record-times.js';
import type { Mark, RecordProblem, RecordWriter } from './record-writer.js';
import type { RepeatCheckParts } from './repeat-check.js';
import type { RulePlan, RuleSource } from './rules.js';
import type { Holder, WriteBody, IngestProducer, Write } from './write.js';

export interface SinkParts extends Pick<RepeatCheckParts, 'pass'> {
  readonly environment: Pick<Environment, 'clock' | 'logger' | 'metrics' | 'random'>;
  readonly api: Api;
  readonly ingestApi: Pick<IngestApi, 'append' | 'recentStream'>;
  readonly inlineDecoder: Pick<InlineDecoder, 'decode'>;
  readonly authenticator: Authenticator;
  readonly rules?: RuleSource | undefined;
  readonly workers: Workers;
  readonly workerThreads: number;
  readonly featureLevel: () => number;
  readonly isSingleNode: () => boolean;
  readonly limits: IngestLimits;
  readonly inFlightBytes: number;
  /** How long a request waits for memory, and how long for a leader. */
  readonly waitMs: number;
}

export interface IngestRequest<Options, Report = unknown> {
  /** The value of the `protocol` label in metrics. */
  readonly protocol: string;
  readonly topic: string;
  readonly format: Format<Options, RecordWriter, Report>;
  readonly options: Options;
  readonly body: Uint8Array;
  /**
   * The caller transfers the body and its whole underlying buffer to the sink. Otherwise the caller must leave the body
   * unchanged until the write has ended.
   */
  readonly givesBody?: boolean;
  /** The body's encodings, named and ordered as in Content-Encoding. */
  readonly encodings?: readonly string[] | undefined;
  /** A producer makes the write idempotent. Without one, a request that its sender repeats may be stored twice. */
  readonly producer?: IngestProducer | undefined;
  /** Once some of a holder's records may be stored, its write does not fail for a reason that can pass. */
  readonly holder?: Holder | undefined;
  /** The writes of a request to several topics have the same object here, so that they count as one sender. */
  readonly partOf?: object;
  /** Whether the sender has asked for keys. Its topic then does not grow by itself. */
  readonly isKeyed?: boolean;
  /** Each field that is set here overrides the same field of the topic's setting. */
  readonly time?: TimeSetting | undefined;
  /**
   * A random number that selects the shard for records without a key or labels. Writes with the same number use the
   * same shard.
   */
  readonly shardChoice?: number;
  /**
   * A rate limit does not refuse this request. Its sender could not retry, so the listener awaits `waitForRateLimit`
   * before it reads more.
   */
  readonly isPaced?: boolean;
}

export interface IngestResult<Report = unknown> {
  /** This includes the records that ingest rules have dropped or routed. */
  readonly accepted: number;
  readonly rejected: number;
  /** The problems of the first few rejected records. */
  readonly problems: readonly RecordProblem[];
  /** The number of accepted records that the producer had stored before. */
  readonly repeated: number;
  /** The number of accepted records that have a mark. */
  readonly marked: number;
  /** The marks of the first few marked records. */
  readonly marks: readonly Mark[];
  /** The return value of `Format.decode`. */
  readonly report: Report;
}

/** A throttled sender checks at this interval whether its limit has changed. */
const limitCheckMs = 1000;

const noBytes = new Uint8Array(0);

export class Sink {
  readonly limits: IngestLimits;
  readonly #parts: SinkParts;
  readonly #topics: TopicDirectory;
  readonly #plans: RulePlans | undefined;
  readonly #metrics: IngestMetrics;
  readonly #budget: Semaphore;
  readonly #retry: RetryParts;
  readonly #queues: WriteQueues;
  readonly #throttles: Throttles;
  readonly #stop = new AbortController();
  readonly #onIdle: (() => void)[] = [];
  #upgradedMs = Infinity;
  #writeCount = 0;
  #isClosed = false;

  constructor(parts: SinkParts) {
    this.#parts = parts;
    this.limits = parts.limits;
    this.#topics = new TopicDirectory(parts.api, parts.ingestApi, parts.environment.clock);
    this.#plans = parts.rules && new RulePlans({ ...parts, rules: parts.rules, topics: this.#topics });
    this.#metrics = new IngestMetrics(parts.environment);
    // The queue needs no limit, because the listeners' limits on connections bound the number of waiters.
    this.#budget = new Semaphore(parts.inFlightBytes);
    this.#retry = { environment: parts.environment, waitMs: parts.waitMs, stop: this.#stop.signal };
    this.#queues = new WriteQueues({
      ...parts,
      ...this.#retry,
      environment: parts.environment,
      appendIds: new AppendIds(parts),
      reroute: (plan, stream, context) => (this.#plans as RulePlans).reroute(plan, stream, context),
      isMemoryAwaited: () => this.isMemoryAwaited,
      upgradedMs: () => this.#upgradedMs,
    });
    this.#noteUpgrade();
    this.#throttles = new Throttles(parts.environment.clock);
    setMaxListeners(0, this.#stop.signal);
  }

  /** A node of 0.4.0 would not recognize a producer's repeat of a record that has the attribute `_message_field`. */
  get marksMessageField(): boolean {
    return this.#parts.featureLevel() >= fifthFeatureLevel;
  }

  /**
   * Checks that the sender may append to the topic. A listener calls this before it reads the body, and `write` checks
   * again.
   *
   * @throws LogboomError TOKEN_MISSING, TOKEN_INVALID, TOKEN_EXPIRED, STREAM_NAME_INVALID, PERMISSION_DENIED
   */
  authorize(topic: string, { authorization }: RequestContext): Pick<Caller, 'name' | 'rateLimit'> {
    const caller = this.#parts.authenticator.enter('Append', authorization, () => {});
    try {
      if (!this.#topics.has(topic)) validateStreamName(topic);
      caller.require({ on: 'stream', anyOf: ['append'] }, topic);
      return caller;
    } finally {
      caller.leave();
    }
  }

  /** Creates the topic if it is missing, so that a request to several topics can fail before it stores anything. */
  async prepare(topic: string, context: RequestContext): Promise<void> {
    if (this.#topics.known(topic) === undefined) await this.#lookUp(topic, undefined, context);
  }

  /**
   * Resolves when the rate limits allow this sender to continue, or when the signal aborts. The caller must hold no
   * memory reservation meanwhile, because other senders need it. Returns undefined if no sender is throttled.
   */
  waitForRateLimit(topic: string, context: RequestContext): Promise<void> | undefined {
    // An error is ignored here, because the next write meets it too and reports it.
    return this.#throttles.isEmpty ? undefined : this.#awaitThrottleEnd(topic, context).catch(() => {});
  }

  /** Whether the sender has been throttled lately, so that `waitForRateLimit` may take long. */
  isThrottled(topic: string, token: string | undefined): boolean {
    return this.#throttles.has({ topic, token });
  }

  /** Records a throttle that a listener received from an append that bypassed the sink. */
  throttled(topic: string, token: string | undefined, throttleMs: number): void {
    this.#throttles.note({ topic, token }, throttleMs);
  }

  /**
   * Reserves memory for a body, from before it is read until its write has ended. Resolves with the function that
   * releases it.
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

  /** Works like `reserve`, but returns undefined instead of waiting or failing. */
  tryReserve(bytes: number): (() => void) | undefined {
    return this.#isClosed ? undefined : this.#budget.tryAcquire(bytes);
  }

  /** Whether a call of `reserve` is waiting. */
  get isMemoryAwaited(): boolean {
    return this.#budget.isAwaited;
  }

  /**
   * Creates a missing topic, and waits through elections. Concurrent writes without a producer may share batches. After a failure some of the records may be stored; `isTransient`
   * says whether the sender is to send them again. Failures are counted here.
   *
   * @throws LogboomError
   */
  async write<Options, Report>(
    request: IngestRequest<Options, Report>,
    context: RequestContext,
  ): Promise<IngestResult<Report>> {
    const body = { bytes: request.body, isOwned: request.givesBody === true && hasOwnMemory(request.body) };
    this.#writeCount += 1;
    try {
      if (this.#isClosed) throw shuttingDown();
      const sender = this.authorize(request.topic, context);
      if (request.body.length > this.limits.bodyBytes) throw bodyTooLarge(this.limits.bodyBytes);
      try {
        return await this.#store(request, body, context, sender);
      } catch (error) {
        if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
        // The topic was deleted since it was looked up, and with it what this write had stored there.
        this.#topics.forget(request.topic);
        return await this.#store(request, body, context, sender);
      }
    } catch (error) {
      this.#metrics.refused(request.protocol, error);
      throw error;
    } finally {
      if (body.isOwned) freeBytes(body.bytes);
      // The body is dropped because its reservation ends now, while the write's group may live longer.
      body.bytes = noBytes;
      this.#writeCount -= 1;
      if (this.#writeCount === 0) for (const resolve of this.#onIdle.splice(0)) resolve();
    }
  }

  /** Counts records that a listener has appended by itself, because its senders choose their shards. */
  stored(request: StoredRequest, accepted: number): void {
    this.#metrics.stored(request, accepted);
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
    if (this.#writeCount > 0) await new Promise<void>((resolve) => this.#onIdle.push(resolve));
  }

  /** Fails the writes in progress with SHUTTING_DOWN. */
  stop(): void {
    this.#isClosed = true;
    this.#stop.abort(shuttingDown());
  }

  async #awaitThrottleEnd(topic: string, context: RequestContext): Promise<void> {
    const { clock } = this.#parts.environment;
    while (!this.#isClosed && context.signal?.aborted !== true) {
      const { name: token, rateLimit: tokenLimit } = this.authorize(topic, context);
      if (!this.#throttles.has({ topic, token })) return;
      const known = await this.#topics.peek(topic, { ...context, deadlineUnixMs: clock.wallMs() + limitCheckMs });
      const waitMs = known && this.#throttles.waitMsOf({ topic, token, topicLimit: known.rateLimit, tokenLimit });
      if (!waitMs) return;
      await sleep(clock, Math.min(waitMs, limitCheckMs), context.signal);
    }
  }

  async #store<Options, Report>(
    request: IngestRequest<Options, Report>,
    body: WriteBody,
    context: RequestContext,
    sender: Pick<Caller, 'name' | 'rateLimit'>,
  ): Promise<IngestResult<Report>> {
    const { protocol, topic, producer } = request;
    const { clock } = this.#parts.environment;
    const startedMs = clock.monotonicMs();
    this.#noteUpgrade();
    const known = producer === undefined ? this.#topics.known(topic) : undefined;
    const destination = known ?? (await this.#lookUp(topic, producer, context));
    const flow = { topic, token: sender.name, topicLimit: destination.rateLimit, tokenLimit: sender.rateLimit };
    const leave = request.isPaced ? undefined : this.#throttles.admit(flow, body.bytes.length);
    // A producer's numbers count its records in one stream, and its repeats must have the same bytes.
    const plans = producer === undefined && this.#plans?.mayCover(topic) ? this.#plans : undefined;
    const queued = plans
      ? plans.store(topic, context, {
          retrying: (call) => this.#retrying(context, call),
          write: (plan) => this.#queue(request, body, { destination, flow, plan }, context),
        })
      : this.#queue(request, body, { destination, flow }, context);
    const { decoded, repeated } = await (leave === undefined ? queued : queued.finally(leave));
    const { accepted, remarks } = decoded;
    const seconds = (clock.monotonicMs() - startedMs) / 1000;
    // Remarks may quote records, and a producer's are masked only later, by the leader. So the log gets just their numbers.
    const mayShowSecret = remarks !== undefined && producer !== undefined && this.#plans?.mayCover(topic);
    const logged = mayShowSecret ? { ...remarks, problems: [], marks: [] } : remarks;
    this.#metrics.stored({ protocol, topic, bodyBytes: body.bytes.length, seconds }, accepted, logged);
    return {
      accepted,
      rejected: sumOf(remarks?.rejectedByReason),
      problems: remarks?.problems ?? [],
      repeated,
      marked: sumOf(remarks?.markedByKind),
      marks: remarks?.marks ?? [],
      report: decoded.report as Report,
    };
  }

  #noteUpgrade(): void {
    const { featureLevel, environment } = this.#parts;
    if (this.#upgradedMs === Infinity && featureLevel() >= fifthFeatureLevel)
      this.#upgradedMs = Math.floor(environment.clock.wallMs());
  }

  #lookUp(topic: string, producer: IngestProducer | undefined, context: RequestContext): Promise<Destination> {
    const find = async (attempt: RequestContext): Promise<Destination> => {
      if (producer === undefined) return this.#topics.describe(topic, attempt);
      const { shard, time, rateLimit } = await this.#topics.shardOfProducer(topic, producer.id, attempt);
      return { shardCount: shard + 1, pinnedShard: shard, time, rateLimit };
    };
    return this.#retrying(context, find);
  }

  #retrying<Result>(context: RequestContext, call: (attempt: RequestContext) => Promise<Result>): Promise<Result> {
    return this.#until([context.signal], (signal) => retrying(this.#retry, { ...context, signal }, call));
  }

  #queue<Options, Report>(
    request: IngestRequest<Options, Report>,
    body: WriteBody,
    {
      destination: { shardCount, pinnedShard, time, topicEpoch },
      flow,
      plan,
    }: { destination: Destination; flow: Flow; plan?: RulePlan | undefined },
    context: RequestContext,
  ): Promise<{ decoded: DecodedRequest; repeated: number }> {
    const { environment, featureLevel } = this.#parts;
    const {
      protocol,
      topic,
      format,
      options,
      encodings,
      producer,
      isKeyed,
      holder,
      partOf,
      shardChoice,
      time: given,
    } = request;
    const { signal } = context;
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const onAbort = (): void => write.onLeft?.();
      const watchers = signal && abortWatchers(signal).add(onAbort);
      const finish = <Value>(settle: (value: Value) => void, value: Value): void => {
        watchers?.delete(onAbort);
        write.onSettled?.();
        write.onSettled = undefined;
        settle(value);
      };
      const write: Write = {
        topic,
        topicEpoch,
        format,
        options,
        body,
        encodings: encodings?.length === 0 ? undefined : encodings,
        producer,
        isKeyed,
        holder,
        partOf,
        routing: {
          shardCount,
          isPinned: pinnedShard !== undefined,
          hasLabelCodec: featureLevel() >= secondFeatureLevel,
        },
        plan,
        defaultShard: pinnedShard ?? shardChoice,
        timing: {
          mode: given?.mode ?? time.mode ?? given?.defaultMode,
          zone: given?.zone ?? time.zone,
          given: given?.given,
          nowMs: environment.clock.wallMs(),
        },
        context,
        onlyShards: undefined,
        onLeft: undefined,
        onSettled: undefined,
        onThrottled: (throttleMs) => this.#throttles.note(flow, throttleMs),
        onDelayed: (error) => this.#metrics.refused(protocol, error),
        resolve: (decoded, repeated) => finish(resolve, { decoded, repeated }),
        reject: (error) => finish(reject, error),
      };
      this.#queues.add(write);
    });
  }

  #until<Value>(
    signals: readonly (AbortSignal | undefined)[],
    work: (signal: AbortSignal) => Promise<Value>,
  ): Promise<Value> {
    return withAnySignal([this.#stop.signal, ...signals.filter((signal) => signal !== undefined)], (signal) => {
      // The calls to all shards of a topic listen to this signal.
      setMaxListeners(0, signal);
      return work(signal);
    });
  }
}

interface Destination extends Topic {
  /** The shard of the producer. */
  readonly pinnedShard?: number;
}

const sumOf = (counts: ReadonlyMap<string, number> | undefined): number =>
  counts === undefined ? 0 : [...counts.values()].reduce((sum, count) => sum + count, 0);

function noMemory(inFlightBytes: number): LogboomError {
  return new LogboomError(
    'QUEUE_FULL',
    `the node holds as many requests as ingest.inFlightBytes (${inFlightBytes}) allows; send again later`,
    { facts: { limit: 'ingest.inFlightBytes', max: inFlightBytes }, retryAfterMs: 1000 },
  );
}
