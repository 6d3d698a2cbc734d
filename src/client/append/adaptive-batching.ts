/** The shortest round trip in the last one or two windows stands for a server that has nothing else to do. */
const windowMs = 60_000;
/** The weight of a new round trip in the moving average. */
const gain = 1 / 8;

/** The limits of the appender that a batch comes from. */
export interface BatchingLimits {
  /** A batch of at least this size need not wait for more records. */
  readonly gatherBytes: number;
  readonly inFlightBatchesMax: number;
}

/**
 * Decides whether a batch is sent now, or gathers more records until a batch in flight gets its response. An append
 * costs every replica about the same with one record as with a hundred, so under load a few large batches finish sooner
 * than many small ones.
 *
 * With nothing in flight, a batch is always sent. The number of small batches allowed in flight depends on the
 * round-trip time. It is the maximum while round trips are at their shortest, and falls in proportion as they grow,
 * because appends then wait for the servers and not for the network. Responses drive the sending: there is no timer,
 * and a batch waits for at most one round trip.
 *
 * Small batches of several streams that are sent together count as one.
 */
export class AdaptiveBatching {
  #averageMs = 0;
  #shortestMs = Number.POSITIVE_INFINITY;
  #shortestBeforeMs = Number.POSITIVE_INFINITY;
  #windowEndsMs = Number.NEGATIVE_INFINITY;

  mayGo(batchBytes: number, inFlight: number, { gatherBytes, inFlightBatchesMax }: BatchingLimits): boolean {
    if (inFlight === 0) return true;
    if (inFlight >= inFlightBatchesMax) return false;
    return batchBytes >= gatherBytes || inFlight < this.#smallOnesMax(inFlightBatchesMax);
  }

  /** Records the round trip of small batches. Callers leave out large batches, whose times are not comparable. */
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
    // Until a round trip has been measured, only one small batch is in flight.
    if (this.#averageMs === 0) return 1;
    return Math.max(1, Math.round((inFlightBatchesMax * shortestMs) / this.#averageMs));
  }
}
