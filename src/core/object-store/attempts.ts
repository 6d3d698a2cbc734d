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
 * Makes one attempt. `signal` aborts on timeout or cancellation. Calling `transfers` with the size of an upload or
 * download extends the timeout.
 */
type Send<Result> = (signal: AbortSignal, transfers: (bytes: number) => void) => Promise<Result>;

interface AttemptsParts<Request> {
  readonly clock: Clock;
  readonly random: Random;
  readonly limits: AttemptLimits;
  readonly signal: AbortSignal | undefined;
  /** Classifies an error of the request. */
  readonly judge: (request: Request, error: unknown) => AttemptFailure;
}

/** The attempts of one operation. All requests of the operation share one deadline. */
export class Attempts<Request = string> {
  readonly #parts: AttemptsParts<Request>;
  #deadlineMs: number;

  constructor(parts: AttemptsParts<Request>) {
    this.#parts = parts;
    this.#deadlineMs = parts.clock.monotonicMs() + parts.limits.overallTimeoutMs;
  }

  /**
   * @param request what `send` does, for the messages of its errors
   * @throws ObjectStoreError the last failure, or the reason of the caller's signal if that aborts
   */
  async run<Result>(request: Request, send: Send<Result>): Promise<Result> {
    const { clock, signal } = this.#parts;
    let isRemedied = false;
    let throttles = 0;
    for (let attempt = 1; ; attempt++) {
      signal?.throwIfAborted();
      const failure = await this.#attempt(request, send);
      if ('result' in failure) return failure.result;
      if (failure.remedy !== undefined && !isRemedied) {
        isRemedied = true;
        // A failure of the remedy is ignored, because the next attempt reports the problem.
        await this.#attempt(request, failure.remedy);
        continue;
      }
      if (!failure.isTransient) throw failure.error;
      const waitMs =
        failure.isThrottled === true ? this.#throttledWaitMs(++throttles) : this.#waitMs(attempt - throttles);
      if (waitMs === undefined || clock.monotonicMs() + waitMs >= this.#deadlineMs) throw failure.error;
      await sleep(clock, waitMs, signal);
    }
  }

  /** Returns undefined if no attempts are left. */
  #waitMs(failures: number): number | undefined {
    const { attemptsMax, backoffMsMin, backoffMsMax } = this.#parts.limits;
    if (failures >= attemptsMax) return undefined;
    const longestMs = backoffMs({ minMs: backoffMsMin, maxMs: backoffMsMax }, failures);
    return nextInteger(this.#parts.random, Math.max(1, Math.ceil(longestMs)));
  }

  /** Unlike the other waits, this one is never near zero, because a throttling store would refuse that attempt too. */
  #throttledWaitMs(throttles: number): number | undefined {
    const { throttled } = this.#parts.limits;
    return throttles >= throttled.attemptsMax ? undefined : jitteredBackoffMs(throttled, throttles, this.#parts.random);
  }

  async #attempt<Result>(request: Request, send: Send<Result>): Promise<{ readonly result: Result } | AttemptFailure> {
    const { clock, limits, signal, judge } = this.#parts;
    const startMs = clock.monotonicMs();
    let timeoutMs = Math.max(0, Math.min(limits.attemptTimeoutMs, this.#deadlineMs - startMs));
    const controller = new AbortController();
    let timedOut = false;
    const onTimeout = (): void => {
      timedOut = true;
      controller.abort(new Error('timeout'));
    };
    let timer = clock.setTimer(timeoutMs, onTimeout);
    const transfers = (bytes: number): void => {
      if (controller.signal.aborted) return;
      const transferMs = (bytes / limits.bytesPerSecondMin) * 1000;
      timeoutMs += transferMs;
      this.#deadlineMs += transferMs;
      timer.cancel();
      timer = clock.setTimer(startMs + timeoutMs - clock.monotonicMs(), onTimeout);
    };
    const unlink = linkAbort(controller, signal);
    try {
      return { result: await orAborted(send(controller.signal, transfers), controller.signal) };
    } catch (error) {
      signal?.throwIfAborted();
      if (!timedOut) return judge(request, error);
      const message = `there was no answer within ${Math.round(timeoutMs)} ms`;
      return judge(request, new AttemptTimeout('UNAVAILABLE', message));
    } finally {
      timer.cancel();
      unlink();
    }
  }
}
