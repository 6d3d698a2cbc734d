/** Tracks the bytes that a leader has yet to seal, and decides when appends must wait for sealing to catch up. */
import { isSystemStream } from '../../lib/base/shards.js';
import type { StreamView } from '../streams/index.js';
import { isWorthSealing, segmentsIn, type DueTail, type SizedTail } from './seal-choice.js';
import type { ReplicaSealingParts } from './types.js';

/** A backlog of up to this many segments is normal, because sealing always lags behind the appends. */
const ordinarySegmentsMax = 4;
/** Sealing counts as stuck if it has finished no segment for this long. Appends then do not wait for it. */
const stuckAfterMs = 60_000;
/** A node seals old backlogs one segment at a time, so a partition may wait longer than that for its turn. */
const reportStuckAfterMs = 300_000;
const logEveryMs = 60_000;

export class Backlog {
  /** The size of the tails that are due, in stored bytes and in segments. */
  bytes = 0;
  segments = 0;
  /**
   * The bytes by which appends have outrun sealing since the backlog was at its lowest. An existing backlog, as after
   * an upgrade, does not count. While sealing fails or is stuck, the value is capped at the limit; otherwise appends
   * would later have to wait until the whole excess is sealed.
   */
  growthBytes = 0;
  readonly #parts: ReplicaSealingParts;
  readonly #isFailing: () => boolean;
  /** Maps each stream id to its `bytesThrough` at the last `countAppends`. */
  #seen = new Map<number, number>();
  /** The ids of the streams that are not worth sealing, whose appends do not add to the backlog. */
  #exempt: ReadonlySet<number> = new Set();
  #sealedAtMs = Number.NEGATIVE_INFINITY;
  /** The time of the last scan that began with nothing due. */
  #dueSinceMs = 0;
  #loggedAtMs: number | undefined;

  constructor(parts: ReplicaSealingParts, isFailing: () => boolean) {
    this.#parts = parts;
    this.#isFailing = isFailing;
  }

  /** Appends never wait for sealing that fails or is stuck. */
  get slowsAppends(): boolean {
    return this.#isAboveLimit && this.#isWorking;
  }

  /** Describes sealing that reports no failure and yet finishes nothing while appends go on; empty otherwise. */
  get problem(): string {
    const idleMs = this.#parts.environment.clock.monotonicMs() - Math.max(this.#sealedAtMs, this.#dueSinceMs);
    if (this.growthBytes === 0 || idleMs < reportStuckAfterMs) return '';
    return 'no segment was finished for five minutes, although some are due';
  }

  /** Whether the tail's next segment would shrink an old backlog, and not only make up for new appends. */
  isStanding(due: DueTail): boolean {
    return this.segments > ordinarySegmentsMax && this.growthBytes < due.tail.storedBytes / this.#segmentsOf(due);
  }

  onScan(sized: readonly SizedTail[], due: readonly DueTail[]): void {
    const exempt = new Set(sized.filter((tail) => !isWorthSealing(tail)).map(({ tail }) => tail.streamId));
    for (const { tail } of due) exempt.delete(tail.streamId);
    this.#exempt = exempt;
    if (this.bytes === 0) {
      this.#seen.clear();
      this.#dueSinceMs = this.#parts.environment.clock.monotonicMs();
    }
    this.bytes = due.reduce((sum, { tail }) => sum + tail.storedBytes, 0);
    this.segments = due.reduce((sum, tail) => sum + this.#segmentsOf(tail), 0);
    this.growthBytes = Math.min(this.growthBytes, this.bytes);
    this.countAppends();
    this.#logProgress();
  }

  /**
   * Adds new appends to `growthBytes`. Call it between scans too, because scans are rare while many streams are due.
   * @throws LogboomError while the replica cannot be read
   */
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
