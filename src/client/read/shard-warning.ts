import type { ReadTarget } from './reader.js';

/** The limit bounds the memory of the names, and the noise. */
const warningsMax = 100;

/** Warns once for each topic of several shards that is read by its name as a stream, which gives only its first shard. */
export class ShardWarning {
  readonly #warn: (message: string) => void;
  readonly #warned = new Set<string>();

  constructor(warn: (message: string) => void) {
    this.#warn = warn;
  }

  /** The name `TOPIC#0` says that the caller means the first shard. */
  targetOf(stream: string): ReadTarget {
    const topic = typeof stream === 'string' ? /^([^#]+)#0$/.exec(stream)?.[1] : undefined;
    if (topic !== undefined) return { name: topic, isTopic: false };
    return { name: stream, isTopic: false, onTopicShards: (count) => this.#found(stream, count) };
  }

  #found(topic: string, count: number): void {
    if (this.#warned.has(topic) || this.#warned.size >= warningsMax) return;
    this.#warned.add(topic);
    this.#warn(
      `topic "${topic}" has ${count} shards, and this call reads only the first: ` +
        `use readTopic or tailTopic for all of them, or the name "${topic}#0" for the first alone`,
    );
  }
}
