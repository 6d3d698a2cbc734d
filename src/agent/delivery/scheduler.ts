import type { Timer } from '../../base/ports/clock.js';
import type { ClientClock } from '../../client/common/ports.js';
import type { Caps } from './caps.js';

export interface TurnTaker {
  /** Resolves to the bytes that it has to send; never rejects. Undefined when it has no use for a turn now. */
  takeTurn(quotaBytes: number): Promise<number> | undefined;
  /** Its turn is overdue, and should end soon. */
  cutShort(): void;
}

/** Where the records of some takers go. */
export interface Outlet {
  /** Undefined while it takes nothing. */
  readonly session: object | undefined;
  readonly pendingBytes: number;
}

/** Of records that are read and not acknowledged. Outlets get equal shares, so one that is stuck leaves room for the others. */
const pendingBytesMax = 12 * 1024 * 1024;
const shareBytesMax = 3 * 1024 * 1024;
const quotaBytesMax = 512 * 1024;
/** Some wait for the disk while another computes. */
const turnsMax = 3;
/** A turn that takes longer no longer counts among those: its read may hang for ever. */
const overdueMs = 250;

/** Gives turns round-robin: among outlets, and among the takers of each. */
export class Scheduler {
  readonly #clock: ClientClock;
  readonly #caps: Caps;
  readonly #outletCount: () => number;
  readonly #onTurnOver: () => void;
  /** Both in the order of their next turns. No queue is empty. */
  readonly #queues = new Map<Outlet | undefined, Set<TurnTaker>>();
  #runningCount = 0;
  #isScheduled = false;
  #pauseTimer: Timer | undefined;
  #isStopped = false;

  constructor(clock: ClientClock, caps: Caps, outletCount: () => number, onTurnOver: () => void) {
    this.#clock = clock;
    this.#caps = caps;
    this.#outletCount = outletCount;
    this.#onTurnOver = onTurnOver;
  }

  /** Whether turns are in progress that are not overdue. */
  get isRunning(): boolean {
    return this.#runningCount > 0;
  }

  isWanted(outlet: Outlet): boolean {
    return this.#queues.has(outlet);
  }

  hasRoom({ session, pendingBytes }: Outlet): boolean {
    return session !== undefined && pendingBytes < this.#shareBytes();
  }

  /** @param outlet the turn waits until this has room */
  request(taker: TurnTaker, outlet: Outlet | undefined): void {
    this.#queues.set(outlet, (this.#queues.get(outlet) ?? new Set()).add(taker));
    this.poke();
  }

  withdraw(taker: TurnTaker, outlet: Outlet | undefined): void {
    const queue = this.#queues.get(outlet);
    if (queue?.delete(taker) === true && queue.size === 0) this.#queues.delete(outlet);
  }

  /** An outlet may have room now. */
  poke(): void {
    if (this.#isScheduled || this.#pauseTimer !== undefined || this.#queues.size === 0) return;
    this.#isScheduled = true;
    // A source that never waits must not keep answers and timers from being heard.
    setImmediate(this.#giveTurns);
  }

  stop(): void {
    this.#isStopped = true;
    this.#pauseTimer?.cancel();
  }

  #shareBytes(): number {
    return Math.min(shareBytesMax, pendingBytesMax / this.#outletCount());
  }

  readonly #giveTurns = (): void => {
    this.#isScheduled = false;
    if (this.#isStopped) return;
    const pauseMs = this.#caps.pauseMs();
    if (pauseMs > 0) {
      this.#pauseTimer = this.#clock.setAwaitedTimer(pauseMs, () => {
        this.#pauseTimer = undefined;
        this.poke();
      });
      return;
    }
    const quotaBytes = Math.min(quotaBytesMax, this.#shareBytes() / 4, this.#caps.turnBytesMax);
    for (let taker; this.#runningCount < turnsMax && (taker = this.#next()) !== undefined;) {
      const turn = taker.takeTurn(quotaBytes);
      if (turn !== undefined) void this.#watch(taker, turn);
    }
    this.#onTurnOver();
  };

  #next(): TurnTaker | undefined {
    for (const [outlet, queue] of this.#queues) {
      if (outlet !== undefined && !this.hasRoom(outlet)) continue;
      const [taker] = queue;
      queue.delete(taker as TurnTaker);
      this.#queues.delete(outlet);
      if (queue.size > 0) this.#queues.set(outlet, queue);
      return taker;
    }
    return undefined;
  }

  async #watch(taker: TurnTaker, turn: Promise<number>): Promise<void> {
    let counts = true;
    const release = (): void => {
      if (counts) this.#runningCount -= 1;
      counts = false;
      this.poke();
      this.#onTurnOver();
    };
    this.#runningCount += 1;
    const timer = this.#clock.setTimer(overdueMs, () => {
      taker.cutShort();
      release();
    });
    this.#caps.spend(await turn);
    timer.cancel();
    release();
  }
}
