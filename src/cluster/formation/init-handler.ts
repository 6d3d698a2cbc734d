/** Where an operator's wish to form the cluster of some nodes of the list waits for the formation to try it. */
import type { FormationRecord } from '../common/formation-record.js';

/** The cluster that the node belongs to, or why there is none. */
export type InitOutcome = { readonly record: FormationRecord } | { readonly because: string };

interface Init {
  /** Ids of listed nodes. */
  readonly chosen: readonly number[];
  readonly settle: (outcome: InitOutcome) => void;
}

/** Each wish is tried once: who asks hears what came of it, and nothing is formed later that nobody waits for. */
export class InitHandler {
  readonly #waiting = new Set<Init>();
  #final: InitOutcome | undefined;

  /** Resolves when it was tried, or the node belongs to a cluster, however that came; rejects when `signal` aborts. */
  async ask(chosen: readonly number[], signal: AbortSignal): Promise<InitOutcome> {
    if (this.#final !== undefined) return this.#final;
    return new Promise((resolve, reject) => {
      const giveUp = (): void => {
        this.#waiting.delete(init);
        reject(signal.reason as Error);
      };
      const init: Init = {
        chosen,
        settle: (outcome) => {
          this.#waiting.delete(init);
          signal.removeEventListener('abort', giveUp);
          resolve(outcome);
        },
      };
      signal.addEventListener('abort', giveUp, { once: true });
      this.#waiting.add(init);
    });
  }

  /** What is to be tried now. */
  next(): Init | undefined {
    const [first] = this.#waiting;
    return first;
  }

  /** The node forms no cluster any more: it belongs to one, or there is one that has to let it in. */
  close(outcome: InitOutcome): void {
    this.#final = outcome;
    for (const { settle } of this.#waiting) settle(outcome);
  }
}
