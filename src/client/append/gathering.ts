/** The shortest round trip in the last one or two windows stands for a server that has nothing else to do. */
const windowMs = 60_000;
/** Share that a new round trip has in the average. */
const gain = 1 / 8;

/** The limits of the appender that a batch comes from. */
export interface GatheringLimits {
  /** A batch from this size on is worth its own way, and need not wait for more records. */
  readonly gatherBytes: number;
  readonly inFlightBatchesMax: number;
}

/**
 * Decides whether a batch goes out now, or gathers more records until one in flight is answered: an append costs every replica
 * much the same with one record as with a hundred, so under load few large ones get through sooner than many small ones.
 *
 * With nothing in flight a batch always goes. How many small ones may be in flight follows from the round trip: all that may be
 * while it is as short as it has been, fewer in the measure in which it has become longer, for then it is the servers that appends
 * wait for and not the way to them. It is the answers that set the pace: there is no timer, and a batch waits for one round trip
 * at most.
 *
 * Small batches of several streams that leave together count as one.
 */
export class Gathering {
  #averageMs = 0;
  #shortestMs = Number.POSITIVE_INFINITY;
  #shortestBeforeMs = Number.POSITIVE_INFINITY;
  #windowEndsMs = Number.NEGATIVE_INFINITY;

  mayGo(batchBytes: number, inFlight: number, { gatherBytes, inFlightBatchesMax }: GatheringLimits): boolean {
    if (inFlight === 0) return true;
    if (inFlight >= inFlightBatchesMax) return false;
    return batchBytes >= gatherBytes || inFlight < this.#smallOnesMax(inFlightBatchesMax);
  }

  /** Small batches were answered. What a large one takes says nothing of the others, and is left out. */
  answered(roundTripMs: number, nowMs: number): void {
    if (nowMs >= this.#windowEndsMs) {
      this.#windowEndsMs = nowMs + windowMs;
      this.#shortestBeforeMs = this.#shortestMs;
      this.#shortestMs = roundTripMs;
    }
    this.#shortestMs = Math.min(this.#shortestMs, roundTripMs);
    this.#averageMs += this.#averageMs === 0 ? roundTripMs : (roundTripMs - this.#averageMs) * gain;
  }

  #smallOnesMax(inFlightBatchesMax: number): number {
    const shortestMs = Math.min(this.#shortestMs, this.#shortestBeforeMs);
    // One that nothing is known of does not begin with many small ones.
    if (this.#averageMs === 0) return 1;
    return Math.max(1, Math.round((inFlightBatchesMax * shortestMs) / this.#averageMs));
  }
}
