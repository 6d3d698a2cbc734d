/** Whether a replica applies what it may apply, looked at once a tick. */
import type { Logger } from '../../base/ports/logger.js';
import type { WatermarkValues } from '../common/watermarks.js';

export interface ApplyWatchParts {
  readonly watermarks: Pick<WatermarkValues, 'commit' | 'applied'>;
  /** A replica that has had something to apply for so many ticks, and has applied nothing, is stalled. */
  readonly stallTicks: number;
  readonly logger: Logger;
}

/** How much longer than `stallTicks` a replica may take at the most that was taken for stalled and was not. */
const patienceMax = 8;
/** After so many ticks without a stall, half of the patience is gone. */
const calmTicks = 1200;

/**
 * Whatever is applied is progress: a long replay is none the less one. A replica that went on after it was taken for stalled was slow, and
 * gets twice the time the next time, as the disk under the log does (disk-watch.ts): where all are slow, leaderships must not be handed
 * around for it.
 */
export class ApplyWatch {
  readonly #parts: ApplyWatchParts;
  #applied = -1;
  #stillTicks = 0;
  #calmTicks = 0;
  #patience = 1;
  #isStalled = false;

  constructor(parts: ApplyWatchParts) {
    this.#parts = parts;
  }

  /** As of the last tick. */
  get isStalled(): boolean {
    return this.#isStalled;
  }

  tick(): void {
    const { watermarks, stallTicks, logger } = this.#parts;
    const { applied, commit } = watermarks;
    const isStill = applied < commit && applied === this.#applied;
    this.#applied = applied;
    this.#stillTicks = isStill ? this.#stillTicks + 1 : 0;
    const wasStalled = this.#isStalled;
    this.#isStalled = this.#stillTicks >= this.#patience * stallTicks;
    if (this.#isStalled && !wasStalled) {
      logger.error('nothing is applied, though more is committed: the state store makes no progress', {
        appliedLsn: applied,
        commitLsn: commit,
      });
    }
    if (wasStalled && !this.#isStalled) {
      this.#patience = Math.min(patienceMax, 2 * this.#patience);
      logger.info('the replica applies again', { appliedLsn: applied, commitLsn: commit });
    }
    this.#calmTicks = this.#stillTicks >= stallTicks ? 0 : this.#calmTicks + 1;
    if (this.#calmTicks % calmTicks === 0 && this.#calmTicks > 0) this.#patience = Math.max(1, this.#patience / 2);
  }
}
