/**
 * Checks free disk space for sealing. A segment takes space first, and the space of its batches is reclaimed only
 * later.
 */
import { LogboomError } from '../../lib/base/errors.js';
import type { Disk } from '../../lib/base/ports/disk.js';

export interface SpaceOptions {
  /** The number of bytes that must remain free after a new file is written. */
  readonly reserveBytes: number;
  /** The disk is short of space if fewer bytes are free. See `isShort`. */
  readonly shortBelowBytes: number;
}

export class SealingSpace {
  readonly #freeBytes: () => Promise<number>;
  readonly #options: SpaceOptions;

  /** @param directory any directory on the file system that holds the segments */
  constructor(disk: Pick<Disk, 'freeBytes'>, directory: string, options: SpaceOptions) {
    this.#freeBytes = () => disk.freeBytes(directory);
    this.#options = options;
  }

  /**
   * While the disk is short of space, each segment's batches are deleted before the next segment is built.
   * @throws DiskError
   */
  async isShort(): Promise<boolean> {
    return (await this.#freeBytes()) < this.#options.shortBelowBytes;
  }

  /** @throws LogboomError DISK_FULL; DiskError */
  async require(bytes: number): Promise<void> {
    const { reserveBytes } = this.#options;
    const freeBytes = await this.#freeBytes();
    if (freeBytes >= bytes + reserveBytes) return;
    throw new LogboomError(
      'DISK_FULL',
      `the disk has ${freeBytes} bytes free, and sealing needs ${bytes + reserveBytes}; enlarge it, or shorten retention`,
    );
  }
}
