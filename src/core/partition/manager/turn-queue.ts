/**
 * Runs work at the end of the event loop turn, in order, including work that is added meanwhile. It uses one microtask
 * for everything. Otherwise one tick or one frame of messages would create hundreds on a node with hundreds of
 * replicas.
 */
export class TurnQueue {
  #due: (() => void)[] = [];

  /** @param work does not throw */
  add(work: () => void): void {
    this.#due.push(work);
    if (this.#due.length === 1) queueMicrotask(() => this.#run());
  }

  #run(): void {
    let at = 0;
    try {
      for (; at < this.#due.length; at += 1) this.#due[at]?.();
    } finally {
      // An error ends the process unless it is caught. If it is caught, the remaining work must still run.
      this.#due = this.#due.slice(at + 1);
      if (this.#due.length > 0) queueMicrotask(() => this.#run());
    }
  }
}
