/** On a healed cluster, every erasure must come to its end. */
import type { Cluster } from '../nodes/cluster.js';
import { ErasureActor } from './erasure-actor.js';
import type { ErasureBook } from './erasure-book.js';

const doneMsMax = 240_000;

export class ErasureEnding extends ErasureActor {
  #missing: string | undefined = 'a list of the erasures';

  constructor(cluster: Cluster, book: ErasureBook) {
    super({ cluster, id: 2, isRunning: () => true }, 'auditor of erasures', book);
  }

  /** Answers what is missing. @param until runs the world until something is so */
  run(until: (limitMs: number, isSo: () => boolean) => void): string | undefined {
    void this.#watch();
    until(doneMsMax, () => this.#missing === undefined);
    if (this.#missing === undefined) this.cluster.count('runs ended with all erasures done');
    return this.#missing;
  }

  async #watch(): Promise<void> {
    while (this.#missing !== undefined) {
      await this.attempt(async () => {
        const open = (await this.list()).find(({ state }) => state === 'hiding' || state === 'removing');
        const id = open?.id ?? this.book.openErasures[0];
        this.#missing = id && `the end of erasure ${id}: ${open?.waitsFor ?? 'it is not listed as done'}`;
      });
      await this.sleep(250);
    }
    await this.client.close();
  }
}
