import { type Clock, sleep } from '../../../lib/base/ports/clock.js';

/** A pause is recomputed this often, because the competing load may have ended. */
const recomputeEveryMs = 100;
/** The resolution of timers. */
const pauseMsMin = 1;

/** Throttles work by pausing after each step, so that the steps take at most a given fraction of the time. */
export class StepThrottle {
  readonly #clock: Clock;
  readonly #share: () => number;
  #stepSinceMs: number;
  #waitedMs = 0;

  /** @param share the fraction of time allowed, above 0; 1 means no pauses */
  constructor(clock: Clock, share: () => number) {
    this.#clock = clock;
    this.#share = share;
    this.#stepSinceMs = clock.monotonicMs();
  }

  /** Whether the work is currently throttled. */
  get isThrottling(): boolean {
    return this.#share() < 1;
  }

  /** Excludes time from the current step that was spent waiting, and used no resources. */
  waited(ms: number): void {
    this.#waitedMs += ms;
  }

  /** Ends a step, and resolves when the next one may begin, or when `signal` aborts. */
  async pause(signal: AbortSignal): Promise<void> {
    const startedMs = this.#clock.monotonicMs();
    const workedMs = Math.max(0, startedMs - this.#stepSinceMs - this.#waitedMs);
    const leftMs = (): number => workedMs * (1 / this.#share() - 1) - (this.#clock.monotonicMs() - startedMs);
    let leftNowMs = leftMs();
    // A pause that is too short for a timer is carried over into the next step.
    if (leftNowMs > 0 && leftNowMs < pauseMsMin) return;
    for (; leftNowMs >= pauseMsMin && !signal.aborted; leftNowMs = leftMs()) {
      await sleep(this.#clock, Math.min(leftNowMs, recomputeEveryMs), signal);
    }
    this.#stepSinceMs = this.#clock.monotonicMs();
    this.#waitedMs = 0;
  }
}
