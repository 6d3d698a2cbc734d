import { assert } from '../base/assert.js';
import { LogboomError } from '../base/errors.js';

interface Waiter {
  readonly amount: number;
  readonly signal: AbortSignal | undefined;
  readonly resolve: (release: () => void) => void;
  readonly reject: (error: unknown) => void;
  readonly onAbort: () => void;
}

/** The maximum number of waiters of a semaphore, with the names to use in the error. */
export interface WaitingLimit {
  readonly max: number;
  /** The name of the setting, such as `read.waitingItems`. */
  readonly setting: string;
  /** A plural noun for the waiters, such as `reads`. */
  readonly what: string;
}

export const waitingReads = (max: number): WaitingLimit => ({ max, setting: 'read.waitingItems', what: 'reads' });

/** A weighted FIFO semaphore, which counts bytes or permits. `new Semaphore(1)` is a mutex. */
export class Semaphore {
  readonly #max: number;
  readonly #waiting: WaitingLimit | undefined;
  readonly #waiters: Waiter[] = [];
  #used = 0;

  /** @param waiting may be omitted if the number of callers is limited elsewhere */
  constructor(max: number, waiting?: WaitingLimit) {
    this.#max = max;
    this.#waiting = waiting;
  }

  get used(): number {
    return this.#used;
  }

  /** Creates an independent semaphore with this fraction of the capacity and the same limit on waiters. */
  fraction(part: number): Semaphore {
    return new Semaphore(part * this.#max, this.#waiting);
  }

  /** Whether any caller is waiting. */
  get isAwaited(): boolean {
    return this.#waiters.length > 0;
  }

  /**
   * Resolves with a release function, which must be called exactly once. An amount above the capacity is admitted
   * alone.
   *
   * @param options `alwaysWaits` ignores the limit on waiters, for callers whose number is limited elsewhere
   * @throws LogboomError QUEUE_FULL, or the signal's reason if it aborts first
   */
  acquire(amount: number, signal?: AbortSignal, { alwaysWaits = false } = {}): Promise<() => void> {
    if (signal?.aborted) return Promise.reject(signal.reason as Error);
    const release = this.tryAcquire(amount);
    if (release !== undefined) return Promise.resolve(release);
    const refusal = alwaysWaits ? undefined : this.refusal();
    if (refusal !== undefined) return Promise.reject(refusal);
    return new Promise((resolve, reject) => {
      const onAbort = (): void => {
        const index = this.#waiters.indexOf(waiter);
        if (index >= 0) this.#waiters.splice(index, 1);
        reject(signal?.reason as Error);
        this.#serve();
      };
      const waiter: Waiter = { amount, signal, resolve, reject, onAbort };
      this.#waiters.push(waiter);
      signal?.addEventListener('abort', onAbort, { once: true });
    });
  }

  /** Returns a QUEUE_FULL error if the limit on waiters is reached. */
  refusal(): LogboomError | undefined {
    const used = this.#waiters.length;
    if (this.#waiting === undefined || used < this.#waiting.max) return undefined;
    const { max, setting, what } = this.#waiting;
    const message = `${used} ${what} are already waiting (${setting}); retry after the suggested delay`;
    return new LogboomError('QUEUE_FULL', message, { facts: { limit: setting, used, max }, retryAfterMs: 50 });
  }

  /** Works like `acquire`, but returns undefined instead of waiting. */
  tryAcquire(amount: number): (() => void) | undefined {
    return this.#waiters.length === 0 && this.#fits(amount) ? this.#take(amount) : undefined;
  }

  /** Runs `task` while it holds one permit. A task that fails does not affect later ones. */
  async run<Result>(task: () => Result | Promise<Result>): Promise<Result> {
    const release = this.tryAcquire(1) ?? (await this.acquire(1));
    try {
      // The task never begins inside this call, nor before the caller of the previous task has its result.
      await Promise.resolve();
      return await task();
    } finally {
      release();
    }
  }

  /** Resolves when all current holders and waiters have released their permits. */
  async drained(): Promise<void> {
    const release = await this.acquire(this.#max, undefined, { alwaysWaits: true });
    release();
  }

  #fits(amount: number): boolean {
    return this.#used === 0 || this.#used + amount <= this.#max;
  }

  #take(amount: number): () => void {
    this.#used += amount;
    let released = false;
    return () => {
      assert(!released, () => 'a share was released twice');
      released = true;
      this.#used -= amount;
      this.#serve();
    };
  }

  #serve(): void {
    for (let next = this.#waiters[0]; next && this.#fits(next.amount); next = this.#waiters[0]) {
      this.#waiters.shift();
      next.signal?.removeEventListener('abort', next.onAbort);
      next.resolve(this.#take(next.amount));
    }
  }
}
