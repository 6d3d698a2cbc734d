/** Applies the rule to a node's disk. All writers share one instance, so that no free byte is promised twice. */
import { LogboomError } from '../../lib/base/errors.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { yieldsAt, type DisposableUse, type Floors, type SpaceUse } from './rule.js';

export class DiskSpace {
  readonly #environment: Pick<Environment, 'disk' | 'clock'>;
  readonly #directory: string;
  readonly #floors: Partial<Floors>;
  readonly #evictors = new Map<DisposableUse, (bytes: number) => void>();
  #reservedBytes = 0;

  constructor(environment: Pick<Environment, 'disk' | 'clock'>, directory: string, floors: Partial<Floors> = {}) {
    this.#environment = environment;
    this.#directory = directory;
    this.#floors = floors;
  }

  /** Keeps `bytes` from other writers while `write` runs. @throws LogboomError DISK_FULL; DiskError */
  async reserve<Result>(use: SpaceUse, bytes: number, write: () => Promise<Result>): Promise<Result> {
    const freeBytes = (await this.#environment.disk.freeBytes(this.#directory)) - this.#reservedBytes;
    const neededBytes = bytes + (this.#floors[use] ?? 0);
    if (freeBytes < neededBytes)
      throw new LogboomError('DISK_FULL', `the disk has ${freeBytes} bytes free, and ${use} needs ${neededBytes}`);
    this.#reservedBytes += bytes;
    try {
      return await write();
    } finally {
      this.#reservedBytes -= bytes;
    }
  }

  /** After each check that finds too little space, `evict` is called with the bytes that the use should delete. */
  onShortage(use: DisposableUse, evict: (bytes: number) => void): void {
    this.#evictors.set(use, evict);
  }

  /** The node calls this at an interval. @throws DiskError */
  async check(): Promise<void> {
    const freeBytes = (await this.#environment.disk.freeBytes(this.#directory)) - this.#reservedBytes;
    for (const [use, evict] of this.#evictors) {
      const missingBytes = (this.#floors[yieldsAt[use]] ?? 0) - freeBytes;
      if (missingBytes > 0) evict(missingBytes);
    }
  }
}
