/**
 * The share of `ingest.inFlightBytes` that a connection's window has. No frame announces the size of a window, so the share
 * grows with it. Half-read windows could then hold the whole budget and wait for one another. To rule that out, one window at
 * a time may be finished beyond the budget.
 */
import { sleep } from '../../base/ports/clock.js';
import type { Clock } from '../../base/ports/clock.js';
import type { Slots } from '../../base/slots.js';
import type { ReceiverSink } from '../common/receiver.js';

export interface WindowMemoryParts {
  readonly sink: Pick<ReceiverSink, 'reserve'>;
  readonly clock: Clock;
  /** One slot for all connections. */
  readonly overdraft: Slots;
}

/** A shorter wait is ordinary load. */
const overdraftAfterMs = 50;

export class WindowMemory {
  readonly #parts: WindowMemoryParts;
  readonly #releases: (() => void)[] = [];
  #hasOverdraft = false;

  constructor(parts: WindowMemoryParts) {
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
      this.#releases.push(await overdraft.take(signal));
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
