/** Paces the sealing that can wait, for all replicas of a node: one segment at a time, with pauses while the node is busy. */
import { Semaphore } from '../../lib/async/semaphore.js';
import { sleep, type Clock } from '../../lib/base/ports/clock.js';
import { defaultArchivingOptions, SnapshotThrottle } from '../partition/index.js';

const busyShare = 1 / 4;
/** A turn that took long because it waited for something is no reason to pause for longer still. */
const pauseMsMax = 10_000;

export class SealingPace {
  readonly #clock: Clock;
  readonly #throttle: SnapshotThrottle;
  readonly #turn = new Semaphore(1);
  #lastTurn = { endedMs: 0, tookMs: 0 };

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#throttle = new SnapshotThrottle(clock, { ...defaultArchivingOptions, busyShare });
  }

  /** Registers a replica's running total of bytes applied and served. Answers what unregisters it. */
  watch(movedBytes: () => number): () => void {
    return this.#throttle.watch(movedBytes);
  }

  /** Answers what ends the turn. @throws the signal's reason */
  async takeTurn(signal: AbortSignal): Promise<() => void> {
    const clock = this.#clock;
    const release = await this.#turn.acquire(1, signal);
    const { endedMs, tookMs } = this.#lastTurn;
    const pauseMs = endedMs + Math.min(pauseMsMax, tookMs * (1 / this.#throttle.share - 1)) - clock.monotonicMs();
    if (pauseMs > 0) await sleep(clock, pauseMs, signal);
    const startedMs = clock.monotonicMs();
    return () => {
      const nowMs = clock.monotonicMs();
      this.#lastTurn = { endedMs: nowMs, tookMs: nowMs - startedMs };
      release();
    };
  }
}
