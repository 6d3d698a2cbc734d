import { GrpcStatus, isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { ClientError, isCertainlyNotDone, isClientError, isRateLimited, isRetryable } from '../common/errors.js';
import type { Connection } from '../routing/connection.js';
import type { AppendResponseMessage, SessionAnswer } from '../../lib/proto/hot-messages.js';
import type { Timer } from '../../lib/base/ports/clock.js';
import type { ClientClock } from '../common/ports.js';
import { retryDelayMs } from '../common/retry.js';
import type { BatchingLimits } from './adaptive-batching.js';
import type { SessionCalls, SessionMember, CallHandle } from './session-calls.js';
import { errorOfAppend } from '../wire/status.js';

export interface OutgoingBatch {
  readonly requestId: number;
  /** The size of the records before compression. */
  readonly payloadBytes: number;
  /** The encoded request; undefined while the batch is being compressed. */
  request: Buffer | undefined;
}

/** The events that a session reports to its owner. Each batch gets exactly one of `stored` and `failed`. */
export interface AppendSessionEvents<Batch> {
  stored(batch: Batch, response: AppendResponseMessage): void;
  /** @param fatal whether all later batches fail with this one */
  failed(batch: Batch, error: Error, fatal: boolean): void;
  /** Reports that nothing has been stored for a while. The event is not repeated before `resumed`. */
  interrupted(cause: Error): void;
  resumed(): void;
  /** Reports that {@link AppendSession.hasRoom} may now accept a batch that it held back. */
  mayGo(): void;
}

export interface SessionOptions extends BatchingLimits {
  readonly stream: string;
  /** Whether a batch may be sent again when it is not known whether it was stored. */
  readonly idempotent: boolean;
  /** How long the session keeps trying while attempts fail or get no response. */
  readonly giveUpAfterMs: number;
  /**
   * The session leaves its call after this much idle time. The last member to leave ends the call, because servers
   * limit the number of calls.
   */
  readonly idleMsMax: number;
}

/**
 * Streams whose requests are larger have a call of their own: they would hold up the others of a shared one, and gain little from
 * it.
 */
const sharedRequestBytesMax = 16 * 1024;
/** A timer that fires this late means that the process was paused, and not merely busy. */
const standstillMs = 1000;
/** A lost connection or back-pressure that ends within this time is not reported. */
const interruptionMs = 1000;

/**
 * Batches that are stored only after this long show that streams take turns on a full link. While the client gets such
 * responses, a stream that has none is waiting for its turn.
 */
const lateMs = 10_000;

/** The longest wait for a rate limit, because the limit may be raised in the meantime. */
const throttleMsMax = 5000;

/**
 * These refusals result from the refusal of an earlier batch, whose record numbers, positions or version are then
 * missing.
 */
const followsFromRefusal = new Set(['PRODUCER_GAP', 'SEQ_MISMATCH', 'CHECKPOINT_MISMATCH']);

/**
 * Sends the batches of one stream through an AppendSession call, in order and pipelined, and keeps each until its
 * response arrives. Other streams may share the call (see session-calls.ts).
 *
 * If the call breaks, or the server refuses a batch temporarily, the session resends the same bytes from the first
 * unacknowledged batch. With a producer, batches are stored in order and exactly once, because the server recognises
 * repeats and refuses batches after a gap. Without a producer, only one batch is in flight, and a batch whose outcome
 * is unknown is reported and never resent.
 *
 * The queue has three parts, in the order of the batches:
 *
 * ```
 * | refused for now, to be sent again | sent, no response yet | not sent yet |
 *  <--------- refusedCount -----------> <- the rest of sentCount ->
 * ```
 *
 * Nothing new is sent while there are refused batches. They are all resent once every sent batch has its response.
 *
 * Under a rate limit, one batch is in flight, and the next waits as long as the server says. Throttling is not a
 * failure, so it may last indefinitely.
 *
 * A call to a node that does not lead the stream still works, because nodes forward appends. The session moves to a
 * call to the leader once all sent batches have their responses.
 */
export class AppendSession<Batch extends OutgoingBatch> implements SessionMember {
  readonly #calls: SessionCalls;
  readonly #connection: Connection;
  readonly #clock: ClientClock;
  readonly #options: SessionOptions;
  readonly #events: AppendSessionEvents<Batch>;
  readonly #queue: Batch[] = [];
  #sentCount = 0;
  #refusedCount = 0;
  /** How many batches may be in flight now. */
  #window: number;
  /** The session's handle on the call that carries its batches. */
  #handle: CallHandle | undefined;
  /** Whether the session needs a call of its own. */
  #isAlone = false;
  #retryTimer: Timer | undefined;
  #stallTimer: Timer | undefined;
  #idleTimer: Timer | undefined;
  #failures = 0;
  /**
   * The time of the last progress, by the monotonic clock, which ignores suspension and clock corrections where the
   * system allows.
   */
  #progressAtMs = 0;
  /** The time of the first failure since there was progress. */
  #failingSinceMs: number | undefined;
  #lastRefusal: Error | undefined;
  #hasReportedInterruption = false;
  #ended = false;
  #failure: Error | undefined;

  constructor(calls: SessionCalls, options: SessionOptions, events: AppendSessionEvents<Batch>) {
    const { connection } = calls;
    this.#calls = calls;
    this.#connection = connection;
    this.#clock = connection.clock;
    this.#options = options;
    this.#events = events;
    this.#window = options.inFlightBatchesMax;
  }

  /** The number of batches without a final response. */
  get unsettledCount(): number {
    return this.#queue.length;
  }

  /**
   * Returns whether a batch should be sent now. If not, it gathers more records until `mayGo` or the response to an
   * earlier batch.
   */
  hasRoom(batchBytes: number): boolean {
    const unsettled = this.#queue.length;
    return this.#handle?.hasRoom(batchBytes, unsettled, this.#options) ?? unsettled === 0;
  }

  /** Queues a batch, which is sent in order once its request is encoded. */
  offer(batch: Batch): void {
    if (this.#ended) return this.#events.failed(batch, this.#failure ?? closed(), true);
    if (this.#queue.length === 0) this.#progressed();
    this.#queue.push(batch);
    this.pump();
  }

  /** Sends all batches that are ready. The owner must call this after it has encoded a batch's request. */
  pump(): void {
    if (this.#ended || this.#retryTimer || this.#refusedCount > 0) return;
    if (this.#handle && this.#shouldMove(this.#handle)) {
      if (this.#sentCount > 0) return;
      this.#leaveCall();
    }
    while (this.#sentCount < this.#queue.length && this.#sentCount < this.#window) {
      const batch = this.#queue[this.#sentCount] as Batch;
      const { requestId, request, payloadBytes } = batch;
      if (!request) return;
      if (request.length > sharedRequestBytesMax && !this.#isAlone) {
        this.#isAlone = true;
        return this.pump();
      }
      this.#handle ??= this.#joinCall();
      this.#sentCount += 1;
      this.#watchStall();
      this.#handle.send({ requestId, request, isLarge: payloadBytes >= this.#options.gatherBytes });
    }
  }

  /** Leaves the call. Queued batches are dropped without an event, because the owner tracks them. */
  end(): void {
    this.#ended = true;
    this.#retryTimer?.cancel();
    this.#stallTimer?.cancel();
    this.#idleTimer?.cancel();
    this.#queue.length = 0;
    this.#leaveCall();
  }

  #leaveCall(): void {
    this.#handle?.leave();
    this.#handle = undefined;
    this.mayGo();
  }

  #shouldMove({ route: present, isShared }: CallHandle): boolean {
    if (this.#isAlone && isShared) return true;
    const route = this.#connection.route(this.#options.stream);
    return route.address !== present.address && this.#connection.isDirect(route);
  }

  #joinCall(): CallHandle {
    const { stream, idempotent } = this.#options;
    return this.#calls.join(this.#connection.route(stream), this, { idempotent, alone: this.#isAlone });
  }

  mayGo(): void {
    if (!this.#ended) this.#events.mayGo();
  }

  answered(answer: SessionAnswer): void {
    // The batch exists, because only a sent batch gets a response.
    const batch = this.#queue[this.#refusedCount] as Batch;
    if (answer.ok) this.#stored(batch, answer.ok);
    else if (answer.error) this.#refused(batch, errorOfAppend(answer.error));
    else return this.#fatal(new ClientError('PROTOCOL', `no result in the answer to request ${answer.requestId}`));
    if (this.#refusedCount > 0 && this.#refusedCount === this.#sentCount) this.#sendAgainLater(undefined);
    else this.pump();
  }

  #progressed(): void {
    this.#progressAtMs = this.#clock.monotonicMs();
    this.#failingSinceMs = undefined;
  }

  #stored(batch: Batch, response: AppendResponseMessage): void {
    this.#queue.splice(this.#refusedCount, 1);
    this.#sentCount -= 1;
    if (this.#failures > 0 && this.#handle) this.#connection.answered(this.#handle.route);
    this.#failures = 0;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#progressAtMs > lateMs) this.#calls.lateProgressAtMs = nowMs;
    this.#progressed();
    if (this.#queue.length === 0) this.#watchIdleness(this.#options.idleMsMax);
    if (this.#hasReportedInterruption) this.#events.resumed();
    this.#hasReportedInterruption = false;
    if (response.throttleMs) this.#throttle(response.throttleMs);
    else this.#window = Math.min(2 * this.#window, this.#options.inFlightBatchesMax);
    this.#events.stored(batch, response);
  }

  #throttle(forMs: number): void {
    this.#window = 1;
    this.#failures = 0;
    this.#progressed();
    this.#retryTimer?.cancel();
    this.#retryTimer = this.#clock.setAwaitedTimer(Math.min(forMs, throttleMsMax), () => {
      this.#retryTimer = undefined;
      this.#progressed();
      this.pump();
    });
  }

  #refused(batch: Batch, refusal: Error): void {
    const error = this.#handle?.errorOf(refusal) ?? refusal;
    if (isClientError(error, 'CONNECTION_LOST')) return this.#handle?.fail(error);
    const followsFrom = this.#refusedCount > 0 && isLogboomError(error) && followsFromRefusal.has(error.reason);
    if (followsFrom) {
      this.#refusedCount += 1;
      return;
    }
    // An expired deadline here is the server's own, because the client's would not arrive as a response.
    const again = isRetryable(error, this.#options.idempotent) || (this.#options.idempotent && isRetryLater(error));
    // Labels are sent only after some node has reported that the cluster supports them, so this node will soon learn
    // the feature level.
    if (again || isLogboomError(error, 'FEATURE_LEVEL_UNSUPPORTED')) {
      this.#refusedCount += 1;
      this.#lastRefusal = error;
      return;
    }
    if (!this.#options.idempotent && isLogboomError(error) && error.retryable) {
      // The batch may or may not be stored, as with a lost connection. Later batches do not depend on it.
      this.#drop(this.#refusedCount, outcomeUnknown(error));
      return;
    }
    this.#fatal(error);
  }

  #drop(index: number, error: Error): void {
    const [batch] = this.#queue.splice(index, 1);
    this.#sentCount -= 1;
    if (batch) this.#events.failed(batch, error, false);
  }

  broken(error: Error): void {
    this.#handle = undefined;
    this.mayGo();
    if (this.#connection.closed) return this.#fatal(closed());
    // No batch is pending, and the next batch will open a new call.
    if (this.#queue.length === 0) return;
    // A stopping node responds to every request that it has read before it ends the call, so it never read the
    // remaining ones.
    const neverTaken =
      (isLogboomError(error, 'SHUTTING_DOWN') || isLogboomError(error, 'ACCESS_UNAVAILABLE')) &&
      isCertainlyNotDone(error);
    const neverSent = isClientError(error, 'UNREACHABLE') || neverTaken;
    if (!neverSent && !isRetryable(error, true) && !isRetryLater(error)) return this.#fatal(error);
    if (!neverSent && !this.#options.idempotent)
      while (this.#sentCount > this.#refusedCount) this.#drop(this.#refusedCount, outcomeUnknown(error));
    this.#sendAgainLater(error);
  }

  /** Resends the whole queue after a delay. */
  #sendAgainLater(error: Error | undefined): void {
    const cause = error ?? this.#lastRefusal;
    if (!error) this.#learnFrom(cause);
    this.#sentCount = 0;
    this.#refusedCount = 0;
    this.#stallTimer?.cancel();
    this.#stallTimer = undefined;
    if (this.#ended || this.#queue.length === 0) return;
    if (isRateLimited(cause)) return this.#throttle(cause.retryAfterMs ?? throttleMsMax);
    this.#retryTimer?.cancel();
    const { options } = this.#connection;
    this.#failures += 1;
    const delayMs =
      isClientError(cause, 'UNREACHABLE') && this.#failures < this.#connection.addressCount
        ? 0
        : retryDelayMs(options.retry, this.#failures, cause, options.random);
    const nowMs = this.#clock.monotonicMs();
    // The timeout counts from the first failure and not from the last progress, because a paused process has not tried
    // anything in between.
    this.#failingSinceMs ??= nowMs;
    if (nowMs + delayMs - this.#failingSinceMs > this.#options.giveUpAfterMs)
      return this.#fatal(cause ?? new ClientError('CONNECTION_LOST', 'the session ended'));
    if (cause && !this.#hasReportedInterruption && nowMs + delayMs - this.#progressAtMs > interruptionMs) {
      this.#hasReportedInterruption = true;
      this.#events.interrupted(cause);
    }
    options.logger.debug('append session interrupted, sending again', { delayMs, error: cause });
    this.#retryTimer = this.#clock.setAwaitedTimer(delayMs, () => {
      this.#retryTimer = undefined;
      this.pump();
    });
  }

  /** Leaves the call if the refusal shows that another node must take the batches. */
  #learnFrom(refusal: Error | undefined): void {
    if (!isLogboomError(refusal) || !this.#handle) return;
    this.#connection.failed(this.#handle.route, refusal);
    if (refusal.reason === 'NOT_LEADER' || refusal.reason === 'SHUTTING_DOWN') this.#leaveCall();
  }

  /** Uses a single timer, which is not reset for each batch. */
  #watchIdleness(forMs: number): void {
    this.#idleTimer ??= this.#clock.setTimer(forMs, () => {
      this.#idleTimer = undefined;
      if (this.#ended || this.#queue.length > 0) return;
      const leftMs = this.#options.idleMsMax - (this.#clock.monotonicMs() - this.#progressAtMs);
      if (leftMs > 0) return this.#watchIdleness(leftMs);
      this.#leaveCall();
      this.#isAlone = false;
    });
  }

  #watchStall(forMs = this.#options.giveUpAfterMs): void {
    const dueMs = this.#clock.monotonicMs() + forMs;
    this.#stallTimer ??= this.#clock.setAwaitedTimer(forMs, () => {
      this.#stallTimer = undefined;
      if (this.#sentCount === 0) return;
      // The process was paused, and responses that arrived meanwhile are read only after this timer.
      if (this.#clock.monotonicMs() - dueMs > standstillMs) this.#progressAtMs = this.#clock.monotonicMs();
      const nowMs = this.#clock.monotonicMs();
      const waitedMs = nowMs - this.#progressAtMs;
      const leftMs = this.#options.giveUpAfterMs - Math.min(waitedMs, nowMs - this.#calls.lateProgressAtMs);
      if (leftMs > 0) return this.#watchStall(leftMs);
      this.#fatal(new LogboomError('DEADLINE_EXCEEDED', `no append was answered for ${waitedMs.toFixed(0)} ms`));
    });
  }

  /** Fails all queued batches with `error`, and ends the session. */
  fail(error: Error): void {
    if (!this.#ended) this.#fatal(error);
  }

  #fatal(error: Error): void {
    this.#failure = error;
    const batches = this.#queue.splice(0);
    this.end();
    for (const batch of batches) this.#events.failed(batch, error, true);
  }
}

const closed = (): ClientError => new ClientError('CLOSED', 'the client was closed');

const isRetryLater = (error: Error): boolean => isLogboomError(error) && error.status === GrpcStatus.deadlineExceeded;

function outcomeUnknown(cause: Error): ClientError {
  const message = `it is not known whether the records were stored, and without a producer they cannot be sent again: ${cause.message}`;
  return new ClientError('OUTCOME_UNKNOWN', message, { cause });
}
