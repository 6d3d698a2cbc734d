/**
 * The share of `ingest.inFlightBytes` that one request or Lumberjack window has. It grows as the bytes arrive, so half-read
 * requests could hold the whole budget and wait for one another. To rule that out, one at a time may be finished beyond the
 * budget.
 */
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import type { Semaphore } from '../../../lib/async/semaphore.js';
import type { ReceiverSink } from './receiver.js';

export interface GrowingMemoryParts {
  readonly sink: Pick<ReceiverSink, 'reserve'>;
  readonly clock: Clock;
  /** The single permit to exceed the budget, which all connections share. */
  readonly overdraft: Semaphore;
}

/** A request asks for the overdraft only after this long, because a shorter wait is normal under load. */
const overdraftAfterMs = 50;

export class GrowingMemory {
  readonly #parts: GrowingMemoryParts;
  readonly #releases: (() => void)[] = [];
  #hasOverdraft = false;

  constructor(parts: GrowingMemoryParts) {
    this.#parts = parts;
  }

  /** @throws LogboomError QUEUE_FULL, SHUTTING_DOWN */
  async reserve(bytes: number): Promise<void> {
    if (this.#hasOverdraft) return;
    const { sink, clock, overdraft } = this.#parts;
    const decided = new AbortController();
    const { signal } = decided;
    const takeShare = async (): Promise<void> => void this.#releases.push(await sink.reserve(bytes, signal));
    const takeOverdraft = async (): Promise<void> => {
      await sleep(clock, overdraftAfterMs, signal);
      this.#releases.push(await overdraft.acquire(1, signal));
      this.#hasOverdraft = true;
    };
    const attempts = [takeShare(), takeOverdraft()];
    try {
      await Promise.race(attempts);
    } finally {
      decided.abort();
      // Both may have been granted, and `release` must know of both.
      await Promise.allSettled(attempts);
    }
  }

  release(): void {
    for (const release of this.#releases.splice(0)) release();
    this.#hasOverdraft = false;
  }
}
