import type { Clock } from '../../src/lib/base/ports/clock.js';
import { nodeClock } from '../../src/lib/platform/node-clock.js';

/** Timers run in real time, but a test can skip ahead to a slow round. The wall clock moves only when the test sets it. */
export class SkippingClock implements Clock {
  nowMs = Date.now();
  #skippedMs = 0;
  readonly #timers = new Set<{ readonly atMs: number; readonly fire: () => void }>();

  wallMs(): number {
    return this.nowMs;
  }

  monotonicMs(): number {
    return nodeClock.monotonicMs() + this.#skippedMs;
  }

  setTimer(delayMs: number, callback: () => void): { cancel: () => void } {
    const cancel = (): void => {
      real.cancel();
      this.#timers.delete(timer);
    };
    const fire = (): void => {
      cancel();
      callback();
    };
    const timer = { atMs: this.monotonicMs() + delayMs, fire };
    const real = nodeClock.setTimer(delayMs, fire);
    this.#timers.add(timer);
    return { cancel };
  }

  skip(byMs: number): void {
    this.#skippedMs += byMs;
    for (const timer of [...this.#timers])
      if (timer.atMs <= this.monotonicMs() && this.#timers.has(timer)) timer.fire();
  }
}
