/**
 * The remaining allowance of one rate limit: a token bucket that may be in debt, so that a batch of any size gets
 * through.
 */
import type { Clock } from '../../../lib/base/ports/clock.js';

/** An idle sender accumulates at most this much time's worth of bytes. */
const burstMs = 1000;
/** A sender whose queue position is forgotten only waits once more. */
const queuePositionsMax = 10_000;
const sweepSizeMin = 1024;

export class Allowance {
  readonly bytesPerSecond: number;
  readonly #clock: Clock;
  /** The time at which all bytes taken so far are paid for. */
  #paidAtMs = -Infinity;
  /**
   * Each sender's queue position, as the time at which the debt that it met is paid. Others may add to the debt by
   * then, and must not starve it.
   */
  readonly #queuePositions = new Map<string, number>();

  constructor(clock: Clock, bytesPerSecond: number) {
    this.#clock = clock;
    this.bytesPerSecond = bytesPerSecond;
  }

  /** Whether the bucket is full, and therefore equivalent to a new one. */
  get isFull(): boolean {
    return this.#paidAtMs + burstMs <= this.#clock.monotonicMs();
  }

  debtMs(): number {
    return Math.max(0, this.#paidAtMs - this.#clock.monotonicMs());
  }

  debtBytes(): number {
    return (this.debtMs() * this.bytesPerSecond) / 1000;
  }

  /** Returns how long the sender must wait, and gives it a queue position if it has none. */
  waitMsOf(sender: string): number {
    const debtMs = this.debtMs();
    if (this.#queuePositions.size >= (debtMs === 0 ? 1 : queuePositionsMax)) this.#queuePositions.clear();
    if (debtMs === 0) return 0;
    const readyAtMs = Math.min(this.#queuePositions.get(sender) ?? Infinity, this.#paidAtMs);
    this.#queuePositions.set(sender, readyAtMs);
    return Math.max(0, readyAtMs - this.#clock.monotonicMs());
  }

  take(bytes: number, sender: string): void {
    this.#paidAtMs = Math.max(this.#paidAtMs, this.#clock.monotonicMs() - burstMs) + this.#msOf(bytes);
    this.#queuePositions.delete(sender);
  }

  giveBack(bytes: number): void {
    this.#paidAtMs -= this.#msOf(bytes);
  }

  #msOf(bytes: number): number {
    return (1000 * bytes) / this.bytesPerSecond;
  }
}

export class Allowances<Key> {
  readonly #clock: Clock;
  readonly #all = new Map<Key, Allowance>();
  #sweepSize = sweepSizeMin;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A change of the limit forgives the debt, so that it takes effect at once. @param bytesPerSecond 0 is no limit */
  of(key: Key, bytesPerSecond: number): Allowance | undefined {
    if (bytesPerSecond === 0) {
      if (this.#all.size > 0) this.#all.delete(key);
      return undefined;
    }
    const known = this.#all.get(key);
    if (known?.bytesPerSecond === bytesPerSecond) return known;
    if (this.#all.size >= this.#sweepSize) this.#sweep();
    const allowance = new Allowance(this.#clock, bytesPerSecond);
    this.#all.set(key, allowance);
    return allowance;
  }

  #sweep(): void {
    for (const [key, allowance] of this.#all) if (allowance.isFull) this.#all.delete(key);
    this.#sweepSize = Math.max(sweepSizeMin, 2 * this.#all.size);
  }
}
