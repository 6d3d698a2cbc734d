import { backoffMs } from '../../lib/async/backoff.js';

/** The bounds of the time for which an address is avoided after it failed; it doubles with every failure in a row. */
const suspectLimits = { minMs: 500, maxMs: 10_000 };

interface Suspect {
  readonly failures: number;
  readonly untilMs: number;
}

/** The addresses that did not respond lately, and are to be tried after all others. */
export class Suspects {
  readonly #suspects = new Map<string, Suspect>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  has(address: string): boolean {
    return this.#nowMs() < (this.#suspects.get(address)?.untilMs ?? 0);
  }

  failed(address: string): void {
    // Calls that were in flight together fail together: that is one failure.
    if (this.has(address)) return;
    const failures = (this.#suspects.get(address)?.failures ?? 0) + 1;
    const forMs = backoffMs(suspectLimits, failures);
    this.#suspects.set(address, { failures, untilMs: this.#nowMs() + forMs });
  }

  answered(address: string): void {
    this.#suspects.delete(address);
  }
}
