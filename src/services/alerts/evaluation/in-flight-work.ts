/** Tracks the work that has read records and may yet store their text, so that an erasure can wait for it. */
export class InFlightWork {
  readonly #all = new Set<Promise<unknown>>();

  async track<Result>(work: Promise<Result>): Promise<Result> {
    this.#all.add(work);
    try {
      return await work;
    } finally {
      this.#all.delete(work);
    }
  }

  /** Resolves when the work that began before the call has ended. */
  async ended(): Promise<void> {
    await Promise.allSettled([...this.#all]);
  }
}
