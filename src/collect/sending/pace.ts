/** An append costs both sides much the same with one record as with a hundred, so small ones keep a distance. */
const everyMsMin = 100;
const everyMsMax = 2000;
/** The distance is so many times what a batch has waited at the server. */
const delayFactor = 10;
/** The fastest answer counts as so much slower with each answer, because the next leader may be farther away. */
const forgottenMs = 0.25;

/**
 * Widens the distance between small batches while the server is busy, so that a fleet sends it fewer and larger ones. Only the time
 * beyond the fastest answer counts: a server that is far away is not busy for that.
 */
export class Pace {
  everyMs: number = everyMsMin;
  #fastestMs = Infinity;
  #lastMs = 0;

  answered(afterMs: number): void {
    this.#fastestMs = Math.min(this.#fastestMs + forgottenMs, afterMs);
    // One slow answer may be an election or a new connection, so it takes two.
    const delayMs = Math.min(afterMs, this.#lastMs) - this.#fastestMs;
    this.#lastMs = afterMs;
    this.everyMs = Math.min(everyMsMax, Math.max(everyMsMin, delayFactor * delayMs));
  }
}
