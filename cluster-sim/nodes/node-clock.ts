/** The clock of one machine: skewed, drifting, jumping; and stopped for a process that is. */
import type { Clock, Timer } from '../../src/lib/base/ports/clock.js';
import type { World } from '../engine/world.js';

/**
 * A timer must not fire before its time, by its own clock either, which rounds otherwise than that of the world: who then waits for the rest
 * would wait for nothing, for ever.
 */
const roundingMs = 1e-6;

/** Wall time at the start of every run; any would do. */
export const epochMs = 1_700_000_000_000;

export class NodeClock implements Clock {
  readonly #world: World;
  #offsetMs: number;
  /** Milliseconds of this clock for one of the world. */
  #rate: number;
  /** Where the present rate began. */
  #anchorWorldMs = 0;
  #anchorClockMs = 0;
  /** Timers of earlier processes never fire. */
  #life = 0;
  #paused = false;
  #deferred: (() => void)[] = [];

  /**
   * @param drift of the rate: 0.01 runs one percent fast
   * @param monotonicMs at the start: what nodes do at multiples of it, they do at different moments
   */
  constructor(world: World, skewMs: number, drift: number, monotonicMs = 0) {
    this.#world = world;
    this.#offsetMs = epochMs + skewMs - monotonicMs;
    this.#rate = 1 + drift;
    this.#anchorClockMs = monotonicMs;
  }

  wallMs(): number {
    return this.#offsetMs + this.monotonicMs();
  }

  monotonicMs(): number {
    return this.#anchorClockMs + (this.#world.nowMs - this.#anchorWorldMs) * this.#rate;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    return this.#setTimer(this.#life, delayMs, callback);
  }

  /**
   * The clock as the process of this moment has it. A process may die in the middle of a turn of its event loop, and what the
   * rest of that turn sets timers for must not happen in the next process.
   */
  ofThisProcess(): Clock {
    const life = this.#life;
    return {
      wallMs: () => this.wallMs(),
      monotonicMs: () => this.monotonicMs(),
      setTimer: (delayMs, callback) => this.#setTimer(life, delayMs, callback),
    };
  }

  /** Runs something in the process of this moment: later if it is paused, never if it is dead by then. */
  readonly inProcess = (callback: () => void): void => this.#run(this.#life, callback);

  get isPaused(): boolean {
    return this.#paused;
  }

  jumpWall(byMs: number): void {
    this.#offsetMs += byMs;
  }

  setDrift(drift: number): void {
    this.#anchorClockMs = this.monotonicMs();
    this.#anchorWorldMs = this.#world.nowMs;
    this.#rate = 1 + drift;
  }

  /** As SIGSTOP: the machine's time goes on. */
  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    const deferred = this.#deferred;
    this.#deferred = [];
    for (const callback of deferred) this.#world.after(0, callback);
  }

  /** The process is gone, with all it waited for. */
  endProcess(): void {
    // The next one counts from a moment of its own.
    const laterMs = 337 * this.#rate;
    this.#anchorClockMs += laterMs;
    this.#offsetMs -= laterMs;
    this.#life += 1;
    this.#paused = false;
    this.#deferred = [];
  }

  /** A timer that fell due during a pause can still be cancelled by what runs before it. */
  #setTimer(life: number, delayMs: number, callback: () => void): Timer {
    let isCancelled = false;
    const fire = (): void => {
      if (!isCancelled) callback();
    };
    const timer = this.#world.after(this.#worldMs(delayMs), () => this.#run(life, fire));
    return {
      cancel: () => {
        isCancelled = true;
        timer.cancel();
      },
    };
  }

  #worldMs(delayMs: number): number {
    return delayMs / this.#rate + roundingMs;
  }

  #run(life: number, callback: () => void): void {
    if (life !== this.#life) return;
    if (this.#paused) this.#deferred.push(() => this.#run(life, callback));
    else callback();
  }
}
