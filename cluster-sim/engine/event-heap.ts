import type { Timer } from '../../src/lib/base/ports/clock.js';

/** What is to happen at a simulated time. Events of one time happen in the order in which they were scheduled. */
export class SimulatedEvent implements Timer {
  readonly atMs: number;
  readonly sequence: number;
  /** A cancelled event stays in the heap until its time, and does nothing. */
  callback: (() => void) | undefined;

  constructor(atMs: number, sequence: number, callback: () => void) {
    this.atMs = atMs;
    this.sequence = sequence;
    this.callback = callback;
  }

  cancel(): void {
    this.callback = undefined;
  }
}

/**
 * A binary heap; hand-written because it is the hottest structure of the simulator. The times are in an array of their own, so that
 * a comparison seldom has to fetch an event from memory.
 */
export class EventHeap {
  readonly #events: SimulatedEvent[] = [];
  readonly #timesMs: number[] = [];

  get size(): number {
    return this.#events.length;
  }

  peek(): SimulatedEvent | undefined {
    return this.#events[0];
  }

  push(event: SimulatedEvent): void {
    let at = this.#events.length;
    this.#put(at, event);
    while (at > 0) {
      const parentAt = (at - 1) >> 1;
      if (this.#isBefore(parentAt, event.atMs, event)) break;
      this.#move(parentAt, at);
      at = parentAt;
    }
    this.#put(at, event);
  }

  pop(): SimulatedEvent | undefined {
    const events = this.#events;
    const first = events[0];
    const last = events.pop();
    this.#timesMs.pop();
    const { length } = events;
    if (last === undefined || length === 0) return first;
    let at = 0;
    for (let childAt = 1; childAt < length; childAt = 2 * at + 1) {
      const leftMs = this.#timesMs[childAt] as number;
      if (childAt + 1 < length && this.#isBefore(childAt + 1, leftMs, events[childAt] as SimulatedEvent)) childAt += 1;
      if (!this.#isBefore(childAt, last.atMs, last)) break;
      this.#move(childAt, at);
      at = childAt;
    }
    this.#put(at, last);
    return first;
  }

  #isBefore(at: number, otherMs: number, other: SimulatedEvent): boolean {
    const atMs = this.#timesMs[at] as number;
    return atMs < otherMs || (atMs === otherMs && (this.#events[at] as SimulatedEvent).sequence < other.sequence);
  }

  #put(at: number, event: SimulatedEvent): void {
    this.#events[at] = event;
    this.#timesMs[at] = event.atMs;
  }

  #move(from: number, to: number): void {
    this.#events[to] = this.#events[from] as SimulatedEvent;
    this.#timesMs[to] = this.#timesMs[from] as number;
  }
}
