import { endTurn } from '../../../lib/async/end-turn.js';

/**
 * Runs the work of all replicas at the end of the turn, in order, including work that is added meanwhile. A microtask
 * would run between the appends of one burst, which are chained by promises, and each would get its own Raft messages.
 */
export class TurnQueue {
  #due: (() => void)[] = [];

  /** @param work does not throw */
  add(work: () => void): void {
    this.#due.push(work);
    if (this.#due.length === 1) endTurn(() => this.#run());
  }

  #run(): void {
    let at = 0;
    try {
      for (; at < this.#due.length; at += 1) this.#due[at]?.();
    } finally {
      // An error ends the process unless it is caught. If it is caught, the remaining work must still run.
      this.#due = this.#due.slice(at + 1);
      if (this.#due.length > 0) endTurn(() => this.#run());
    }
  }
}
