import type { Logger } from '../../base/ports/logger.js';
import type { BlobFile, BlobFiles } from './blob-files.js';
import { compactedBytes, type Extent, joinExtents } from './blob-format.js';

/** Of all blob files together: so much may be garbage before any is compacted. */
const garbageShareMax = 0.25;

interface Thinned {
  /** Deletions that have begun; and how many of them are durable, and seen by every reader. */
  begun: number;
  settled: number;
  /** Undefined: it has to be looked at. */
  garbageBytes: number | undefined;
  /** Of the file when it was: a replay that writes its last values anew cuts it short. */
  endLsn: number;
}

interface Parts {
  readonly files: BlobFiles;
  /** What the database points to in a file. */
  readonly liveExtents: (file: BlobFile) => Promise<Extent[]>;
  readonly logger: Logger;
}

/**
 * Reclaims the space of deleted blobs in the background. A file without live values is deleted at once, without
 * copying. Other files are compacted, the emptiest first, while more than a quarter of all bytes is garbage.
 *
 * The database tells which values of a file are live. That scan is used only if every deletion in the file was settled
 * before it, and none began during it. A deletion is settled when it is durable and all older readers are closed.
 * Otherwise a crash could restore a pointer to a reclaimed blob, or a snapshot could still hold one.
 */
export class BlobCollector {
  readonly #parts: Parts;
  readonly #thinned = new Map<BlobFile, Thinned>();
  #running: Promise<void> = Promise.resolve();
  #isRunning = false;
  #isStopped = false;

  constructor(parts: Parts) {
    this.#parts = parts;
    const settle = this.deleting(parts.files.all.filter(({ isThinned }) => isThinned));
    // What a database shows when it was just opened is durable.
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

  /** Begins nothing more, and waits for the file at hand. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#running;
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    // Tried again with the next deletion: on a full disk it is the files that need no copy which make room.
    const failed = new Set<BlobFile>();
    for (let next = this.#next(failed); next !== undefined && !this.#isStopped; next = this.#next(failed)) {
      const [file, state] = next;
      try {
        await this.#collect(file, state);
      } catch (error) {
        failed.add(file);
        // What fails for one file mostly does for all.
        if (failed.size > 1) continue;
        const fields = { firstLsn: file.firstLsn, error: String(error) };
        this.#parts.logger.warn('disk space of deleted records could not be reclaimed yet', fields);
      }
    }
    this.#isRunning = false;
  }

  #next(failed: ReadonlySet<BlobFile>): [BlobFile, Thinned] | undefined {
    let emptiest: [BlobFile, Thinned] | undefined;
    let highestShare = 0;
    let garbageBytes = 0;
    for (const [file, state] of this.#thinned) {
      if (state.settled < state.begun || failed.has(file)) continue;
      if (state.endLsn !== file.endLsn) [state.garbageBytes, state.endLsn] = [undefined, file.endLsn];
      if (state.garbageBytes === undefined) return [file, state];
      garbageBytes += state.garbageBytes;
      const share = state.garbageBytes / file.bytes;
      if (share > highestShare) [emptiest, highestShare] = [[file, state], share];
    }
    const allBytes = this.#parts.files.approximateBytes(0, Number.POSITIVE_INFINITY);
    return garbageBytes > garbageShareMax * allBytes ? emptiest : undefined;
  }

  /** Measures a file; compacts one that was measured. */
  async #collect(file: BlobFile, state: Thinned): Promise<void> {
    const { files, liveExtents } = this.#parts;
    const { begun } = state;
    const live = await liveExtents(file);
    if (state.begun !== begun) return;
    if (live.length === 0) {
      await files.remove(file);
      this.#thinned.delete(file);
    } else if (state.garbageBytes === undefined) {
      state.garbageBytes = Math.max(0, file.bytes - compactedBytes(joinExtents(live)));
    } else {
      await files.compact(file, live);
      if (state.begun === begun) state.garbageBytes = 0;
    }
  }
}
