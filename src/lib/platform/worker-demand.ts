/** Tells how many workers a pool needs: twice as many as have lately been busy on average, if there are tasks for them. */

/** A further worker is kept for this long after it was last needed, which spans the pauses of most dashboards. */
export const surplusMs = 45_000;

export class WorkerDemand {
  readonly #halfLifeMs: number;
  #busy = 0;
  #average = 0;
  #atMs = 0;
  /** Element `n` is the last time at which more than `n` workers were needed. */
  readonly #exceededAtMs: number[] = [];

  /** @param halfLifeMs of the average; one worker is enough for a burst of this length */
  constructor(halfLifeMs: number) {
    this.#halfLifeMs = halfLifeMs;
  }

  begin(nowMs: number): void {
    this.needed(nowMs, 0);
    this.#busy += 1;
  }

  /** @param transitMs the part of the task's time that its messages took, which more workers would not shorten */
  end(nowMs: number, transitMs: number): void {
    this.#advance(nowMs);
    this.#average = Math.max(0, this.#average - (1 - this.#decayOver(transitMs)));
    this.needed(nowMs, 0);
    this.#busy -= 1;
  }

  needed(nowMs: number, waiting: number): number {
    this.#advance(nowMs);
    const needed = Math.min(Math.ceil(2 * this.#average), this.#busy + waiting);
    for (let count = 0; count < needed; count++) this.#exceededAtMs[count] = nowMs;
    return needed;
  }

  /** Returns the most workers that were needed within `surplusMs`, and at least one. */
  neededRecently(nowMs: number): number {
    this.needed(nowMs, 0);
    return Math.max(1, this.#exceededAtMs.filter((atMs) => nowMs - atMs < surplusMs).length);
  }

  #advance(nowMs: number): void {
    this.#average = this.#busy + (this.#average - this.#busy) * this.#decayOver(nowMs - this.#atMs);
    this.#atMs = nowMs;
  }

  #decayOver(ms: number): number {
    return 2 ** (-ms / this.#halfLifeMs);
  }
}
