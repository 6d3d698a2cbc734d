import { assert } from '../base/assert.js';
import { LogboomError } from '../base/errors.js';

interface Waiter {
  readonly amount: number;
  readonly signal: AbortSignal | undefined;
  readonly resolve: (release: () => void) => void;
  readonly reject: (error: unknown) => void;
  readonly onAbort: () => void;
}

/** How many may wait for a semaphore, and how the error names that limit. */
export interface WaitingLimit {
  readonly max: number;
  /** Such as `read.waitingItems`. */
  readonly setting: string;
  /** Such as `reads`. */
  readonly what: string;
}

export const waitingReads = (max: number): WaitingLimit => ({ max, setting: 'read.waitingItems', what: 'reads' });

/** A weighted semaphore, for bytes or for turns: first come, first served. `new Semaphore(1)` is a mutex. */
export class Semaphore {
  readonly #max: number;
  readonly #waiting: WaitingLimit | undefined;
  readonly #waiters: Waiter[] = [];
  #used = 0;

  /** @param waiting left out where the number of callers has a limit of its own */
  constructor(max: number, waiting?: WaitingLimit) {
    this.#max = max;
    this.#waiting = waiting;
  }

  get used(): number {
    return this.#used;
  }

  /** Another semaphore, with this part of the maximum and the same limit of waiters. */
  fraction(part: number): Semaphore {
    return new Semaphore(part * this.#max, this.#waiting);
  }

  /** Whether somebody waits for what others hold. */
  get isAwaited(): boolean {
    return this.#waiters.length > 0;
  }

  /**
   * Resolves with a function that gives the share back; call it once. A share above the maximum is let through alone.
   *
   * @param options `alwaysWaits` is for callers whose number has a limit of its own
   * @throws LogboomError QUEUE_FULL; the signal's reason when it aborts first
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

  /** QUEUE_FULL, if as many wait as may. */
  refusal(): LogboomError | undefined {
    const used = this.#waiters.length;
    if (this.#waiting === undefined || used < this.#waiting.max) return undefined;
    const { max, setting, what } = this.#waiting;
    const message = `${used} ${what} are already waiting (${setting}); retry after the suggested delay`;
    return new LogboomError('QUEUE_FULL', message, { facts: { limit: setting, used, max }, retryAfterMs: 50 });
  }

  /** As `acquire`; undefined where that would wait. */
  tryAcquire(amount: number): (() => void) | undefined {
    return this.#waiters.length === 0 && this.#fits(amount) ? this.#take(amount) : undefined;
  }

  /** Runs `task` while it holds a share of 1. A task that fails does not affect later ones. */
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

  /** Resolves when all who hold or await a share now have given it back. */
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
