/**
 * Holds appends back while the links between the nodes are full. They wait here rather than in a partition's log, where
 * every later append to that partition would wait behind them, whatever its topic.
 */
import { FairTurns } from '../../../lib/base/fair-turns.js';
import type { Clock } from '../../../lib/base/ports/clock.js';

/** A full link has several times this much work queued, so it does not run dry between two looks. */
const pollMs = 4;
/** A link with nothing queued names no limit, so one look releases about this much at most. */
const releasedBytesMax = 512 << 10;

export interface GatedAppend {
  readonly stream: string;
  readonly bytes: number;
  readonly replica: { linkRoom(bytes: number): number };
  readonly signal: AbortSignal;
}

interface Waiter extends GatedAppend {
  readonly release: () => void;
}

export class LinkGate {
  readonly #clock: Clock;
  /** The appends of each stream that wait, in order. */
  readonly #streams = new Map<string, Waiter[]>();
  /** The first of each stream. */
  readonly #turns = new FairTurns<Waiter>();
  /** The bytes of the small appends that have passed a full link since a waiter was last released. */
  #overtaken = 0;
  #isPolling = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns undefined if the append need not wait. The promise also resolves when the append's signal has aborted. */
  pass(append: GatedAppend): Promise<void> | undefined {
    const { stream, bytes, replica } = append;
    const earlier = this.#streams.get(stream);
    if (earlier === undefined && replica.linkRoom(bytes) > 0) {
      if (this.#isPolling && replica.linkRoom(Infinity) <= 0) this.#overtaken += bytes;
      return undefined;
    }
    return new Promise((release) => {
      const waiter = { release, ...append };
      if (earlier !== undefined) return void earlier.push(waiter);
      this.#streams.set(stream, [waiter]);
      this.#turns.add(waiter, bytes);
      if (!this.#isPolling) this.#pollIn(pollMs);
    });
  }

  #pollIn(delayMs: number): void {
    this.#isPolling = this.#turns.length > 0;
    if (this.#isPolling) this.#clock.setTimer(delayMs, () => this.#poll());
  }

  #poll(): void {
    // The links learn of these bytes only after this turn.
    let released = 0;
    let hasRoomLeft = false;
    const turns = this.#turns.items;
    for (const waiter of turns) {
      const { bytes, replica, signal } = waiter;
      // Only the first may be larger than the room. A session's next small append comes here just after its previous one,
      // and would otherwise find the link full again each time.
      const needed = released === 0 ? 1 : released + bytes;
      // Small appends alone can keep a link full, so a waiter that they have overtaken by its size has its turn too.
      if (!signal.aborted && this.#overtaken < bytes) {
        if (needed > replica.linkRoom(bytes)) continue;
        hasRoomLeft ||= needed > releasedBytesMax;
        if (needed > releasedBytesMax) continue;
      }
      if (!signal.aborted) released += bytes;
      const next = this.#release(waiter);
      if (next !== undefined) turns.push(next);
    }
    this.#pollIn(hasRoomLeft ? 0 : pollMs);
  }

  /** Returns the next append of the same stream. */
  #release(waiter: Waiter): Waiter | undefined {
    const waiting = this.#streams.get(waiter.stream) ?? [];
    this.#overtaken = 0;
    this.#turns.served(waiter.bytes);
    this.#turns.delete(waiter);
    waiter.release();
    waiting.shift();
    const [next] = waiting;
    if (next === undefined) this.#streams.delete(waiter.stream);
    else this.#turns.add(next, next.bytes);
    return next;
  }
}
