/**
 * `limits.producersPerStream` counts the producers that have appended within `producers.expiryMs`. Idle ones are remembered for as
 * long as their records, so counting them too would close a stream without retention to new producers forever.
 *
 * An append carries its limit into the log, so the leader adds the idle producers to it and all replicas decide alike.
 */
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { StreamsReplica } from '../../cluster/index.js';
import { countIdleProducers, type StreamsLimits, type StreamView } from '../../../core/streams/index.js';

/** Counting begins below the limit, because appends in flight are not in a stream's count yet. */
const nearShare = 0.9;
/** Idle producers come back or are forgotten, so a count gets too high with time. */
const countValidMs = 60 * 60 * 1000;
/** A stream that stays near its limit is counted for a small part of the time only. */
const pauseFactor = 20;
const pauseMsMin = 1000;

interface IdleCount {
  readonly idle: Promise<number>;
  /** The start of the count, by the monotonic clock. */
  readonly startedMs: number;
  /** The earliest monotonic time for the next count, which is infinite until this one ends. */
  repeatAtMs: number;
}

type CountedReplica = Pick<StreamsReplica, 'reader'>;

export class ProducerLimit {
  readonly #clock: Clock;
  readonly #limits: Pick<StreamsLimits, 'producersPerStreamMax' | 'producerIdleMs'>;
  readonly #counts = new WeakMap<CountedReplica, Map<number, IdleCount>>();

  constructor(clock: Clock, limits: Pick<StreamsLimits, 'producersPerStreamMax' | 'producerIdleMs'>) {
    this.#clock = clock;
    this.#limits = limits;
  }

  /** Returns whether so many producers are close enough to the limit for the idle ones to matter. */
  isNear(producers: number): boolean {
    return producers >= Math.floor(nearShare * this.#limits.producersPerStreamMax);
  }

  /** Returns how many producers the stream may have, the idle ones included. */
  async producersMax(replica: CountedReplica, stream: StreamView): Promise<number> {
    const counts = this.#validCounts(replica);
    const known = counts.get(stream.id);
    const isDue =
      known === undefined ||
      (this.isNear(stream.producerCount - (await known.idle)) && this.#clock.monotonicMs() >= known.repeatAtMs);
    // Another append may have begun a count during the wait.
    const newest = counts.get(stream.id);
    const count = newest === undefined || (isDue && newest === known) ? this.#count(counts, replica, stream) : newest;
    return this.#limits.producersPerStreamMax + (await count.idle);
  }

  #validCounts(replica: CountedReplica): Map<number, IdleCount> {
    const counts = this.#counts.get(replica) ?? new Map<number, IdleCount>();
    this.#counts.set(replica, counts);
    const nowMs = this.#clock.monotonicMs();
    for (const [id, { startedMs }] of counts) if (nowMs - startedMs >= countValidMs) counts.delete(id);
    return counts;
  }

  #count(counts: Map<number, IdleCount>, replica: CountedReplica, stream: StreamView): IdleCount {
    const startedMs = this.#clock.monotonicMs();
    const idle = countIdleProducers(replica.reader, stream, this.#clock.wallMs() - this.#limits.producerIdleMs);
    const count = { idle, startedMs, repeatAtMs: Number.POSITIVE_INFINITY };
    counts.set(stream.id, count);
    idle.then(
      () => {
        const nowMs = this.#clock.monotonicMs();
        count.repeatAtMs = nowMs + Math.max(pauseMsMin, pauseFactor * (nowMs - startedMs));
      },
      () => counts.delete(stream.id),
    );
    return count;
  }
}
