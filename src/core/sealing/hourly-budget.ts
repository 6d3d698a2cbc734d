/** A token bucket that begins with one hour's tokens, and gains as many in each hour. */
import type { Clock } from '../../lib/base/ports/clock.js';
import { hourMs } from '../../lib/base/units.js';

export class HourlyBudget {
  readonly #clock: Clock;
  readonly #perHour: number;
  #tokens: number;
  #countedAtMs: number;

  constructor(clock: Clock, perHour: number) {
    this.#clock = clock;
    this.#perHour = this.#tokens = perHour;
    this.#countedAtMs = clock.monotonicMs();
  }

  /** Takes all of the tokens or none. The bucket saves more than an hour's only for a request that needs them. */
  take(count: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    const gained = ((nowMs - this.#countedAtMs) * this.#perHour) / hourMs;
    this.#tokens = Math.min(this.#tokens + gained, Math.max(this.#perHour, count));
    this.#countedAtMs = nowMs;
    if (this.#tokens < count) return false;
    this.#tokens -= count;
    return true;
  }
}
