/** The node's permits for imports, so that each has bandwidth, memory and disk for itself, and does not find the room gone that it has counted on. */
import type { PartitionId } from '../../base/ids.js';
import { Slots } from '../../base/slots.js';

/**
 * A permit is given back whenever an import has to wait before it tries again, so that no partition waits for a source that only
 * another one needs. What it has written stays; where that keeps others from finishing, `isInTheWay` says so.
 */
export class ImportPermits {
  readonly #slots: Slots;
  /** Those that have written something and are not done. */
  readonly #begun = new Set<PartitionId>();

  constructor(max: number) {
    this.#slots = new Slots(max);
  }

  /** In the order of the calls. Answers what gives the permit back. Rejects with the reason of `signal` when that aborts. */
  take(signal: AbortSignal): Promise<() => void> {
    return this.#slots.take(signal);
  }

  begun(partitionId: PartitionId): void {
    this.#begun.add(partitionId);
  }

  /** It is in its place, or nothing is left of it. */
  ended(partitionId: PartitionId): void {
    this.#begun.delete(partitionId);
  }

  /** Of an import that finds the disk full: with the room that it takes, another one could be finished. */
  isInTheWay(partitionId: PartitionId): boolean {
    return this.#begun.size > (this.#begun.has(partitionId) ? 1 : 0);
  }
}
