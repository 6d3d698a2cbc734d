import type { Logger } from '../../../lib/base/ports/logger.js';
import type { BlobFile, BlobFiles } from './blob-files.js';
import { compactedBytes, type Extent, joinExtents } from './blob-format.js';

/** The fraction of all blob bytes that may be garbage before any file is compacted. */
const garbageShareMax = 0.25;

interface Thinned {
  /** Deletions begun in this file, and how many of them are settled: durable, and seen by every reader. */
  begun: number;
  settled: number;
  /** This is undefined until the file is measured. */
  garbageBytes: number | undefined;
  /** The file's `endLsn` when it was measured. A replay that rewrites the file's last values lowers it. */
  endLsn: number;
  /** The values of `begun` and `endLsn` when the file last held only live values. */
  clean?: { readonly begun: number; readonly endLsn: number };
}

interface Purge {
  /** The files that may still contain garbage. */
  readonly files: Set<BlobFile>;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

interface Parts {
  readonly files: BlobFiles;
  /** Returns the extents of a file that the database points to. */
  readonly liveExtents: (file: BlobFile) => Promise<Extent[]>;
  readonly logger: Logger;
}

/**
 * Reclaims the space of deleted blobs in the background. A file without live values is deleted at once, without
 * copying. Other files are compacted, the emptiest first, while more than a quarter of all bytes is garbage.
 *
 * The database shows which values of a file are live. That scan is used only if every deletion in the file was settled
 * before it, and none began during it. A deletion is settled when it is durable and all older readers are closed.
 * Otherwise a crash could restore a pointer to a reclaimed blob, or a snapshot could still hold one.
 */
export class BlobCollector {
  readonly #parts: Parts;
  readonly #thinned = new Map<BlobFile, Thinned>();
  #running: Promise<void> = Promise.resolve();
  #isRunning = false;
  #isStopped = false;
  #isUrgent = false;
  #purge: Purge | undefined;
  /**
   * The first LSN of the file whose failure was logged last. This avoids repeated warnings, because on a full disk the
   * file is retried every few seconds.
   */
  #loggedLsn: number | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
    const settle = this.deleting(parts.files.all.filter(({ isThinned }) => isThinned));
    // Everything in a newly opened database is durable.
    settle();
  }

  /**
   * Call before deleting values in these files. Call the result once that is durable and all older readers are closed.
   */
  deleting(files: readonly BlobFile[]): () => void {
    const states = files.map((file) => {
      const state = this.#thinned.get(file) ?? { begun: 0, settled: 0, garbageBytes: undefined, endLsn: file.endLsn };
      this.#thinned.set(file, state);
      state.begun += 1;
      return state;
    });
    return () => {
      for (const state of states) {
        state.settled += 1;
        state.garbageBytes = undefined;
      }
      if (!this.#isRunning) this.#running = this.#run();
    };
  }

  /** Compacts each file that is more than a quarter garbage, even if the total garbage is below that share. */
  collectNow(): Promise<void> {
    this.#isUrgent = true;
    if (!this.#isRunning) this.#running = this.#run();
    return this.#running;
  }

  /**
   * Compacts every file that has any garbage now. Calls must not overlap. Rejects with the first failure of such a
   * file.
   */
  purge(): Promise<void> {
    const unclean = [...this.#thinned].filter(
      ([file, { begun, clean }]) => clean?.begun !== begun || clean.endLsn !== file.endLsn,
    );
    return new Promise((resolve, reject) => {
      this.#purge = { files: new Set(unclean.map(([file]) => file)), resolve, reject };
      this.#settlePurge();
      if (!this.#isRunning) this.#running = this.#run();
    });
  }

  /** @param failure the error of one of the purge's files */
  #settlePurge(failure?: unknown): void {
    const purge = this.#purge;
    if (purge === undefined) return;
    if (this.#isStopped) purge.reject(new Error('the blob files are closed'));
    else if (failure !== undefined) purge.reject(failure);
    else if (purge.files.size === 0) purge.resolve();
    else return;
    this.#purge = undefined;
  }

  /** Starts no more work, and waits for the file in progress. */
  stop(): Promise<void> {
    this.#isStopped = true;
    this.#settlePurge();
    return this.#running;
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    // Failed files are retried after the next deletion. Continue with the others: on a full disk, space is freed by the
    // files that need no copy.
    const failed = new Set<BlobFile>();
    for (let next = this.#next(failed); next !== undefined && !this.#isStopped; next = this.#next(failed)) {
      const [file, state] = next;
      try {
        await this.#collect(file, state);
        this.#settlePurge();
      } catch (error) {
        if (this.#purge?.files.has(file) === true) this.#settlePurge(error);
        failed.add(file);
        // Log only the first failure: the others usually have the same cause.
        if (failed.size > 1 || this.#loggedLsn === file.firstLsn) continue;
        this.#loggedLsn = file.firstLsn;
        const fields = { firstLsn: file.firstLsn, error: String(error) };
        this.#parts.logger.warn('disk space of deleted records could not be reclaimed yet', fields);
      }
    }
    this.#isRunning = false;
    this.#isUrgent = false;
  }

  #next(failed: ReadonlySet<BlobFile>): [BlobFile, Thinned] | undefined {
    let emptiest: [BlobFile, Thinned] | undefined;
    let highestShare = 0;
    let garbageBytes = 0;
    for (const [file, state] of this.#thinned) {
      const isPurged = this.#purge?.files.has(file) === true;
      if (state.settled < state.begun || (failed.has(file) && !isPurged)) continue;
      if (state.endLsn !== file.endLsn) [state.garbageBytes, state.endLsn] = [undefined, file.endLsn];
      if (state.garbageBytes === undefined || isPurged) return [file, state];
      garbageBytes += state.garbageBytes;
      const share = state.garbageBytes / file.bytes;
      if (share > highestShare) [emptiest, highestShare] = [[file, state], share];
    }
    if (this.#isUrgent && highestShare > garbageShareMax) return emptiest;
    const allBytes = this.#parts.files.approximateBytes(0, Number.POSITIVE_INFINITY);
    return garbageBytes > garbageShareMax * allBytes ? emptiest : undefined;
  }

  /** Measures a file's garbage, or compacts the file if it was already measured. */
  async #collect(file: BlobFile, state: Thinned): Promise<void> {
    const { files, liveExtents } = this.#parts;
    const purge = this.#purge;
    const { begun } = state;
    const { endLsn } = file;
    const live = await liveExtents(file);
    if (state.begun !== begun) return;
    // The difference is negative if a crash has left pointers without their values.
    const garbageBytes = file.bytes - compactedBytes(joinExtents(live));
    if (live.length === 0) {
      await files.remove(file);
      this.#thinned.delete(file);
    } else if (state.garbageBytes === undefined || garbageBytes === 0) {
      state.garbageBytes = Math.max(0, garbageBytes);
      if (garbageBytes !== 0) return;
    } else {
      await files.compact(file, live);
      if (state.begun === begun) state.garbageBytes = 0;
    }
    state.clean = { begun, endLsn };
    // A purge that was requested meanwhile may cover later deletions.
    if (purge === this.#purge || live.length === 0) this.#purge?.files.delete(file);
  }
}
