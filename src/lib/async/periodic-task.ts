/** Runs a task periodically in the background, from `run` until `stop`. Rounds never overlap. */
import { sleep, untilNextRoundMs, type Clock } from '../base/ports/clock.js';

export class PeriodicTask {
  readonly #clock: Clock;
  readonly #pauseMs: () => number;
  readonly #round: (signal: AbortSignal) => Promise<void> | void;
  readonly #stopping = new AbortController();
  #running: Promise<void> | undefined;

  /**
   * @param pauseMs the interval, or a function that returns it after each round. A round starts at the next multiple of
   *   the interval that is at least half an interval away.
   * @param round the task, whose signal aborts on `stop`. An error ends the loop, and `stop` rejects with it.
   */
  constructor(clock: Clock, pauseMs: number | (() => number), round: (signal: AbortSignal) => Promise<void> | void) {
    this.#clock = clock;
    this.#pauseMs = typeof pauseMs === 'number' ? () => pauseMs : pauseMs;
    this.#round = round;
  }

  /** @param first whether the first round begins at once, or after a pause */
  run(first: 'now' | 'later' = 'now'): void {
    this.#running = this.#repeat(first);
  }

  /** Resolves when no round is in progress any more. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #repeat(first: 'now' | 'later'): Promise<void> {
    const { signal } = this.#stopping;
    if (first === 'later') await this.#pause();
    while (!signal.aborted) {
      const ended = this.#round(signal);
      // A synchronous round is not awaited, so that its pause starts immediately.
      if (ended !== undefined) await ended;
      await this.#pause();
    }
  }

  #pause(): Promise<void> {
    return sleep(this.#clock, untilNextRoundMs(this.#clock, this.#pauseMs()), this.#stopping.signal);
  }
}
