/**
 * Limits a node's concurrent imports, so that each has enough bandwidth, memory and disk, and other imports do not use
 * up the free space that it has checked for.
 */
import type { PartitionId } from '../../../lib/base/ids.js';
import { Semaphore } from '../../../lib/async/semaphore.js';

/**
 * An import releases its permit while it waits to retry, so that one partition's unavailable source does not block the
 * others. Its partial data stays on disk. `isInTheWay` tells when that data may keep other imports from finishing.
 */
export class ImportPermits {
  readonly #slots: Semaphore;
  /** Partitions with a partial import on disk. */
  readonly #begun = new Set<PartitionId>();

  constructor(max: number) {
    this.#slots = new Semaphore(max);
  }

  /** Grants permits in call order, and returns the release function. Rejects with the reason of an aborted signal. */
  take(signal: AbortSignal): Promise<() => void> {
    return this.#slots.acquire(1, signal);
  }

  begun(partitionId: PartitionId): void {
    this.#begun.add(partitionId);
  }

  /** The import was installed, or its files were removed. */
  ended(partitionId: PartitionId): void {
    this.#begun.delete(partitionId);
  }

  /** Returns whether another partial import could use this import's space to finish. Call when the disk is full. */
  isInTheWay(partitionId: PartitionId): boolean {
    return this.#begun.size > (this.#begun.has(partitionId) ? 1 : 0);
  }
}
