/**
 * Bounds the rewritten files that no snapshot has yet. Each stays on the disks until one does, and the history may be far
 * larger than the disks.
 */
import type { Lsn } from '../../lib/base/ids.js';
import type { SealedSegment } from '../streams/index.js';
import type { ReplicaSealingParts } from './types.js';

/** Rewriting waits for a snapshot once the files take this many times `segmentBytes`. */
const segmentsMax = 16;

export class UnarchivedFiles {
  readonly #parts: ReplicaSealingParts;
  #files: { readonly sealLsn: Lsn; readonly fileBytes: number }[] = [];

  constructor(parts: ReplicaSealingParts) {
    this.#parts = parts;
  }

  /** Call when the segment has just been sealed. */
  add({ fileBytes }: SealedSegment): void {
    this.#files.push({ sealLsn: this.#parts.replica.lsns.applied, fileBytes });
  }

  /** Returns the LSN that a snapshot must reach before rewriting goes on, or undefined if it may go on now. */
  async awaitedLsn(): Promise<Lsn | undefined> {
    const { replica, options, space } = this.#parts;
    this.#files = this.#files.filter((file) => !replica.segments.remote.holds(file));
    const last = this.#files.at(-1);
    if (last === undefined) return undefined;
    const bytes = this.#files.reduce((sum, { fileBytes }) => sum + fileBytes, 0);
    return bytes < segmentsMax * options.segmentBytes && !(await space.isShort()) ? undefined : last.sealLsn;
  }
}
