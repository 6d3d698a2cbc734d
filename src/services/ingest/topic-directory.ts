/** Looks up and caches each topic's shard count, time setting and rate limit, and finds the shard that holds a producer. */
import { isLogboomError } from '../../lib/base/errors.js';
import { shardName, shardOfKey } from '../../lib/base/shards.js';
import { timeModes } from '../../lib/parsers/event-time/finder.js';
import type { Api, IngestApi, RequestContext } from '../../server/api/for-protocols.js';
import type { Clock } from '../../lib/base/ports/clock.js';
import type { StreamConfig } from '../../core/streams/index.js';
import type { TimeSetting } from './record-times.js';

export interface Topic {
  readonly shardCount: number;
  readonly time: TimeSetting;
  readonly rateLimit?: number | undefined;
  readonly isFenced?: boolean;
  /** Appends carry this, so that a topic that was created again refuses them. It is undefined after a restore. */
  readonly topicEpoch?: number | undefined;
}

interface FirstShard {
  readonly config?: Pick<StreamConfig, 'time' | 'timeZone' | 'rateLimit'> | undefined;
  readonly fencingToken?: string;
  readonly epoch?: number;
}

interface Known extends Topic {
  checkedMs: number;
  /** This promise is set while writes wait for a refresh of the entry. */
  checked?: Promise<void> | undefined;
}

/** A growth or a change of settings takes effect after about this long. */
const freshMs = 1000;
const checkWaitMs = 200;
const checkTimeoutMs = 10_000;
const knownMax = 10_000;

export class TopicDirectory {
  readonly #api: Api;
  readonly #local: Pick<IngestApi, 'recentStream'>;
  readonly #clock: Clock;
  readonly #known = new Map<string, Known>();

  constructor(api: Api, local: Pick<IngestApi, 'recentStream'>, clock: Clock) {
    this.#local = local;
    this.#api = api;
    this.#clock = clock;
  }

  /** Whether the topic was found before, which shows that its name is valid. */
  has(topic: string): boolean {
    return this.#known.has(topic);
  }

  /** Returns the topic from this node's replica or the cache, or undefined if `describe` would have to call the API or to wait. */
  known(topic: string): Topic | undefined {
    const known = this.#known.get(topic);
    if (known === undefined || known.checked !== undefined) return undefined;
    const stream = this.#local.recentStream(topic);
    if (stream !== undefined) return topicOf(stream, stream.sharding?.shardCount, stream.forks.length > 0);
    return this.#clock.monotonicMs() - known.checkedMs < freshMs ? known : undefined;
  }

  /**
   * Creates the topic if it is missing. A write waits only briefly for the refresh of a stale entry, so that an
   * election in one shard does not delay the other shards.
   */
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
        // A failed refresh is ignored, because the append meets the same error.
        this.#find(topic, check).then(onChecked, onChecked);
      });
    }
    await known.checked;
    known.checked = undefined;
    return this.#known.get(topic) ?? known;
  }

  /**
   * Returns the shard that knows the producer. That may differ from the shard of its hash if the topic has grown since
   * the producer began.
   */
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

  /** Works like `describe`, but creates no topic, and returns undefined on failure. */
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
    const { stream, epochs } = await this.#api.call('GetStream', { name: topic }, context);
    if (this.#known.size >= knownMax) this.#known.clear();
    const known = {
      ...topicOf(stream ?? {}, stream?.shardCount, epochs.length !== 1),
      checkedMs: this.#clock.monotonicMs(),
    };
    this.#known.set(topic, known);
    return known;
  }
}

function topicOf({ config = {}, fencingToken = '', epoch }: FirstShard, shardCount = 1, isRestored = false): Topic {
  const time = { mode: timeModes.find((mode) => mode === config.time), zone: config.timeZone || undefined };
  return {
    shardCount: Math.max(1, shardCount),
    time,
    rateLimit: config.rateLimit || undefined,
    isFenced: fencingToken !== '',
    topicEpoch: isRestored ? undefined : epoch,
  };
}
