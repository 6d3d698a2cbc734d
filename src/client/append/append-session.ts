import { GrpcStatus, isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { ClientError, isCertainlyNotDone, isClientError, isRateLimited, isRetryable } from '../common/errors.js';
import type { Connection } from '../routing/connection.js';
import type { AppendResponseMessage, SessionAnswer } from '../../lib/proto/hot-messages.js';
import type { Timer } from '../../lib/base/ports/clock.js';
import type { ClientClock } from '../common/ports.js';
import { retryDelayMs } from '../common/retry.js';
import type { GatheringLimits } from './gathering.js';
import type { SessionCalls, SessionMember, SessionSeat } from './session-calls.js';
import { errorOfAppend } from '../wire/status.js';

/** A batch on its way. */
export interface OutgoingBatch {
  readonly requestId: number;
  /** Before compression. */
  readonly payloadBytes: number;
  /** The encoded request; undefined while the batch is being compressed. */
  request: Buffer | undefined;
}

/** What the session tells its owner; exactly one of the two for each batch. */
export interface SessionEvents<Batch> {
  stored(batch: Batch, response: AppendResponseMessage): void;
  /** @param fatal whether everything behind the batch fails with it */
  failed(batch: Batch, error: Error, fatal: boolean): void;
  /** Nothing was stored for a while, for this reason; told once, until `resumed`. */
  interrupted(cause: Error): void;
  resumed(): void;
  /** A batch that {@link AppendSession.hasRoom} had no room for may have it now. */
  mayGo(): void;
}

export interface SessionOptions extends GatheringLimits {
  readonly stream: string;
  /** Whether a batch may be sent again when it is not known whether it was stored. */
  readonly idempotent: boolean;
  /** How long to go on while attempts fail, or nothing is answered. */
  readonly giveUpAfterMs: number;
  /** A call is left after so long without anything to do, and ended with the last that leaves: servers bound how many there are. */
  readonly idleMsMax: number;
}

/**
 * Streams whose requests are larger have a call of their own: they would hold up the others of a shared one, and gain little from
 * it.
 */
const sharedRequestBytesMax = 16 * 1024;
/** A timer that is later by so much was not only kept waiting by other work. */
const standstillMs = 1000;
/** A lost connection that is back, or a short back-pressure, before that is nobody's business. */
const interruptionMs = 1000;

/** A rate limit may be raised meanwhile, so a batch is sent after so long at the latest. */
const throttleMsMax = 5000;

/** Refusals that follow from the refusal of a batch before: its record numbers, positions or version are missing. */
const followsFromRefusal = new Set(['PRODUCER_GAP', 'SEQ_MISMATCH', 'CHECKPOINT_MISMATCH']);

/**
 * Sends the batches of one stream through an AppendSession, in order, several at a time, and keeps each until its answer is here.
 * The call may be one that other streams share (see session-calls.ts). When it breaks, or the server refuses a batch for now, it sends again from the first batch without an answer, byte
 * for byte the same. Batches are stored in the order they were given, none twice and none left out, as long as they carry
 * a producer (the server recognises repeats, and refuses what comes after a gap); without one only a single batch is in
 * flight, and one whose outcome is unknown is reported, never sent again.
 *
 * The queue at any time, in the order of the batches:
 *
 * ```
 * | refused for now, to be sent again | sent, no answer yet | not sent yet |
 *  <--------- refusedCount -----------> <- the rest of sentCount ->
 * ```
 *
 * While there are refused ones nothing new is sent; when every sent one has its answer, all go again.
 *
 * Under a rate limit one batch is in flight, and the next waits as long as the server says. That is no failure, so it may last for ever.
 *
 * A call that was opened elsewhere than where the stream's leader is now known to be still works, because nodes pass
 * appends on. The session moves: when all that was sent has its answer, what comes next goes through a call to the leader.
 */
export class AppendSession<Batch extends OutgoingBatch> implements SessionMember {
  readonly #calls: SessionCalls;
  readonly #connection: Connection;
  readonly #clock: ClientClock;
  readonly #options: SessionOptions;
  readonly #events: SessionEvents<Batch>;
  readonly #queue: Batch[] = [];
  #sentCount = 0;
  #refusedCount = 0;
  /** How many batches may be in flight now. */
  #window: number;
  /** In the call that batches go through. */
  #seat: SessionSeat | undefined;
  /** Whether that is to be a call of its own. */
  #isAlone = false;
  #retryTimer: Timer | undefined;
  #stallTimer: Timer | undefined;
  #idleTimer: Timer | undefined;
  #failures = 0;
  /** By a clock that no suspended machine and no correction moves, where the system has one. */
  #progressAtMs = 0;
  /** The time of the first failure since there was progress. */
  #failingSinceMs: number | undefined;
  #lastRefusal: Error | undefined;
  #toldInterruption = false;
  #ended = false;
  #failure: Error | undefined;

  constructor(calls: SessionCalls, options: SessionOptions, events: SessionEvents<Batch>) {
    const { connection } = calls;
    this.#calls = calls;
    this.#connection = connection;
    this.#clock = connection.clock;
    this.#options = options;
    this.#events = events;
    this.#window = options.inFlightBatchesMax;
  }

  /** Batches without a final answer. */
  get unsettledCount(): number {
    return this.#queue.length;
  }

  /** Whether a batch had better be sent now, or gather more records until it `mayGo` or one before it is answered. */
  hasRoom(batchBytes: number): boolean {
    const unsettled = this.#queue.length;
    return this.#seat?.hasRoom(batchBytes, unsettled, this.#options) ?? unsettled === 0;
  }

  /** Takes a batch; it is sent as soon as it has its request and its turn. */
  offer(batch: Batch): void {
    if (this.#ended) return this.#events.failed(batch, this.#failure ?? closed(), true);
    if (this.#queue.length === 0) this.#progressed();
    this.#queue.push(batch);
    this.pump();
  }

  /** Sends what can be sent; to be called when a batch got its request. */
  pump(): void {
    if (this.#ended || this.#retryTimer || this.#refusedCount > 0) return;
    if (this.#seat && this.#shouldMove(this.#seat)) {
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
      this.#seat ??= this.#joinCall();
      this.#sentCount += 1;
      this.#watchStall();
      this.#seat.send({ requestId, request, isLarge: payloadBytes >= this.#options.gatherBytes });
    }
  }

  /** Leaves the call. Batches that are still here are forgotten: their owner knows them. */
  end(): void {
    this.#ended = true;
    this.#retryTimer?.cancel();
    this.#stallTimer?.cancel();
    this.#idleTimer?.cancel();
    this.#queue.length = 0;
    this.#leaveCall();
  }

  #leaveCall(): void {
    this.#seat?.leave();
    this.#seat = undefined;
    this.mayGo();
  }

  #shouldMove({ route: present, isShared }: SessionSeat): boolean {
    if (this.#isAlone && isShared) return true;
    const route = this.#connection.route(this.#options.stream);
    return route.address !== present.address && this.#connection.isDirect(route);
  }

  #joinCall(): SessionSeat {
    const { stream, idempotent } = this.#options;
    return this.#calls.join(this.#connection.route(stream), this, { idempotent, alone: this.#isAlone });
  }

  mayGo(): void {
    if (!this.#ended) this.#events.mayGo();
  }

  answered(answer: SessionAnswer): void {
    // One that was not sent has no answer.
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
    if (this.#failures > 0 && this.#seat) this.#connection.answered(this.#seat.route);
    this.#failures = 0;
    this.#progressed();
    if (this.#queue.length === 0) this.#watchIdleness(this.#options.idleMsMax);
    if (this.#toldInterruption) this.#events.resumed();
    this.#toldInterruption = false;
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
    const error = this.#seat?.errorOf(refusal) ?? refusal;
    if (isClientError(error, 'CONNECTION_LOST')) return this.#seat?.fail(error);
    const followsFrom = this.#refusedCount > 0 && isLogboomError(error) && followsFromRefusal.has(error.reason);
    if (followsFrom) {
      this.#refusedCount += 1;
      return;
    }
    // A deadline of the server's own: ours would not come as an answer.
    const again = isRetryable(error, this.#options.idempotent) || (this.#options.idempotent && isRetryLater(error));
    // Labels are sent only when some node has said that the cluster takes them: this one is about to learn it.
    if (again || isLogboomError(error, 'FEATURE_LEVEL_UNSUPPORTED')) {
      this.#refusedCount += 1;
      this.#lastRefusal = error;
      return;
    }
    if (!this.#options.idempotent && isLogboomError(error) && error.retryable) {
      // May be stored or not, as with a lost connection; what comes behind it does not depend on it.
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
    this.#seat = undefined;
    this.mayGo();
    if (this.#connection.closed) return this.#fatal(closed());
    // Nobody waits for anything: the next batch opens another session.
    if (this.#queue.length === 0) return;
    // A node that stops has answered all that it took off the session before it ends it: what is left was never looked at.
    const neverTaken = isLogboomError(error, 'SHUTTING_DOWN') && isCertainlyNotDone(error);
    const neverSent = isClientError(error, 'UNREACHABLE') || neverTaken;
    if (!neverSent && !isRetryable(error, true) && !isRetryLater(error)) return this.#fatal(error);
    if (!neverSent && !this.#options.idempotent)
      while (this.#sentCount > this.#refusedCount) this.#drop(this.#refusedCount, outcomeUnknown(error));
    this.#sendAgainLater(error);
  }

  /** After a delay all that is in the queue goes again, from the first. */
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
    // Not since the progress: a process that stood still meanwhile has tried nothing yet.
    this.#failingSinceMs ??= nowMs;
    if (nowMs + delayMs - this.#failingSinceMs > this.#options.giveUpAfterMs)
      return this.#fatal(cause ?? new ClientError('CONNECTION_LOST', 'the session ended'));
    if (cause && !this.#toldInterruption && nowMs + delayMs - this.#progressAtMs > interruptionMs) {
      this.#toldInterruption = true;
      this.#events.interrupted(cause);
    }
    options.logger.debug('append session interrupted, sending again', { delayMs, error: cause });
    this.#retryTimer = this.#clock.setAwaitedTimer(delayMs, () => {
      this.#retryTimer = undefined;
      this.pump();
    });
  }

  /** Sends again through another node when this one cannot take it, otherwise through the same call. */
  #learnFrom(refusal: Error | undefined): void {
    if (!isLogboomError(refusal) || !this.#seat) return;
    this.#connection.failed(this.#seat.route, refusal);
    if (refusal.reason === 'NOT_LEADER' || refusal.reason === 'SHUTTING_DOWN') this.#leaveCall();
  }

  /** One timer for all the batches that come and go meanwhile. */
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
      // The process stood still: what came meanwhile is read after this.
      if (this.#clock.monotonicMs() - dueMs > standstillMs) this.#progressAtMs = this.#clock.monotonicMs();
      const waitedMs = this.#clock.monotonicMs() - this.#progressAtMs;
      const leftMs = this.#options.giveUpAfterMs - waitedMs;
      if (leftMs > 0) return this.#watchStall(leftMs);
      this.#fatal(new LogboomError('DEADLINE_EXCEEDED', `no append was answered for ${waitedMs.toFixed(0)} ms`));
    });
  }

  /** Fails all that is here with `error`, and ends. */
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
