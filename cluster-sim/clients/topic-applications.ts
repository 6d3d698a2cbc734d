/** Applications that create, grow, change and delete the same topic at the same time, and append to its shards. */
import { isLogboomError, type Reason } from '../../src/lib/base/errors.js';
import { shardName } from '../../src/lib/base/shards.js';
import { isClientError, type TopicInfo, type UpdateTopicOptions } from '../../src/client/index.js';
import { bytesPerAskedShard, type TopicBook } from '../checkers/topic-book.js';
import { ledStream } from '../led-stream.js';
import { Application, type ApplicationParts, type ApplicationStream } from './applications.js';

/** Its records are in the topic book, and not in the books of streams. */
export const sharedTopic: ApplicationStream = { name: 'topic', partition: 0, index: 200 };

const { name } = sharedTopic;
const shardsMax = 5;
/** Longer than any run and any jump of a clock. */
const yearMs = 365 * 86_400_000;

/** What one may be told because another one was first. */
const ofRivals: readonly Reason[] = ['STREAM_NOT_FOUND', 'STREAM_ALREADY_EXISTS', 'STREAM_EPOCH_MISMATCH'];

/** A new retention, a switch of the search index, or both; some draws also set a time zone. */
function configOf(draw: number): UpdateTopicOptions {
  return {
    retentionAgeMs: draw % 3 === 0 ? undefined : draw * yearMs,
    indexDisabled: draw % 3 === 1 ? undefined : draw % 2 === 0,
    timeZone: draw % 4 === 0 ? `+0${draw % 10}:00` : undefined,
  };
}

abstract class TopicApplication extends Application {
  protected readonly book: TopicBook;

  constructor(parts: ApplicationParts, book: TopicBook) {
    super(parts, 'topic keeper');
    this.book = book;
  }

  protected override isExpected(error: unknown): boolean {
    if (!isLogboomError(error)) return isClientError(error, 'OUTCOME_UNKNOWN') || super.isExpected(error);
    this.book.require(error.reason !== 'TOPIC_SHARD_MISSING', () => error.message);
    const hasGrownFurther = error.reason === 'INVALID_ARGUMENT' && error.facts['field'] === 'shards';
    return hasGrownFurther || ofRivals.includes(error.reason) || super.isExpected(error);
  }

  protected async checked<Info extends TopicInfo>(call: () => Promise<Info>): Promise<Info> {
    const before = this.book.floors;
    const topic = await call();
    this.book.saw(topic, before);
    return topic;
  }

  protected async delete({ shards: [first] }: TopicInfo, deadlineMs?: number): Promise<void> {
    await this.client.topics.delete(name, { expectedEpoch: first?.epoch, deadlineMs });
    this.book.deleted(first?.epoch ?? 0);
    this.cluster.count('topics deleted');
  }
}

export class TopicKeeper extends TopicApplication {
  protected async work(): Promise<void> {
    const { random } = this;
    const { topics } = this.client;
    await this.sleep(random.exponential(1500));
    if (!this.isRunning) return;
    const shards = random.integer(1, shardsMax);
    // Some stop halfway, as a process does that is killed.
    const deadlineMs = random.chance(0.3) ? random.integer(5, 200) : undefined;
    const config = { indexDisabled: shards % 2 === 0, retentionBytes: shards * bytesPerAskedShard };
    const topic = await this.checked(() =>
      random.chance(0.5) ? topics.get(name) : topics.create(name, { ...config, shards, ifNotExists: true, deadlineMs }),
    );
    const step = random.pick(['append', 'append', 'grow', 'configure', 'delete'] as const);
    if (step === 'append') return this.#append(topic);
    if (step === 'delete') return this.delete(topic, deadlineMs);
    const change =
      step === 'grow'
        ? { shards: Math.min(shardsMax + 1, topic.shardCount + random.integer(1, 2)) }
        : configOf(random.integer(10, 99));
    const changed = await this.checked(() => topics.update(name, { ...change, deadlineMs }));
    if (changed.shardCount > topic.shardCount) this.cluster.count('topics grown');
  }

  async #append({ shards }: TopicInfo): Promise<void> {
    const { name: shard, epoch } = this.random.pick(shards);
    const { lastSeq } = await this.client.append(shard, [this.name], { expectedEpoch: epoch });
    this.book.acknowledged(epoch, lastSeq + 1);
  }
}

/** After the faults and the other applications: the cluster finishes whatever was left, and all changes work. */
export class ClosingTopicKeeper extends TopicApplication {
  #isDone = false;

  protected override get isRunning(): boolean {
    return !this.#isDone;
  }

  protected async work(): Promise<void> {
    const { topics, streams } = this.client;
    while (this.#isUnfinished()) await this.sleep(200);
    await this.checked(() => topics.create(name, { shards: 2, ifNotExists: true }));
    await this.checked(() => topics.update(name, { indexDisabled: true, time: 'auto', timeZone: '' }));
    const retentionAgeMs = 100 * yearMs;
    const topic = await this.checked(() => topics.update(name, { retentionAgeMs }));
    for (const shard of topic.shards) {
      this.book.require(shard.retentionAgeMs === retentionAgeMs, () => `${shard.name} has another retention`);
      this.book.require(shard.time === 'auto' && !shard.timeZone, () => `${shard.name} has another time setting`);
    }
    this.book.requireIndex(topic, true);
    this.book.requireIndex(await this.checked(() => topics.update(name, { indexDisabled: false })), false);
    await this.delete(topic);
    // One by one: a list waits for every replica of the node that is asked, and only a quorum may have been healed.
    for (let index = 1; index <= shardsMax; index++) {
      const left = await streams.get(shardName(name, index)).catch((error: unknown) => {
        if (isLogboomError(error, 'STREAM_NOT_FOUND')) return undefined;
        throw error;
      });
      this.book.require((left?.nextSeq ?? 0) === 0, () => `${left?.name} has records after its topic was deleted`);
    }
    this.#isDone = true;
  }

  /** No call shows a change that is left, so this looks at the leader's state. */
  #isUnfinished(): boolean {
    const first = ledStream(this.cluster, name);
    const { isDeleting = false, shardCount = 1 } = first?.sharding ?? {};
    return isDeleting || shardCount === 0 || first?.askedShards !== undefined;
  }
}
