/** What a leader has yet to seal: how much it is, whether it grows, and when appends must wait for it. */
import { isSystemStream } from '../../lib/base/shards.js';
import type { StreamView } from '../streams/index.js';
import { pays, segmentsIn, type DueTail, type SizedTail } from './seal-choice.js';
import type { ReplicaSealingParts } from './types.js';

/** Up to so many due segments are the ordinary lag behind the appends. */
const ordinarySegmentsMax = 4;
/** Sealing that has finished no segment for so long is stuck, and appends do not wait for it. */
const stuckAfterMs = 60_000;
const logEveryMs = 60_000;

export class Backlog {
  /** Stored bytes of the tails that are due, and the segments that they make. */
  bytes = 0;
  segments = 0;
  /**
   * By how many bytes appends have outrun sealing since the backlog was at its lowest. What was there before, as after an upgrade,
   * does not count. Nor does what comes on top of the limit while sealing does not work: appends would have to wait for all of it later.
   */
  growthBytes = 0;
  readonly #parts: ReplicaSealingParts;
  readonly #isFailing: () => boolean;
  /** By stream id: `bytesThrough` at the last look. */
  #seen = new Map<number, number>();
  /** Streams whose appends add nothing to seal. */
  #exempt: ReadonlySet<number> = new Set();
  #sealedAtMs = Number.NEGATIVE_INFINITY;
  #loggedAtMs: number | undefined;

  constructor(parts: ReplicaSealingParts, isFailing: () => boolean) {
    this.#parts = parts;
    this.#isFailing = isFailing;
  }

  /** Sealing that fails or is stuck holds up no append. */
  get slowsAppends(): boolean {
    return this.#isAboveLimit && this.#isWorking;
  }

  /** Whether the tail's next segment would shrink an old backlog, and not only make up for new appends. */
  isStanding(due: DueTail): boolean {
    return this.segments > ordinarySegmentsMax && this.growthBytes < due.tail.storedBytes / this.#segmentsOf(due);
  }

  surveyed(sized: readonly SizedTail[], due: readonly DueTail[]): void {
    const exempt = new Set(sized.filter((tail) => !pays(tail)).map(({ tail }) => tail.streamId));
    for (const { tail } of due) exempt.delete(tail.streamId);
    this.#exempt = exempt;
    if (this.bytes === 0) this.#seen.clear();
    this.bytes = due.reduce((sum, { tail }) => sum + tail.storedBytes, 0);
    this.segments = due.reduce((sum, tail) => sum + this.#segmentsOf(tail), 0);
    this.growthBytes = Math.min(this.growthBytes, this.bytes);
    this.countAppends();
    this.#logProgress();
  }

  /** Call it between surveys too, which are rare while many streams are due. @throws LogboomError while the replica cannot be read */
  countAppends(): void {
    if (this.bytes === 0) return;
    const seen = new Map<number, number>();
    for (const stream of this.#parts.replica.machine.streams()) {
      seen.set(stream.id, stream.bytesThrough);
      this.growthBytes += this.#appendedTo(stream);
    }
    this.#seen = seen;
    if (this.#isAboveLimit && !this.#isWorking) this.growthBytes = this.#parts.options.backlogGrowthBytes;
  }

  begun(storedBytes: number): void {
    this.growthBytes = Math.max(0, this.growthBytes - storedBytes);
  }

  sealed(): void {
    this.#sealedAtMs = this.#parts.environment.clock.monotonicMs();
  }

  get #isAboveLimit(): boolean {
    const { backlogGrowthBytes } = this.#parts.options;
    return backlogGrowthBytes > 0 && this.growthBytes > backlogGrowthBytes;
  }

  get #isWorking(): boolean {
    return this.#parts.environment.clock.monotonicMs() - this.#sealedAtMs < stuckAfterMs && !this.#isFailing();
  }

  #appendedTo({ id, name, bytesThrough }: StreamView): number {
    if (this.#exempt.has(id) || isSystemStream(name)) return 0;
    return bytesThrough - (this.#seen.get(id) ?? bytesThrough);
  }

  #segmentsOf({ size }: SizedTail): number {
    return Math.max(1, Math.floor(segmentsIn(size, this.#parts.options)));
  }

  #logProgress(): void {
    const { clock, logger } = this.#parts.environment;
    const partition = this.#parts.replica.partitionId;
    const nowMs = clock.monotonicMs();
    if (this.segments === 0 && this.#loggedAtMs !== undefined) {
      this.#loggedAtMs = undefined;
      logger.info('the backlog of history is sealed', { partition });
    }
    if (this.segments <= ordinarySegmentsMax || nowMs < (this.#loggedAtMs ?? -Infinity) + logEveryMs) return;
    this.#loggedAtMs = nowMs;
    const { bytes, segments, growthBytes } = this;
    logger.info('sealing a backlog of history', { partition, bytes, segments, growthBytes });
  }
}
