/** What applications have seen of topics, and whether it fits together. A topic is known by the epoch of its first shard. */
import type { TopicInfo } from '../../src/client/index.js';
import type { Verdict } from './verdict.js';

/** What was known at one moment: a call that begins after it must show no less. */
export interface TopicFloors {
  /** By topic. */
  readonly shardCounts: ReadonlyMap<number, number>;
  /** By the epoch of a shard. */
  readonly nextSeqs: ReadonlyMap<number, number>;
  readonly deleted: ReadonlySet<number>;
}

/** A creator gives its topic this limit for each shard that it asks for, so that any reader can tell the number. No run reaches it. */
export const bytesPerAskedShard = 2 ** 32;

export class TopicBook {
  readonly #verdict: Verdict;
  /** By topic: the epochs of its shards, by index. */
  readonly #shards = new Map<number, readonly number[]>();
  /** By the epoch of a shard. */
  readonly #topics = new Map<number, number>();
  readonly #nextSeqs = new Map<number, number>();
  readonly #deleted = new Set<number>();

  constructor(verdict: Verdict) {
    this.#verdict = verdict;
  }

  get floors(): TopicFloors {
    return {
      shardCounts: new Map([...this.#shards].map(([topic, shards]) => [topic, shards.length])),
      nextSeqs: new Map(this.#nextSeqs),
      deleted: new Set(this.#deleted),
    };
  }

  acknowledged(shardEpoch: number, nextSeq: number): void {
    this.#nextSeqs.set(shardEpoch, Math.max(nextSeq, this.#nextSeqs.get(shardEpoch) ?? 0));
  }

  deleted(topic: number): void {
    this.#deleted.add(topic);
  }

  saw({ shardCount, shards, retentionBytes }: TopicInfo, before: TopicFloors): void {
    const topic = shards[0]?.epoch ?? 0;
    const known = this.#shards.get(topic) ?? [];
    const floor = before.shardCounts.get(topic) ?? 1;
    this.require(!before.deleted.has(topic), () => `topic ${topic} is there after it was deleted`);
    this.require(shards.length === shardCount, () => `it counts ${shardCount} shards and has ${shards.length}`);
    const asked = retentionBytes / bytesPerAskedShard;
    this.require(shardCount >= asked, () => `it is seen with ${shardCount} shards, and was created with ${asked}`);
    this.require(shardCount >= floor, () => `it has shrunk from ${floor} shards to ${shardCount}`);
    for (const [index, { name, epoch, nextSeq }] of shards.entries()) {
      const stored = before.nextSeqs.get(epoch) ?? 0;
      this.require((known[index] ?? epoch) === epoch, () => `${name} was replaced while its topic lived`);
      this.require((this.#topics.get(epoch) ?? topic) === topic, () => `${name} is a shard of an earlier topic`);
      this.require(nextSeq >= stored, () => `${name} has ${nextSeq} records, and ${stored} were acknowledged`);
      this.#topics.set(epoch, topic);
    }
    const epochs = shards.map(({ epoch }) => epoch);
    if (epochs.length > known.length) this.#shards.set(topic, epochs);
  }

  /** For a topic that nobody else changes any more. */
  requireIndex({ shards }: TopicInfo, isDisabled: boolean): void {
    for (const { name, indexDisabled } of shards) {
      const what = (): string => `the index of ${name} is ${indexDisabled ? 'off' : 'on'}, against the last switch`;
      this.#verdict.require(indexDisabled === isDisabled, 'index-stays-as-switched', what);
    }
  }

  require(holds: boolean, what: () => string): void {
    this.#verdict.require(holds, 'topics-are-whole', what);
  }
}
