/** Checks once per tick whether the WAL's disk hangs or is full. */
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { StorageFault } from '../../raft/types.js';
import type { Wal } from '../../wal/index.js';

export interface WalStallDetectorParts {
  readonly wal: Pick<Wal, 'writeAgeMs'>;
  /** A WAL write that takes longer counts as a hang. The limit grows if the disk proves to be only slow. */
  readonly hangMs: number;
  readonly isFull: () => boolean;
  readonly logger: Logger;
}

/** The maximum multiple of `hangMs` allowed to a disk that was reported as hung but was only slow. */
const timeoutFactorMax = 8;
/** The timeout factor is halved after this many ticks without a write slower than `hangMs`. */
const calmTicks = 1200;

/**
 * A disk that completes a write after it was reported as hung was only slow, so its timeout doubles. With a fixed
 * timeout, leadership would circle for as long as the disks of all nodes are slow, and no append would complete.
 */
export class WalStallDetector {
  readonly #parts: WalStallDetectorParts;
  #timeoutFactor = 1;
  #calmTicks = 0;
  #lateTicks = 0;
  #fault: StorageFault | undefined;

  constructor(parts: WalStallDetectorParts) {
    this.#parts = parts;
  }

  /** The value is updated once per tick. */
  get fault(): StorageFault | undefined {
    return this.#fault;
  }

  tick(): void {
    const { wal, logger } = this.#parts;
    const { writeAgeMs } = wal;
    const hangMs = this.#timeoutFactor * this.#parts.hangMs;
    // Require two late ticks. After a process pause, a finished write looks old until its completion is delivered,
    // which happens before the second tick.
    this.#lateTicks = writeAgeMs > hangMs ? this.#lateTicks + 1 : 0;
    const before = this.#fault;
    // A hang takes precedence: a full disk can still store votes for a long time, but a hung disk stores nothing.
    this.#fault = this.#lateTicks >= 2 ? 'hang' : this.#parts.isFull() ? 'full' : undefined;
    if (this.#fault === 'hang' && before !== 'hang') {
      logger.error('the disk hangs: a WAL write has not completed', { writeAgeMs, hangMs });
    }
    if (before === 'hang' && this.#fault !== 'hang') {
      this.#timeoutFactor = Math.min(timeoutFactorMax, 2 * this.#timeoutFactor);
      logger.info('WAL writes resumed');
    }
    this.#calmTicks = writeAgeMs > this.#parts.hangMs ? 0 : this.#calmTicks + 1;
    if (this.#calmTicks % calmTicks === 0 && this.#calmTicks > 0)
      this.#timeoutFactor = Math.max(1, this.#timeoutFactor / 2);
  }
}
