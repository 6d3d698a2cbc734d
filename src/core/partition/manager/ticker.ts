/** Ticks all Raft cores of a node. While no core needs ticks, it delivers several at once. */
import type { Clock, Timer } from '../../../lib/base/ports/clock.js';

export interface TickerParts {
  readonly clock: Clock;
  readonly tickMs: number;
  /** Ticks delivered at once while idle. Waking the process is most of an idle node's cost. */
  readonly ticksAtRest: number;
  readonly isAtRest: () => boolean;
  /** @param ticks the number of ticks since the last call */
  readonly onTicks: (ticks: number) => void;
}

export class Ticker {
  readonly #parts: TickerParts;
  #timer: Timer | undefined;
  #sinceMs = 0;
  #awaited = 0;

  constructor(parts: TickerParts) {
    this.#parts = parts;
  }

  run(): void {
    this.#sinceMs = this.#parts.clock.monotonicMs();
    this.#await(this.#parts.isAtRest() ? this.#parts.ticksAtRest : 1);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** A replica needs ticks again. Fires at the next tick boundary, and includes the ticks that have already passed. */
  wake(): void {
    if (this.#timer === undefined || this.#awaited <= 1) return;
    const { clock, tickMs } = this.#parts;
    const passed = Math.floor((clock.monotonicMs() - this.#sinceMs) / tickMs);
    if (passed + 1 >= this.#awaited) return;
    this.#timer.cancel();
    this.#await(passed + 1);
  }

  #await(ticks: number): void {
    const { clock, tickMs, onTicks } = this.#parts;
    this.#awaited = ticks;
    const dueMs = this.#sinceMs + ticks * tickMs;
    this.#timer = clock.setTimer(dueMs - clock.monotonicMs(), () => {
      // A `wake` during the callback does nothing: that replica waits for the next tick.
      this.#awaited = 0;
      onTicks(ticks);
      if (this.#timer !== undefined) this.run();
    });
  }
}
