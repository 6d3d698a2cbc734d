/** What the sink knows of topics: how many shards each has, and which of them holds a producer. */
import { isLogboomError } from '../../lib/base/errors.js';
import { shardName, shardOfKey } from '../../lib/base/shards.js';
import type { Api, RequestContext } from '../../server/api/api.js';
import type { Clock } from '../../lib/base/ports/clock.js';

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
  readonly #known = new Map<string, Known>();

  constructor(api: Api, clock: Clock) {
    this.#api = api;
    this.#clock = clock;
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
    await this.#api.call('EnsureTopic', { name: topic }, context);
    return this.#find(topic, context);
  }

  async #find(topic: string, context: RequestContext): Promise<number> {
    const { stream } = await this.#api.call('GetStream', { name: topic }, context);
    const shardCount = Math.max(1, stream?.shardCount ?? 1);
    if (this.#known.size >= knownMax) this.#known.clear();
    this.#known.set(topic, { shardCount, checkedMs: this.#clock.monotonicMs() });
    return shardCount;
  }
}
