/** Retries requests to a remote store, with backoff and within a deadline. */
import { linkAbort, orAborted } from '../../lib/async/abort.js';
import { backoffMs, jitteredBackoffMs } from '../../lib/async/backoff.js';
import { sleep, type Clock } from '../../lib/base/ports/clock.js';
import { nextInteger, type Random } from '../../lib/base/ports/random.js';
import { ObjectStoreError } from './types.js';

/** An attempt has got no answer in time. */
export class AttemptTimeout extends ObjectStoreError {}

export interface AttemptLimits {
  /** The timeout of one attempt, including its response. The time allowed for transferring content is added to it. */
  readonly attemptTimeoutMs: number;
  /** The timeout of all attempts of one operation, including the waits between them. Transfer time is added to it too. */
  readonly overallTimeoutMs: number;
  /** The slowest transfer rate that the timeouts allow for. */
  readonly bytesPerSecondMin: number;
  readonly attemptsMax: number;
  /**
   * The upper bound of the wait before the second attempt. The bound then doubles, and each wait is random from 0 up to
   * it.
   */
  readonly backoffMsMin: number;
  readonly backoffMsMax: number;
  /** Attempts that the store throttles are counted separately, and have a longer backoff. */
  readonly throttled: { readonly attemptsMax: number; readonly minMs: number; readonly maxMs: number };
}

export const defaultAttemptLimits: AttemptLimits = {
  attemptTimeoutMs: 30_000,
  overallTimeoutMs: 120_000,
  bytesPerSecondMin: 64 * 1024,
  attemptsMax: 5,
  backoffMsMin: 100,
  backoffMsMax: 5_000,
  // The waits total 44 to 89 s. The first is at least a second, because R2 and Google accept one write per second to a
  // name.
  throttled: { attemptsMax: 9, minMs: 2_000, maxMs: 15_000 },
};

export interface AttemptFailure {
  readonly error: ObjectStoreError;
  /** Whether the same request may succeed when it is sent again. */
  readonly isTransient: boolean;
  /** Whether the store asked the client to slow down. */
  readonly isThrottled?: boolean;
  /**
   * An action that may cure the failure, such as refreshing credentials. It runs at most once, and the request is then
   * retried.
   */
  readonly remedy?: () => Promise<unknown>;
}

/**
 * Makes one attempt. `attempt` counts from 1, and `signal` aborts on timeout or cancellation. Calling `transfers` with
 * the size of an upload or download extends the timeout.
 */
type Send<Result> = (signal: AbortSignal, transfers: (bytes: number) => void, attempt: number) => Promise<Result>;

/** The attempts of one operation. All requests of the operation share one deadline. */
export class Attempts {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #limits: AttemptLimits;
  readonly #signal: AbortSignal | undefined;
  #deadlineMs: number;

  constructor(parts: {
    readonly clock: Clock;
    readonly random: Random;
    readonly limits: AttemptLimits;
    readonly signal: AbortSignal | undefined;
  }) {
    this.#clock = parts.clock;
    this.#random = parts.random;
    this.#limits = parts.limits;
    this.#signal = parts.signal;
    this.#deadlineMs = parts.clock.monotonicMs() + parts.limits.overallTimeoutMs;
  }

  /**
   * @param judge classifies an error of `send`
   * @throws ObjectStoreError the last failure, or the reason of the caller's signal if that aborts
   */
  async run<Result>(send: Send<Result>, judge: (error: unknown) => AttemptFailure): Promise<Result> {
    let isRemedied = false;
    let throttles = 0;
    for (let attempt = 1; ; attempt++) {
      this.#signal?.throwIfAborted();
      const failure = await this.#attempt(send, judge, attempt);
      if ('result' in failure) return failure.result;
      if (failure.remedy !== undefined && !isRemedied) {
        isRemedied = true;
        // A failure of the remedy is ignored, because the next attempt reports the problem.
        await this.#attempt(failure.remedy, judge, attempt);
        continue;
      }
      if (!failure.isTransient) throw failure.error;
      const waitMs =
        failure.isThrottled === true ? this.#throttledWaitMs(++throttles) : this.#waitMs(attempt - throttles);
      if (waitMs === undefined || this.#clock.monotonicMs() + waitMs >= this.#deadlineMs) throw failure.error;
      await sleep(this.#clock, waitMs, this.#signal);
    }
  }

  /** Returns undefined if no attempts are left. */
  #waitMs(failures: number): number | undefined {
    const { attemptsMax, backoffMsMin, backoffMsMax } = this.#limits;
    if (failures >= attemptsMax) return undefined;
    const longestMs = backoffMs({ minMs: backoffMsMin, maxMs: backoffMsMax }, failures);
    return nextInteger(this.#random, Math.max(1, Math.ceil(longestMs)));
  }

  /** Unlike the other waits, this one is never near zero, because a throttling store would refuse that attempt too. */
  #throttledWaitMs(throttles: number): number | undefined {
    const { throttled } = this.#limits;
    return throttles >= throttled.attemptsMax ? undefined : jitteredBackoffMs(throttled, throttles, this.#random);
  }

  async #attempt<Result>(
    send: Send<Result>,
    judge: (error: unknown) => AttemptFailure,
    attempt: number,
  ): Promise<{ readonly result: Result } | AttemptFailure> {
    const startMs = this.#clock.monotonicMs();
    let timeoutMs = Math.max(0, Math.min(this.#limits.attemptTimeoutMs, this.#deadlineMs - startMs));
    const controller = new AbortController();
    let timedOut = false;
    const onTimeout = (): void => {
      timedOut = true;
      controller.abort(new Error('timeout'));
    };
    let timer = this.#clock.setTimer(timeoutMs, onTimeout);
    const transfers = (bytes: number): void => {
      if (controller.signal.aborted) return;
      const transferMs = (bytes / this.#limits.bytesPerSecondMin) * 1000;
      timeoutMs += transferMs;
      this.#deadlineMs += transferMs;
      timer.cancel();
      timer = this.#clock.setTimer(startMs + timeoutMs - this.#clock.monotonicMs(), onTimeout);
    };
    const unlink = linkAbort(controller, this.#signal);
    try {
      return { result: await orAborted(send(controller.signal, transfers, attempt), controller.signal) };
    } catch (error) {
      this.#signal?.throwIfAborted();
      if (!timedOut) return judge(error);
      const message = `there was no answer within ${Math.round(timeoutMs)} ms`;
      return judge(new AttemptTimeout('UNAVAILABLE', message));
    } finally {
      timer.cancel();
      unlink();
    }
  }
}
