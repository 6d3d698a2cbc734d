/** Detects a sender whose body hardly grows while it holds memory that others wait for. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Clock, Timer } from '../../../lib/base/ports/clock.js';

export interface StallWatchParts {
  readonly clock: Clock;
  readonly isMemoryAwaited: () => boolean;
}

const periodMs = 3000;
/** Fewer bytes per period count as a stall, so that an occasional byte cannot hold the memory. */
const periodBytesMin = 16 * 1024;

/** The watch must run only while the sender holds memory and the node is reading from it. */
export class StallWatch {
  readonly #parts: StallWatchParts;
  readonly #onStall: (error: LogboomError) => void;
  #timer: Timer | undefined;
  #bytes = 0;

  constructor(parts: StallWatchParts, onStall: (error: LogboomError) => void) {
    this.#parts = parts;
    this.#onStall = onStall;
  }

  start(): void {
    this.stop();
    this.#bytes = 0;
    this.#timer = this.#parts.clock.setTimer(periodMs, () => {
      if (this.#bytes < periodBytesMin && this.#parts.isMemoryAwaited()) this.#onStall(stalled());
      else this.start();
    });
  }

  count(arrivedBytes: number): void {
    this.#bytes += arrivedBytes;
  }

  stop(): void {
    this.#timer?.cancel();
  }
}

function stalled(): LogboomError {
  return new LogboomError(
    'DEADLINE_EXCEEDED',
    `fewer than ${periodBytesMin} bytes arrived in ${periodMs} ms while other senders waited for ingest.inFlightBytes; ` +
      'nothing was stored, send it again',
  );
}
