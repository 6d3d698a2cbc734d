import type { ClientClock } from '../common/ports.js';

/** A condition variable. A waiter checks its condition before it waits, and again afterwards. */
export class Wakeup {
  readonly #waiters = new Set<() => void>();

  wait(): Promise<void> {
    return new Promise((resolve) => this.#waiters.add(resolve));
  }

  waitAtMost(clock: ClientClock, delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel();
        this.#waiters.delete(finish);
        resolve();
      };
      const timer = clock.setAwaitedTimer(delayMs, finish);
      this.#waiters.add(finish);
    });
  }

  notify(): void {
    if (this.#waiters.size === 0) return;
    for (const wake of this.#waiters) wake();
    this.#waiters.clear();
  }
}
