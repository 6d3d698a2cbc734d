import { type Clock, sleep } from '../../base/ports/clock.js';

/** A rest is looked at anew so often: what the work gives way to may have ended. */
const lookEveryMs = 100;
/** No timer is finer. */
const restMsMin = 1;

/** Makes work give way to other work: it rests behind each step, so long that steps take no more than a share of the time. */
export class Pace {
  readonly #clock: Clock;
  readonly #share: () => number;
  #stepSinceMs: number;
  #waitedMs = 0;

  /** @param share of the time, above 0; 1: no rests */
  constructor(clock: Clock, share: () => number) {
    this.#clock = clock;
    this.#share = share;
    this.#stepSinceMs = clock.monotonicMs();
  }

  /** Whether it gives way now. */
  get givesWay(): boolean {
    return this.#share() < 1;
  }

  /** So much of the step was waiting already, for something that takes nothing from anybody. */
  waited(ms: number): void {
    this.#waitedMs += ms;
  }

  /** Ends a step, and resolves when the next one may begin, or when `signal` aborts. */
  async rest(signal: AbortSignal): Promise<void> {
    const startedMs = this.#clock.monotonicMs();
    const workedMs = Math.max(0, startedMs - this.#stepSinceMs - this.#waitedMs);
    const leftMs = (): number => workedMs * (1 / this.#share() - 1) - (this.#clock.monotonicMs() - startedMs);
    let leftNowMs = leftMs();
    // It is part of the next step then.
    if (leftNowMs > 0 && leftNowMs < restMsMin) return;
    for (; leftNowMs >= restMsMin && !signal.aborted; leftNowMs = leftMs()) {
      await sleep(this.#clock, Math.min(leftNowMs, lookEveryMs), signal);
    }
    this.#stepSinceMs = this.#clock.monotonicMs();
    this.#waitedMs = 0;
  }
}
