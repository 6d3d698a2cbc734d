import type { Logger } from '../lib/base/ports/logger.js';

type Stop = () => Promise<void> | void;

/** Collects a stop function for each component, in the order in which the components started. */
export class StopSequence {
  readonly #logger: Logger;
  readonly #stops: Stop[] = [];

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  push(...stops: Stop[]): void {
    this.#stops.push(...stops);
  }

  /** Stops all components in reverse order, even if some fail, and then throws the first failure. */
  async run(): Promise<void> {
    const failures: unknown[] = [];
    for (const stop of this.#stops.splice(0).toReversed()) {
      try {
        await stop();
      } catch (error) {
        failures.push(error);
        this.#logger.error('a part of the node did not stop cleanly', { error });
      }
    }
    if (failures.length > 0) throw failures[0];
  }
}
