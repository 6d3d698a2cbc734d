/**
 * Measures how fast the streams of this node's replicas grow. It samples counters that the streams have anyway, and
 * reads no record.
 */
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { isSystemStream, isUnlisted } from '../../../lib/base/shards.js';
import type { TopicGrowth } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import type { StreamView } from '../../../core/streams/index.js';
import type { StreamsReplica } from '../../cluster/index.js';
import type { Router } from '../common/routing.js';
import { streamMessage, type TierSizes } from '../streams/stream-message.js';

const windowMs = 5 * 60_000;
const sampleEveryMs = 10_000;

interface Sample {
  readonly atMs: number;
  readonly bytesThrough: number;
  readonly storedBytes: number;
}

interface History {
  readonly id: number;
  /**
   * The first sample is from before the window, unless the stream was first seen within it. An idle stream has only
   * that one.
   */
  readonly samples: Sample[];
}

export interface StreamGrowthParts {
  readonly clock: Clock;
  readonly router: Pick<Router, 'replicas'>;
  readonly sealing: TierSizes;
}

export class StreamGrowth {
  readonly #parts: StreamGrowthParts;
  readonly #rounds: PeriodicTask;
  readonly #startedMs: number;
  /** The key is the stream's name. */
  #histories = new Map<string, History>();

  constructor(parts: StreamGrowthParts) {
    this.#parts = parts;
    this.#startedMs = parts.clock.monotonicMs();
    this.#rounds = new PeriodicTask(parts.clock, sampleEveryMs, () => this.#sample());
  }

  /** The first sample waits, since the entries that the replicas apply right after a start are not new. */
  run(): void {
    this.#rounds.run('later');
  }

  stop(): Promise<void> {
    return this.#rounds.stop();
  }

  /** The window is shorter just after a start. */
  get windowMs(): number {
    return Math.round(Math.min(windowMs, Math.max(1000, this.#parts.clock.monotonicMs() - this.#startedMs)));
  }

  /** Returns one entry for each stream, with the stream's name in `topic`. */
  rates(): TopicGrowth[] {
    const seconds = this.windowMs / 1000;
    return Array.from(this.#streams(), ([stream, replica]) => {
      const [first = stream] = this.#samplesOf(stream);
      return {
        topic: stream.name,
        growthBytesPerSecond: Math.ceil(Math.max(0, stream.storedBytes - first.storedBytes) / seconds),
        appendedBytesPerSecond: Math.ceil(Math.max(0, stream.bytesThrough - first.bytesThrough) / seconds),
        diskBytes: streamMessage(stream, replica, this.#parts.sealing).diskBytes,
      };
    });
  }

  #sample(): void {
    const atMs = this.#parts.clock.monotonicMs();
    const histories = new Map<string, History>();
    for (const [stream] of this.#streams()) {
      const { id, name, bytesThrough, storedBytes } = stream;
      const samples = this.#samplesOf(stream);
      const last = samples.at(-1);
      if (last?.bytesThrough !== bytesThrough || last.storedBytes !== storedBytes)
        samples.push({ atMs, bytesThrough, storedBytes });
      while ((samples[1]?.atMs ?? atMs) <= atMs - windowMs) samples.shift();
      histories.set(name, { id, samples });
    }
    this.#histories = histories;
  }

  #samplesOf({ id, name, createdMs }: StreamView): Sample[] {
    const history = this.#histories.get(name);
    if (history?.id === id) return history.samples;
    // All that a new stream has is growth. An old one that has just come to this node has to be watched first.
    const isNew = this.#parts.clock.wallMs() - createdMs <= this.windowMs;
    return isNew ? [{ atMs: this.#startedMs, bytesThrough: 0, storedBytes: 0 }] : [];
  }

  *#streams(): Iterable<readonly [StreamView, StreamsReplica]> {
    for (const replica of this.#parts.router.replicas()) {
      try {
        for (const stream of replica.machine.streams())
          if (!isSystemStream(stream.name) && !isUnlisted(stream)) yield [stream, replica];
      } catch (error) {
        // The replica has stopped, or its store is being reopened. The other replicas of its partition report its
        // streams.
        if (!isLogboomError(error)) throw error;
      }
    }
  }
}
