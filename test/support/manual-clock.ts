import type { Clock } from '../../src/lib/base/ports/clock.js';

/** A clock that moves only when it is told to. */
export class ManualClock implements Clock {
  nowMs = 1_000_000;
  /** Of the wall clock. */
  leapMs = 0;
  readonly #timers = new Set<{ atMs: number; callback: () => void }>();

  wallMs(): number {
    return this.nowMs + this.leapMs;
  }

  monotonicMs(): number {
    return this.nowMs;
  }

  setTimer(delayMs: number, callback: () => void): { cancel: () => void } {
    const timer = { atMs: this.nowMs + delayMs, callback };
    this.#timers.add(timer);
    return { cancel: () => void this.#timers.delete(timer) };
  }

  /** Fires what is due, and lets what follows from it settle. */
  async advance(byMs: number): Promise<void> {
    this.nowMs += byMs;
    const due = [...this.#timers]
      .filter(({ atMs }) => atMs <= this.nowMs)
      .sort((left, right) => left.atMs - right.atMs);
    // A callback may cancel a timer that is due after it.
    for (const timer of due) if (this.#timers.delete(timer)) timer.callback();
    for (let turn = 0; turn < 20; turn++) await Promise.resolve();
  }
}
