/**
 * Memory for reads that may turn out to wait for long, as for a repository that is away. Their holder cannot tell before, because
 * another node may answer. So a read begins in the quick lane, and changes to a slow one with memory of its own when it has taken long.
 */
import type { Clock } from '../base/ports/clock.js';
import { linkAbort } from './abort.js';
import type { Semaphore } from './semaphore.js';

const quickMs = 250;

/** The result of a read, which has its share until `release` is called, once. */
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
   * If the slow lane is full and others wait for the quick one, `read` is aborted, and run once more when the slow lane has room.
   *
   * @param isSlow the read is known to take long
   * @throws LogboomError QUEUE_FULL; the signal's reason; as `read`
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

  /** Undefined if the read had to make room. */
  async #runQuick<Result>(
    amount: number,
    signal: AbortSignal,
    read: (signal: AbortSignal) => Promise<Result>,
  ): Promise<Held<Result> | undefined> {
    let release = await this.quick.acquire(amount, signal);
    const stop = new AbortController();
    const unlink = linkAbort(stop, signal);
    const look = (): void => {
      const slow = this.#slow.tryAcquire(amount);
      if (slow !== undefined) {
        release();
        release = slow;
      } else if (this.quick.isAwaited) stop.abort();
      else timer = this.#clock.setTimer(quickMs, look);
    };
    let timer = this.#clock.setTimer(quickMs, look);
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
