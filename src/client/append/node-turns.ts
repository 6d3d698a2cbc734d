import type { Timer } from '../../lib/base/ports/clock.js';
import type { ClientClock } from '../common/ports.js';
import { Gathering } from './gathering.js';

/** A call that many streams append through. */
export interface Crowd {
  /** Its turn has come. False when it has nothing to send. */
  go(): boolean;
}

/** A crowd that is not answered by then holds up no other: its partition may have no quorum. */
const turnMsMax = 500;

/**
 * Lets the crowds of one node take turns while that node is busy. A node runs all its partitions on one thread, so what is sent to it
 * at the same time only waits there, in small appends. Waiting here, the same records gather into fewer and larger ones.
 *
 * All may go while round trips are as short as they have been, and fewer as they grow, down to one: see {@link Gathering}.
 */
export class NodeTurns {
  readonly #clock: ClientClock;
  readonly #endTurn: (work: () => void) => void;
  readonly #gathering = new Gathering();
  /** In the order of their turns. */
  readonly #waiting = new Set<Crowd>();
  readonly #going = new Map<Crowd, Timer>();

  /** @param endTurn of the event loop */
  constructor(clock: ClientClock, endTurn: (work: () => void) => void) {
    this.#clock = clock;
    this.#endTurn = endTurn;
  }

  answered(roundTripMs: number, nowMs: number): void {
    this.#gathering.answered(roundTripMs, nowMs);
  }

  isWaiting(crowd: Crowd): boolean {
    return this.#waiting.has(crowd);
  }

  /** Ends its turn, if it has one, and has it wait for the next. */
  queue(crowd: Crowd): void {
    if (this.#waiting.has(crowd)) return;
    this.leave(crowd);
    this.#waiting.add(crowd);
    this.#endTurn(this.#letGo);
  }

  leave(crowd: Crowd): void {
    this.#waiting.delete(crowd);
    this.#going.get(crowd)?.cancel();
    if (this.#going.delete(crowd) && this.#waiting.size > 0) this.#endTurn(this.#letGo);
  }

  /** At the end of a turn of the event loop, when those who were just answered have asked for room for what they gathered. */
  readonly #letGo = (): void => {
    const limits = { gatherBytes: Infinity, inFlightBatchesMax: this.#waiting.size + this.#going.size };
    for (const crowd of this.#waiting) {
      if (!this.#gathering.mayGo(0, this.#going.size, limits)) return;
      this.#waiting.delete(crowd);
      if (!crowd.go()) continue;
      const timer = this.#clock.setTimer(turnMsMax, () => this.leave(crowd));
      this.#going.set(crowd, timer);
    }
  };
}
