/** Work that is done again and again in the background, one round at a time, from `run` to `stop`. */
import { sleep, untilNextRoundMs, type Clock } from '../base/ports/clock.js';

export class Rounds {
  readonly #clock: Clock;
  readonly #pauseMs: () => number;
  readonly #round: (signal: AbortSignal) => Promise<void> | void;
  readonly #stopping = new AbortController();
  #running: Promise<void> | undefined;

  /**
   * @param pauseMs a round begins at the next multiple of it, half of it behind the end of the one before at least; a function is
   *   asked at the end of each
   * @param round the signal aborts when it is to end. What it throws ends the rounds, and is what `stop` rejects with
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
      // The pause of a round that is over begins now, and not a turn later.
      if (ended !== undefined) await ended;
      await this.#pause();
    }
  }

  #pause(): Promise<void> {
    return sleep(this.#clock, untilNextRoundMs(this.#clock, this.#pauseMs()), this.#stopping.signal);
  }
}
