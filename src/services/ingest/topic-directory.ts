/** What the sink knows of topics: how many shards each has, which of them holds a producer, the time setting and the rate limit. */
import { isLogboomError } from '../../lib/base/errors.js';
import { shardName, shardOfKey } from '../../lib/base/shards.js';
import { timeModes } from '../../lib/parsers/event-time/finder.js';
import type { Api, RequestContext } from '../../server/api/api.js';
import type { Clock } from '../../lib/base/ports/clock.js';
import type { TimeSetting } from './record-times.js';

export interface Topic {
  readonly shardCount: number;
  readonly time: TimeSetting;
  readonly rateLimit?: number | undefined;
}

interface Known extends Topic {
  checkedMs: number;
  /** It is set while writes wait for a check. */
  checked?: Promise<void> | undefined;
}

/** A change of a topic takes effect after about this long. */
const freshMs = 1000;
const checkWaitMs = 200;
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

  /** As `describe`; undefined where that would have to ask or to wait. */
  known(topic: string): Topic | undefined {
    const known = this.#known.get(topic);
    if (known === undefined || known.checked !== undefined) return undefined;
    return this.#clock.monotonicMs() - known.checkedMs < freshMs ? known : undefined;
  }

  /** Creates a missing topic. A write waits only briefly for the check of an old entry, so that an election in one shard holds up no other. */
  async describe(topic: string, context: RequestContext): Promise<Topic> {
    const known = this.#known.get(topic);
    if (known === undefined) return this.#findOrCreate(topic, context);
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - known.checkedMs >= freshMs) {
      known.checkedMs = nowMs;
      const check = { authorization: context.authorization, deadlineUnixMs: this.#clock.wallMs() + checkTimeoutMs };
      known.checked = new Promise((resolve) => {
        const timer = this.#clock.setTimer(checkWaitMs, resolve);
        const onChecked = (): void => {
          timer.cancel();
          resolve();
        };
        // Whatever stands in its way, the append meets as well.
        this.#find(topic, check).then(onChecked, onChecked);
      });
    }
    await known.checked;
    known.checked = undefined;
    return this.#known.get(topic) ?? known;
  }

  /** The shard that knows the producer; it may have begun there before the topic grew. */
  async shardOfProducer(
    topic: string,
    producerId: string,
    context: RequestContext,
  ): Promise<Topic & { shard: number }> {
    const known = await this.#findOrCreate(topic, context);
    const { shardCount } = known;
    if (shardCount === 1) return { ...known, shard: 0 };
    const knows = async (shard: number): Promise<boolean> =>
      (await this.#api.call('GetProducer', { stream: shardName(topic, shard), producerId }, context)).known;
    const usual = shardOfKey(producerId, shardCount);
    if (await knows(usual)) return { ...known, shard: usual };
    const found = (await Promise.all(Array.from({ length: shardCount }, (_, shard) => knows(shard)))).indexOf(true);
    return { ...known, shard: found < 0 ? usual : found };
  }

  /** As `describe`, but it creates nothing, and is undefined after a failure. */
  async peek(topic: string, context: RequestContext): Promise<Topic | undefined> {
    return this.known(topic) ?? this.#find(topic, context).catch(() => undefined);
  }

  forget(topic: string): void {
    this.#known.delete(topic);
  }

  async #findOrCreate(topic: string, context: RequestContext): Promise<Topic> {
    try {
      return await this.#find(topic, context);
    } catch (error) {
      if (!isLogboomError(error) || error.reason !== 'STREAM_NOT_FOUND') throw error;
    }
    await this.#api.call('EnsureTopic', { name: topic }, context);
    return this.#find(topic, context);
  }

  async #find(topic: string, context: RequestContext): Promise<Topic> {
    const { stream } = await this.#api.call('GetStream', { name: topic }, context);
    const shardCount = Math.max(1, stream?.shardCount ?? 1);
    if (this.#known.size >= knownMax) this.#known.clear();
    const time = { mode: timeModes.find((mode) => mode === stream?.config?.time), zone: stream?.config?.timeZone };
    const known = { shardCount, time, rateLimit: stream?.config?.rateLimit, checkedMs: this.#clock.monotonicMs() };
    this.#known.set(topic, known);
    return known;
  }
}
