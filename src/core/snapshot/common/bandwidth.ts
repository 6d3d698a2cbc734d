import { type Clock, sleep } from '../../../lib/base/ports/clock.js';

/** Limits the average rate of transfers, in bytes per second. */
export class Bandwidth {
  readonly #clock: Clock;
  readonly #bytesPerMs: number;
  #freeAtMs = 0;

  /** @param bytesPerSecondMax undefined: no limit */
  constructor(clock: Clock, bytesPerSecondMax: number | undefined) {
    this.#clock = clock;
    this.#bytesPerMs = (bytesPerSecondMax ?? Number.POSITIVE_INFINITY) / 1000;
  }

  /** Resolves when a transfer of `bytes` may begin, or when `signal` aborts. Returns the milliseconds waited. */
  async admit(bytes: number, signal: AbortSignal): Promise<number> {
    const nowMs = this.#clock.monotonicMs();
    const startMs = Math.max(nowMs, this.#freeAtMs);
    this.#freeAtMs = startMs + bytes / this.#bytesPerMs;
    if (startMs > nowMs) await sleep(this.#clock, startMs - nowMs, signal);
    return this.#clock.monotonicMs() - nowMs;
  }
}
