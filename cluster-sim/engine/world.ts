/** The simulated world: one time, one heap of events, one trace. */
import type { Timer } from '../../src/lib/base/ports/clock.js';
import { EventHeap, SimulatedEvent } from './event-heap.js';
import { TraceHash } from './trace-hash.js';

/**
 * Runs every promise reaction that is due, and those that become due by it, until none is left. It is what Node itself
 * calls between two macrotasks (`runNextTicks`); called here, between two events, it costs 0.1 microseconds where a
 * `setImmediate` costs 2.
 */
const drainMicrotasks = (process as unknown as { _tickCallback?: () => void })._tickCallback;

/**
 * Events run in the order of (time, sequence number). After each, all promise reactions run to their end before the next
 * event is taken: so whatever an event causes without waiting for a timer, the disk or the network happens at that
 * event's time, and in an order that depends on nothing but the code (promise jobs are first in, first out). `run`
 * itself is synchronous: nothing of the real event loop (timers, I/O, other promises) comes between.
 */
export class World {
  readonly trace = new TraceHash();
  readonly #heap = new EventHeap();
  #nowMs = 0;
  #nextSequence = 0;
  #eventsRun = 0;
  #stopped = false;

  /** Simulated milliseconds since the start of the run. */
  get nowMs(): number {
    return this.#nowMs;
  }

  get eventsRun(): number {
    return this.#eventsRun;
  }

  /** Events that are scheduled, those cancelled among them. */
  get pendingEvents(): number {
    return this.#heap.size;
  }

  /** Runs `callback` at a time; at once, after what is scheduled for now, when that time has passed. */
  at(atMs: number, callback: () => void): Timer {
    const event = new SimulatedEvent(Math.max(atMs, this.#nowMs), this.#nextSequence, callback);
    this.#nextSequence += 1;
    this.#heap.push(event);
    return event;
  }

  after(delayMs: number, callback: () => void): Timer {
    return this.at(this.#nowMs + Math.max(0, delayMs), callback);
  }

  /** Resolves after a simulated time. */
  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.after(delayMs, resolve));
  }

  /** Looks every `sliceMs` whether there is still something to sleep for. */
  async sleepWhile(isWanted: () => boolean, delayMs: number, sliceMs: number): Promise<void> {
    for (let leftMs = delayMs; leftMs > 0 && isWanted(); leftMs -= sliceMs) await this.sleep(Math.min(leftMs, sliceMs));
  }

  /** Ends `run` after the event that is under way. */
  stop(): void {
    this.#stopped = true;
  }

  /** Runs events up to and with `untilMs`, or until `stop`. Not to be called from promise reactions: they cannot be drained then. */
  run(untilMs: number): void {
    if (drainMicrotasks === undefined)
      throw new Error('this Node has no process._tickCallback; the simulator needs it');
    this.#stopped = false;
    drainMicrotasks();
    for (;;) {
      const next = this.#heap.peek();
      if (this.#stopped || next === undefined || next.atMs > untilMs) break;
      this.#heap.pop();
      const { callback } = next;
      if (callback === undefined) continue;
      this.#nowMs = next.atMs;
      this.#eventsRun += 1;
      this.trace.mix(next.atMs);
      this.trace.mix(next.sequence);
      callback();
      drainMicrotasks();
    }
    if (!this.#stopped) this.#nowMs = Math.max(this.#nowMs, untilMs);
  }
}
