import type { Timer } from '../../lib/base/ports/clock.js';
import type { ClientClock } from '../common/ports.js';
import { AdaptiveBatching } from './adaptive-batching.js';

/** A call that many streams append through. */
export interface BusyCall {
  /** Gives the call a slot to send in. Returns false if the call has nothing to send. */
  go(): boolean;
}

/** A call that has no response after this time loses its slot, because its partition may have no quorum. */
const slotMsMax = 500;

/**
 * Limits how many busy calls send to one node at a time while that node is loaded. A node runs all its partitions on
 * one thread, so concurrent small appends would only wait there. If they wait in the client instead, the same records
 * gather into fewer and larger appends.
 *
 * All calls may send while round trips are at their shortest, and fewer as round trips grow, down to one. See {@link
 * AdaptiveBatching}.
 */
export class NodeSendQueue {
  readonly #clock: ClientClock;
  readonly #endTurn: (work: () => void) => void;
  readonly #batching = new AdaptiveBatching();
  /** The calls that wait for a slot, in order of arrival. */
  readonly #waiting = new Set<BusyCall>();
  readonly #sending = new Map<BusyCall, Timer>();

  /** @param endTurn runs work at the end of the current turn of the event loop */
  constructor(clock: ClientClock, endTurn: (work: () => void) => void) {
    this.#clock = clock;
    this.#endTurn = endTurn;
  }

  answered(roundTripMs: number, nowMs: number): void {
    this.#batching.answered(roundTripMs, nowMs);
  }

  isWaiting(call: BusyCall): boolean {
    return this.#waiting.has(call);
  }

  /** Releases the call's slot, if it has one, and queues the call for another. */
  queue(call: BusyCall): void {
    if (this.#waiting.has(call)) return;
    this.leave(call);
    this.#waiting.add(call);
    this.#endTurn(this.#grantSlots);
  }

  leave(call: BusyCall): void {
    this.#waiting.delete(call);
    this.#sending.get(call)?.cancel();
    if (this.#sending.delete(call) && this.#waiting.size > 0) this.#endTurn(this.#grantSlots);
  }

  /**
   * Runs at the end of a turn of the event loop, by when the members that just got responses have asked to send their
   * gathered records.
   */
  readonly #grantSlots = (): void => {
    const limits = { gatherBytes: Infinity, inFlightBatchesMax: this.#waiting.size + this.#sending.size };
    for (const call of this.#waiting) {
      if (!this.#batching.mayGo(0, this.#sending.size, limits)) return;
      this.#waiting.delete(call);
      if (!call.go()) continue;
      const timer = this.#clock.setTimer(slotMsMax, () => this.leave(call));
      this.#sending.set(call, timer);
    }
  };
}
