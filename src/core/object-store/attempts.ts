/** Trying again, within a time: for stores behind a network. */
import { linkAbort, orAborted } from '../../lib/async/abort.js';
import { backoffMs, jitteredBackoffMs } from '../../lib/async/backoff.js';
import { sleep, type Clock } from '../../lib/base/ports/clock.js';
import { nextInteger, type Random } from '../../lib/base/ports/random.js';
import { ObjectStoreError } from './types.js';

export interface AttemptLimits {
  /** One attempt, its answer included, without the time that its content may take. */
  readonly attemptTimeoutMs: number;
  /** All attempts of an operation of the port together, with the waits between them; also without that. */
  readonly overallTimeoutMs: number;
  /** Content that comes more slowly is given up. */
  readonly bytesPerSecondMin: number;
  readonly attemptsMax: number;
  /** The longest wait before the second attempt; it doubles from there. Every wait is drawn from 0 up to the longest. */
  readonly backoffMsMin: number;
  readonly backoffMsMax: number;
  /** Attempts that the store answers with a demand to slow down are counted apart, and are further apart. */
  readonly throttled: { readonly attemptsMax: number; readonly minMs: number; readonly maxMs: number };
}

export const defaultAttemptLimits: AttemptLimits = {
  attemptTimeoutMs: 30_000,
  overallTimeoutMs: 120_000,
  bytesPerSecondMin: 64 * 1024,
  attemptsMax: 5,
  backoffMsMin: 100,
  backoffMsMax: 5_000,
  // 44 to 89 s in all. The first wait is a second or more: R2 and Google take one write a second to a name.
  throttled: { attemptsMax: 9, minMs: 2_000, maxMs: 15_000 },
};

export interface Failure {
  readonly error: ObjectStoreError;
  /** Whether the same request may succeed when it is sent again. */
  readonly passes: boolean;
  /** The store asks for fewer requests. */
  readonly isThrottled?: boolean;
  /** What may help where it does not pass: it is done once, and the request sent again. */
  readonly remedy?: () => Promise<unknown>;
}

/**
 * One attempt: told which one (from 1), and a signal for when nobody waits for it any more. It has more time as soon as it tells
 * `transfers` how many bytes of content are to go up or down.
 */
type Send<Result> = (signal: AbortSignal, transfers: (bytes: number) => void, attempt: number) => Promise<Result>;

/** The attempts of one operation: however many requests it takes, they share one time. */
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
   * @param judge what an error of `send` means
   * @throws ObjectStoreError the last failure; the reason of the caller's signal once that aborts
   */
  async run<Result>(send: Send<Result>, judge: (error: unknown) => Failure): Promise<Result> {
    let isRemedied = false;
    let throttles = 0;
    for (let attempt = 1; ; attempt++) {
      this.#signal?.throwIfAborted();
      const failure = await this.#attempt(send, judge, attempt);
      if ('result' in failure) return failure.result;
      if (failure.remedy !== undefined && !isRemedied) {
        isRemedied = true;
        // When it fails, the next attempt says what is wrong.
        await this.#attempt(failure.remedy, judge, attempt);
        continue;
      }
      if (!failure.passes) throw failure.error;
      const waitMs =
        failure.isThrottled === true ? this.#throttledWaitMs(++throttles) : this.#waitMs(attempt - throttles);
      if (waitMs === undefined || this.#clock.monotonicMs() + waitMs >= this.#deadlineMs) throw failure.error;
      await sleep(this.#clock, waitMs, this.#signal);
    }
  }

  /** Undefined: there is no further attempt. */
  #waitMs(failures: number): number | undefined {
    const { attemptsMax, backoffMsMin, backoffMsMax } = this.#limits;
    if (failures >= attemptsMax) return undefined;
    const longestMs = backoffMs({ minMs: backoffMsMin, maxMs: backoffMsMax }, failures);
    return nextInteger(this.#random, Math.max(1, Math.ceil(longestMs)));
  }

  /** Never near zero, unlike the other waits: a store that throttles would refuse that attempt too. */
  #throttledWaitMs(throttles: number): number | undefined {
    const { throttled } = this.#limits;
    return throttles >= throttled.attemptsMax ? undefined : jitteredBackoffMs(throttled, throttles, this.#random);
  }

  async #attempt<Result>(
    send: Send<Result>,
    judge: (error: unknown) => Failure,
    attempt: number,
  ): Promise<{ readonly result: Result } | Failure> {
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
      return judge(new ObjectStoreError('UNAVAILABLE', message));
    } finally {
      timer.cancel();
      unlink();
    }
  }
}
