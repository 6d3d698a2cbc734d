/** Bounded concurrency: unordered tasks for writing, and ordered read-ahead for reading. */

export interface InFlightLimits {
  readonly chunksInFlightMax: number;
  /** A single item may exceed this limit. */
  readonly bytesInFlightMax: number;
}

/** Concurrent tasks, bounded in number and bytes. After the first failure, no further task starts. */
export class TasksInFlight {
  readonly #limits: InFlightLimits;
  readonly #onFailure: (error: unknown) => void;
  readonly #running = new Set<Promise<void>>();
  #bytes = 0;
  #failure: { readonly error: unknown } | undefined;

  /** @param onFailure called once, with the first error, so that the other tasks can be aborted */
  constructor(limits: InFlightLimits, onFailure: (error: unknown) => void) {
    this.#limits = limits;
    this.#onFailure = onFailure;
  }

  /** Resolves when the task has started; rejects with the first failure of any. */
  async start(bytes: number, task: () => Promise<void>): Promise<void> {
    const { chunksInFlightMax, bytesInFlightMax } = this.#limits;
    while (
      this.#failure === undefined &&
      this.#running.size > 0 &&
      (this.#running.size >= chunksInFlightMax || this.#bytes + bytes > bytesInFlightMax)
    ) {
      await Promise.race(this.#running);
    }
    this.#throwFailure();
    this.#bytes += bytes;
    const running = this.#run(bytes, task).then(() => {
      this.#running.delete(running);
    });
    this.#running.add(running);
  }

  /** Waits until all tasks have ended, and then rejects with the first failure, if any. */
  async finish(): Promise<void> {
    await this.settled();
    this.#throwFailure();
  }

  /** Like `finish`, but ignores failures. */
  async settled(): Promise<void> {
    while (this.#running.size > 0) await Promise.race(this.#running);
  }

  async #run(bytes: number, task: () => Promise<void>): Promise<void> {
    try {
      await task();
    } catch (error) {
      if (this.#failure !== undefined) return;
      this.#failure = { error };
      this.#onFailure(error);
    } finally {
      this.#bytes -= bytes;
    }
  }

  #throwFailure(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
  }
}

/**
 * Yields results in item order, while working ahead on several items. If the consumer stops early or an item fails, it
 * calls `abandon` to abort the work in flight, and waits for that work to end.
 */
export async function* readAhead<Item, Result>(
  items: readonly Item[],
  bytesOf: (item: Item) => number,
  limits: InFlightLimits,
  work: (item: Item) => Promise<Result>,
  abandon: () => void,
): AsyncGenerator<{ item: Item; result: Result }, void> {
  const ahead: { item: Item; bytes: number; result: Promise<Result> }[] = [];
  let next = 0;
  let bytes = 0;
  const fill = (): void => {
    for (; next < items.length; next += 1) {
      const item = items[next] as Item;
      const itemBytes = bytesOf(item);
      const isFull = ahead.length >= limits.chunksInFlightMax || bytes + itemBytes > limits.bytesInFlightMax;
      if (ahead.length > 0 && isFull) return;
      bytes += itemBytes;
      const result = work(item);
      // The result is awaited later. This prevents an unhandled rejection until then.
      result.catch(() => {});
      ahead.push({ item, bytes: itemBytes, result });
    }
  };
  try {
    for (fill(); ahead.length > 0; fill()) {
      const [first] = ahead;
      if (first === undefined) return;
      const result = await first.result;
      ahead.shift();
      yield { item: first.item, result };
      // Release the bytes only now: the yielded result stays in memory while the consumer processes it.
      bytes -= first.bytes;
    }
  } finally {
    if (ahead.length > 0) abandon();
    await Promise.allSettled(ahead.map(({ result }) => result));
  }
}
