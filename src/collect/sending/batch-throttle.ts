/** An append of one record costs both sides about as much as one of a hundred, so small batches are spaced out. */
const everyMsMin = 100;
const everyMsMax = 2000;
/** The interval between batches is this multiple of the time that a batch was delayed at the server. */
const delayFactor = 10;
/** The baseline latency rises by this much per response, because the next leader may be farther away. */
const forgottenMs = 0.25;

/**
 * Lengthens the interval between small batches while the server is busy, so that a fleet sends fewer and larger ones.
 * Only latency above the fastest response counts, because a distant server is not a busy one.
 */
export class BatchThrottle {
  everyMs: number = everyMsMin;
  #fastestMs = Infinity;
  #lastMs = 0;

  observeLatency(afterMs: number): void {
    this.#fastestMs = Math.min(this.#fastestMs + forgottenMs, afterMs);
    // One slow response may be due to an election or a new connection, so two in a row are required.
    const delayMs = Math.min(afterMs, this.#lastMs) - this.#fastestMs;
    this.#lastMs = afterMs;
    this.everyMs = Math.min(everyMsMax, Math.max(everyMsMin, delayFactor * delayMs));
  }
}
