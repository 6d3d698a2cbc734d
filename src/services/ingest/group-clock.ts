/**
 * The node's one clock for small writes. A wake-up, a Raft turn and a sync cost more than a small push itself. So while
 * several senders are active, the groups of all topics leave together, at the ticks of this clock.
 *
 * Senders are not identified. Requests that are unsettled at the same time must come from different senders, so their
 * peak since the last tick is the number of senders. The clock ticks early once that many requests are queued, because
 * senders that wait for their answers can add no more. A lone sender therefore never waits.
 */
import type { Clock, Timer } from '../../lib/base/ports/clock.js';
import type { Write } from './write.js';

const tickMs = 20;

const requestOf = (write: Write): object => write.partOf ?? write;

export class GroupClock {
  readonly #clock: Clock;
  readonly #queued = new Set<object>();
  /** Unsettled requests that left before the last tick are forgotten, or a stalled topic would slow the senders of all others. */
  readonly #sentSinceTick = new Set<object>();
  #senders = 0;
  #tickedMs = -Infinity;
  #waiters: (() => void)[] = [];
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  onQueued(write: Write): void {
    const request = requestOf(write);
    this.#queued.add(request);
    this.#sentSinceTick.delete(request);
    this.#senders = Math.max(this.#senders, this.#queued.size + this.#sentSinceTick.size);
  }

  onSent(writes: readonly Write[]): void {
    for (const request of writes.map(requestOf)) if (this.#queued.delete(request)) this.#sentSinceTick.add(request);
  }

  onSettled(write: Write): void {
    const request = requestOf(write);
    this.#queued.delete(request);
    this.#sentSinceTick.delete(request);
  }

  get isDue(): boolean {
    return this.#areAllQueued || this.#leftMs <= 0;
  }

  nextTick(): Promise<void> {
    this.#timer ??= this.#clock.setTimer(Math.max(0, this.#leftMs), () => this.tick());
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  /** Ends the wait of all groups if no further sender is expected. */
  tickIfAllQueued(): void {
    if (this.#waiters.length > 0 && this.#areAllQueued) this.tick();
  }

  tick(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#tickedMs = this.#clock.monotonicMs();
    this.#sentSinceTick.clear();
    this.#senders = this.#queued.size;
    for (const resolve of this.#waiters.splice(0)) resolve();
  }

  get #leftMs(): number {
    return this.#tickedMs + tickMs - this.#clock.monotonicMs();
  }

  get #areAllQueued(): boolean {
    return this.#queued.size >= this.#senders;
  }
}
