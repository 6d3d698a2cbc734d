/** The partial results of shards, which a worker merges before they take much memory. */

const heldMax = 64;
const heldBytesMax = 8 * 2 ** 20;

interface Held {
  readonly rank: number;
  readonly bytes: Uint8Array;
}

export class Partials {
  readonly #merge: (partials: Uint8Array[]) => Promise<Uint8Array>;
  readonly #held: Held[] = [];

  constructor(merge: (partials: Uint8Array[]) => Promise<Uint8Array>) {
    this.#merge = merge;
  }

  /** Whoever adds waits for the merge, so that no more are held than there are callers. */
  async add(rank: number, bytes: Uint8Array): Promise<void> {
    if (bytes.length === 0) return;
    this.#held.push({ rank, bytes });
    const heldBytes = this.#held.reduce((sum, held) => sum + held.bytes.length, 0);
    if (this.#held.length >= heldMax || heldBytes >= heldBytesMax) await this.#mergeHeld();
  }

  /** After the last `add` has resolved. Empty when all were. */
  async finish(): Promise<Uint8Array> {
    await this.#mergeHeld();
    return this.#held[0]?.bytes ?? new Uint8Array(0);
  }

  async #mergeHeld(): Promise<void> {
    if (this.#held.length < 2) return;
    // In the order of the shards, not of their answers: the rounding of a sum depends on it.
    const held = this.#held.splice(0).sort((left, right) => left.rank - right.rank);
    const bytes = await this.#merge(held.map((each) => each.bytes));
    this.#held.push({ rank: held[0]?.rank ?? 0, bytes });
  }
}
