import type { Timer } from '../../lib/base/ports/clock.js';
import type { ClientClock } from '../common/ports.js';
import { Gathering } from './gathering.js';

/** A call that many streams append through. */
export interface Crowd {
  /** Gives the call a slot to send in. Returns false if the call has nothing to send. */
  go(): boolean;
}

/** A call that has no response after this time loses its slot, because its partition may have no quorum. */
const turnMsMax = 500;

/**
 * Limits how many busy calls send to one node at a time while that node is loaded. A node runs all its partitions on
 * one thread, so concurrent small appends would only wait there. If they wait in the client instead, the same records
 * gather into fewer and larger appends.
 *
 * All calls may send while round trips are at their shortest, and fewer as round trips grow, down to one. See {@link
 * AdaptiveBatching}.
 */
export class NodeTurns {
  readonly #clock: ClientClock;
  readonly #endTurn: (work: () => void) => void;
  readonly #gathering = new Gathering();
  /** The calls that wait for a slot, in order of arrival. */
  readonly #waiting = new Set<Crowd>();
  readonly #going = new Map<Crowd, Timer>();

  /** @param endTurn runs work at the end of the current turn of the event loop */
  constructor(clock: ClientClock, endTurn: (work: () => void) => void) {
    this.#clock = clock;
    this.#endTurn = endTurn;
  }

  answered(roundTripMs: number, nowMs: number): void {
    this.#gathering.answered(roundTripMs, nowMs);
  }

  isWaiting(crowd: Crowd): boolean {
    return this.#waiting.has(crowd);
  }

  /** Releases the call's slot, if it has one, and queues the call for another. */
  queue(crowd: Crowd): void {
    if (this.#waiting.has(crowd)) return;
    this.leave(crowd);
    this.#waiting.add(crowd);
    this.#endTurn(this.#letGo);
  }

  leave(crowd: Crowd): void {
    this.#waiting.delete(crowd);
    this.#going.get(crowd)?.cancel();
    if (this.#going.delete(crowd) && this.#waiting.size > 0) this.#endTurn(this.#letGo);
  }

  /**
   * Runs at the end of a turn of the event loop, by when the members that just got responses have asked to send their
   * gathered records.
   */
  readonly #letGo = (): void => {
    const limits = { gatherBytes: Infinity, inFlightBatchesMax: this.#waiting.size + this.#going.size };
    for (const crowd of this.#waiting) {
      if (!this.#gathering.mayGo(0, this.#going.size, limits)) return;
      this.#waiting.delete(crowd);
      if (!crowd.go()) continue;
      const timer = this.#clock.setTimer(turnMsMax, () => this.leave(crowd));
      this.#going.set(crowd, timer);
    }
  };
}
