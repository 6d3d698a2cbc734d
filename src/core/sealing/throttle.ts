/**
 * Throttles sealing that is not urgent, across all replicas of a node. One segment is sealed at a time, with pauses
 * while the node is busy.
 */
import { Semaphore } from '../../lib/async/semaphore.js';
import { sleep, type Clock } from '../../lib/base/ports/clock.js';
import { defaultArchivingOptions, SnapshotThrottle } from '../partition/index.js';

const busyShare = 1 / 4;
/** Pauses are capped, because a segment may have taken long only by waiting, without causing any load. */
const pauseMsMax = 10_000;

export class SealingThrottle {
  readonly #clock: Clock;
  readonly #throttle: SnapshotThrottle;
  readonly #permit = new Semaphore(1);
  #lastRun = { endedMs: 0, tookMs: 0 };

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#throttle = new SnapshotThrottle(clock, { ...defaultArchivingOptions, busyShare });
  }

  /** Registers a replica's running total of bytes applied and served. Returns a function that unregisters it. */
  watch(movedBytes: () => number): () => void {
    return this.#throttle.watch(movedBytes);
  }

  /**
   * Waits for the node's one permit, and returns a function that releases it.
   * @throws the signal's reason
   */
  async acquire(signal: AbortSignal): Promise<() => void> {
    const clock = this.#clock;
    const release = await this.#permit.acquire(1, signal);
    const { endedMs, tookMs } = this.#lastRun;
    const pauseMs = endedMs + Math.min(pauseMsMax, tookMs * (1 / this.#throttle.share - 1)) - clock.monotonicMs();
    if (pauseMs > 0) await sleep(clock, pauseMs, signal);
    const startedMs = clock.monotonicMs();
    return () => {
      const nowMs = clock.monotonicMs();
      this.#lastRun = { endedMs: nowMs, tookMs: nowMs - startedMs };
      release();
    };
  }
}
