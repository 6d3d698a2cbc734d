/** Checks a replica's files against their hashes, slowly and all the time, so that damage is repaired before a reader meets it. */
import { nextInteger } from '../../lib/base/ports/random.js';
import type { SealedSegment } from '../streams/index.js';
import type { ReplicaSealingParts } from './types.js';

export class Scrub {
  readonly #parts: ReplicaSealingParts;
  /** What is left of this pass. */
  #left: SealedSegment[] = [];
  #pauseMs = 0;
  #nextAtMs = 0;

  constructor(parts: ReplicaSealingParts) {
    this.#parts = parts;
  }

  /** Checks one file, if that is due. @throws LogboomError while the replica cannot be read; DiskError */
  async step(): Promise<void> {
    const { replica, environment } = this.#parts;
    const { segments } = replica.machine;
    const { files } = replica.segments;
    const nowMs = environment.clock.monotonicMs();
    if (segments.count === 0 || nowMs < this.#nextAtMs) return;
    const segment = this.#left.pop();
    if (segment === undefined) this.#beginPass();
    this.#nextAtMs = nowMs + this.#pauseMs;
    const isSound = segment && (!files.has(segment) || (await files.readChecked(segment)) !== undefined);
    if (segment && isSound) this.#parts.metrics.count('scrubbedBytes', segment.fileBytes);
    // Where one file is gone, others may be.
    if (isSound !== true) await files.noteMissing(segments.all());
  }

  /** It begins at any file, so that a node which is often restarted gets to all of them. */
  #beginPass(): void {
    const { replica, environment, options } = this.#parts;
    const all = [...replica.machine.segments.all()];
    const start = nextInteger(environment.random, all.length);
    this.#left = [...all.slice(start), ...all.slice(0, start)];
    this.#pauseMs = options.scrubIntervalMs / (all.length + 1);
  }
}
