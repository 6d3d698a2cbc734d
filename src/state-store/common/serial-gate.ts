/** An async mutex, granted in the order of the calls. */
export class SerialGate {
  #busy = false;
  /** Waiters, oldest first. */
  readonly #waiting: (() => void)[] = [];

  /**
   * Acquires the gate. Returns a promise only if it is held; that resolves on the caller's turn. `leave` releases it.
   */
  enter(): Promise<void> | undefined {
    if (!this.#busy) {
      this.#busy = true;
      return undefined;
    }
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Passes the gate directly to the next waiter, so that no other caller can get in between. */
  leave(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#busy = false;
    else next();
  }

  /** Runs `task` holding the gate, immediately if it is free. A rejection does not affect later tasks. */
  async run<Result>(task: () => Promise<Result>): Promise<Result> {
    const turn = this.enter();
    if (turn !== undefined) await turn;
    try {
      return await task();
    } finally {
      this.leave();
    }
  }
}
