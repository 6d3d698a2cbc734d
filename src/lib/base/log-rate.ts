/** Rate-limits a log line to one per `intervalMs`, and counts the suppressed ones. */
export class LogRate {
  readonly #intervalMs: number;
  #lastMs = Number.NEGATIVE_INFINITY;
  #heldBack = 0;

  constructor(intervalMs: number) {
    this.#intervalMs = intervalMs;
  }

  /** Returns undefined if this line must be suppressed, and otherwise the number of lines suppressed before it. */
  take(nowMs: number): number | undefined {
    if (nowMs - this.#lastMs < this.#intervalMs) {
      this.#heldBack += 1;
      return undefined;
    }
    const heldBack = this.#heldBack;
    this.#heldBack = 0;
    this.#lastMs = nowMs;
    return heldBack;
  }
}
