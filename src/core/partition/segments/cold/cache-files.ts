/**
 * The files of the cold cache. No file is synced, because the folder is emptied at each start. Deletions are synced for
 * an erasure, because a power loss could undo them, and the node may never start again.
 *
 * Invariant: the files that the cache has written and not deleted take at most `bytesMax`. Changes run one at a time
 * and in order, so a write comes after the deletions that freed space for it, and the cache takes one thread from the
 * log's writes however busy it is.
 */
import { Semaphore } from '../../../../lib/async/semaphore.js';
import { isLogboomError } from '../../../../lib/base/errors.js';
import { isDiskError, parentOf, syncIfThere } from '../../../../lib/base/ports/disk.js';
import type { Environment } from '../../../../lib/base/ports/environment.js';
import type { ByteRange } from '../../../../lib/base/ports/segment-codec.js';
import type { Reservations } from '../../../disk-space/disk-space.js';

export interface CacheFilesOptions {
  readonly directory: string;
  readonly bytesMax: number;
  readonly space: Reservations;
}

const blockBytes = 4096;
const readsMax = 3;
/** Bounds the memory of the names that wait for a sync. */
const unsyncedMax = 10_000;

/** A file takes whole blocks. */
export const diskBytesOf = (length: number): number => Math.max(1, Math.ceil(length / blockBytes)) * blockBytes;

export class CacheFiles {
  bytes = 0;
  /** The number of pending writes and deletions. */
  backlog = 0;
  readonly #environment: Pick<Environment, 'disk' | 'logger'>;
  readonly #options: CacheFilesOptions;
  /** The size of each file by name, including files whose deletion has failed. */
  readonly #sizes = new Map<string, number>();
  readonly #changes = new Semaphore(1);
  readonly #reads = new Semaphore(readsMax);
  #hasWarned = false;
  /** Until the folder has been deleted once, it may have the files of an earlier process. */
  #isCleared = false;
  #isClearingSynced = false;
  /** The names of the files that were deleted since the last sync. */
  readonly #unsynced = new Set<string>();
  #isSyncPlanned = false;

  constructor(environment: Pick<Environment, 'disk' | 'logger'>, options: CacheFilesOptions) {
    this.#environment = environment;
    this.#options = options;
  }

  pathOf(name: string): string {
    return `${this.#options.directory}/${name}`;
  }

  /** Returns whether the file was written. @param isWanted is called when the write reaches the front of the queue */
  async write(name: string, bytes: Uint8Array, isWanted: () => boolean): Promise<boolean> {
    const size = diskBytesOf(bytes.length);
    const write = async (): Promise<boolean> => {
      // This is checked last, because a purge that came earlier could not know of this file.
      if (!isWanted() || this.bytes + size > this.#options.bytesMax) return false;
      this.#sizes.set(name, size);
      this.bytes += size;
      try {
        await this.#write(name, bytes);
      } catch (error) {
        await this.#remove(name);
        throw error;
      }
      return true;
    };
    return (await this.#change(() => this.#options.space.reserve('cache', size, write))) ?? false;
  }

  /** Returns undefined if the file is missing, too short or unreadable. */
  read(name: string, { offset, length }: ByteRange): Promise<Uint8Array | undefined> {
    return this.#attempt(this.#reads, async () => {
      const file = await this.#environment.disk.open(this.pathOf(name), 'read');
      try {
        const bytes = Buffer.allocUnsafeSlow(length);
        return (await file.read(bytes, offset)) === length ? bytes : undefined;
      } finally {
        await file.close();
      }
    });
  }

  remove(name: string): void {
    void this.#change(() => this.#remove(name));
  }

  /** Deletes the folder. */
  async clear(): Promise<void> {
    await this.#change(async () => {
      await this.#environment.disk.removeTree(this.#options.directory);
      this.#sizes.clear();
      this.bytes = 0;
      this.#isCleared = true;
      this.#isClearingSynced = false;
    });
  }

  /**
   * Returns whether the unwanted files are durably deleted. If one remains while no change is pending, its deletion has
   * failed and is retried.
   */
  ensureDeleted(isUnwanted: (name: string) => boolean): boolean {
    const left = [...this.#sizes.keys()].filter(isUnwanted);
    if (this.backlog === 0) {
      if (!this.#isCleared) void this.clear();
      for (const name of left) this.remove(name);
    }
    if (!this.#isCleared || left.length > 0) return false;
    if (this.#isClearingSynced && ![...this.#unsynced].some(isUnwanted)) return true;
    this.#syncSoon();
    return false;
  }

  /** Deletes the unwanted files. Returns the names of the files that were deleted from outside. */
  async check(isWanted: (name: string) => boolean): Promise<string[]> {
    const { disk } = this.#environment;
    const { directory } = this.#options;
    const found = await this.#change(async () => {
      const listed = new Set((await disk.exists(directory)) ? await disk.list(directory) : []);
      const gone = [...this.#sizes.keys()].filter((name) => !listed.has(name));
      for (const name of gone) this.#forget(name);
      for (const name of listed) if (!isWanted(name)) this.remove(name);
      return gone;
    });
    return found ?? [];
  }

  async #write(name: string, bytes: Uint8Array): Promise<void> {
    const { disk } = this.#environment;
    const file = await disk.open(this.pathOf(name), 'create').catch(async (error: unknown) => {
      if (!isDiskError(error, 'ENOENT')) throw error;
      await disk.makeDirectory(this.#options.directory);
      return disk.open(this.pathOf(name), 'create');
    });
    try {
      await file.write([bytes], 0);
    } finally {
      await file.close();
    }
  }

  async #remove(name: string): Promise<void> {
    await this.#environment.disk.removeTree(this.pathOf(name));
    this.#forget(name);
  }

  #forget(name: string): void {
    this.bytes -= this.#sizes.get(name) ?? 0;
    this.#sizes.delete(name);
    if (this.#unsynced.add(name).size >= unsyncedMax) this.#syncSoon();
  }

  /** The sync runs after the changes that are already queued. */
  #syncSoon(): void {
    if (this.#isSyncPlanned) return;
    this.#isSyncPlanned = true;
    void this.#change(async () => {
      const { disk } = this.#environment;
      const { directory } = this.#options;
      this.#isSyncPlanned = false;
      await syncIfThere(disk, directory);
      if (!this.#isClearingSynced) await disk.syncDirectory(parentOf(directory));
      this.#isClearingSynced = this.#isCleared;
      this.#unsynced.clear();
    });
  }

  #change<Result>(work: () => Promise<Result>): Promise<Result | undefined> {
    this.backlog += 1;
    return this.#attempt(this.#changes, work).finally(() => (this.backlog -= 1));
  }

  /** Returns undefined after a disk error, because a failing cache only slows reads down. */
  async #attempt<Result>(permits: Semaphore, work: () => Promise<Result>): Promise<Result | undefined> {
    try {
      return await permits.run(work);
    } catch (error) {
      if (isLogboomError(error, 'DISK_FULL')) return undefined;
      if (!isDiskError(error)) throw error;
      if (!this.#hasWarned) {
        const facts = { error: error.message };
        this.#environment.logger.warn('the cache of segments in the repository has a fault; reads go on', facts);
      }
      this.#hasWarned = true;
      return undefined;
    }
  }
}
