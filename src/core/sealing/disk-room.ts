/** A segment takes space before its batches give back more. This tells when the disk has too little for that. */
import { LogboomError } from '../../lib/base/errors.js';
import type { Disk } from '../../lib/base/ports/disk.js';

export interface RoomOptions {
  /** A new file must leave so much of the disk free. */
  readonly reserveBytes: number;
  /** With less free space, sealing does not run ahead of the space that it gives back. */
  readonly shortBelowBytes: number;
}

export class DiskRoom {
  readonly #freeBytes: () => Promise<number>;
  readonly #options: RoomOptions;

  /** @param directory on the file system of the segments */
  constructor(disk: Pick<Disk, 'freeBytes'>, directory: string, options: RoomOptions) {
    this.#freeBytes = () => disk.freeBytes(directory);
    this.#options = options;
  }

  /** While it is, the space of each segment's batches is given back before the next is built. @throws DiskError */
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
