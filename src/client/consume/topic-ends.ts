import { shardName } from '../../lib/base/shards.js';
import type { Groups } from '../admin/groups.js';
import type { Topics } from '../admin/topics.js';
import { isTransient } from '../common/errors.js';
import type { Lease } from './lease.js';
import type { ConsumerSettings } from './options.js';

/**
 * The end positions that a group's topics had at one time. A member also waits for the shards of other members, because
 * those may be about to move to it, or belong to a member that has died.
 */
export class TopicEnds {
  readonly #settings: ConsumerSettings;
  /** The end of each shard, keyed by stream name. A shard that never had a record has no entry. */
  readonly #ends = new Map<string, number>();
  #checkpoints = new Map<string, number>();

  private constructor(settings: ConsumerSettings) {
    this.#settings = settings;
  }

  static async find(topics: Topics, settings: ConsumerSettings, signal: AbortSignal): Promise<TopicEnds> {
    const found = new TopicEnds(settings);
    for (const topic of settings.topics)
      for (const { name, nextSeq } of (await topics.get(topic, { signal })).shards)
        if (nextSeq > 0) found.#ends.set(name, nextSeq);
    return found;
  }

  /** Returns whether the member has delivered its own shards up to their ends. */
  areOwnReached(leases: readonly Lease[]): boolean {
    return leases.every((lease) => lease.isConfirmed && lease.deliveredSeq >= (this.#ends.get(lease.stream) ?? 0));
  }

  /** Returns whether the other shards were committed to their ends when {@link refresh} last asked. */
  areOthersReached(leases: readonly Lease[]): boolean {
    const own = new Set(leases.map(({ stream }) => stream));
    return [...this.#ends].every(([stream, end]) => own.has(stream) || (this.#checkpoints.get(stream) ?? 0) >= end);
  }

  async refresh(groups: Groups, signal: AbortSignal): Promise<void> {
    const { group, topics } = this.#settings;
    try {
      const checkpoints = await groups.checkpoints(group, { topics, signal });
      this.#checkpoints = new Map(checkpoints.map(({ topic, shard, nextSeq }) => [shardName(topic, shard), nextSeq]));
    } catch (error) {
      if (!isTransient(error)) throw error;
    }
  }
}
