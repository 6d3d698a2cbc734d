/**
 * Budgets memory for reads that may stall, as on an unavailable repository. The caller cannot know that in advance,
 * because another node may serve the read. So a read starts in the quick lane, and moves to a slow lane with a separate
 * budget if it takes long.
 */
import type { Clock } from '../base/ports/clock.js';
import { linkAbort } from './abort.js';
import type { Semaphore } from './semaphore.js';

const quickMs = 250;

/** The result of a read. Its memory stays reserved until `release` is called, which must happen exactly once. */
export interface Held<Result> {
  readonly result: Result;
  readonly release: () => void;
}

export class Lanes {
  readonly quick: Semaphore;
  readonly #slow: Semaphore;
  readonly #clock: Clock;

  constructor(clock: Clock, quick: Semaphore, slow = quick.fraction(1 / 4)) {
    this.#clock = clock;
    this.quick = quick;
    this.#slow = slow;
  }

  get isAwaited(): boolean {
    return this.quick.isAwaited || this.#slow.isAwaited;
  }

  /**
   * If the slow lane is full and others wait for the quick one, `read` is aborted, and run once more when the slow lane
   * has capacity.
   *
   * @param isSlow the read is known to take long
   * @throws LogboomError QUEUE_FULL; the signal's reason; any error from `read`
   */
  async run<Result>(
    amount: number,
    signal: AbortSignal,
    read: (signal: AbortSignal) => Promise<Result>,
    isSlow = false,
  ): Promise<Held<Result>> {
    const quick = isSlow ? undefined : await this.#runQuick(amount, signal, read);
    if (quick !== undefined) return quick;
    const release = await this.#slow.acquire(amount, signal);
    try {
      return { result: await read(signal), release };
    } catch (error) {
      release();
      throw error;
    }
  }

  /** Returns undefined if the read was aborted to free the quick lane. */
  async #runQuick<Result>(
    amount: number,
    signal: AbortSignal,
    read: (signal: AbortSignal) => Promise<Result>,
  ): Promise<Held<Result> | undefined> {
    let release = await this.quick.acquire(amount, signal);
    const stop = new AbortController();
    const unlink = linkAbort(stop, signal);
    const check = (): void => {
      const slow = this.#slow.tryAcquire(amount);
      if (slow !== undefined) {
        release();
        release = slow;
      } else if (this.quick.isAwaited) stop.abort();
      else timer = this.#clock.setTimer(quickMs, check);
    };
    let timer = this.#clock.setTimer(quickMs, check);
    try {
      const result = await read(stop.signal);
      return { result, release };
    } catch (error) {
      release();
      if (signal.aborted || !stop.signal.aborted) throw error;
      return undefined;
    } finally {
      timer.cancel();
      unlink();
    }
  }
}
