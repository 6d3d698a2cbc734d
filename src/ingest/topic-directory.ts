/** What the sink knows of topics: how many shards each has, and which of them holds a producer. */
import { isLogboomError, LogboomError } from '../base/errors.js';
import { shardName, shardOfKey } from '../base/shards.js';
import type { Api, RequestContext } from '../api/api.js';
import type { Clock } from '../base/ports/clock.js';

/** What a topic is created with when a sender names it first. */
export interface NewTopic {
  readonly shards: number;
  readonly retentionAgeMs: number;
  readonly retentionBytes: number;
}

interface Known {
  readonly shardCount: number;
  checkedMs: number;
}

/** A topic that has grown gets records in its new shards after about this long. */
const freshMs = 1000;
const checkTimeoutMs = 10_000;
const knownMax = 10_000;

export class TopicDirectory {
  readonly #api: Api;
  readonly #clock: Clock;
  readonly #newTopic: NewTopic;
  readonly #known = new Map<string, Known>();

  constructor(api: Api, clock: Clock, newTopic: NewTopic) {
    this.#api = api;
    this.#clock = clock;
    this.#newTopic = newTopic;
  }

  /** Creates a missing topic. An old count is checked in the background, so that an election in one shard holds up no other. */
  async shardCount(topic: string, context: RequestContext): Promise<number> {
    const known = this.#known.get(topic);
    if (known === undefined) return this.#findOrCreate(topic, context);
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - known.checkedMs >= freshMs) {
      known.checkedMs = nowMs;
      const check = { authorization: context.authorization, deadlineUnixMs: this.#clock.wallMs() + checkTimeoutMs };
      // Whatever stands in its way, the append meets as well.
      this.#find(topic, check).catch(() => {});
    }
    return known.shardCount;
  }

  /** The shard that knows the producer; it may have begun there before the topic grew. */
  async shardOfProducer(topic: string, producerId: string, context: RequestContext): Promise<number> {
    const shardCount = await this.#findOrCreate(topic, context);
    if (shardCount === 1) return 0;
    const knows = async (shard: number): Promise<boolean> =>
      (await this.#api.call('GetProducer', { stream: shardName(topic, shard), producerId }, context)).known;
    const usual = shardOfKey(producerId, shardCount);
    if (await knows(usual)) return usual;
    const found = (await Promise.all(Array.from({ length: shardCount }, (_, shard) => knows(shard)))).indexOf(true);
    return found < 0 ? usual : found;
  }

  forget(topic: string): void {
    this.#known.delete(topic);
  }

  async #findOrCreate(topic: string, context: RequestContext): Promise<number> {
    try {
      return await this.#find(topic, context);
    } catch (error) {
      if (!isLogboomError(error) || error.reason !== 'STREAM_NOT_FOUND') throw error;
    }
    await this.#create(topic, this.#newTopic, context);
    return this.#find(topic, context);
  }

  async #find(topic: string, context: RequestContext): Promise<number> {
    const { stream } = await this.#api.call('GetStream', { name: topic }, context);
    const shardCount = Math.max(1, stream?.shardCount ?? 1);
    if (this.#known.size >= knownMax) this.#known.clear();
    this.#known.set(topic, { shardCount, checkedMs: this.#clock.monotonicMs() });
    return shardCount;
  }

  async #create(name: string, { shards, ...config }: NewTopic, context: RequestContext): Promise<void> {
    try {
      await this.#api.call('CreateTopic', { name, shards, config, ifNotExists: true }, context);
    } catch (cause) {
      // During an upgrade. The topic can grow later, whereas senders discard what is refused.
      if (shards > 1 && isLogboomError(cause, 'FEATURE_LEVEL_UNSUPPORTED'))
        return this.#create(name, { ...config, shards: 1 }, context);
      if (!isLogboomError(cause) || cause.reason !== 'PERMISSION_DENIED') throw cause;
      throw new LogboomError(
        'STREAM_NOT_FOUND',
        `there is no topic ${JSON.stringify(name)}, and creating it takes the right admin, which the token lacks: ` +
          `run \`logboom topic create ${name}\``,
        { facts: { stream: name }, cause },
      );
    }
  }
}
