import { Warnings } from '../common/warnings.js';
import type { ReadTarget } from './reader.js';

/** Warns once for each topic of several shards that is read by its name as a stream, which gives only its first shard. */
export class ShardWarning {
  readonly #warnings: Warnings;

  constructor(warn: (message: string) => void) {
    this.#warnings = new Warnings(warn);
  }

  /** The name `TOPIC#0` says that the caller means the first shard. */
  targetOf(stream: string): ReadTarget {
    const topic = typeof stream === 'string' ? /^([^#]+)#0$/.exec(stream)?.[1] : undefined;
    if (topic !== undefined) return { name: topic, isTopic: false };
    return { name: stream, isTopic: false, onTopicShards: (count) => this.#found(stream, count) };
  }

  #found(topic: string, count: number): void {
    this.#warnings.once(
      topic,
      () =>
        `topic "${topic}" has ${count} shards, and this call reads only the first: ` +
        `use readTopic or tailTopic for all of them, or the name "${topic}#0" for the first alone`,
    );
  }
}
